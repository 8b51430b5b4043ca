// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import TestSupport
import Testing

@testable import Failover

/// The rule: writes skip a shard's silent only replica once a majority of the masters has exchanged
/// a pong with its master, and not before.
struct SilentShardReplicaTests {
  private enum Fault: CaseIterable {
    case cutLink, frozen, reset, isolatedMaster, restartingVoter, healedPartition
  }

  @Test(arguments: TestRun.seeds(1...24, exploring: 500))
  func aSilentReplicaIsSkippedOnlyWhileItsMasterIsInContact(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    let (fault, shardCount) = (Fault.allCases[Int(seed % 6)], random.pick([3, 5]))
    let cluster = SimulatedCluster(shardCount: shardCount)
    let host = SimulatedHost(cluster)
    cluster.run(for: 2000)
    let (start, replica, period) = (cluster.now, cluster.address(shardCount), Int64(3000))
    let phases = cluster.nodes.map { _ in Int64(random.number(in: 0..<3000)) }
    let connected = fault == .reset ? [] : [ConnectedReplica(address: replica, offset: 5)]
    let isIsolated = fault == .isolatedMaster || fault == .restartingVoter
    // An isolated master keeps reaching a minority.
    let reached = isIsolated ? 0..<shardCount / 2 : 0..<shardCount
    host.outside = { probe, address in
      guard let index = cluster.index(of: address),
        case .answered(_, var reply)? = cluster.answer(probe, at: address)
      else { return nil }
      if address == replica, fault == .frozen { return .failed(address, .timedOut) }
      if address == replica, fault == .reset { reply.identity.isLinkedToMaster = false }
      if fault == .healedPartition, index > 0, cluster.now - start < 4000 {
        return .failed(address, .timedOut)
      }
      if index == 0 { reply.identity.replicas = connected }
      let isRestarting = fault == .restartingVoter && index == shardCount - 1
      if isRestarting { reply.identity.runID += "-\(cluster.now / period)" }
      for other in reply.topology?.table.nodes.indices ?? 0..<0 {
        let time = reached.contains(max(index, other)) ? cluster.now : start
        reply.topology?.table.nodes[other].pongMilliseconds =
          isRestarting ? cluster.now / period : (time + phases[max(index, other)]) / period
      }
      return .answered(address, reply)
    }
    let shard = try #require(host.view.slots[0])
    func isAwaited(_ connected: [ConnectedReplica]) -> Bool {
      host.view.shards[shard].inSyncCoverage(of: 1000, connected, earlierOffset: 0)?.missing != []
    }
    while isAwaited(connected), cluster.now - start < 8000 {
      host.report(.replicasWanted, shard: shard)
      cluster.run(for: 250)
    }
    let mayBeReplaced = isIsolated || fault == .healedPartition
    #expect(isAwaited(connected) == mayBeReplaced, "\(fault)")
    #expect(mayBeReplaced || (1000...period + 1250).contains(cluster.now - start), "\(fault)")
    #expect(isAwaited([ConnectedReplica(address: replica, offset: 6)]), "it acknowledges again")
  }
}
