// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import Testing

@testable import Failover
@testable import Proxy

/// Nodes 0, 1 and 2 are masters, and nodes 3, 4 and 5 their replicas. Node 0 owns slot 0.
struct ClusterTrackerTests {
  private let cluster = SimulatedCluster()

  private func startedHost(seeds: [NodeAddress]? = nil) -> SimulatedHost {
    let host = SimulatedHost(cluster, seeds: seeds)
    cluster.run(for: 100)
    return host
  }

  // MARK: Startup

  @Test func oneSeedRevealsAllShards() {
    let host = startedHost(seeds: [cluster.address(4)])
    #expect([0, 6000, 16_383].map(host.route) == [0, 1, 2])
    #expect(host.view.shards.map(\.runID) == (0..<3).map(cluster.runID))
    #expect(host.view.shards.allSatisfy { $0.allowsLocks && $0.replicaCount == 1 })
    #expect(host.tracker.status.cluster?.shards.first?.slots.slotList == "0-5460")
  }

  @Test func locksResumeSoonAfterANewMasterGetsItsReplica() {
    let cluster = SimulatedCluster(replicasEach: 2)
    let host = SimulatedHost(cluster) { $0.usesFastFailover = false }
    cluster.run(for: 2000)
    cluster.gossipMilliseconds = 300..<301
    cluster.set(0, .dead)
    cluster.run(for: 1500)
    cluster.promote(3)
    cluster.run(for: 250)
    #expect(host.route(0) == 3 && !host.view.shards[0].grantsLocks(minReplicas: 1))
    cluster.run(for: 250)
    #expect(host.view.shards[0].grantsLocks(minReplicas: 1))
  }

  /// No event ends the flag `fail`. The durations end at different points of the routine polls.
  @Test(arguments: [10_000, 11_500, 13_000, 14_500] as [Int64])
  func locksResumeSoonAfterAFailedReplicaReturns(outage: Int64) {
    func flagReplica(asFailed isFailed: Bool) {
      for node in cluster.nodes.indices where node != 3 {
        cluster.nodes[node].lines[3].isFailed = isFailed
      }
    }
    let host = startedHost()
    cluster.set(3, .dead)
    flagReplica(asFailed: true)
    cluster.run(for: outage)
    cluster.set(3, .running)
    flagReplica(asFailed: true)
    cluster.run(for: 2000)
    #expect(!host.view.shards[0].grantsLocks(minReplicas: 1))
    flagReplica(asFailed: false)
    cluster.run(for: 2100)
    #expect(host.view.shards[0].grantsLocks(minReplicas: 1))
  }

  @Test func unassignedSlotsAreARisk() {
    #expect(startedHost().tracker.status.risk == nil)
    for node in cluster.nodes.indices {
      cluster.nodes[node].lines[2].slots.remove(contentsOf: 16_380..<16_384)
    }
    let risk = startedHost().tracker.status.risk ?? ""
    #expect(risk.hasPrefix("no shard owns 4 of the hash slots"))
  }

  @Test func startsWhileNodesAreDown() {
    cluster.set(0, .dead)
    cluster.set(1, .frozen)
    let host = startedHost()
    #expect([0, 6000, 16_383].map(host.route) == [nil, nil, 2])
    #expect(host.reason == "a0:7000: connection refused")
    #expect(!host.isServing)
  }

  @Test func aSeedOutsideAnyClusterIsExplainedAndKept() {
    let failure = ProbeFailure.unreachable("this server is not a cluster node")
    cluster.nodes[0].hostFailure = failure
    let host = startedHost(seeds: [cluster.address(0)])
    cluster.run(for: 1000)
    #expect(host.reason == "a0:7000: \(failure.reason)")
    #expect(host.notes == [.addressIgnored(cluster.address(0), reason: failure.reason)])
    cluster.nodes[0].hostFailure = nil
    cluster.run(for: 400)
    #expect(host.isServing)
  }

  @Test func anAnnouncedAddressThatNeverAnsweredIsExplained() {
    let earlier = startedHost()
    cluster.nodes[0].hostFailure = .timedOut
    let host = startedHost()
    cluster.run(for: 2000)
    #expect(host.reason == "a0:7000: timed out; \(ProbeFailure.addressingHint)")
    #expect(earlier.reason == "a0:7000: timed out")
  }

  @Test func aMissingPasswordNamesItsSetting() {
    cluster.nodes[0].hostFailure = ProbeFailure.authentication("NOAUTH")
    let host = startedHost(seeds: [cluster.address(0)])
    cluster.run(for: 1000)
    let hint = "(check redis.passwordFile and redis.username)"
    #expect(host.reason == "a0:7000: authentication failed: NOAUTH \(hint)")
  }

  @Test func seedsOfTwoClustersNeedAMajority() {
    let other = SimulatedCluster(name: "b")
    let tied = SimulatedHost(cluster, seeds: [cluster.address(0), other.address(0)])
    let outvoted = SimulatedHost(
      cluster, seeds: [other.address(0), cluster.address(0), cluster.address(1)])
    for host in [tied, outvoted] { host.outside = other.answer }
    cluster.run(for: 100)
    #expect(tied.served == [] && tied.reason.contains("b0:7000: it belongs to a different cluster"))
    #expect(outvoted.route(0) == 0)
    for host in [tied, outvoted] { #expect(host.log.contains("b0:7000 as a cluster node")) }

    // The foreign seed is the only node left.
    for node in 0..<6 { cluster.nodes[node].hostFailure = .timedOut }
    cluster.run(for: 10_000)
    #expect(!outvoted.served.contains(other.address(0)))
  }

  @Test func aWrongSeedDoesNotWinWhileTheOthersAreUnreachable() {
    let other = SimulatedCluster(name: "b")
    let host = SimulatedHost(
      cluster, seeds: [other.address(0), cluster.address(0), cluster.address(1)])
    host.outside = other.answer
    for node in 0..<2 { cluster.nodes[node].hostFailure = .refused }
    cluster.run(for: 2000)
    #expect(host.served == [])
    #expect(host.reason.hasPrefix("the cluster of b0:7000 does not include"))
    for node in 0..<2 { cluster.nodes[node].hostFailure = nil }
    cluster.run(for: 1000)
    #expect(host.route(0) == 0)
  }

  @Test func theSeedsLeadToARebuiltCluster() {
    let rebuilt = SimulatedCluster(name: "b")
    let seed = NodeAddress(host: "service", port: 7000)
    let host = SimulatedHost(cluster, seeds: [seed])
    func serve(_ target: SimulatedCluster) {
      host.outside = { probe, address in
        let node = address == seed ? target.address(0) : address
        guard case .answered(_, let reply)? = target.answer(probe, at: node) else {
          return .failed(address, .refused)
        }
        return .answered(address, reply)
      }
    }
    serve(cluster)
    cluster.run(for: 100)
    #expect(host.route(0) == 0)
    host.expectsNewCluster = true
    serve(rebuilt)
    cluster.run(for: 9000)
    #expect(host.isServing && host.view.shards.map(\.address) == (0..<3).map(rebuilt.address))
  }

  /// With a count of 0, a logout would be confirmed although no replica has it.
  @Test func aFormerMasterThatIsDownAtStartupCountsAsAReplica() {
    cluster.set(0, .dead)
    cluster.run(for: cluster.nodeTimeoutMilliseconds + 100)
    let host = startedHost()
    #expect(host.route(0) == 3)
    #expect(host.view.shards.map(\.replicaCount) == [1, 1, 1])
  }

  @Test func aClusterWithoutReplicasCountsNone() {
    let bare = SimulatedCluster(replicasEach: 0)
    let host = SimulatedHost(bare)
    bare.run(for: 100)
    #expect(host.view.shards.map(\.replicaCount) == [0, 0, 0])
  }

  @Test func anOutdatedSeedIsNotServed() {
    cluster.nodes[0].isStale = true
    cluster.promote(3)
    let host = startedHost(seeds: [cluster.address(0)])
    #expect(host.route(0) == 3 && !host.served.contains(cluster.address(0)))
  }

  // MARK: Failovers

  /// No worker reports anything, because a dead or frozen master sends no `MOVED`.
  @Test(arguments: [SimulatedCluster.Condition.dead, .frozen])
  func aPromotionIsFollowedWithin100Milliseconds(condition: SimulatedCluster.Condition) {
    let host = SimulatedHost(cluster) { $0.usesFastFailover = false }
    cluster.run(for: 100)
    let before = host.view
    cluster.set(0, condition)
    cluster.run(for: cluster.nodeTimeoutMilliseconds - 1)
    #expect([0, 6000].map(host.route) == [nil, 1])
    cluster.run(for: 100)
    #expect(host.route(0) == 3 && host.view.slots == before.slots)
    #expect(host.view.shards[0].generation > before.shards[0].generation)
    #expect(host.view.shards[0].replicaCount == 1)
    #expect(host.view.shards[1...] == before.shards[1...])

    // The old master comes back and still claims its slots.
    cluster.nodes[0].condition = .running
    cluster.run(for: 2000)
    #expect(host.served.last == cluster.address(3) && host.view.shards.count == 3)
  }

  /// Freezes node 0, and wakes it before any replica is promoted.
  private func freezeAndWake(isMarkedFailed: Bool) {
    cluster.nodes[0].condition = .frozen
    cluster.run(for: 2000)
    for node in 1..<6 { cluster.nodes[node].lines[0].isFailed = isMarkedFailed }
    cluster.nodes[0].condition = .running
    cluster.run(for: 600)
  }

  @Test func aMasterThatWakesBeforeItIsMarkedAsFailedIsServed() {
    let host = startedHost()
    freezeAndWake(isMarkedFailed: false)
    #expect(host.route(0) == 0)
  }

  /// The flag `fail` outlasts the master's return, so the election still takes place.
  @Test func aMasterThatWakesDuringItsElectionIsNotServed() {
    let host = startedHost()
    freezeAndWake(isMarkedFailed: true)
    #expect(host.reason.contains("marked a0:7000 as failed"))
    cluster.promote(3)
    cluster.run(for: 100)
    #expect(host.route(0) == 3)
    #expect(host.served.count { $0 == cluster.address(0) } == 1)
  }

  /// A paused virtual machine stops both the daemon and a master.
  @Test func anElectionThatBeganDuringAStallIsNoticed() {
    let host = startedHost()
    for node in 1..<6 { cluster.nodes[node].lines[0].isFailed = true }
    host.report(.stalled(isRepeated: false), shard: 0)
    cluster.run(for: 100)
    #expect([0, 6000].map(host.route) == [nil, 1])
  }

  @Test func aFailedMasterIsServedAgainIfNoReplicaWins() {
    let host = startedHost()
    for _ in 0..<2 {
      freezeAndWake(isMarkedFailed: true)
      #expect(host.route(0) == nil)
      cluster.run(for: 3000)
      #expect(host.route(0) == 0)
    }
  }

  @Test func aFailedMasterWithoutACandidateIsServedImmediately() {
    for node in 0..<6 { cluster.nodes[node].lines[3].allowsFailover = false }
    let host = startedHost()
    freezeAndWake(isMarkedFailed: true)
    #expect(host.route(0) == 0)
  }

  @Test func aReplicaThatAnsweredBeforeItsMasterDoesNotConfirmIt() {
    let host = startedHost()
    host.delayMilliseconds[cluster.address(0)] = 20
    host.report(.stalled(isRepeated: false), shard: 0)
    cluster.run(for: 10)
    cluster.nodes[0].isStale = true
    cluster.promote(3)
    cluster.run(for: 100)
    #expect(host.route(0) == 3)
    #expect(host.served.count { $0 == cluster.address(0) } == 1)
  }

  @Test func aDeposedMasterIsDroppedEvenIfItsSuccessorIsUnreachable() {
    let host = startedHost()
    let generation = host.view.shards[0].generation
    cluster.nodes[0].isStale = true
    cluster.nodes[3].hostFailure = .timedOut
    cluster.promote(3)
    cluster.run(for: 11_000)
    #expect(host.route(0) == nil && host.view.shards[0].generation > generation)
    #expect(host.view.shards[0].address == cluster.address(3))
  }

  @Test func aPlannedFailoverIsFollowedAfterOneRedirect() {
    let host = startedHost()
    for (replica, old) in [(3, 0), (0, 3)] {
      cluster.promote(replica)
      cluster.run(for: 10)
      #expect(host.route(0) == old)
      host.request(0)
      cluster.run(for: 200)
      #expect(host.route(0) == replica && host.view.slots.version == 1)
    }
  }

  @Test func aRestartStartsAGeneration() {
    let host = startedHost()
    let generation = host.view.shards[0].generation
    cluster.nodes[0].startCount += 1
    host.send(.closed(cluster.address(0)))
    cluster.run(for: 100)
    #expect(host.route(0) == 0 && host.view.shards[0].generation == generation + 1)
    #expect(host.view.shards[0].runID == cluster.runID(0))
  }

  @Test func failoversAndRestartsAreReported() {
    let host = startedHost()
    host.report(.stalled(isRepeated: false), shard: 0)
    cluster.run(for: 100)
    #expect(host.timelines.isEmpty)
    cluster.promote(3)
    cluster.run(for: 2000)
    #expect(host.timelines.map { $0.outcome.rawValue } == ["switched"])
    cluster.nodes[1].startCount += 1
    cluster.run(for: 2000)
    #expect(host.timelines.map { $0.outcome.rawValue } == ["switched", "switched"])
  }

  @Test func aStallHoldsAllShardsUntilTheirReplicasHaveAnswered() {
    let host = startedHost()
    cluster.nodes[0].isStale = true
    cluster.promote(3)
    host.report(.stalled(isRepeated: false), shard: 1)
    #expect(host.view.shards.allSatisfy { !$0.isServing && $0.heardMilliseconds == cluster.now })
    cluster.run(for: 100)
    #expect(host.isServing && host.route(0) == 3)
    #expect(host.served.count { $0 == cluster.address(0) } == 1)
  }

  @Test func aQuietWorkerGetsANewViewOfEveryShard() {
    let host = startedHost()
    for expected in [cluster.now, cluster.now + 1] {
      host.report(.wasQuiet, shard: 2)
      #expect(host.view.shards.allSatisfy { $0.isServing && $0.heardMilliseconds == expected })
    }
  }

  // MARK: Resharding

  @Test(arguments: [true, false])
  func movedSlotsAreFollowedAfterOneRedirect(raisesEpoch: Bool) {
    let host = startedHost()
    let generations = host.view.shards.map(\.generation)
    for slot in 16_380..<16_384 {
      cluster.move(slot..<slot + 1, from: 2, to: 0, raisesEpoch: raisesEpoch)
      host.request(slot)
      cluster.run(for: 160)
      #expect(host.route(slot) == 0)
    }
    #expect(host.view.shards.map(\.generation) == generations)
  }

  @Test func aMasterWithoutSlotsIsAShardUntilItIsGone() {
    let host = startedHost()
    let added = cluster.addNode()
    host.send(.reported(.staleView(shard: 0)))
    cluster.run(for: 100)
    #expect(host.view.shards.last?.address == cluster.address(added))
    #expect(host.view.shards.last?.isServing == true && host.view.slots.version == 1)
    cluster.set(added, .dead)
    cluster.run(for: 3000)
    #expect(host.isServing && host.view.shards.count == 4 && host.view.shards[3].address == nil)
  }

  /// `redis-cli --cluster del-node` resets the node, which leaves a master that knows only itself.
  @Test func aRemovedNodeDoesNotBecomeAShard() {
    let host = startedHost()
    let removed = cluster.address(3)
    cluster[3].isMaster = true
    cluster[3].masterID = nil
    host.outside = { [cluster] probe, address in
      guard case .answered(_, var reply)? = cluster.answer(probe, at: address) else { return nil }
      reply.topology?.table.nodes.removeAll { node in
        address == removed ? !node.isMyself : node.address == removed
      }
      return .answered(address, reply)
    }
    cluster.run(for: 8000)
    #expect(host.isServing && host.view.shards.count == 3)
    #expect(host.view.shards[0].replicaCount == 0)
  }

  /// Stops node 3, and lets a worker report that a write was not confirmed.
  private func replicaCount(afterForgettingOn masters: [Int]) -> Int {
    let host = startedHost()
    let removed = cluster.address(3)
    cluster.set(3, .dead)
    host.outside = { [cluster] probe, address in
      guard masters.map(cluster.address).contains(address),
        case .answered(_, var reply)? = cluster.answer(probe, at: address)
      else { return nil }
      reply.topology?.table.nodes.removeAll { $0.address == removed }
      return .answered(address, reply)
    }
    host.send(.reported(.staleView(shard: 0)))
    cluster.run(for: 1200)
    return host.view.shards[0].replicaCount
  }

  @Test func aReplicaThatAllMastersHaveForgottenIsDroppedAfterOneReport() {
    #expect(replicaCount(afterForgettingOn: [0, 1, 2]) == 0)
  }

  @Test func aReplicaThatOneMasterStillListsIsKept() {
    #expect(replicaCount(afterForgettingOn: [0, 1]) == 1)
  }

  @Test func theTargetOfAMigrationIsPublished() {
    let host = startedHost()
    for targets in [[7: cluster[2].id], [:]] {
      cluster[0].migrationTargets = targets
      host.send(.reported(.staleView(shard: 0)))
      cluster.run(for: 200)
      #expect(host.view.migrationTargets == targets.mapValues { _ in 2 })
    }
  }

  // MARK: Removed slots

  /// `CLUSTER DELSLOTS` for the last four slots, which changes only the node that runs it.
  private func deleteLastSlots(on nodes: [Int]) {
    for node in nodes { cluster.nodes[node].lines[2].slots.remove(contentsOf: 16_380..<16_384) }
  }

  @Test func slotsThatEveryNodeHasDeletedAreUnassignedUntilTheyAreAdded() {
    let host = startedHost()
    deleteLastSlots(on: Array(0..<6))
    cluster.run(for: 60_000)
    #expect(host.view.slots[16_383] == nil && host.route(16_379) == 2)
    #expect(host.tracker.status.cluster?.unassignedSlotCount == 4)

    for node in 0..<6 { cluster.nodes[node].lines[0].slots.insert(contentsOf: 16_380..<16_384) }
    cluster.run(for: 7000)
    #expect(host.route(16_383) == 0 && host.tracker.status.risk == nil)
  }

  @Test(arguments: [[0], [2], [0, 1, 2], [0, 1, 2, 3, 4]] as [[Int]])
  func slotsThatAnyNodeStillListsStayAssigned(deleting: [Int]) {
    let host = startedHost()
    let before = host.view.slots
    deleteLastSlots(on: deleting)
    cluster.run(for: 70_000)
    #expect(host.view.slots == before)
  }

  @Test func slotsThatAnUnreachableMasterMayServeStayAssigned() {
    let host = startedHost()
    let version = host.view.slots.version
    deleteLastSlots(on: Array(0..<6))
    cluster[0].slots.insert(contentsOf: 16_380..<16_384)
    cluster.nodes[0].hostFailure = .timedOut
    cluster.run(for: 15_000)
    #expect(host.view.slots.version == version)
    cluster.nodes[0].hostFailure = nil
    cluster.run(for: 45_000)
    #expect(host.route(16_383) == 0 && host.view.slots.version == version + 1)
  }

  // MARK: Load on the nodes

  @Test func aHealthyClusterIsRarelyAsked() {
    let host = startedHost()
    let (probes, queries) = (host.probeCount, host.topologyQueryCount)
    cluster.run(for: 30_000)
    #expect(host.probeCount - probes <= 125)
    #expect((5...7).contains(host.topologyQueryCount - queries))
  }

  @Test func aFloodOfReportsCausesFewQueries() {
    let host = startedHost()
    let queries = host.topologyQueryCount
    for _ in 0..<500 {
      host.send(.reported(.staleView(shard: 0)))
      cluster.run(for: 10)
    }
    #expect((5...12).contains(host.topologyQueryCount - queries))
  }

  @Test func reportsAboutUnknownShardsAreIgnored() {
    let host = startedHost()
    let probes = host.probeCount
    for shard in [-1, 3, .max] {
      host.send(.reported(.staleView(shard: shard)))
      host.send(.reported(.link(shard: shard, LinkReport(generation: 1, event: .closed))))
    }
    #expect(host.probeCount == probes)
  }
}
