// SPDX-License-Identifier: Apache-2.0

import Failover
import Glibc
import NIOCore
import NIOPosix
import NIOSSL
import RESP
import RESPClient
import Resolver
import TLSClient

/// Why a connection gave no answer.
package struct ConnectionError: Error {
  package let failure: ProbeFailure
  /// Whether the server had closed the connection, as in a restart, so that a retry may succeed.
  var isClosed = false
  /// Whether this is an earlier error that was repeated without contacting the server.
  var isCached = false

  /// What an error reply means.
  static func classify(_ message: String) -> ConnectionError {
    let code = message.prefix { $0 != " " }
    switch code {
    case "NOAUTH", "WRONGPASS", "NOPERM", "DENIED":
      return ConnectionError(failure: .authentication(message))
    case "BUSY", "LOADING", "MASTERDOWN": return ConnectionError(failure: .busy(message))
    default:
      return message.hasPrefix("ERR max number of clients")
        ? ConnectionError(failure: .busy(message)) : ConnectionError(failure: .malformed(message))
    }
  }
}

/// A request-reply connection that closes at its first timeout.
struct RESPConnection: Sendable {
  static let monitorLimits = ScanLimits(
    bulkBytesMax: 1 << 20, elementsMax: 65_536, frameBytesMax: 4 << 20, lineBytesMax: 4096)
  private static let waitingMax = 8

  private let client: PipelinedClient
  let channel: any Channel

  /// Connects to `endpoint` if given, and otherwise tries all current or cached addresses of the
  /// name.
  ///
  /// `onPush` receives unsolicited messages and returns whether it accepted them. `onClose` is
  /// called after the last one. `verify` replaces the TLS library's certificate verification.
  static func connect(
    to address: NodeAddress, tls: TLS?, names: NameResolver, timeoutMilliseconds: Int64,
    group: any EventLoopGroup, endpoint: SocketAddress? = nil,
    limits: ScanLimits = RESPConnection.monitorLimits,
    onPush: (@Sendable (RESPValue) -> Bool)? = nil,
    onClose: @escaping @Sendable () -> Void = {},
    verify: (
      @Sendable ([NIOSSLCertificate], EventLoopPromise<NIOSSLVerificationResult>) -> Void
    )? = nil
  ) async throws(ConnectionError) -> RESPConnection {
    let address = names.reachable(address)
    let literal = try? SocketAddress(ipAddress: address.host, port: address.port)
    let setup = PipelineSetup(
      limits: limits, waitingMax: waitingMax, onPush: onPush ?? { _ in false }, onClose: onClose)
    let loop = group.next()
    let bootstrap = ClientBootstrap(group: loop)
      .connectTimeout(.milliseconds(timeoutMilliseconds))
      .channelOption(.tcpOption(.tcp_nodelay), value: 1)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          if let tls, let verify {
            let name = TLSClient.indication(for: tls.serverName ?? address.host)
            try channel.pipeline.syncOperations.addHandler(
              NIOSSLClientHandler(
                context: tls.context(), serverHostname: name, customVerificationCallback: verify))
          } else if let tls {
            try TLSClient.addHandlers(
              to: channel, context: tls.context(), host: address.host, serverName: tls.serverName)
          }
          try setup.prepare(channel)
        }
      }
    do {
      let future =
        if let target = endpoint ?? literal {
          bootstrap.connect(to: target)
        } else {
          bootstrap.resolver(
            BootstrapResolver(
              names, host: address.host, port: address.port, on: loop,
              connectTimeoutMilliseconds: timeoutMilliseconds)
          ).connect(host: address.host, port: address.port)
        }
      let channel = try await channel(from: future)
      return RESPConnection(client: PipelinedClient(channel, setup), channel: channel)
    } catch {
      throw ConnectionError(failure: Self.failure(error, names.trouble(with: address.host)))
    }
  }

  /// Gives up if the task is canceled, so that a stopping daemon does not wait for a silent host.
  private static func channel(from attempt: EventLoopFuture<any Channel>) async throws
    -> any Channel
  {
    let result = attempt.eventLoop.makePromise(of: (any Channel).self)
    attempt.cascade(to: result)
    result.futureResult.whenFailure { _ in attempt.whenSuccess { $0.close(promise: nil) } }
    return try await withTaskCancellationHandler {
      try await result.futureResult.get()
    } onCancel: {
      result.fail(CancellationError())
    }
  }

  /// Describes a failed connection attempt, mentioning if only a cached address could be tried.
  private static func failure(_ error: any Error, _ dnsError: ResolveError?) -> ProbeFailure {
    let isTimeout = if case ChannelError.connectTimeout = error { true } else { false }
    guard let dnsError, (error as? NIOConnectionError)?.resolveError == nil else {
      return isTimeout ? .timedOut : failure(error)
    }
    let reason = isTimeout ? ProbeFailure.timedOut.reason : describe(error)
    return .unreachable("\(reason) at its last known address; \(dnsError)")
  }

  /// Sends the commands as one pipeline and returns their replies. Error replies are values. If one
  /// of the commands is `AUTH`, all errors are redacted.
  func ask(
    _ commands: [[String]], timeoutMilliseconds: Int64
  ) async throws(ConnectionError) -> [RESPValue] {
    try await ask(
      encoded: Self.request(commands), replyCount: commands.count,
      hasPassword: commands.contains { $0.first == "AUTH" },
      timeoutMilliseconds: timeoutMilliseconds)
  }

  func ask(
    encoded request: [UInt8], replyCount: Int, hasPassword: Bool, timeoutMilliseconds: Int64
  ) async throws(ConnectionError) -> [RESPValue] {
    func redacted(_ reply: RESPValue) -> RESPValue {
      hasPassword ? Redaction.loginReply(reply, command: "AUTH") : reply
    }
    do {
      let replies = try await withTaskCancellationHandler {
        try await client.ask(request, replies: replyCount, timeoutMilliseconds: timeoutMilliseconds)
      } onCancel: {
        client.close()
      }
      return replies.map(redacted)
    } catch RequestFailure.closed(let cause, let last?, let wasSent) {
      throw Self.classify(
        RequestFailure.closed(cause: cause, last: redacted(last), wasSent: wasSent))
    } catch {
      throw Self.classify(error)
    }
  }

  private static func classify(_ error: any Error) -> ConnectionError {
    switch error as? RequestFailure {
    case .timedOut: ConnectionError(failure: .timedOut)
    case .tooMany: ConnectionError(failure: .busy("too many pending requests"))
    case .malformed(let text): ConnectionError(failure: .malformed(text))
    // A server at its client limit sends an error before it closes the connection.
    case .closed(_, .error(let message)?, _): .classify(message)
    case .closed(let cause?, _, _): ConnectionError(failure: failure(cause), isClosed: true)
    case .closed(nil, _, _):
      ConnectionError(failure: .unreachable("the connection was closed"), isClosed: true)
    case nil: ConnectionError(failure: failure(error), isClosed: true)
    }
  }

  /// Sends a command without waiting. Its reply goes to `onPush`.
  func send(_ command: [String]) { client.send(Self.request([command])) }

  private static func request(_ commands: [[String]]) -> [UInt8] {
    commands.reduce(into: []) { $0.writeCommand($1) }
  }

  /// The expiry of the server's certificate in seconds since 1970; nil without a certificate, or
  /// before the first reply.
  var certificateEnd: Int? {
    get async {
      let end = channel.pipeline.handler(type: NIOSSLHandler.self)
        .map { $0.peerCertificate?.notValidAfter }
      return (try? await end.get()) ?? nil
    }
  }

  /// Closes the connection. Idempotent.
  func close() { client.close() }

  private static func failure(_ error: any Error) -> ProbeFailure {
    switch error {
    // A connection that the server closed does not indicate a certificate problem.
    case NIOSSLError.uncleanShutdown: .unreachable("the connection was closed")
    case NIOSSLError.handshakeFailed(.sslError(let stack))
    where stack.contains(.eofDuringHandshake):
      .unreachable("the connection was closed")
    case let error as CertificateError: .tls(error.description)
    case is NIOSSLError, is BoringSSLError, is NIOSSLExtraError:
      .tls(TLSFailure.text("\(error)"))
    case let error where isRefusal(error): .refused
    default: .unreachable(describe(error))
    }
  }

  /// Whether every address of the name refused the connection.
  private static func isRefusal(_ error: any Error) -> Bool {
    switch error {
    case let error as IOError: error.errnoCode == ECONNREFUSED
    case let error as NIOConnectionError:
      !error.connectionErrors.isEmpty && error.connectionErrors.allSatisfy { isRefusal($0.error) }
    default: false
    }
  }

  private static func describe(_ error: any Error) -> String {
    switch error {
    case let error as IOError: String(cString: strerror(error.errnoCode))
    case let error as NIOConnectionError:
      error.connectionErrors.first.map { describe($0.error) } ?? error.resolveError?.description
        ?? "no address for \(error.host)"
    case ChannelError.ioOnClosedChannel, ChannelError.alreadyClosed: "the connection was closed"
    default: String(describing: error)
    }
  }
}
