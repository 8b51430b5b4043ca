// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOPosix
import Testing

@testable import Gateway
@testable import Proxy

struct WorkerLoopTests {
  /// A client has returned after many rounds of 4 ms, but not yet after the one that ends `now`.
  private static func delayedCommit(atMicroseconds now: Int64) -> GroupCommit {
    var (commit, client) = (GroupCommit(), GroupCommit.Member())
    for end in stride(from: now - 80_000, through: now, by: 4000) {
      commit.wrote(&client, atMicroseconds: end - 4000)
      commit.roundStarted(atMicroseconds: end - 4000)
      commit.roundEnded(isPrompt: true, atMicroseconds: end)
      commit.answered(&client, count: 1, atMicroseconds: end)
    }
    return commit
  }

  /// If the awaited client never writes again, no event ends the delay.
  @Test func wakesEveryMillisecondWhileAGroupCommitDelaysWrites() async {
    let configuration = GatewayConfiguration()
    let shared = SharedParts(configuration, nil, group: MultiThreadedEventLoopGroup.singleton)
    let (reactor, waits): (Reactor, [Int64]) = await withCheckedContinuation { done in
      _ = Reactor.start(named: "test") { reactor, poller in
        let loop = WorkerLoop(
          loop: reactor, poller: poller, index: 0, configuration: configuration, shared: shared,
          report: { _ in })
        // The loop reads the clock only when it is woken, so the test controls the time.
        let (worker, now) = (loop.worker, loop.worker.nowMicroseconds)
        var waits = [loop.turn()]
        worker.router.upstreams[0].groupCommit = Self.delayedCommit(atMicroseconds: now)
        worker.context.isDelayingWrites = true
        for elapsed: Int64 in [0, 1000, 2000] {
          worker.nowMicroseconds = now + elapsed
          waits.append(loop.turn())
        }
        done.resume(returning: (reactor, waits))
        return loop
      }
    }
    reactor.stop()
    let untilTick = waits[0]
    #expect(untilTick > 1 && waits == [untilTick, 1, 1, untilTick])
  }
}
