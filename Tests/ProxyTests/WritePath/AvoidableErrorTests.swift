// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import Testing

/// The rule: a request that is safe to repeat, or that need not have been sent, does not fail.
@Suite struct AvoidableErrorTests {
  private let old = FakeMaster()
  private let new = FakeMaster(port: 6380, runID: "run-b")

  private func replicatedRig() -> Rig {
    Rig.serving(old) { $0.durability = .replicated(.count(1), timeoutMilliseconds: 15_000) }
  }

  @Test(arguments: [("SET k 1", "[+OK]"), ("INCR k", "[:1]")])
  func aHeldTransactionThatTheNewMasterLacksIsRetried(command: String, reply: String) {
    let rig = replicatedRig()
    let client = rig.connect()
    old.isHoldingWaits = true
    #expect(rig.send(client, "MULTI", command, "EXEC") == ["+OK", "+QUEUED"])
    rig.serve(new)
    #expect(client.replies().map { $0.hasPrefix(reply) } == [true])
  }

  @Test func anOpenTransactionContinuesOnTheNewMaster() {
    let rig = replicatedRig()
    let client = rig.connect()
    rig.send(client, "MULTI", "INCR k")
    rig.serve(new)
    #expect(rig.send(client, "INCR k", "EXEC") == ["+QUEUED", "[:1 :2]"])
  }

  @Test func aLostTransactionIsDiscardedWithoutAMaster() {
    let rig = replicatedRig()
    let client = rig.connect()
    rig.send(client, "MULTI", "INCR k")
    rig.isRefusing = true
    rig.cut(old)
    #expect(rig.send(client, "DISCARD", "PING") == ["+OK", "+PONG"])
  }

  @Test(arguments: [true, false]) func writesWaitUnsentWhileTheMasterAnswersNone(isReplaced: Bool) {
    let rig = replicatedRig()
    let (early, late) = (rig.connect(), rig.connect())
    rig.pump()
    old.isFrozen = true
    rig.send(early, "SET k 1")
    rig.advance(1000)
    rig.send(late, "INCR n")
    if isReplaced { rig.serve(new) } else { old.isFrozen = false }
    rig.advance(100)
    #expect(early.replies() + late.replies() == ["+OK", ":1"])
  }
}
