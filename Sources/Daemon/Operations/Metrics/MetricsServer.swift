// SPDX-License-Identifier: Apache-2.0
import Gateway
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import ServiceLifecycle
import Synchronization
import Systemd

/// Serves metrics, health checks and the status page, on an address or a socket. If it cannot
/// listen, it retries without affecting apps.
package struct MetricsServer: Service {
  private let address: String
  private let access: MetricsAccess
  private let daemon: RunningDaemon
  private let group: any EventLoopGroup

  private static let connectionsMax = 32
  private let connections = OpenConnections()
  private static let retryPause = Duration.seconds(3)
  private static let key = "metrics.listen"

  /// A server at `metrics.listen`, on one of these loops.
  package init(
    address: String, access: MetricsAccess, daemon: RunningDaemon, group: any EventLoopGroup
  ) {
    self.address = address
    self.access = access
    self.daemon = daemon
    self.group = group
  }

  /// Listens until the daemon stops.
  package func run() async throws {
    await cancelWhenGracefulShutdown {
      while !Task.isCancelled {
        do {
          let channel = try await listen()
          await withTaskCancellationHandler {
            // As a rule the channel is open until the daemon stops. If it closes before, the loop
            // listens again.
            try? await channel.closeFuture.get()
          } onCancel: {
            channel.close(promise: nil)
          }
        } catch {
          noteFailure(
            (error as? IOError).map { String(cString: strerror($0.errnoCode)) } ?? "\(error)")
          try? await Task.sleep(for: Self.retryPause)
        }
      }
    }
  }

  private func noteFailure(_ reason: String) {
    let text = "\(Self.key): cannot listen on \(address): \(reason)"
    guard !daemon.troubles.all.contains(where: { $0.part == Self.key && $0.text == text }) else {
      return
    }
    daemon.troubles.begin(
      Self.key, text,
      advice: "Free the address, or set another one and restart. Holdfast retries every "
        + "\(Self.retryPause.components.seconds) s.")
    daemon.events.post(
      JournalEvent(
        .metricsUnavailable,
        "\(text); retrying, and apps are not affected",
        fields: [("HOLDFAST_ADDRESS", address)]))
  }

  private func noteSuccess() {
    guard daemon.troubles.all.contains(where: { $0.part == Self.key }) else { return }
    daemon.troubles.end(Self.key)
    daemon.events.post(
      JournalEvent(
        .metricsAvailable,
        "\(Self.key): listening on \(address)", fields: [("HOLDFAST_ADDRESS", address)]))
  }

  private func listen() async throws -> any Channel {
    let bootstrap = ServerBootstrap(group: group)
      .serverChannelOption(.backlog, value: Int32(Self.connectionsMax))
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelInitializer { [access, daemon, connections] channel in
        // A separate limit, so that scrapers cannot use up the descriptors that apps need.
        guard connections.add(channel, atMost: Self.connectionsMax) else { return channel.close() }
        return channel.eventLoop.makeCompletedFuture {
          if let tls = access.tls {
            try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: tls()))
          }
          try channel.pipeline.syncOperations.configureHTTPServerPipeline()
          try channel.pipeline.syncOperations.addHandler(
            IdleStateHandler(allTimeout: .seconds(30)))
          try channel.pipeline.syncOperations.addHandler(
            MetricsHandler(access: access, daemon: daemon))
        }
      }
    let channel: any Channel
    if address.hasPrefix("/") {
      try UnixListener.removeStale(address, of: Self.key)
      channel = try await bootstrap.bind(unixDomainSocketPath: address).get()
    } else {
      let colon = address.lastIndex(of: ":") ?? address.endIndex
      let host = address[..<colon].filter { $0 != "[" && $0 != "]" }
      let port = Int(address[colon...].dropFirst()) ?? 0
      channel = try await bootstrap.bind(host: host, port: port).get()
    }
    noteSuccess()
    return channel
  }
}

/// The open connections.
private final class OpenConnections: Sendable {
  private struct State {
    /// The connections being served, oldest first.
    var served: [any Channel] = []
    /// Includes connections that are closing, which takes time with TLS.
    var count = 0
  }

  private let state = Mutex(State())

  /// Adds a connection. At the limit, the oldest is closed, because it is the most likely to be
  /// idle. Returns false if too many are still closing.
  func add(_ channel: any Channel, atMost most: Int) -> Bool {
    let (isRoom, oldest) = state.withLock { state -> (Bool, (any Channel)?) in
      guard state.count < 2 * most else { return (false, nil) }
      state.count += 1
      state.served.append(channel)
      return (true, state.served.count > most ? state.served.removeFirst() : nil)
    }
    guard isRoom else { return false }
    oldest?.close(promise: nil)
    channel.closeFuture.whenComplete { [self] _ in
      state.withLock { state in
        state.count -= 1
        state.served.removeAll { $0 === channel }
      }
    }
    return true
  }
}

/// One connection of a scraper.
private final class MetricsHandler: ChannelInboundHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias OutboundOut = HTTPServerResponsePart

  private let access: MetricsAccess
  private let daemon: RunningDaemon
  private var head: HTTPRequestHead?

  init(access: MetricsAccess, daemon: RunningDaemon) {
    self.access = access
    self.daemon = daemon
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch unwrapInboundIn(data) {
    case .head(let head): self.head = head
    case .body: break
    case .end:
      guard let head else { return }
      self.head = nil
      answer(context, head)
    }
  }

  private func answer(_ context: ChannelHandlerContext, _ head: HTTPRequestHead) {
    // A client that keeps sending requests without reading would exhaust memory.
    guard context.channel.isWritable else { return context.close(promise: nil) }
    let path = head.uri.prefix { $0 != "?" }
    let page = head.method == .GET || head.method == .HEAD ? Page(rawValue: String(path)) : nil
    guard page?.isProbe == true || access.admits(head.headers) else {
      return send(
        context, head,
        WebAnswer(401, "authentication required: send the password from metrics.passwordFile\n"))
    }
    guard let page else {
      let all = Page.allCases.map(\.rawValue).joined(separator: ", ")
      return send(context, head, WebAnswer(404, "not found; this server supports GET \(all)\n"))
    }
    let query = String(head.uri.dropFirst(path.count + 1))
    let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
    Task { [daemon, loop = context.eventLoop] in
      let snapshot: Snapshot? =
        if page.isProbe {
          try? await daemon.snapshot()
        } else {
          try? await page == .metrics ? daemon.checkedSnapshot() : daemon.statusSnapshot()
        }
      loop.execute {
        let (handler, context) = bound.value
        handler.send(
          context, head,
          snapshot.map { page.answer($0, query: query) } ?? page.answerDuringShutdown)
      }
    }
  }

  private func send(
    _ context: ChannelHandlerContext, _ request: HTTPRequestHead, _ answer: WebAnswer
  ) {
    let body = ByteBuffer(string: answer.text)
    var head = HTTPResponseHead(
      version: request.version, status: HTTPResponseStatus(statusCode: answer.code))
    head.headers.add(name: "content-type", value: "\(answer.type); charset=utf-8")
    head.headers.add(name: "cache-control", value: "no-store")
    head.headers.add(
      name: "content-security-policy",
      value: "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'")
    head.headers.add(name: "x-content-type-options", value: "nosniff")
    if answer.code == 401 {
      head.headers.add(name: "www-authenticate", value: "Basic realm=\"holdfastd\"")
    }
    head.headers.add(name: "content-length", value: "\(body.readableBytes)")
    let isLast = !request.isKeepAlive || answer.code == 401
    if isLast { head.headers.add(name: "connection", value: "close") }
    context.write(wrapOutboundOut(.head(head)), promise: nil)
    if request.method != .HEAD {
      context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil)
    }
    context.writeAndFlush(wrapOutboundOut(.end(nil))).assumeIsolated().whenComplete { _ in
      if isLast { context.close(promise: nil) }
    }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if event is IdleStateHandler.IdleStateEvent { context.close(promise: nil) }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    context.close(promise: nil)
  }
}
