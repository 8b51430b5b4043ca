// SPDX-License-Identifier: Apache-2.0

/// A conditional `REPLICAOF` for one replica.
///
/// The caller reads the replica's identity, asks ``obstacle(at:nowMilliseconds:)``, and sends the
/// command **on the same connection**, without ever reconnecting. Sentinel closes a node's
/// connections in the transaction that changes its role or master (`sentinel.c`,
/// `sentinelSendSlaveOf`). However late the command arrives, it therefore cannot demote a node that
/// Sentinel has promoted since the check, or override any other of its decisions.
package struct Repointing: Sendable, Equatable {
  enum Purpose: Sendable, Equatable {
    /// Follow the node that had this identity after its promotion. `rivals` are the other nodes
    /// that a sentinel could have promoted.
    case follow(NodeIdentity, rivals: Set<NodeAddress>)
    /// Return to the old master, because the promotion of this node was abandoned.
    case leave(NodeAddress)
    /// Become a replica again, because this process has started as a master.
    case rejoin(runID: String)
  }

  package let replica: NodeAddress
  /// The node to replicate, under the name that Sentinel itself would send.
  package let master: NodeAddress
  let purpose: Purpose
  /// After this time, what the tracker knew about `master` is too old to act on.
  let deadlineMilliseconds: Int64

  /// Whether `CONFIG REWRITE` must follow. After a promotion, Sentinel sends it to every replica.
  package var needsSaving: Bool { if case .rejoin = purpose { true } else { false } }

  /// Why the command must not be sent to a replica with this identity; nil if it is safe.
  package func obstacle(at node: NodeIdentity, nowMilliseconds now: Int64) -> String? {
    guard now <= deadlineMilliseconds else { return "the check took too long" }
    switch (purpose, node.master) {
    case (.rejoin(let runID), nil):
      if node.runID != runID { return "it has restarted again" }
      return node.replicas.isEmpty ? nil : "it has replicas"
    case (_, nil): return "it is not a replica"
    case (.rejoin, let current?): return current == master ? nil : "it replicates \(current)"
    case (.leave(let abandoned), let current?):
      return current == abandoned ? nil : "it replicates \(current)"
    case (.follow(let promoted, let rivals), let current?):
      if current == master { return nil }
      if rivals.contains(current) { return "it replicates \(current)" }
      return Self.whyFullResync(of: node, from: promoted)
    }
  }

  /// A partial resync only appends to the replica's data. A full one replaces that data, which may
  /// be the best copy left (`replication.c`, `masterTryPartialResynchronization`).
  package static func whyFullResync(of node: NodeIdentity, from master: NodeIdentity) -> String? {
    // The node may already receive the new master's writes through the demoted master.
    let isFollowing = !node.replicationID.isEmpty && node.replicationID == master.replicationID
    guard let shared = isFollowing ? node.offset : master.sharedOffset(with: node) else {
      return "the new master has a different replication history"
    }
    if node.offset > shared { return "it is \(node.offset - shared) bytes ahead of the new master" }
    return node.offset + 1 < master.backlogOffset ? "it needs a full resync" : nil
  }
}

/// The result of a ``Repointing``, for the log.
package struct RepointingResult: Sendable, CustomStringConvertible {
  package let repointing: Repointing
  /// Why the command was not sent or failed; nil if the replica accepted it.
  package let failure: String?

  package init(_ repointing: Repointing, failure: String?) {
    self.repointing = repointing
    self.failure = failure
  }

  package var description: String {
    let target =
      switch repointing.purpose {
      case .follow: "to the new master \(repointing.master)"
      case .leave: "back to master \(repointing.master)"
      case .rejoin: "to master \(repointing.master), because it has restarted as a master"
      }
    guard let failure else { return "repointed replica \(repointing.replica) \(target)" }
    return "leaving it to Sentinel to repoint replica \(repointing.replica) \(target): \(failure)"
  }
}
