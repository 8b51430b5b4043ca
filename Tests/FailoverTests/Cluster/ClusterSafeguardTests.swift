// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import Testing

@testable import Failover

/// What a cluster reports as Sentinel does. Nodes 0 to 2 are masters, and 3 to 5 their replicas.
struct ClusterSafeguardTests {
  private let cluster = SimulatedCluster()

  private func startedHost() -> SimulatedHost {
    let host = SimulatedHost(cluster)
    cluster.run(for: 100)
    return host
  }

  /// Makes a node report another replication history, as after a promotion.
  private func replaceHistory(of node: Int, at host: SimulatedHost) {
    host.outside = { [cluster] probe, address in
      guard address == cluster.address(node),
        case .answered(_, var reply)? = cluster.answer(probe, at: address)
      else { return nil }
      (reply.identity.replicationID, reply.identity.secondOffset) = ("other", 1)
      return .answered(address, reply)
    }
  }

  @Test(arguments: [false, true])
  func aNewMasterWithOtherDataIsALossUnlessElectionsWereMissed(hasMissed: Bool) {
    // `redis-cli --cluster create` gives the replicas epochs too.
    for node in cluster.nodes.indices { cluster.nodes[node].currentEpoch = 6 }
    let host = startedHost()
    replaceHistory(of: 3, at: host)
    if hasMissed { cluster.nodes[3].currentEpoch += 1 }
    cluster.set(0, .dead)
    cluster.run(for: 4000)
    let expected: FailoverTimeline.History = hasMissed ? .unknown : .broken
    #expect(host.timelines.map(\.history) == [expected])
  }

  @Test func aMasterThatWasPromotedAgainIsReportedOnce() {
    let host = startedHost()
    replaceHistory(of: 0, at: host)
    cluster.run(for: 4000)
    #expect(host.timelines.map(\.evidence) == [cluster.address(0).promotedAgainEvidence])
  }

  @Test func aReplicasLossAndReturnAreLogged() {
    let host = startedHost()
    host.report(.stalled(isRepeated: false), shard: 0)
    cluster.run(for: 100)
    for condition in [SimulatedCluster.Condition.dead, .running] {
      cluster.set(4, condition)
      cluster.run(for: 6000)
    }
    let lines: [String] = host.notes.map(\.description).filter { $0.hasSuffix("be promoted") }
    #expect(lines == ["replica a4:7000 cannot be promoted", "replica a4:7000 can be promoted"])
  }

  @Test func theLossOfAMajorityIsLoggedAndExplained() {
    let host = startedHost()
    cluster.nodes[0].hostFailure = .refused
    cluster.run(for: 3000)
    #expect(host.tracker.status.awaited?.hasSuffix("(after cluster-node-timeout)") == true)
    cluster.nodes[1].hostFailure = .refused
    cluster.run(for: 3000)
    #expect(host.tracker.status.awaited?.hasPrefix("more masters to recover") == true)
    for node in 0..<2 { cluster.nodes[node].hostFailure = nil }
    cluster.run(for: 3000)
    let lines: [String] = host.notes.map(\.description).filter { $0.hasPrefix("quorum") }
    #expect(lines.map { String($0.prefix { $0 != ":" }) } == ["quorum lost", "quorum restored"])
    #expect(host.tracker.status.awaited == nil)
  }

  @Test func theStatusSaysWhenRequestsFailImmediately() {
    cluster.suspicionMilliseconds = 1000
    let host = startedHost()
    for node in [3, 0] { cluster.set(node, .dead) }
    cluster.run(for: 10_000)
    #expect(
      host.view.shards[0].isFailoverImpossible && host.tracker.status.view.isFailoverImpossible)
    cluster.nodes[1].hostFailure = .refused
    cluster.run(for: 2000)
    #expect(!host.tracker.status.view.isFailoverImpossible, "requests for shard 1 still wait")
  }

  @Test func theLagIsMeasuredAgainstTheShardsMaster() {
    cluster.nodes[4].offset = 400
    let replicas = startedHost().tracker.status.cluster?.shards.flatMap(\.replicas) ?? []
    let expected: [Int64?] = [0, 600, 0]
    #expect(replicas.map(\.lagBytes) == expected)

    let address = cluster.address(3)
    var master = NodeIdentity(role: "master", runID: "m", offset: 100, replicationID: "h")
    let foreign = NodeIdentity(role: "slave", runID: "r", offset: 10, replicationID: "other")
    #expect(master.lagBytes(of: foreign, at: address) == nil)
    master.replicas = [ConnectedReplica(address: address, offset: 70)]
    #expect(master.lagBytes(of: foreign, at: address) == 30)
  }
}
