// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import Testing

@testable import Failover

/// Node 0 is a master with the replicas 3 and 6. Nodes 1 and 2 are the other voters.
struct ClusterFastFailoverTests {
  private let cluster = SimulatedCluster(replicasEach: 2)
  private let host: SimulatedHost

  init() {
    cluster.nodeTimeoutMilliseconds = 15_000
    host = SimulatedHost(cluster)
    cluster.run(for: 100)
  }

  private func kill(andRun milliseconds: Int64) {
    cluster.set(0, .dead)
    host.request(0)
    cluster.run(for: milliseconds)
  }

  private func expectRefusal(_ reason: String, sourceLocation: SourceLocation = #_sourceLocation) {
    #expect(host.forced == [], sourceLocation: sourceLocation)
    let reasons: [String] = host.notes.compactMap {
      if case .failoverNotForced(_, let reason) = $0 { reason } else { nil }
    }
    #expect(reasons == [reason], sourceLocation: sourceLocation)
  }

  @Test func aCrashPausesLessThanHalfASecond() {
    kill(andRun: 140)
    #expect(host.forced == [])
    cluster.run(for: 260)
    #expect(host.route(0) == 3 && host.forced.count == 1)
    #expect(host.tracker.status.fastFailoverCount == 1)
  }

  @Test func itIsOffByDefault() {
    let other = SimulatedHost(cluster) { $0.usesFastFailover = false }
    cluster.run(for: 100)
    other.report(.closed, shard: 0)
    kill(andRun: 400)
    #expect(other.forced == [] && host.forced.count == 1)
  }

  @Test func noElectionIsForcedWhileVotersWouldRefuse() {
    for replica in [3, 0] {
      cluster.promote(replica)
      cluster.run(for: 2000)
    }
    kill(andRun: 5000)
    expectRefusal("it was replaced seconds ago, so the masters would refuse to vote")
    cluster.run(for: 3500)
    #expect(host.route(0) == 3 && host.forced.count == 1)
  }

  @Test func theReplicaWithTheMostDataIsChosen() {
    cluster.nodes[6].offset += 1
    kill(andRun: 400)
    #expect(host.route(0) == 6)
  }

  @Test func equalReplicasAreChosenSoThatMastersSpread() {
    // Replica 3 shares a host with master 1.
    let cluster = SimulatedCluster(replicasEach: 2) {
      NodeAddress(host: "host\($0 == 3 ? 1 : $0)", port: 7000 + $0)
    }
    let host = SimulatedHost(cluster)
    cluster.run(for: 100)
    cluster.set(0, .dead)
    host.request(0)
    cluster.run(for: 400)
    #expect(host.route(0) == 6)
  }

  @Test func nofailoverIsRespected() {
    for node in cluster.nodes.indices { cluster.nodes[node].lines[3].allowsFailover = false }
    kill(andRun: 400)
    #expect(host.route(0) == 6 && host.view.shards[0].replicaCount == 1)
  }

  @Test func laggingReplicasAreNotPromoted() {
    for replica in [3, 6] { cluster.nodes[replica].offset -= 1 }
    kill(andRun: 1700)
    expectRefusal("no replica that may be promoted has all of its data")
  }

  @Test(arguments: [3, 6])
  func noElectionIsForcedIfALaggingReplicaCouldWinTheNext(lagging: Int) {
    cluster.nodes[lagging].offset -= 1
    kill(andRun: 1700)
    expectRefusal("replica a\(lagging):7000 lags, and could be promoted if a forced election fails")
  }

  @Test func aReplicaThatHasJustReturnedMustHaveAllOfTheCandidatesData() {
    cluster.set(6, .dead)
    cluster.run(for: 2200)
    cluster.set(6, .running)
    cluster.nodes[3].offset += 1
    kill(andRun: 1700)
    expectRefusal("replica a6:7000 lags, and could be promoted if a forced election fails")
  }

  @Test func aLaggingReplicaThatCannotBePromotedIsIgnored() {
    for node in cluster.nodes.indices { cluster.nodes[node].lines[6].allowsFailover = false }
    cluster.nodes[6].offset -= 1
    kill(andRun: 400)
    #expect(host.route(0) == 3)
  }

  @Test func aSilentReplicaMayHaveTheMostData() {
    cluster.set(6, .frozen)
    kill(andRun: 1700)
    expectRefusal("replica a6:7000 does not answer")
  }

  @Test func aReplicaThatRefusesOnlyThisHostMayHaveTheMostData() {
    cluster.nodes[3].offset += 1
    cluster.nodes[3].hostFailure = .refused
    kill(andRun: 1700)
    expectRefusal("replica a3:7000 refuses connections only from this host")
  }

  @Test func aDeadReplicaIsSkipped() {
    cluster.set(3, .dead)
    kill(andRun: 500)
    #expect(host.route(0) == 6)
  }

  @Test func aMasterThatRefusesOnlyThisHostIsKept() {
    cluster.nodes[0].hostFailure = .refused
    host.report(.closed, shard: 0)
    cluster.run(for: 1700)
    expectRefusal("replica a3:7000 is still connected to it")
  }

  @Test func aFrozenOrRestartedMasterIsKept() {
    kill(andRun: 100)
    cluster.set(0, .running)
    cluster.run(for: 500)
    cluster.set(0, .frozen)
    cluster.run(for: 2000)
    #expect(host.forced == [])
  }

  @Test func maintenanceModeOutlivesTheMasterThatStoresIt() {
    cluster.maintenance = Maintenance.marked
    cluster.run(for: 2200)
    kill(andRun: 1700)
    expectRefusal("maintenance mode is on (holdfast:maintenance is set)")
  }

  @Test func anOutdatedMaintenanceFlagPreventsTheRequest() {
    cluster.maintenance = nil
    cluster.run(for: 4000)
    kill(andRun: 1700)
    expectRefusal("holdfast:maintenance could not be read recently, so maintenance mode may be on")
  }

  @Test func aMaintenanceFlagThatWasNeverReadPreventsTheRequest() {
    cluster.maintenance = nil
    let late = SimulatedHost(cluster)
    cluster.run(for: 100)
    cluster.set(0, .dead)
    late.request(0)
    cluster.run(for: 400)
    #expect(late.forced == [] && late.route(0) == nil)
  }

  @Test func theRequestWaitsForAMissingVoter() {
    cluster.set(1, .frozen)
    kill(andRun: 3000)
    expectRefusal("only 1 of 3 masters answer, which is no majority")
    cluster.set(1, .running)
    cluster.run(for: 800)
    #expect(host.route(0) == 3)
  }

  /// The voter would deny its vote, and a failed election delays the cluster's own.
  @Test func theRequestWaitsUntilTheVotersKnowTheReplica() {
    cluster.nodes[1].isStale = true
    cluster.promote(3)
    cluster.run(for: 6000)
    #expect(host.route(0) == 3)
    cluster.set(3, .dead)
    host.request(0)
    cluster.run(for: 3000)
    expectRefusal("too few masters know that a0:7000 is its replica")
    cluster.catchUp(1)
    cluster.run(for: 1200)
    #expect(host.route(0) == 0)
  }

  @Test func aFailedElectionIsRepeatedAfterASecond() {
    kill(andRun: 100)
    cluster.set(1, .frozen)
    cluster.run(for: 300)
    cluster.set(1, .running)
    cluster.run(for: 600)
    #expect(host.electionCount == 1 && cluster.failoverCount == 0)
    cluster.run(for: 500)
    #expect(host.electionCount == 2 && host.route(0) == 3)
    #expect(host.tracker.status.fastFailoverCount == 1)
  }

  @Test func aDeclinedRequestIsNotCounted() {
    kill(andRun: 100)
    for _ in 0..<300 where host.forced.isEmpty { cluster.run(for: 1) }
    for node in cluster.nodes.indices { cluster.nodes[node].currentEpoch += 1 }
    cluster.run(for: 100)
    #expect(host.forced.count == 1 && host.tracker.status.fastFailoverCount == 0)
    cluster.run(for: 1400)
    #expect(host.route(0) == 3 && host.tracker.status.fastFailoverCount == 1)
  }

  @Test func anotherShardsElectionOnlyDelaysTheRequest() {
    kill(andRun: 60)
    for node in cluster.nodes.indices { cluster.nodes[node].currentEpoch += 1 }
    cluster.run(for: 700)
    #expect(host.route(0) == 3 && host.electionCount == 1)
  }

  /// The late host would choose the sibling, which has not heard of the promotion.
  @Test func aLateHostDoesNotDeposeTheNewMaster() {
    let late = SimulatedHost(cluster)
    cluster.run(for: 100)
    cluster.nodes[6].isStale = true
    kill(andRun: 400)
    cluster.nodes[6].offset += 1
    late.request(0)
    cluster.run(for: 1000)
    #expect(late.forced == [] && late.route(0) == 3 && cluster.failoverCount == 1)
  }

  @Test func manyHostsStartOneElection() {
    let hosts = [host] + (0..<4).map { _ in SimulatedHost(cluster) }
    cluster.run(for: 100)
    cluster.set(0, .dead)
    for host in hosts {
      host.request(0)
      cluster.run(for: 9)
    }
    cluster.run(for: 500)
    #expect(hosts.allSatisfy { $0.route(0) == 3 })
    #expect(hosts.reduce(0) { $0 + $1.electionCount } == 1)
  }
}
