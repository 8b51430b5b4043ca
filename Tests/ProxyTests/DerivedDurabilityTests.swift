// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import TestSupport
import Testing

@testable import Failover
@testable import Proxy
@testable import Simulators

/// Without settings, the replicas that a write waits for follow from the deployment.
@Suite struct DerivedDurabilityTests {
  /// A write is acknowledged without a replica only if there is none, or a majority that has just
  /// answered reports the only one as down.
  @Test(arguments: TestRun.seeds(1...40))
  func aMasterContinuesAloneOnlyAfterLosingItsOnlyReplica(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let ports = Array((1...3).prefix(random.number(in: 0..<4)))
    let shard = InSyncShard(replicas: ports, minReplicas: nil)
    let (isReported, isFresh) = (!random.oneIn(3), !random.oneIn(3))
    (shard.acknowledging, shard.redis.replicas) = ([], [:])
    shard.report(down: isReported ? Set(ports) : [], evidence: isFresh ? .current : .outdated([]))
    let continues = ports.isEmpty || ports.count == 1 && isReported && isFresh
    #expect((shard.send("SET a 1", for: 4000) == ["+OK"]) == continues)
  }

  /// Such a master may serve a user whose ACL forbids the barrier.
  @Test func aMasterWithoutReplicasIsNotAskedAboutThem() {
    let shard = InSyncShard(replicas: [], minReplicas: nil)
    var view = shard.rig.worker.view
    view.replicaCount = 0
    shard.rig.worker.masterChanged(view, nowMilliseconds: shard.rig.now)
    shard.redis.server.log = []
    #expect(shard.send("SET a 1", for: 20) == ["+OK"])
    #expect(!shard.redis.server.log.contains { $0.hasPrefix("WAIT") || $0.hasPrefix("PUBLISH") })
  }

  @Test func aReplicaThatHasLostItsLinkIsAwaitedWhileTheSentinelsMissTheMaster() {
    for isMasterUp in [false, true] {
      let member = ReplicaRoster.Member(
        addresses: [NodeAddress(host: "b", port: 1)], priority: 100, isDown: false, isEmpty: false,
        isFormerMaster: false, isUnreachable: false, isLinked: false, offset: 5)
      let roster = ReplicaRoster(
        lists: [.init(members: [member], unidentifiedCount: 0)], isFormerMasterJoining: false,
        evidence: .current, isMasterUp: isMasterUp)
      #expect(roster.coverage(of: 10, [], exempting: .outOfSync).missing.isEmpty == isMasterUp)
    }
  }

  @Test func behindAFixedAddressAWriteWaitsBrieflyAndNeverFails() {
    let shard = InSyncShard(replicas: [1]) {
      ($0.durability, $0.knowsReplicas) = (.replicated(.connected, timeoutMilliseconds: 300), false)
    }
    var view = shard.rig.worker.view
    (view.roster, view.availableReplicaCount, view.replicaCount) = (nil, nil, 1)
    shard.rig.worker.masterChanged(view, nowMilliseconds: shard.rig.now)
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 100).isEmpty)
    shard.acknowledging = [1]
    #expect(shard.run(for: 80) == ["+OK"])

    shard.acknowledging = []
    #expect(shard.send("SET b 1", for: 400) == ["+OK"])
    #expect(shard.send("SET c 1", for: 60) == ["+OK"], "the stalled replica is left out")
    #expect(shard.run(for: 10_000).isEmpty)
    #expect(shard.send("SET d 1", for: 100).isEmpty, "it gets another chance")
  }
}
