// SPDX-License-Identifier: Apache-2.0

/// What a daemon may store, given what its nodes would restore from their append-only files.
///
/// Stamped writes and session commands are transactions, which some nodes skip at a restart (see
/// ``TransactionReplay``). Writes can do without stamps, but sessions cannot do without
/// transactions.
package enum ReplayTrust: Equatable, Sendable {
  /// No node has answered yet.
  case unexamined
  case complete
  /// A node skips transactions, or does not tell. Sessions continue, because an outage must not
  /// follow from a change that the operator has just made, or from a missing permission.
  case doubtful
  /// A node has skipped transactions since the daemon started.
  case refused

  /// The default user replays whatever it may write.
  package init(user: String?) { self = user ?? "default" == "default" ? .complete : .unexamined }

  package var allowsStamps: Bool { self == .complete }

  /// The error for a new session; nil if sessions may be created.
  package var sessionRefusal: String? {
    guard self == .refused else { return nil }
    return "a restart of Redis would lose this session, because the default user may not replay "
      + "the append-only file; run \(TransactionReplay.fix.joined(separator: " ")) on every node"
  }

  /// Applies an examination. Nodes that did not answer count for nothing.
  package mutating func update(with nodes: [DeploymentFacts.Server]) {
    let replays = nodes.filter { !$0.info.isEmpty }.map(\.transactionReplay)
    guard !replays.isEmpty else { return }
    if replays.contains(.skipped) {
      self = self == .unexamined || self == .refused ? .refused : .doubtful
    } else {
      self = replays.contains(.unknown) ? .doubtful : .complete
    }
  }
}
