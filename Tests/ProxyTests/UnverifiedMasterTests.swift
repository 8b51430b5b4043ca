// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Testing

@testable import Proxy

/// A master answers after it has failed a probe. There is no fence, as on a host that was cut off
/// and has missed the sentinels' events.
@Suite struct UnverifiedMasterTests {
  private let master = FakeMaster()
  private let rig: Rig
  private let client: FakeClient

  init() {
    rig = Rig.serving(master) { $0.ignoreReplicas() }
    client = rig.connect()
  }

  private func answerLate(_ command: String) -> [String] {
    master.isHoldingReplies = true
    rig.send(client, command)
    rig.announce(.waiting(reason: "no answer"))
    master.isHoldingReplies = false
    rig.advance(40)
    return client.replies()
  }

  @Test func aWriteIsRetriedOnTheSuccessor() {
    #expect(answerLate("SET a 1") == [])
    rig.announce(.waiting(reason: "confirming with a sentinel"))
    let next = FakeMaster(port: 6380, runID: "run-b")
    rig.serve(next)
    #expect(next.store.executed == ["SET a 1"])
    #expect(client.replies() == ["+OK"])
    rig.expectNothingHeld()
  }

  @Test func aWriteIsAnsweredIfFailoverIsImpossible() {
    #expect(answerLate("INCR a") == [])
    rig.announce(.failoverImpossible(reason: "no replica"))
    rig.pump()
    #expect(client.replies() == [":1"])
  }

  @Test(arguments: [true, false]) func aHoldEndsWithUncertain(isShutdown: Bool) {
    #expect(answerLate("SET a 1") == [])
    if isShutdown {
      rig.worker.drain(nowMilliseconds: rig.now)
      rig.worker.endDrain(nowMilliseconds: rig.now)
      rig.pump()
    } else {
      rig.advance(15_500, step: 500)
    }
    #expect(client.replies() == ["-\(ErrorReply.heldTooLong)"])
  }

  /// A slow command has made a probe fail, and the next probe succeeds.
  @Test func aReplyOutlastsAZeroWait() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 0 }
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.send(client, "INCR a")
    rig.announce(.waiting(reason: "no answer"))
    master.isHoldingReplies = false
    rig.advance(300)
    rig.announce(.serving(isProvisional: false))
    rig.pump()
    #expect(client.replies() == [":1"])
  }

  @Test func aBlockingPopIsDelivered() {
    rig.send(client, "RPUSH q job")
    #expect(answerLate("BLPOP q 0") == ["[q job]"])
    rig.expectNothingHeld()
  }
}
