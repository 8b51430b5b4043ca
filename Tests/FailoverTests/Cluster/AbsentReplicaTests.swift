// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import Testing

@testable import Failover

/// When in-sync writes stop waiting for a replica that has disconnected and does not answer.
struct AbsentReplicaTests {
  private let cluster = SimulatedCluster(replicasEach: 2)
  private let host: SimulatedHost
  /// The replicas of node 0.
  private let absent = 3
  private let holder = 6

  init() {
    host = SimulatedHost(cluster)
    cluster.run(for: 2000)
  }

  private func disconnect(answering failure: ProbeFailure) {
    cluster.set(absent, .dead)
    host.outside = { [address = cluster.address(absent)] in
      $1 == address ? .failed(address, failure) : nil
    }
  }

  private func isAwaited(after milliseconds: Int64, hasHolder: Bool = true) throws -> Bool {
    let shard = try #require(host.view.slots[0])
    host.send(.reported(.staleView(shard: shard)))
    cluster.run(for: milliseconds)
    let connected = [ConnectedReplica(address: cluster.address(holder), offset: hasHolder ? 10 : 9)]
    let coverage = host.view.shards[shard].inSyncCoverage(of: 10, connected, earlierOffset: 0)
    return try #require(coverage).missing.contains { $0.name == "\(cluster.address(absent))" }
  }

  @Test(arguments: [ProbeFailure.busy("LOADING"), .timedOut])
  func leavesOnceTheMastersRuleOutItsPromotion(failure: ProbeFailure) throws {
    disconnect(answering: failure)
    #expect(try isAwaited(after: 200))
    #expect(try !isAwaited(after: 600))
    #expect(try isAwaited(after: 100, hasHolder: false) == (failure == .timedOut))
  }

  @Test func leavesWhileTheMasterListsAnotherReplicaTwice() throws {
    disconnect(answering: .timedOut)
    let line = ConnectedReplica(address: cluster.address(holder), offset: 10)
    host.outside = { [cluster, failure = host.outside] probe, address in
      guard address == cluster.address(0),
        case .answered(_, var reply)? = cluster.answer(probe, at: address)
      else { return failure(probe, address) }
      (reply.identity.replicas, reply.identity.replicaCount) = ([line, line], 2)
      return .answered(address, reply)
    }
    #expect(try !isAwaited(after: 800))
  }

  @Test func staysWithoutAMajorityOfTheMasters() throws {
    disconnect(answering: .timedOut)
    for master in [1, 2] { cluster.nodes[master].hostFailure = .timedOut }
    for _ in 0..<3 { #expect(try isAwaited(after: 800)) }
  }

  @Test func leavesOnlyUntilItHasReconnected() throws {
    disconnect(answering: .timedOut)
    #expect(try !isAwaited(after: 800))
    cluster.set(absent, .running)
    #expect(try isAwaited(after: 800))
  }
}
