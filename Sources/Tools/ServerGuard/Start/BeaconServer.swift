// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import NIOSSL
import RESP

/// Serves a ``Beacon`` on the node's own ports, which the other hosts can already reach, until the
/// process exits. Any other request closes its connection, so the node still looks down.
final class BeaconServer {
  private let reply = NIOLockedValueBox((bytes: ByteBuffer(), end: NIODeadline.distantFuture))
  private var bound: Set<SocketAddress> = []

  /// Can be called repeatedly, for example until an address is assigned to the host.
  ///
  /// - Parameter lifetime: After this time, the guard stops answering until the next call.
  func serve(_ beacon: Beacon, for node: NodeFile, lifetime: Duration? = nil) async throws {
    var bytes: [UInt8] = []
    bytes.write(beacon.reply, .two)
    let end: NIODeadline = lifetime.map { .now() + TimeAmount($0) } ?? .distantFuture
    reply.withLockedValue { $0 = (ByteBuffer(bytes: bytes), end) }
    var failure: GuardError?
    for (port, usesTLS) in node.ports {
      for (host, isOptional) in node.boundHosts {
        do {
          let address = try NodeFile.address(of: host, port: port)
          guard !bound.contains(address) else { continue }
          try await listen(on: address, tls: usesTLS ? Self.context(for: node) : nil)
          bound.insert(address)
        } catch {
          guard !isOptional else { continue }
          failure = GuardError("Other guards cannot reach port \(port) of \(host): \(error).")
        }
      }
    }
    if let failure { throw failure }
  }

  private func listen(on address: SocketAddress, tls: NIOSSLContext?) async throws {
    var bootstrap = ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelInitializer { [reply] channel in
        let (bytes, end) = reply.withLockedValue { $0 }
        guard .now() < end else { return channel.close() }
        return channel.eventLoop.makeCompletedFuture {
          let pipeline = channel.pipeline.syncOperations
          if let tls { try pipeline.addHandler(NIOSSLServerHandler(context: tls)) }
          try pipeline.addHandler(Responder(reply: bytes))
          channel.eventLoop.scheduleTask(in: .seconds(2)) { channel.close(promise: nil) }
        }
      }
    if case .v6 = address {
      let option = ChannelOptions.Types.SocketOption(level: .ipv6, name: .ipv6_v6only)
      bootstrap = bootstrap.serverChannelOption(option, value: 1)
    }
    _ = try await bootstrap.bind(to: address).get()
  }

  static func context(for node: NodeFile) throws -> NIOSSLContext {
    func path(_ directive: String) -> String { node.inDataDirectory(node[directive] ?? directive) }
    let passphrase = Array((node["tls-key-file-pass"] ?? "").utf8)
    let key = try NIOSSLPrivateKey(file: path("tls-key-file"), format: .pem) { $0(passphrase) }
    let chain = try NIOSSLCertificate.fromPEMFile(path("tls-cert-file"))
    return try NIOSSLContext(
      configuration: .makeServerConfiguration(
        certificateChain: chain.map { .certificate($0) }, privateKey: .privateKey(key)))
  }
}

private final class Responder: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private let reply: ByteBuffer
  /// The part of the request that has not arrived yet.
  private var expected: [UInt8] = []

  init(reply: ByteBuffer) {
    self.reply = reply
    expected.writeCommand([Beacon.command])
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let bytes = unwrapInboundIn(data).readableBytesView
    guard expected.starts(with: bytes) else { return context.close(promise: nil) }
    expected.removeFirst(bytes.count)
    if expected.isEmpty { context.writeAndFlush(wrapOutboundOut(reply), promise: nil) }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
