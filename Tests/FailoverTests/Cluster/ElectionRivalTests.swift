// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

/// The rule: if a forced election fails, no replica that is known to lag can win the next one.
struct ElectionRivalTests {
  enum Link: CaseIterable {
    case replicating, loading, synchronizing, absent, absentBesideAStaleConnection
  }

  private let addresses = (0..<3).map { NodeAddress(host: "a\($0)", port: 7000) }

  /// The master last reported offset 100, and the candidate has reached 110.
  private func isForced(
    siblingAt offset: UInt64, history: String, _ link: Link, isSlow: Bool = false
  ) -> Bool {
    var master = NodeIdentity(
      role: "master", runID: "0", offset: 100, replicationID: "current",
      secondReplicationID: "former")
    let acknowledged: [Link: UInt64] = [.replicating: 90, .loading: 0]
    master.replicas = [ConnectedReplica(address: addresses[1], offset: 90)]
    if link == .absentBesideAStaleConnection {
      master.replicas.insert(ConnectedReplica(address: addresses[1], offset: 20), at: 0)
    } else if link != .absent {
      master.replicas.append(ConnectedReplica(address: addresses[2], offset: acknowledged[link]))
    }
    master.replicaCount = master.replicas.count { $0.offset != nil }
    let candidate = NodeIdentity(role: "slave", runID: "1", offset: 110, replicationID: "current")
    let sibling = NodeIdentity(role: "slave", runID: "2", offset: offset, replicationID: history)
    return CandidateSelection.laggingRival(
      among: [(addresses[1], candidate), (addresses[2], sibling)], bestOffset: 110, master,
      avoided: isSlow ? [addresses[2]] : []) == nil
  }

  @Test(arguments: Link.allCases) func onlyAReplicatingSiblingMayLackTheLastWrites(link: Link) {
    #expect(isForced(siblingAt: 110, history: "current", link))
    #expect(isForced(siblingAt: 105, history: "current", link) == (link == .replicating))
    #expect(!isForced(siblingAt: 99, history: "current", link))
    #expect(!isForced(siblingAt: 50, history: "former", link))
  }

  @Test func forcesFailoverOnlyIfASlowSiblingHasEveryWrite() {
    #expect(isForced(siblingAt: 110, history: "current", .replicating, isSlow: true))
    #expect(!isForced(siblingAt: 109, history: "current", .replicating, isSlow: true))
  }

  @Test func aSiblingThatHasNeverSynchronizedIsNoRival() {
    #expect(isForced(siblingAt: 0, history: "unrelated", .synchronizing))
  }
}
