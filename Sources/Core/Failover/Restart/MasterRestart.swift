// SPDX-License-Identifier: Apache-2.0

/// Decides whether a master that has restarted may be used, for Sentinel and Cluster alike.
///
/// The new process has only what was on disk, and its replicas discard their data to copy it. While
/// a replica may have more, the master is therefore held, and replaced like a dead one. The hold
/// has no timeout, because its end would lose that data.
struct MasterRestart {
  enum Verdict: Equatable {
    /// A replica has yet to answer, or to notice the restart.
    case checking
    /// This replica has the former process's data up to this offset.
    case stale(replica: NodeAddress, offset: UInt64)
    case usable
  }

  /// A replica that may be promoted, with its reply if it has answered since ``seenAt``.
  typealias Replica = (address: NodeAddress, identity: NodeIdentity?)

  /// How long to wait for a replica that does not answer.
  static let checkMilliseconds: Int64 = 3000

  let address: NodeAddress
  /// The last reply of the former process.
  let former: NodeIdentity
  let seenAt: Int64
  /// The last reply of the new process. A cluster node has none until it has loaded its data.
  var current: NodeIdentity?
  private(set) var verdict = Verdict.checking

  init(at address: NodeAddress, former: NodeIdentity, now: Int64) {
    (self.address, self.former, seenAt) = (address, former, now)
  }

  var isStale: Bool { hold != nil }

  var hold: MasterHold? {
    guard case .stale(_, let offset) = verdict else { return nil }
    return MasterHold(address: address, former: former, offset: offset)
  }

  /// Why the master cannot be used; nil if it can.
  var obstacle: String? {
    switch verdict {
    case .checking: "\(address) was restarted; comparing it with its replicas"
    case .stale(let replica, _):
      "\(address) was restarted, and replica \(replica) may have newer data"
    case .usable: nil
    }
  }

  func isOverdue(at now: Int64) -> Bool { now - seenAt >= MasterHold.millisecondsMax }

  /// Returns a log event if the master has just turned out to be stale.
  mutating func update(_ replicas: [Replica], now: Int64) -> TrackerNote? {
    let wasStale = isStale
    verdict = judge(replicas, now)
    return isStale && !wasStale ? obstacle.map { .staleMasterRefused(address, reason: $0) } : nil
  }

  private func judge(_ replicas: [Replica], _ now: Int64) -> Verdict {
    if former.replicationID.isEmpty || current?.hasBeenCopied == true { return .usable }
    // Other hosts may have written to it, unless it has been held all along.
    if !isStale, current?.uptimeMilliseconds ?? 0 > MasterHold.millisecondsMax { return .usable }
    // Keep the same replica and offset, because a change would interrupt the hold.
    if case .stale(let holder, _) = verdict,
      let replica = replicas.first(where: { $0.address == holder }),
      replica.identity.map({ betterOffset(of: $0) != nil }) ?? true
    {
      return verdict
    }
    for replica in replicas {
      guard let offset = replica.identity.flatMap(betterOffset) else { continue }
      return .stale(replica: replica.address, offset: offset)
    }
    let isUndecided = replicas.contains { replica in
      guard let node = replica.identity else { return true }
      return node.isLinkedToMaster && node.replicationID != current?.replicationID
    }
    return isUndecided && now - seenAt < Self.checkMilliseconds ? .checking : .usable
  }

  /// How much of the former process's history a node has, if the new process may have less.
  private func betterOffset(of node: NodeIdentity) -> UInt64? {
    let isOrphan = node.isDetachedReplica && node.replicationID == former.replicationID
    let promoted = node.isMaster ? node.sharedOffset(with: former) : nil
    guard let offset = isOrphan ? node.offset : promoted else { return nil }
    if let loaded = current?.sharedOffset(with: former) { return offset > loaded ? offset : nil }
    // An append-only file has no offset, and probably more data than a disconnected replica.
    let isOlder = current?.startupData == .nothing || current?.startupData == .snapshot
    let acknowledged = former.replicas.filter(\.hasAcknowledged).compactMap(\.offset).max()
    return isOlder || offset >= acknowledged ?? former.offset ? offset : nil
  }
}

extension NodeIdentity {
  /// Whether a restarted master has run long enough to serve a replica, so that holding it is too
  /// late.
  var hasBeenCopied: Bool { replicaCount > 0 && uptimeMilliseconds > 5000 }
}
