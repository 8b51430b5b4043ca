// SPDX-License-Identifier: Apache-2.0
import CLinux
import Failover
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import NIOSSL
import NIOTLS
import Proxy
import Resolver
import TLSClient

/// Terminates TLS on NIO channels. Each connection is relayed through a socket pair, so its worker
/// sees only plaintext.
///
/// For connections to Redis, only the worker closes the socket pair, so that it first learns why
/// the connection ended.
struct TLSRelay: Sendable {
  private static let sendBytesMax: SocketOptionValue = 128 << 10

  let group: any EventLoopGroup
  let handshakes: Handshakes
  /// The handshake timeout. A stalled handshake uses capacity that other clients need.
  let handshakeLimit: TimeAmount
  /// How long a closing connection stays open while the client reads none of its remaining replies.
  let linger: TimeAmount

  init(
    group: any EventLoopGroup, handshakes: Handshakes, handshakeLimit: TimeAmount,
    linger: TimeAmount
  ) {
    self.group = group
    self.handshakes = handshakes
    self.handshakeLimit = handshakeLimit
    self.linger = linger
  }

  /// Connects to Redis and performs the TLS handshake. Returns the worker's end of the socket pair,
  /// which the caller must close.
  ///
  /// - Parameter ended: Called with the reason when the established connection ends.
  func connect(
    to address: NodeAddress, _ tls: UpstreamTLS, _ names: NameResolver, timeoutMilliseconds: Int64,
    ended: @escaping @Sendable (LinkEvent) -> Void
  ) -> EventLoopFuture<CInt> {
    let literal = try? SocketAddress(ipAddress: address.host, port: address.port)
    let loop = group.next()
    let agreed = loop.makePromise(of: CInt.self)
    let bootstrap = ClientBootstrap(group: loop)
      .connectTimeout(.milliseconds(timeoutMilliseconds))
      .channelOption(.tcpOption(.tcp_nodelay), value: 1)
      .channelOption(.socketOption(.so_keepalive), value: 1)
      .channelOption(.tcpOption(.init(rawValue: TCP_KEEPIDLE)), value: 5)
      .channelOption(.tcpOption(.init(rawValue: TCP_KEEPINTVL)), value: 2)
      .channelOption(.tcpOption(.init(rawValue: TCP_KEEPCNT)), value: 3)
      .channelInitializer { [handshakeLimit, linger] channel in
        channel.eventLoop.makeCompletedFuture {
          try TLSClient.addHandlers(
            to: channel, context: tls.context(), host: address.host, serverName: tls.serverName)
          try channel.pipeline.syncOperations.addHandler(
            OuterHandler(
              agreed: agreed, handshakeLimit: handshakeLimit, linger: linger, ended: ended))
        }
      }
    if let literal {
      bootstrap.connect(to: literal).cascadeFailure(to: agreed)
    } else {
      bootstrap.resolver(
        BootstrapResolver(
          names, host: address.host, port: address.port, on: loop,
          connectTimeoutMilliseconds: timeoutMilliseconds)
      ).connect(host: address.host, port: address.port).cascadeFailure(to: agreed)
    }
    return agreed.futureResult
  }

  /// Serves TLS clients on a listening socket and takes ownership of it. For each client,
  /// `accepted` receives the worker's end of a socket pair.
  func serve(
    _ listening: CInt, _ context: @escaping @Sendable () -> NIOSSLContext,
    accepted: @escaping @Sendable (CInt) -> Void
  ) async throws -> any Channel {
    try await ServerBootstrap(group: group)
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      // With a larger buffer, a slow reader would appear to make no progress for long periods.
      .childChannelOption(.socketOption(.so_sndbuf), value: Self.sendBytesMax)
      .childChannelInitializer { [handshakes, handshakeLimit, linger] channel in
        channel.eventLoop.makeCompletedFuture {
          let id = handshakes.begin(channel)
          let agreed = channel.eventLoop.makePromise(of: CInt.self)
          agreed.futureResult.whenComplete { result in
            handshakes.end(id, isAgreed: (try? result.get()) != nil)
          }
          agreed.futureResult.whenSuccess(accepted)
          let pipeline = channel.pipeline.syncOperations
          try pipeline.addHandler(NIOSSLServerHandler(context: context()))
          try pipeline.addHandler(
            OuterHandler(
              agreed: agreed, handshakeLimit: handshakeLimit, linger: linger, ended: nil))
        }
      }
      .withBoundSocket(listening).get()
  }
}

/// Handles the TLS side of a relay, and creates the socket pair after the handshake.
private final class OuterHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let agreed: EventLoopPromise<CInt>
  private let handshakeLimit: TimeAmount
  private let linger: TimeAmount
  /// Called when a connection to Redis ends. Nil for a client connection, whose socket pair is
  /// closed instead.
  private let ended: (@Sendable (LinkEvent) -> Void)?
  private var failure = LinkEvent.closed
  private var isAgreed = false
  private var hasEnded = false

  init(
    agreed: EventLoopPromise<CInt>, handshakeLimit: TimeAmount, linger: TimeAmount,
    ended: (@Sendable (LinkEvent) -> Void)?
  ) {
    self.agreed = agreed
    self.handshakeLimit = handshakeLimit
    self.linger = linger
    self.ended = ended
  }

  func channelActive(context: ChannelHandlerContext) {
    let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
    context.eventLoop.scheduleTask(in: handshakeLimit) {
      let (handler, context) = bound.value
      if !handler.isAgreed { context.close(promise: nil) }
    }
    context.fireChannelActive()
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case .handshakeCompleted? = event as? TLSUserEvent, !isAgreed {
      isAgreed = true
      open(context)
    }
    context.fireUserInboundEventTriggered(event)
  }

  private func open(_ context: ChannelHandlerContext) {
    var ends: [CInt] = [-1, -1]
    let kind = CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
    guard socketpair(AF_UNIX, kind, 0, &ends) == 0 else {
      agreed.fail(ChannelError.operationUnsupported)
      return context.close(promise: nil)
    }
    let (inner, workers) = (ends[0], ends[1])
    let outer = RelayHandler(isUpstream: ended != nil, linger: linger)
    let other = NIOLoopBound(RelayHandler(behind: outer), eventLoop: context.eventLoop)
    do {
      try context.pipeline.syncOperations.addHandler(outer)
    } catch {
      Glibc.close(inner)
      Glibc.close(workers)
      agreed.fail(error)
      return context.close(promise: nil)
    }
    let agreed = agreed
    ClientBootstrap(group: context.eventLoop)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(other.value)
        }
      }
      .withConnectedSocket(inner)
      .whenComplete { result in
        switch result {
        case .success: agreed.succeed(workers)
        case .failure(let error):
          Glibc.close(workers)
          agreed.fail(error)
        }
      }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if let error = error as? CertificateError {
      failure = .tlsFailed(error.description)
    } else if case NIOSSLError.uncleanShutdown = error {
      // A server that crashes sends no `close_notify`, which is not a TLS problem.
    } else if error is NIOSSLError || error is BoringSSLError || error is NIOSSLExtraError {
      failure = .tlsFailed(TLSFailure.text("\(error)"))
    }
    if !isAgreed { agreed.fail(TLSRelayError(event: failure)) }
    context.close(promise: nil)
  }

  func channelInactive(context: ChannelHandlerContext) {
    if !isAgreed { agreed.fail(TLSRelayError(event: failure)) }
    if isAgreed, !hasEnded { ended?(failure) }
    hasEnded = true
    context.fireChannelInactive()
  }
}

/// The reason a TLS connection could not be established.
struct TLSRelayError: Error {
  let event: LinkEvent
}

/// One side of a relay. It forwards what it reads to the other side, and stops reading while the
/// other side is not writable.
private final class RelayHandler: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private var other: RelayHandler?
  private var context: ChannelHandlerContext?
  private var isActive: Bool
  private var isReadDue = false
  /// Bytes that arrived with the end of the handshake, before the other side was connected.
  private var early: [ByteBuffer] = []
  /// Whether the worker has closed its end. Any further bytes are dropped.
  private var isOver = false
  /// Whether this side faces the worker.
  private let isInner: Bool
  /// Whether this is a connection to Redis. Once the worker abandons such a connection, no more of
  /// its commands may be executed.
  private let isUpstream: Bool

  private let linger: TimeAmount

  init(isUpstream: Bool, linger: TimeAmount) {
    self.linger = linger
    isInner = false
    isActive = true
    self.isUpstream = isUpstream
  }

  init(behind outer: RelayHandler) {
    isInner = true
    isActive = false
    isUpstream = outer.isUpstream
    linger = outer.linger
    other = outer
    outer.other = self
  }

  func handlerAdded(context: ChannelHandlerContext) { self.context = context }

  func handlerRemoved(context: ChannelHandlerContext) {
    self.context = nil
    other = nil
  }

  /// The other side, once it is connected.
  private var target: ChannelHandlerContext? { other.flatMap { $0.isActive ? $0.context : nil } }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let bytes = unwrapInboundIn(data)
    guard !isOver else { return }
    guard let target else { return early.append(bytes) }
    target.write(wrapOutboundOut(bytes), promise: nil)
  }

  func channelReadComplete(context: ChannelHandlerContext) {
    target?.flush()
    context.fireChannelReadComplete()
  }

  func read(context: ChannelHandlerContext) {
    guard let target, target.channel.isWritable else {
      isReadDue = true
      return
    }
    context.read()
  }

  func channelActive(context: ChannelHandlerContext) {
    isActive = true
    other?.targetIsThere()
    context.fireChannelActive()
  }

  private func targetIsThere() {
    for bytes in early { target?.write(wrapOutboundOut(bytes), promise: nil) }
    early = []
    target?.flush()
    readIfDue()
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable { other?.readIfDue() }
    context.fireChannelWritabilityChanged()
  }

  private func readIfDue() {
    guard isReadDue, let context else { return }
    isReadDue = false
    context.read()
  }

  func channelInactive(context: ChannelHandlerContext) {
    isActive = false
    if isInner {
      other?.endWithWorker()
    } else if !isUpstream {
      other?.context?.close(promise: nil)
    }
    context.fireChannelInactive()
  }

  /// Closes the TLS connection after the worker has closed its end.
  private func endWithWorker() {
    guard let context else { return }
    isOver = true
    guard isUpstream else {
      // The client's last replies are still being written.
      let written = context.eventLoop.makePromise(of: Void.self)
      let bound = NIOLoopBound(self, eventLoop: context.eventLoop)
      written.futureResult.whenComplete { _ in bound.value.context?.close(promise: nil) }
      context.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: written)
      // Unread input would turn the close into a reset.
      readIfDue()
      context.read()
      return closeWithoutProgress(since: .max)
    }
    if let provider = context.channel as? any SocketOptionProvider {
      _ = provider.setSoLinger(Glibc.linger(l_onoff: 1, l_linger: 0))
    }
    context.close(promise: nil)
  }

  /// Closes the connection if the client has stopped reading. A slow reader still gets every reply.
  private func closeWithoutProgress(since before: Int) {
    guard let context else { return }
    let left = (try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
    guard left < before else { return context.close(promise: nil) }
    let bound = NIOLoopBound(self, eventLoop: context.eventLoop)
    context.eventLoop.scheduleTask(in: linger) {
      bound.value.closeWithoutProgress(since: left)
    }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    context.close(promise: nil)
  }
}
