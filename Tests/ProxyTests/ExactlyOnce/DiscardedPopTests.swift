// SPDX-License-Identifier: Apache-2.0
import Proxy
import ProxyTestKit
import TestSupport
import Testing

/// The rule: a blocking pop's held reply is dropped only if the new master provably lacks the pop.
@Suite struct DiscardedPopTests {
  private static let job = "[jobs job]"

  /// Holds the reply to a pop, and replaces the master with a replica that had reached `received`.
  private static func popAndFailOver(
    _ shard: StampedShard, acknowledged: Int = 1000, end: Int = 2000, received: Int,
    history: String = "old", isProvisional: Bool = false
  ) -> FakeClient {
    let (rig, worker) = (shard.rig, shard.rig.connect())
    shard.master.server.info =
      "role:master\r\nslave0:ip=127.0.0.1,port=1,state=online,offset=\(acknowledged)\r\n"
      + "master_replid:old\r\nmaster_repl_offset:\(end)\r\n"
    shard.master.server.isHoldingWaits = true
    shard["jobs"] = "job"
    #expect(rig.send(worker, "BLPOP jobs 0").isEmpty && shard["jobs"] == nil)
    shard.failOver(to: shard.master.data, isProvisional: isProvisional)
    shard.master.server.info =
      "role:master\r\nmaster_replid2:\(history)\r\nsecond_repl_offset:\(received + 1)\r\n"
    return worker
  }

  /// A replica's acknowledgment leaves out the 37 bytes that asked for it.
  @Test(arguments: [false, true], [900, 1000, 1037])
  func aDiscardedPopBlocksAgain(isCluster: Bool, received: Int) {
    let shard = StampedShard(isCluster: isCluster)
    let worker = Self.popAndFailOver(shard, received: received)
    #expect(shard.replies(to: worker).isEmpty)
    shard.rig.send(shard.rig.connect(), "RPUSH jobs job")
    #expect(shard.replies(to: worker) == [Self.job] && shard["jobs"] == nil)
    shard.rig.expectNothingHeld()
  }

  @Test(arguments: [false, true]) func aPopThatSurvivedIsAlwaysDelivered(isCluster: Bool) {
    for seed in TestRun.seeds(1...20, exploring: 2000) {
      var random = SimulationRandom(state: seed)
      func bytes(_ fewest: Int) -> Int { fewest + random.pick([0, 0, random.number(1...60)]) }
      // A pop that blocked follows its push, and other writes can precede its offset's reading.
      let hasBlocked = seed.isMultiple(of: 2)
      let popEnd = 1000 + (hasBlocked ? bytes(27) : 0) + bytes(20)
      let shard = StampedShard(isCluster: isCluster)
      let worker = Self.popAndFailOver(
        shard, end: popEnd + (hasBlocked ? bytes(1) : 0), received: bytes(popEnd))
      #expect(shard.replies(to: worker) == [Self.job], "seed \(seed)")
    }
  }

  @Test(arguments: ["another history", "no permission", "moved key", "no answer", "rollback"])
  func deliversTheJobIfItIsUnknownWhetherThePopSurvived(doubt: String) {
    let shard = StampedShard(isCluster: doubt == "moved key")
    let worker = Self.popAndFailOver(
      shard, received: 1000, history: doubt == "another history" ? "other" : "old",
      isProvisional: doubt == "rollback")
    switch doubt {
    case "no permission": shard.master.forbidden = ["info"]
    case "moved key": shard.master.keyErrors["jobs"] = "MOVED 1 127.0.0.1:7100"
    case "no answer":
      shard.master.server.isFrozen = true
      shard.rig.advance(15_000, step: 100)
    case "rollback":
      shard.rig.advance(500, step: 50)
      shard.failOver(to: shard.master.data)
    default: break
    }
    #expect(shard.replies(to: worker) == [Self.job])
  }
}
