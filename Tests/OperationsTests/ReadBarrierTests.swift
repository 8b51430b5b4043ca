// SPDX-License-Identifier: Apache-2.0
import Glibc
import NIOCore
import NIOPosix
import Testing

@testable import Monitor

struct ReadBarrierTests {
  private final class Listener: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer
    let heard: AsyncStream<String>.Continuation

    init(_ heard: AsyncStream<String>.Continuation) { self.heard = heard }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { heard.yield("event") }
  }

  /// As when the process is paused in a task, and a failover begins meanwhile.
  @Test func pendingInputIsReadBeforeBarrierPasses() async throws {
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let (order, heard) = AsyncStream.makeStream(of: String.self)
    let barrier = ReadBarrier(on: loop) { heard.yield("passed") }
    var ends: [CInt] = [-1, -1]
    try #require(socketpair(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0, &ends) == 0)
    let sentinel = ends[1]
    defer { close(sentinel) }
    _ = try await NIOPipeBootstrap(group: loop)
      .channelInitializer { $0.pipeline.addHandler(Listener(heard)) }
      .takingOwnershipOfDescriptor(input: ends[0]).get()
    loop.execute {
      _ = send(sentinel, "+try-failover", 13, 0)
      barrier.raise()
    }
    #expect(await order.prefix(2).reduce(into: []) { $0.append($1) } == ["event", "passed"])
  }
}
