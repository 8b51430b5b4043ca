// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOPosix
import RESP
import RESPClient

/// A pipelined connection to the daemon.
struct Connection: Sendable {
  private let client: PipelinedClient
  private let replyMilliseconds: Int64

  /// Connects, authenticates and selects the protocol version. The closures are those of
  /// `PipelineSetup`.
  static func open(
    _ configuration: HoldfastClient.Configuration, _ group: any EventLoopGroup,
    onPush: @escaping @Sendable (RESPValue) -> Bool = { _ in true },
    onClose: @escaping @Sendable () -> Void = {}
  ) async throws -> Connection {
    let setup = PipelineSetup(
      limits: ScanLimits(bulkBytesMax: configuration.replyBytesMax),
      waitingMax: configuration.requestsMax, onPush: onPush, onClose: onClose)
    let connection: Connection
    do {
      connection = try await connect(configuration, group, setup)
    } catch {
      throw HoldfastError.unreachable("\(configuration.location): \(error)")
    }
    let credentials = configuration.password.map { ["AUTH", "default", $0] } ?? []
    let words = (["HELLO", "\(configuration.protocolVersion.rawValue)"] + credentials).map {
      Array($0.utf8)
    }
    let reply: RESPValue
    do {
      reply = try await connection.send(words)
    } catch {
      connection.close()
      // Only the handshake was sent, so the caller's command cannot have run.
      throw HoldfastError.connectionLost(mayHaveRun: false)
    }
    if case .error(let text) = reply {
      connection.close()
      throw HoldfastError(reply: credentials.isEmpty ? text : Redaction.daemonLoginError(text))
    }
    return connection
  }

  private static func connect(
    _ configuration: HoldfastClient.Configuration, _ group: any EventLoopGroup,
    _ setup: PipelineSetup
  ) async throws -> Connection {
    let bootstrap = ClientBootstrap(group: group)
      .connectTimeout(.milliseconds(configuration.connectTimeout.milliseconds))
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          if let tcp = configuration.tcp, tcp.usesTLS {
            guard let make = configuration.makeTLSHandler else {
              throw WebSessionError.missingTLSHandler
            }
            try channel.pipeline.syncOperations.addHandler(make(tcp.host))
          }
          try setup.prepare(channel)
        }
      }
    let channel: any Channel
    if let tcp = configuration.tcp {
      channel = try await bootstrap.connect(host: tcp.host, port: tcp.port).get()
    } else {
      channel = try await bootstrap.connect(unixDomainSocketPath: configuration.path).get()
    }
    return Connection(
      client: PipelinedClient(channel, setup),
      replyMilliseconds: configuration.replyTimeout.milliseconds)
  }

  var isOpen: Bool { client.isOpen }

  /// Sends a command and returns its reply, even an error reply. `wait` extends the reply timeout.
  func send(_ words: [[UInt8]], waiting wait: Duration = .zero) async throws -> RESPValue {
    try await answered(words, wait) {
      try await client.askCancellably($0, timeoutMilliseconds: $1)
    }
  }

  /// Sends a command whose replies count as pushed messages.
  func sendWithoutWaiting(_ words: [String]) {
    var request: [UInt8] = []
    request.writeCommand(words)
    client.send(request)
  }

  /// Like ``send(_:waiting:)``, but closes the connection if the task is cancelled. A reply that
  /// has already arrived is returned. The daemon releases a lock whose reply was not read.
  func sendOrClose(_ words: [[UInt8]], waiting wait: Duration) async throws -> RESPValue {
    try await answered(words, wait) { request, timeout in
      try await withTaskCancellationHandler {
        try await client.ask(request, timeoutMilliseconds: timeout)[0]
      } onCancel: {
        client.close()
      }
    }
  }

  private func answered(
    _ words: [[UInt8]], _ wait: Duration,
    by ask: (_ request: [UInt8], _ timeoutMilliseconds: Int64) async throws -> RESPValue
  ) async throws -> RESPValue {
    var request: [UInt8] = []
    request.writeCommand(words)
    do {
      return try await ask(request, replyMilliseconds + wait.milliseconds)
    } catch let failure as RequestFailure {
      throw Self.error(failure)
    }
  }

  private static func error(_ failure: RequestFailure) -> HoldfastError {
    switch failure {
    case .tooMany(let count):
      .overloaded("\(count) requests are in flight; raise Configuration.requestsMax")
    case .closed(_, _, let wasSent): .connectionLost(mayHaveRun: wasSent)
    case .timedOut, .malformed: .connectionLost(mayHaveRun: true)
    }
  }

  func close() { client.close() }
}
