// SPDX-License-Identifier: Apache-2.0
import Failover

// A node that cannot load its data yields: it stays closed until the shard has a master, and the
// others count it as missing. Their own rules decide whether they can start without it.
extension MasterlessShard {
  /// A node that could still be compared yields only to nodes that can replace it. Otherwise it
  /// keeps trying, because its failure may be transient and its data may be needed.
  func mustYield(_ disk: DiskState, _ timer: SilenceTimer, hasYielded: Bool) -> Bool {
    guard disk.defect == .cannotLoad else { return disk.defect == .cannotRead }
    // A substitute is silent for a moment while it starts.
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

  /// Two intact copies have every acknowledged write. A single one must prove that it has.
  private func hasSubstitutes(for disk: DiskState) -> Bool {
    let others = promotable.compactMap { peers[$0] }
    guard !others.isEmpty, others.allSatisfy(isIntact) else { return false }
    let disks = others.compactMap(\.disk)
    guard others.count > 1 else {
      return others[0].report?.isSuccessor == true
        || disks.contains { [.same, .newer].contains($0.order(to: disk)) }
    }
    // A cluster's replicas do not choose a successor without proof.
    return electsRestartedReplicas || own != master
      || disks.dropFirst().allSatisfy { $0.order(to: disks[0]) != nil }
  }

  private func isIntact(_ peer: Peer) -> Bool {
    if let disk = peer.disk { return disk.hasData && disk.defect == nil }
    guard let report = peer.report else { return false }
    return report.hasBeenLinked || report.isSuccessor || electsRestartedReplicas && report.hasData
  }
}
