// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Failover

/// Node 0 is a master with the replicas 3 and 6. Nodes 1 and 2 are the other voters.
struct ClusterHostLossTests {
  private let cluster = SimulatedCluster(replicasEach: 2)
  private let hosts: [SimulatedHost]

  init() {
    cluster.nodeTimeoutMilliseconds = 15_000
    hosts = (0..<3).map { [cluster] _ in
      SimulatedHost(cluster) { $0.hostLossMilliseconds = 600 }
    }
    cluster.run(for: 100)
  }

  /// Reports the silence of node 0 from 150 ms until `end`.
  private func reportSilence(until end: Int64) {
    let since = cluster.now
    cluster.run(for: 150)
    while cluster.now < since + end {
      let silence = HostSilence(sinceMilliseconds: since, checkedMilliseconds: cluster.now)
      for host in hosts { host.send(.hostLoss(.silent(cluster.address(0), silence))) }
      cluster.run(for: 20)
    }
  }

  @Test func threeHostsCauseOneElectionWithinASecond() {
    cluster.nodes[6].offset += 1
    cluster.set(0, .frozen)
    reportSilence(until: 900)
    #expect(hosts.map { $0.route(0) } == [6, 6, 6] && cluster.failoverCount == 1)
    #expect(hosts.map { $0.timelines.map(\.kind) } == [[.crash], [.crash], [.crash]])
  }

  @Test func aShorterSilenceCausesNone() {
    cluster.set(0, .frozen)
    reportSilence(until: 580)
    #expect(hosts.allSatisfy { $0.route(0) == nil && $0.route(16_000) == 2 })
    cluster.set(0, .running)
    for host in hosts { host.send(.hostLoss(.silenceEnded(cluster.address(0)))) }
    cluster.run(for: 3000)
    #expect(hosts.allSatisfy { $0.forced == [] && $0.route(0) == 0 })
  }

  @Test func hostsThatAreCutOffCauseNone() {
    cluster.nodes[0].hostFailure = .timedOut
    reportSilence(until: 3000)
    #expect(hosts.allSatisfy { $0.forced == [] && $0.log.contains("can still reach it") })
  }

  @Test(arguments: [1, 3, nil]) func replicationIsLeftAloneIfNoFailoverIsPossible(silent: Int?) {
    if silent == nil { cluster.maintenance = .marked }
    cluster.run(for: 1500)
    for node in [0, silent].compactMap({ $0 }) { cluster.set(node, .frozen) }
    reportSilence(until: 3000)
    #expect(hosts.allSatisfy { $0.forced == [] && $0.log.contains("skipping fast failover") })
    #expect(hosts.flatMap(\.linkQueries).allSatisfy { $0.linkToClose == nil })
  }
}
