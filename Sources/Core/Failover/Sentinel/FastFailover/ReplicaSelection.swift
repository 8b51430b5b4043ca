// SPDX-License-Identifier: Apache-2.0

/// Predicts which replicas a forced failover may promote (`sentinel.c`, `sentinelSelectSlave`).
///
/// A sentinel ranks replicas by priority, and then by the offsets that it last read. In its own
/// failover, it has read them after the crash. In a forced one they can be 10 s old, and each may
/// or may not be read again before the selection.
struct ReplicaSelection {
  /// A failover's leader reads a replica's `INFO` again if its record is older than this
  /// (`sentinel.c`, `sentinelSendPeriodicCommands`).
  private static let refreshMilliseconds: Int64 = 1000
  /// The other sentinels read it every ten seconds. If their record is younger than this, they
  /// learn of a promotion first.
  private static let notDueMilliseconds: Int64 = 6000

  private let lists: [[ReplicaRecord]]

  init(_ input: TrackerInput) { lists = ReplicaLists(input).bySentinel.map(\.replicas) }

  /// Assumes that the leader's first tick refreshes the records that are due, and that the replies
  /// arrive before its second tick selects. Its own failovers also depend on timely replies.
  ///
  /// - Parameters:
  ///   - offsets: What the replicas have, now that the master is gone.
  ///   - since: Since when those offsets have not changed.
  init(_ input: TrackerInput, refreshedTo offsets: [NodeAddress: UInt64], since: Int64) {
    lists = ReplicaLists(input).bySentinel.map { replicas, fetchedAt in
      // An older list may hide a record that was read just before the loss, and is not due yet.
      guard fetchedAt >= since else { return replicas }
      return replicas.map { replica in
        guard let age = replica.infoAgeMilliseconds,
          age + input.now - fetchedAt > Self.refreshMilliseconds
        else { return replica }
        var refreshed = replica
        refreshed.offset = offsets[replica.address] ?? replica.offset
        return refreshed
      }
    }
  }

  /// The candidates, and the replicas that would compete with them once a sentinel reconnects.
  var possible: [NodeAddress] {
    let worst = lists.flatMap(Self.candidates(in:)).map(\.priority).max() ?? 0
    return Self.addresses(
      lists.joined().filter {
        $0.priority > 0 && $0.priority <= worst && !$0.flags.contains(.subjectivelyDown)
      })
  }

  /// The replicas that are not marked as down and may be promoted, whatever their rank.
  var eligible: [NodeAddress] {
    Self.addresses(
      lists.joined().filter { $0.priority > 0 && !$0.flags.contains(.subjectivelyDown) })
  }

  /// The replicas that some sentinel would choose from now.
  var candidates: [NodeAddress] { Self.addresses(lists.flatMap(Self.candidates(in:))) }

  /// Whether a sentinel might demote this replica right after its promotion, because it still lists
  /// it as a master and is due to read its role again.
  static func mayDemote(_ address: NodeAddress, _ input: TrackerInput) -> Bool {
    ReplicaLists(input).bySentinel.contains { replicas, fetchedAt in
      replicas.contains { replica in
        guard replica.address == address, replica.isReportedAsMaster else { return false }
        return replica.infoAgeMilliseconds.map { $0 + input.now - fetchedAt > notDueMilliseconds }
          ?? true
      }
    }
  }

  /// Returns a replica that a sentinel might select although another one has more data.
  ///
  /// - Parameter offsets: What the reachable replicas have, now that the master is dead.
  func laggingChoice(offsets: [NodeAddress: UInt64]) -> NodeAddress? {
    lists.lazy.compactMap { laggingChoice(in: $0, offsets) }.first
  }

  private func laggingChoice(
    in list: [ReplicaRecord], _ offsets: [NodeAddress: UInt64]
  ) -> NodeAddress? {
    let candidates = Self.candidates(in: list)
    guard let priority = candidates.first?.priority else { return nil }
    let rivals = lists.joined().filter { $0.priority > 0 && $0.priority <= priority }
    let highest = rivals.compactMap { offsets[$0.address] }.max() ?? 0
    // The selected replica ranks at least this high, whichever records are read again.
    let lowestWinning =
      candidates.filter { offsets[$0.address] == highest }.map { min($0.offset, highest) }.max()
    // The sentinel may reconnect to a restarted replica, and then ranks it by its old record.
    let returning = list.filter {
      $0.flags == .disconnected && $0.priority == priority && offsets[$0.address] != nil
    }
    return (candidates + returning).first { candidate in
      let offset = offsets[candidate.address] ?? 0
      return offset < highest && max(offset, candidate.offset) >= lowestWinning ?? 0
    }?.address
  }

  /// The promotable replicas with the best priority.
  private static func candidates(in list: [ReplicaRecord]) -> [ReplicaRecord] {
    let eligible = list.filter(\.isPromotable)
    let best = eligible.map(\.priority).min()
    return eligible.filter { $0.priority == best }
  }

  private static func addresses(_ replicas: [ReplicaRecord]) -> [NodeAddress] {
    var seen: Set<NodeAddress> = []
    return replicas.map(\.address).filter { seen.insert($0).inserted }
  }
}
