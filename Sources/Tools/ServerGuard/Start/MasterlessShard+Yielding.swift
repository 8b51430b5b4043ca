// SPDX-License-Identifier: Apache-2.0
import Failover

// A node that cannot load its data yields: it does not start until the shard has a master, and the
// other guards count it as missing. They decide whether their nodes can start without it.
extension MasterlessShard {
  /// A node whose damaged files can still be compared yields only if other nodes can replace it.
  /// Otherwise it keeps trying to start, because its failure may be transient and its data may be
  /// needed.
  func mustYield(_ disk: DiskState, _ timer: SilenceTimer, hasYielded: Bool) -> Bool {
    guard disk.defect == .cannotLoad else { return disk.defect == .cannotRead }
    // Keep yielding through the brief silence of a substitute that is starting.
    let isSettling = hasYielded && !timer.exceedsGap
    return timer.limit != nil && (hasSubstitutes(for: disk) || isSettling)
  }

  /// The master's guard still promotes a replica if no other guard is left to do so.
  func verdictWhileYielding(_ disk: DiskState, _ timer: SilenceTimer) -> StartVerdict {
    if startsWithoutComparison(disk) { return .follow(master) }
    let successors = promotable.filter { peers[$0]?.report?.isSuccessor == true }
    let candidates = successors.isEmpty && haveAllReplicasStayedUp ? promotable : successors
    guard own == master, peers.values.allSatisfy({ $0.beacon == nil }),
      let replica = promotion(among: candidates, DiskState(content: .empty), timer)
    else { return .wait(.yielding) }
    return .promote(replica, replacing: master)
  }

  /// Whether the other nodes can replace this one. Two intact copies together have every
  /// acknowledged write. A single copy must be provably up to date.
  private func hasSubstitutes(for disk: DiskState) -> Bool {
    let others = promotable.compactMap { peers[$0] }
    guard !others.isEmpty, others.allSatisfy(isIntact) else { return false }
    let disks = others.compactMap(\.disk)
    guard others.count > 1 else {
      return others[0].report?.isSuccessor == true
        || disks.contains { [.same, .newer].contains($0.order(to: disk)) }
    }
    // In a cluster, the replicas choose a successor only if their data can be compared.
    return electsRestartedReplicas || own != master
      || disks.dropFirst().allSatisfy { $0.order(to: disks[0]) != nil }
  }

  private func isIntact(_ peer: Peer) -> Bool {
    if let disk = peer.disk { return disk.hasData && disk.defect == nil }
    guard let report = peer.report else { return false }
    return report.hasBeenLinked || report.isSuccessor || electsRestartedReplicas && report.hasData
  }
}
