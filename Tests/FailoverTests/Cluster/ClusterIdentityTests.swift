// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import Testing

@testable import Failover

/// Which cluster a host uses. Nodes 0 to 2 of each cluster are masters, and nodes 3 to 5 replicas.
struct ClusterIdentityTests {
  private let cluster = SimulatedCluster()
  private let other = SimulatedCluster(name: "b")
  private let name = NodeAddress(host: "service", port: 7000)
  private let literals = (1...3).map { NodeAddress(host: "10.0.0.\($0)", port: 7000) }

  /// What an earlier process has saved, without its seeds, so that each test can choose them.
  private func remembered(seeds: [NodeAddress]? = nil) throws -> ClusterIdentity {
    let host = SimulatedHost(cluster, seeds: seeds)
    lead(host, [name: (cluster, 0)])
    cluster.run(for: 100)
    var identity = try #require(host.tracker.identity)
    identity.seeds = []
    return identity
  }

  /// Makes addresses lead to nodes of either cluster.
  private func lead(_ host: SimulatedHost, _ targets: [NodeAddress: (SimulatedCluster, Int)]) {
    host.outside = { [other] probe, address in
      guard let (target, node) = targets[address] else { return other.answer(probe, at: address) }
      guard case .answered(_, let reply)? = target.answer(probe, at: target.address(node)) else {
        return .failed(address, .refused)
      }
      return .answered(address, reply)
    }
  }

  private func setOutage(_ isOn: Bool) {
    for node in cluster.nodes.indices { cluster.nodes[node].hostFailure = isOn ? .refused : nil }
  }

  private func hasUsedOther(_ host: SimulatedHost) -> Bool {
    host.served.contains { other.index(of: $0) != nil }
  }

  private func foreignSeeds(_ host: SimulatedHost) -> [NodeAddress] {
    (host.tracker.status.cluster?.unusableSeeds ?? []).filter { $0.failure == nil }.map(\.address)
  }

  private func survey(_ targets: [(SimulatedCluster, Int)]) throws -> SeedSurvey {
    try SeedSurvey(
      targets.compactMap { $0.answer(ClusterProbe(withTopology: true), at: $0.address($1)) })
  }

  // MARK: Restarts

  @Test(arguments: [0, 1])
  func theClusterIsFoundAlthoughItsSeedsWereRemoved(remainingCount: Int) throws {
    let seeds: [NodeAddress] = (0..<remainingCount).map(cluster.address) + literals.prefix(2)
    let host = SimulatedHost(cluster, seeds: seeds, identity: try remembered())
    cluster.run(for: 100)
    #expect(host.isServing && host.route(0) == 0)
    #expect(host.tracker.status.cluster?.unusableSeeds.map(\.address) == Array(literals.prefix(2)))
  }

  @Test func seedsOfAnotherClusterDoNotChangeTheIdentity() throws {
    let seeds = (0..<3).map(other.address)
    let host = SimulatedHost(cluster, seeds: seeds, identity: try remembered())
    lead(host, [:])
    setOutage(true)
    cluster.run(for: 10_000)
    #expect(host.reason.hasSuffix("run holdfast cluster accept") && foreignSeeds(host) == seeds)
    setOutage(false)
    cluster.run(for: 2000)
    #expect(host.isServing && !hasUsedOther(host) && foreignSeeds(host) == seeds)
  }

  @Test func aClusterWhoseMastersWereReplacedNeedsAllSeeds() throws {
    var identity = try remembered()
    for index in 0..<3 { identity.nodes[index].id = other[index].id }
    let agreed = SimulatedHost(cluster, identity: identity)
    let doubtful = SimulatedHost(
      cluster, seeds: [cluster.address(0), literals[0]], identity: identity)
    cluster.run(for: 5000)
    #expect(agreed.isServing && agreed.tracker.identity?.nodes.map(\.id) == cluster.nodeIDs)
    #expect(doubtful.served.isEmpty)
  }

  @Test(arguments: [0, 1]) func replacingAllSeedsChoosesANewCluster(keptCount: Int) throws {
    let earlier = SimulatedHost(cluster)
    cluster.run(for: 100)
    let seeds: [NodeAddress] = (0..<3).map(other.address) + (0..<keptCount).map(cluster.address)
    let host = SimulatedHost(cluster, seeds: seeds, identity: earlier.tracker.identity)
    lead(host, [:])
    cluster.run(for: 1000)
    #expect(host.isServing && hasUsedOther(host) == (keptCount == 0))
  }

  @Test func aFirstChoiceIsSavedOnceMostSeedsConfirmIt() {
    let host = SimulatedHost(cluster, seeds: [cluster.address(0), name])
    cluster.run(for: 1000)
    #expect(host.isServing && host.tracker.confirmedIdentity == nil)
    lead(host, [name: (cluster, 1)])
    cluster.run(for: 7000)
    #expect(host.tracker.confirmedIdentity?.nodes.map(\.id) == cluster.nodeIDs)
  }

  @Test func removingTheWrongSeedsCorrectsTheChoice() {
    let mistaken = SimulatedHost(cluster, seeds: (0..<2).map(other.address) + [cluster.address(0)])
    lead(mistaken, [:])
    cluster.run(for: 1000)
    #expect(hasUsedOther(mistaken))
    let host = SimulatedHost(cluster, identity: mistaken.tracker.identity)
    lead(host, [:])
    cluster.run(for: 1000)
    #expect(host.isServing && !hasUsedOther(host))
  }

  @Test func formerMastersInAnotherClusterDoNotOutweighTheRemainingNodes() throws {
    var identity = try remembered()
    for index in 0..<2 {
      identity.nodes[index] = .init(
        id: other[index].id, address: other.address(index), ownsSlots: true)
    }
    let host = SimulatedHost(cluster, identity: identity)
    lead(host, [:])
    setOutage(true)
    cluster.run(for: 5000)
    setOutage(false)
    cluster.run(for: 2000)
    #expect(host.isServing && !hasUsedOther(host))
  }

  @Test func aClusterThatHasHalvedNeedsMostSeeds() throws {
    var identity = try remembered()
    identity.nodes += (0..<6).map { .init(id: other[$0].id, address: nil, ownsSlots: $0 < 3) }
    let seeds = [cluster.address(0), cluster.address(1), literals[0]]
    let host = SimulatedHost(cluster, seeds: seeds, identity: identity)
    cluster.run(for: 1000)
    #expect(host.isServing)
  }

  @Test func theIdentityFollowsNewNodesAndFailovers() {
    let host = SimulatedHost(cluster)
    cluster.run(for: 100)
    _ = cluster.addNode()
    cluster.promote(3)
    cluster.run(for: 7000)
    let nodes = host.tracker.identity?.nodes ?? []
    #expect(nodes.map(\.id) == cluster.nodeIDs)
    #expect(nodes.filter(\.ownsSlots).map(\.id) == (1...3).map { cluster[$0].id })
  }

  // MARK: Reused addresses

  @Test(arguments: [2, 3])
  func literalSeedsNeverLeadToAnotherCluster(reusedCount: Int) {
    let host = SimulatedHost(cluster, seeds: literals)
    var targets = Dictionary(uniqueKeysWithValues: (0..<3).map { (literals[$0], (cluster, $0)) })
    lead(host, targets)
    cluster.run(for: 100)
    for index in 0..<reusedCount { targets[literals[index]] = (other, index) }
    lead(host, targets)
    setOutage(true)
    cluster.run(for: 30_000)
    setOutage(false)
    cluster.run(for: 2000)
    #expect(host.isServing && !hasUsedOther(host))
  }

  /// `redis-cli --cluster del-node` leaves a node its ID.
  @Test func removedNodesThatFormAnotherClusterAreForeign() throws {
    let identity = try remembered()
    let running = SimulatedHost(cluster)
    cluster.run(for: 100)
    for node in other.nodes.indices {
      for index in 0..<2 {
        other.nodes[node].lines[index].id = cluster[index + 3].id
        other.nodes[node].lines[index].epoch = UInt64(10 + index)
      }
    }
    let seeds = [0, 3, 4].map(cluster.address)
    let restarted = SimulatedHost(cluster, seeds: seeds, identity: identity)
    for host in [running, restarted] { lead(host, [seeds[1]: (other, 0), seeds[2]: (other, 1)]) }
    setOutage(true)
    cluster.run(for: 10_000)
    setOutage(false)
    cluster.run(for: 10_000)
    for host in [running, restarted] { #expect([0, 6000].map(host.route) == [0, 1]) }
    for host in [running, restarted] { #expect(!hasUsedOther(host)) }
  }

  // MARK: Host names

  @Test func aNameThatMovesIsReportedAndNotFollowedInALaterOutage() {
    let host = SimulatedHost(cluster, seeds: [name])
    lead(host, [name: (cluster, 0)])
    cluster.run(for: 100)
    lead(host, [name: (other, 0)])
    cluster.run(for: 22_000)
    #expect(host.isServing && foreignSeeds(host) == [name])
    setOutage(true)
    cluster.run(for: 10_000)
    #expect(!hasUsedOther(host))
    setOutage(false)
    lead(host, [name: (cluster, 0)])
    cluster.run(for: 22_000)
    #expect(host.isServing && foreignSeeds(host) == [])
  }

  @Test func aMembersNameIsResolvedAgainWithoutClosingItsConnection() throws {
    let seed = cluster.address(0)
    let host = SimulatedHost(cluster, seeds: [seed])
    var reconnectCount = 0
    host.outside = { probe, _ in
      if probe.reconnects { reconnectCount += 1 }
      return nil
    }
    cluster.run(for: 100)
    host.nameTargets[seed] = try survey([(other, 0)]).reply
    cluster.run(for: 36_000)
    #expect(host.isServing && foreignSeeds(host) == [seed] && host.tracker.identity?.names == [])
    host.nameTargets[seed] = try survey([(cluster, 0)]).reply
    cluster.run(for: 22_000)
    #expect(foreignSeeds(host) == [] && reconnectCount == 0)
  }

  @Test func aNameLeadsToARebuiltClusterAfterARestart() throws {
    let host = SimulatedHost(cluster, seeds: [name], identity: try remembered(seeds: [name]))
    lead(host, [name: (other, 0)])
    setOutage(true)
    cluster.run(for: 2900)
    #expect(host.served.isEmpty)
    cluster.run(for: 1000)
    #expect(host.isServing && host.tracker.identity?.nodes.map(\.id) == other.nodeIDs)
    #expect(host.log.contains("switched to the cluster of service:7000"))
  }

  // MARK: Accepting a cluster

  @Test func anAcceptedClusterReplacesARunningOne() throws {
    let host = SimulatedHost(cluster, seeds: [name])
    lead(host, [name: (cluster, 0)])
    cluster.run(for: 100)
    let before = host.view
    host.send(.accepted(name, try survey([(cluster, 0)]).reply, askedBy: "ann"))
    #expect(host.view == before)

    lead(host, [name: (other, 0)])
    host.expectsNewCluster = true
    host.send(.accepted(name, try survey([(other, 0)]).reply, askedBy: "ann"))
    cluster.run(for: 100)
    #expect(host.isServing && host.view.shards.map(\.address) == (0..<3).map(other.address))
    #expect(host.tracker.identity?.nodes.map(\.id) == other.nodeIDs && foreignSeeds(host) == [])
    #expect(host.log.contains("accepted by ann"))
  }

  @Test func clusterRebuiltAtSameAddressesIsReportedAsMove() throws {
    func address(_ index: Int) -> NodeAddress { NodeAddress(host: "10.0.1.\(index)", port: 7000) }
    let (first, second) = (
      SimulatedCluster(address: address), SimulatedCluster(name: "b", address: address)
    )
    let host = SimulatedHost(first)
    first.run(for: 100)
    host.outside = second.answer
    first.run(for: 8000)
    let status = host.tracker.status
    #expect(status.view.unavailableReason?.hasSuffix("run holdfast cluster accept") == true)
    #expect(status.cluster?.awaitsAcceptance == true && status.awaited == nil)
    #expect(status.cluster?.foreignAddresses.count == 6)
    #expect(status.cluster?.rememberedMasters.map(\.id) == Array(first.nodeIDs.prefix(3)))

    host.expectsNewCluster = true
    host.send(.accepted(address(0), try survey([(second, 0)]).reply, askedBy: "ann"))
    first.run(for: 1000)
    #expect(host.isServing && host.timelines.map(\.kindName) == ["move", "move", "move"])
    #expect(host.timelines.allSatisfy { $0.evidence.hasSuffix("accepted by ann") })
  }

  @Test func aSurveyFindsTheClusterOfMostReachableSeeds() throws {
    #expect(try survey([(cluster, 0), (other, 0), (other, 1)]).seed == other.address(0))
    #expect(throws: SeedSurvey.Obstacle.self) { try survey([(cluster, 0), (other, 0)]) }
    setOutage(true)
    #expect(try survey([(cluster, 0), (cluster, 1), (other, 0)]).seed == other.address(0))
    #expect(throws: SeedSurvey.Obstacle.self) { try survey([(cluster, 0)]) }
  }
}

extension SimulatedCluster {
  fileprivate var nodeIDs: [String] { nodes.indices.map { self[$0].id } }
}
