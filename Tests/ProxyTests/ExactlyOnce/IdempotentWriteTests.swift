// SPDX-License-Identifier: Apache-2.0
import Proxy
import ProxyTestKit
import Testing

/// The rule: an idempotent write that may have survived does not run again either, because another
/// client may have written since.
@Suite struct IdempotentWriteTests {
  private static let writes: [[String]: String] = [
    ["SET k mine"]: "+OK", ["SETEX k 10 mine"]: "+OK", ["DEL k"]: ":0", ["EXPIRE k 10"]: ":1",
    ["SET k a", "SET k b"]: "+OK", ["MULTI", "SET k mine", "EXPIRE k 10", "EXEC"]: "[+OK :1]",
  ]

  @Test(arguments: [false, true], [false, true])
  func aWriteThatLostItsReplyIsAnsweredWithoutRunningAgain(isCluster: Bool, failsOver: Bool) {
    for (commands, reply) in Self.writes {
      let shard = StampedShard(isCluster: isCluster) { $0.replay = .standard }
      let client = shard.execute(commands)
      shard["k"] = "theirs"
      shard.rig.cut(shard.master.server)
      if failsOver { shard.failOver(to: shard.master.data) }
      let changes = shard.master.server.store.changes["k"]
      shard.master.server.isHoldingWaits = true
      #expect(shard.replies(to: client).last != reply, "\(commands) must wait for the replicas")
      shard.master.server.isHoldingWaits = false
      #expect(shard.replies(to: client).last == reply, "\(commands)")
      #expect(shard.master.server.store.changes["k"] == changes, "\(commands) ran again")
    }
  }

  @Test(arguments: [false, true]) func withoutItsStampAWriteIsUncertain(isCluster: Bool) {
    for commands in Self.writes.keys {
      let shard = StampedShard(isCluster: isCluster)
      let client = shard.execute(commands)
      shard.failOver(to: [0: ["k": "theirs"]])
      #expect(shard.replies(to: client).last == "-UNCERTAIN", "\(commands)")
      #expect(shard["k"] == "theirs")
    }
  }

  @Test(arguments: [false, true], [false, true])
  func aLargeWriteRunsOnce(isCluster: Bool, survives: Bool) {
    let shard = StampedShard(isCluster: isCluster)
    let (before, value) = (shard.master.data, String(repeating: "v", count: 1_100_000))
    shard.rig.send(shard.rig.connect(), "SET other \(value)")
    let client = shard.execute(["SET register \(value)"])
    #expect(shard["register"] != nil)
    shard.failOver(to: survives ? shard.master.data : before)
    #expect(shard.replies(to: client) == ["+OK"])
    #expect(shard[JournaledMaster.registerLog]?.utf8.count == value.utf8.count)
  }

  @Test(arguments: [false, true]) func aRejectedWriteIsRetriedEvenIfALaterWritesStampSurvived(
    isCluster: Bool
  ) {
    let shard = StampedShard(isCluster: isCluster)
    shard.master.keyErrors["k"] = "NOREPLICAS Not enough good replicas to write."
    let client = shard.execute(["SET k mine", "RPUSH jobs job"])
    shard.failOver(to: shard.master.data)
    #expect(shard.replies(to: client).first == "+OK" && shard["k"] == "mine")
  }

  @Test(arguments: [false, true]) func aRewrittenWriteGetsItsOriginalsReply(isCluster: Bool) {
    var rewrites = CommandRewrites()
    rewrites.tombstonePrefixes = [Array("k".utf8)]
    let shard = StampedShard(isCluster: isCluster) {
      ($0.rewrites, $0.retriesSlowReads) = (rewrites, false)
    }
    let client = shard.execute(["SET k mine"])
    shard.rig.now += 3000
    shard.failOver(to: shard.master.data)
    #expect(shard.replies(to: client) == ["+OK"])
    #expect(!shard.master.server.log.contains { $0.hasSuffix("mine") })
  }

  @Test func theStrictPolicyGivesOnlyExactReplies() {
    let shard = StampedShard(isCluster: false) { $0.replay = .strict }
    let client = shard.execute(["SET a 1", "DEL b"])
    shard.failOver(to: shard.master.data)
    #expect(shard.replies(to: client) == ["+OK", "-UNCERTAIN"])
  }
}
