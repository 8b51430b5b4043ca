// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Glibc
import NIOCore
import NIOPosix
import NIOSSL
import RedisLab
import Synchronization
import TestSupport
import Testing

/// A gateway in this process, without Redis: what it answers itself is enough to look at its
/// entrances.
final class ListenerRig: Sendable {
  let gateway: Gateway
  let folder: String
  let notes: Notes
  private let loops: MultiThreadedEventLoopGroup

  /// What the gateway has told its log.
  final class Notes: Sendable {
    private let list = Mutex<[GatewayNote]>([])
    var all: [GatewayNote] { list.withLock { $0 } }
    func add(_ note: GatewayNote) { list.withLock { $0.append(note) } }
  }

  private init(_ change: (inout GatewayConfiguration) -> Void) async throws {
    folder = try TestDirectory().path
    let notes = Notes()
    self.notes = notes
    loops = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    var configuration = GatewayConfiguration()
    configuration.note = { notes.add($0) }
    change(&configuration)
    gateway = try await Gateway(configuration: configuration, group: loops) { _ in }
  }

  /// Runs the body and ends everything, whatever happens.
  static func with(
    _ change: (inout GatewayConfiguration) -> Void = { _ in },
    _ body: (ListenerRig) async throws -> Void
  ) async throws {
    let rig = try await ListenerRig(change)
    let result: Result<Void, any Error>
    do { result = .success(try await body(rig)) } catch { result = .failure(error) }
    try await rig.gateway.stop(drainMilliseconds: 0)
    rig.gateway.end()
    try await rig.loops.shutdownGracefully()
    try result.get()
  }

  func openSocket() throws -> String {
    let path = "\(folder)/socket"
    gateway.serve(
      listening: try UnixListener.open(path: path, mode: 0o600, group: nil, backlog: 1024))
    return path
  }

  /// The port.
  func openTCP(_ context: (@Sendable () -> NIOSSLContext)? = nil) async throws -> Int {
    let listener = TCPListener(host: "127.0.0.1", port: 0, tls: context)
    guard case .tcp(_, let port) = try await gateway.serve(listener, handedOver: nil, backlog: 1024)
    else {
      Issue.record("that is no TCP address")
      return 0
    }
    return port
  }

  /// A context with a certificate of its own.
  func makeContext() async throws -> NIOSSLContext {
    let (key, certificate) = ("\(folder)/key.pem", "\(folder)/certificate.pem")
    let openssl = try ChildProcess.start(
      "/usr/bin/openssl",
      arguments: [
        "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
        "-nodes", "-days", "2", "-subj", "/CN=rig", "-keyout", key, "-out", certificate,
      ])
    #expect(try await openssl.wait() == .exited(0))
    return try NIOSSLContext(
      configuration: .makeServerConfiguration(
        certificateChain: try NIOSSLCertificate.fromPEMFile(certificate).map { .certificate($0) },
        privateKey: .privateKey(try NIOSSLPrivateKey(file: key, format: .pem))))
  }
}

/// A connection of plain bytes, for a thread of its own.
final class PlainClient: Sendable {
  let descriptor: CInt

  init(path: String) throws {
    descriptor = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
    try connect(&address)
  }

  init(port: Int) throws {
    descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = in_port_t(port).bigEndian
    address.sin_addr.s_addr = in_addr_t(INADDR_LOOPBACK).bigEndian
    try connect(&address)
  }

  deinit { close(descriptor) }

  private func connect<Address>(_ address: inout Address) throws {
    let code = withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        Glibc.connect(descriptor, $0, socklen_t(MemoryLayout<Address>.size))
      }
    }
    try #require(code == 0, "\(String(cString: strerror(errno)))")
  }

  /// Writes all of it.
  func write(_ bytes: [UInt8]) {
    var rest = bytes[...]
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes {
        send(descriptor, $0.baseAddress, $0.count, CInt(MSG_NOSIGNAL))
      }
      guard count > 0 else { return }
      rest = rest.dropFirst(count)
    }
  }

  func endOutput() { shutdown(descriptor, CInt(SHUT_WR)) }

  /// How many bytes were taken at once.
  func writeNow(_ bytes: ArraySlice<UInt8>) -> Int {
    max(
      0,
      bytes.withUnsafeBytes {
        send(descriptor, $0.baseAddress, $0.count, CInt(MSG_NOSIGNAL | MSG_DONTWAIT))
      })
  }

  /// How many bytes are there; 0 at the end, negative while nothing comes.
  func readNow() -> Int {
    var buffer = [UInt8](repeating: 0, count: 64)
    return recv(descriptor, &buffer, buffer.count, CInt(MSG_DONTWAIT))
  }

  /// How many bytes come until the end, read so many at a time with a pause before each.
  func readToEnd(atMost count: Int, pauseMicroseconds: UInt32) -> Int {
    var buffer = [UInt8](repeating: 0, count: count)
    var total = 0
    while true {
      usleep(pauseMicroseconds)
      let count = recv(descriptor, &buffer, buffer.count, 0)
      guard count > 0 else { return total }
      total += count
    }
  }
}

/// A connection that speaks TLS, read at a pace of its own.
final class TLSClient: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private let request: [UInt8]
  private let pause: TimeAmount
  private let done: EventLoopPromise<Int>
  private var total = 0

  private init(_ request: [UInt8], _ pause: TimeAmount, _ done: EventLoopPromise<Int>) {
    self.request = request
    self.pause = pause
    self.done = done
  }

  /// Made once: it reads the system's authorities.
  private static let context: NIOSSLContext? = {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.certificateVerification = .none
    return try? NIOSSLContext(configuration: configuration)
  }()

  /// Sends a request; answers with how many bytes came until the end.
  static func ask(
    _ port: Int, _ request: [UInt8], pause: TimeAmount = .zero, on loop: any EventLoop
  ) -> EventLoopFuture<Int> {
    let done = loop.makePromise(of: Int.self)
    guard let context = Self.context else {
      done.fail(ChannelError.operationUnsupported)
      return done.futureResult
    }
    ClientBootstrap(group: loop)
      // On a busy machine, a burst of connections outlasts the default of ten seconds.
      .connectTimeout(.minutes(2))
      .channelOption(.autoRead, value: pause == .zero)
      .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 128 << 10))
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          let pipeline = channel.pipeline.syncOperations
          try pipeline.addHandler(NIOSSLClientHandler(context: context, serverHostname: nil))
          try pipeline.addHandler(TLSClient(request, pause, done))
        }
      }
      .connect(host: "127.0.0.1", port: port).cascadeFailure(to: done)
    return done.futureResult
  }

  func channelActive(context: ChannelHandlerContext) {
    context.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: request)), promise: nil)
    if pause > .zero { readSlowly(context) }
  }

  private func readSlowly(_ context: ChannelHandlerContext) {
    let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
    context.eventLoop.scheduleTask(in: pause) {
      let (client, context) = bound.value
      guard context.channel.isActive else { return }
      context.read()
      client.readSlowly(context)
    }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    total += unwrapInboundIn(data).readableBytes
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

  func channelInactive(context: ChannelHandlerContext) { done.succeed(total) }
}
