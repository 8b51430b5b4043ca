// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Failover

/// When in-sync writes wait for a replica whose host has most of the masters.
struct CrowdedHostTests {
  enum Trouble: CaseIterable { case lagging, slow, silent, linkJustDown, linkLongDown, dead }

  /// The third shard's replica on the first host, and its sibling.
  private let replica = 5
  private let sibling = 8

  @Test(arguments: Trouble.allCases, [false, true])
  func writesWaitForAReplicaThatItsOwnHostCouldElect(trouble: Trouble, isCrowded: Bool) throws {
    let hosts = [0, isCrowded ? 0 : 1, 2, 1, 2, 0, 2, isCrowded ? 1 : 0, 1]
    let cluster = SimulatedCluster(replicasEach: 2) {
      NodeAddress(host: "h\(hosts[$0])", port: 7000 + $0)
    }
    let (host, address) = (SimulatedHost(cluster), cluster.address(replica))
    cluster.run(for: 2000)
    var connected = [ConnectedReplica(address: cluster.address(sibling), offset: 10)]
    switch trouble {
    case .lagging: connected.append(ConnectedReplica(address: address, offset: 4))
    case .slow:
      connected.append(ConnectedReplica(address: address, offset: 9))
      host.send(.nodeSpeeds(NodeSpeeds(slow: [address])))
    case .silent:
      cluster.set(replica, .dead)
      host.outside = { $1 == address ? .failed(address, .timedOut) : nil }
    case .linkJustDown, .linkLongDown:
      host.outside = { probe, asked in
        guard case .answered(_, var reply)? = cluster.answer(probe, at: asked) else { return nil }
        // The master also lists an older connection that died during a full synchronization.
        if asked == cluster.address(2) {
          reply.identity.replicas = [nil, 4].map { ConnectedReplica(address: address, offset: $0) }
        }
        guard asked == address else { return .answered(asked, reply) }
        reply.identity.isLinkedToMaster = false
        reply.identity.isLinkLongDown = trouble == .linkLongDown
        return .answered(asked, reply)
      }
    case .dead: cluster.set(replica, .dead)
    }
    let shard = try #require(host.view.slots[SlotMap.slotCount - 1])
    host.send(.reported(.staleView(shard: shard)))
    cluster.run(for: 900)
    let coverage = host.view.shards[shard].inSyncCoverage(of: 10, connected, earlierOffset: 5)
    let isAwaited = isCrowded && trouble != .linkLongDown && trouble != .dead
    #expect(try #require(coverage).missing.map(\.name) == (isAwaited ? ["\(address)"] : []))
  }
}
