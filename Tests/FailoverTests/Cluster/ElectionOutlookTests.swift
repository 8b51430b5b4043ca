// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import TestSupport
import Testing

@testable import Failover

/// The rule: writes skip a slow replica only while its sibling would win an election.
struct ElectionOutlookTests {
  /// Whether the first shard's writes are confirmed without this replica.
  private func skips(_ slow: Int, _ host: SimulatedHost, _ cluster: SimulatedCluster) throws -> Bool
  {
    host.send(.nodeSpeeds(NodeSpeeds(slow: [cluster.address(slow)])))
    let master = try #require(cluster.owner(of: 0))
    let shard = try #require(host.view.slots[0])
    let connected = cluster.replicas(of: master).map {
      ConnectedReplica(address: cluster.address($0), offset: $0 == slow ? 9 : 10)
    }
    return host.view.shards[shard].inSyncCoverage(of: 10, connected, earlierOffset: 0)?.missing
      == []
  }

  @Test(arguments: TestRun.seeds(1...6))
  func writesWaitForASlowReplicaWhileItsSiblingCannotStartAnElection(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    let cluster = SimulatedCluster(replicasEach: 2, seed: seed)
    var hosts = [SimulatedHost(cluster)]
    let slow = 6
    var (master, sibling) = (0, 3)
    var barredUntil: [Int: Int64] = [:]
    cluster.run(for: 2000)
    #expect(try skips(slow, hosts[0], cluster))
    for step in 0..<5 {
      barredUntil[sibling] = cluster.now + 20_000
      if random.oneIn(3) {
        for node in cluster.nodes.indices { cluster.nodes[node].currentEpoch += 1 }
      } else {
        cluster.promote(sibling)
        swap(&master, &sibling)
      }
      if step == 3 { hosts.append(SimulatedHost(cluster)) }
      cluster.run(for: Int64(random.number(in: 4000..<14_000)))
      let isBarred = cluster.now < barredUntil[sibling] ?? 0
      for host in hosts where isBarred || step == 0 {
        #expect(try skips(slow, host, cluster) == !isBarred)
      }
    }
    cluster.run(for: 20_000)
    for host in hosts { #expect(try skips(slow, host, cluster)) }
  }

  @Test func writesWaitForASlowReplicaShortlyAfterAnotherMasterFails() throws {
    let cluster = SimulatedCluster(replicasEach: 2)
    let host = SimulatedHost(cluster)
    cluster.run(for: 2000)
    cluster.set(1, .dead)
    for node in cluster.nodes.indices { cluster.nodes[node].lines[1].isFailed = true }
    cluster.run(for: 5000)
    #expect(try !skips(6, host, cluster))
    cluster.run(for: 25_000)
    #expect(try skips(6, host, cluster))
  }

  @Test(arguments: [(5, true), (3, false), (1, true)])
  func noReplicaIsSkippedIfElectionsWouldCompete(hostCount: Int, isSkipped: Bool) throws {
    let cluster = SimulatedCluster(shardCount: 5, replicasEach: 2) {
      NodeAddress(host: "h\($0 % hostCount)", port: .init(7000 + $0))
    }
    let host = SimulatedHost(cluster)
    cluster.run(for: 2000)
    #expect(try skips(10, host, cluster) == isSkipped)
  }
}
