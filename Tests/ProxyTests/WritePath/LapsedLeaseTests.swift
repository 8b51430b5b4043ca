// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import TestSupport
import Testing

/// One replica cannot restart a lease that has ended, because the other may have been promoted.
@Suite struct LapsedLeaseTests {
  private static let commands = ["SET a 1", "SESSION.GET \(SessionCommandTests.id)"]

  private func shard(isCluster: Bool) -> LaggingShard {
    LaggingShard(isCluster: isCluster) {
      ($0.hostLoss, $0.sessionLeaseMilliseconds) = (HostLossTiming(limitMilliseconds: 600), 1200)
      $0.durability = .async
    }
  }

  @Test(arguments: [false, true], commands)
  func afterIdlingWithOneReplicaRepliesWaitForAMajorityOfVoters(isCluster: Bool, command: String) {
    let shard = shard(isCluster: isCluster)
    shard.lags = [1: 0]
    _ = shard.run(for: 1500)
    #expect(shard.send(command, for: 1500) == [])
    shard.hasMajority = true
    #expect(shard.run(for: 200).count == 1)
    _ = shard.run(for: 1500)
    #expect(shard.send(command, for: 30).count == 1, "the voters are now asked immediately")
  }

  @Test(arguments: [false, true], commands)
  func losingAReplicaAndTheVotersCausesOnePause(isCluster: Bool, command: String) {
    let shard = shard(isCluster: isCluster)
    shard.lags = [1: 0]
    _ = shard.run(for: 1500)
    #expect(shard.send(command, for: 3300).count == 1)
    _ = shard.run(for: 1500)
    #expect(shard.send(command, for: 30).count == 1)
  }

  @Test(arguments: [0, 1000, 3000] as [Int64], [false, true])
  func pauseAfterLosingAReplicaAndTheVotersFailsNoWriteWithAShortTimeout(
    wait: Int64, isReplicated: Bool
  ) {
    let shard = LaggingShard(isCluster: false) {
      ($0.hostLoss, $0.waitMilliseconds) = (HostLossTiming(limitMilliseconds: 600), wait)
      $0.sessionLeaseMilliseconds = 0
      $0.durability = isReplicated ? .replicated(.count(1), timeoutMilliseconds: 1000) : .async
    }
    shard.lags = [1: 0]
    _ = shard.run(for: 1500)
    #expect(shard.send("SET a 1", for: 400) == [])
    #expect(shard.run(for: 2600) == ["+OK"])
  }

  @Test(arguments: [0, 1200] as [Int64], [false, true])
  func writesStayUnacknowledgedDuringThePauseAfterAPartitionDespiteAShortTimeout(
    sessionLease: Int64, isCluster: Bool
  ) {
    let shard = LaggingShard(isCluster: isCluster) {
      ($0.hostLoss, $0.waitMilliseconds) = (HostLossTiming(limitMilliseconds: 600), 1000)
      ($0.sessionLeaseMilliseconds, $0.durability) = (sessionLease, .async)
    }
    shard.lags = [:]
    _ = shard.run(for: 1500)
    var replies = shard.send("SET a 1", for: 700)
    shard.lags = [1: 0]
    for _ in 0..<(sessionLease == 0 ? 3 : 9) { replies += shard.send("SET a 1", for: 300) }
    #expect(!replies.contains("+OK"))
    #expect(shard.send("SET a 1", for: 600).last == "+OK")
  }

  @Test(arguments: [false, true], [false, true])
  func oneReplicaIsTrustedOnlyUntilTheOtherReturns(isCluster: Bool, isDistant: Bool) {
    let shard = shard(isCluster: isCluster)
    shard.lags = [1: 0]
    _ = shard.run(for: 1500)
    #expect(shard.send("SET a 1", for: 3100) == ["+OK"])
    shard.lags[2] = isDistant ? 120 : 0
    for _ in 0..<10 { #expect(shard.send("SET a 1", for: 100) == ["+OK"]) }
    shard.lags = [1: 0]
    _ = shard.run(for: 1500)
    #expect(shard.send("SET a 1", for: 1500) == [])
  }

  @Test(arguments: [false, true]) func aDistantReplicasAcknowledgmentRenewsTheLeaseWithoutVoters(
    isCluster: Bool
  ) {
    let shard = shard(isCluster: isCluster)
    shard.lags[2] = 120
    _ = shard.run(for: 500)
    #expect(shard.send("SET a 1", for: 300) == ["+OK"])
  }

  /// Replica 2 is promoted in a partition, and replica 1 returns for a while, several times.
  @Test(arguments: [false, true]) func nothingIsAcknowledgedAfterAPromotion(isCluster: Bool) {
    for seed in TestRun.seeds(1...15, exploring: 500) {
      var random = SimulationRandom(state: seed)
      let shard = shard(isCluster: isCluster)
      let (cutAt, other) = (shard.rig.now, shard.rig.connect())
      shard.lags = [:]
      if random.chance(50) { shard.rig.push(other, "SET early 1") }
      var replies = shard.run(for: 600)
      for _ in 0..<3 {
        if random.chance(50) { shard.rig.push(shard.client, "SET a 1") }
        shard.lags = [:]
        replies += shard.run(for: Int64(random.number(600...900)))
        if random.chance(30) { shard.publish { $0.replicaCount = 1 } }
        if random.chance(30) { shard.publish { $0.confirmedMilliseconds = cutAt } }
        shard.lags = [1: random.pick([0, 0, 80])]
        replies += shard.send(random.pick(Self.commands), for: Int64(random.number(10...2000)))
      }
      #expect(replies == [], "HOLDFAST_SEED=\(seed)")
    }
  }
}
