// SPDX-License-Identifier: Apache-2.0

/// The replicas that Sentinel can promote. Decides whether a write survives a failover.
///
/// The count that `WAIT` returns cannot decide that, because it includes replicas that are never
/// promoted. Any sentinel may lead the next failover, and its first choice may fail together with
/// the master, so every eligible replica in every sentinel's list needs the write.
/// ``ReplicaCondition`` has the exceptions for in-sync durability.
///
/// Those need replies from a majority of the sentinels. If three still list a fourth that was
/// replaced, two are enough, provided that the daemon was running while all three were up.
package struct ReplicaRoster: Sendable, Equatable {
  /// One replica in a sentinel's list.
  struct Member: Equatable {
    /// Every address under which the sentinel knows it.
    var addresses: [NodeAddress]
    var priority: Int
    /// The sentinel would skip it now: it is marked down, or its link has been down for too long.
    var isDown: Bool
    /// It has reported no offset, so Sentinel ranks it last among replicas of its priority.
    var isEmpty: Bool
    /// It was the previous master, and may announce an address that Sentinel does not know yet.
    var isFormerMaster: Bool
    /// The sentinel has lost its connection to it, and will soon mark it down.
    var isUnreachable: Bool
    /// Its replication link and offset when the sentinel last read them, up to ten seconds ago.
    var isLinked: Bool
    var offset: UInt64
  }

  /// Which replicas may lack a write.
  package enum Exemption: Sendable {
    /// None, except for an outranked former master that has yet to become a replica.
    case none
    /// Those that are outranked, and are down or have no data.
    case down
    /// Those that ``ReplicaCondition`` leaves out.
    case outOfSync
  }

  /// What is known from a majority of the sentinels. A minority may be cut off together with the
  /// master, and have marked healthy replicas as down.
  enum Evidence: Equatable {
    case current
    /// A majority only together with these last lists of unreachable sentinels.
    case outdated([List])
    case minority
  }

  /// What one sentinel knows.
  struct List: Equatable {
    var members: [Member]
    /// Replicas with `replica-announced no` that are not among the members.
    var unidentifiedCount: Int
    var isVoteOnly = false
  }

  var lists: [List]
  /// After a planned failover, the previous master is not a replica yet.
  var isFormerMasterJoining: Bool
  var evidence: Evidence
  /// Whether a majority of the sentinels reaches the master. A replica also loses its link when the
  /// master is the one that is cut off.
  var isMasterUp = true
  /// Whether the sentinels that do not reach the master are a quorum, and so could replace it.
  package internal(set) var isMasterContested = false
  /// The replicas that do not answer this host, although the sentinels do.
  var lost: Set<NodeAddress> = []
  /// The replicas that have reported a missing, broken or indirect link to this host.
  var detached: Set<NodeAddress> = []
  /// Those of them that have restarted.
  var restarted: Set<NodeAddress> = []
  /// See ``SilentReplicas/offsets``.
  var silent: [NodeAddress: UInt64] = [:]
  /// The nodes that are slow or stalled, if they are avoided.
  var slow: Set<NodeAddress> = []

  /// How many acknowledgements are likely to be enough. Only a hint for the first `WAIT`.
  package var expectedCount: Int {
    lists.map { list in
      list.unidentifiedCount + list.members.count { $0.priority > 0 && !$0.isDown && !$0.isEmpty }
    }.max() ?? 0
  }

  /// How many promotable replicas a sentinel lists, dead or alive. Nil if only a minority has
  /// answered and lists none, as a new sentinel does.
  var listedCount: Int? {
    var lists = lists
    if case .outdated(let others) = evidence { lists += others }
    let count = lists.map { $0.unidentifiedCount + $0.members.count { $0.priority > 0 } }.max() ?? 0
    return count == 0 && evidence == .minority ? nil : count
  }

  /// How many replicas a sentinel could promote now.
  var availableCount: Int {
    lists.map { list in
      list.unidentifiedCount
        + list.members.count { $0.priority > 0 && !$0.isDown && !$0.isUnreachable }
    }.max() ?? 0
  }

  /// One address for each replica that some sentinel could promote.
  var availableAddresses: [NodeAddress] {
    var seen: Set<NodeAddress> = []
    return lists.flatMap(\.members).filter { $0.priority > 0 && !$0.isDown }.compactMap { member in
      defer { seen.formUnion(member.addresses) }
      return seen.isDisjoint(with: member.addresses) ? member.addresses.first : nil
    }
  }

  /// How many slow replicas a write need not wait for, because a faster one can confirm it.
  var slowCount: Int {
    guard !slow.isEmpty, evidence == .current else { return 0 }
    return lists.map { list in
      let members = list.members.filter { $0.priority > 0 && !$0.isDown }
      return members.count { member in
        isSlow(member) && members.contains { !isSlow($0) && $0.priority <= member.priority }
      }
    }.max() ?? 0
  }

  func isSlow(_ member: Member) -> Bool { !slow.isDisjoint(with: member.addresses) }

  /// Whether a replica has priority 0.
  package var hasUnpromotable: Bool {
    lists.contains { $0.members.contains { $0.priority == 0 } }
  }

  /// Whether a replica that can be promoted has reached `offset`, or no such replica exists.
  package func isOnAnyPromotable(_ offset: UInt64, _ connected: [ConnectedReplica]) -> Bool {
    !lists.contains { $0.members.contains { $0.priority > 0 } }
      || hasPromotableHolder(of: offset, connected)
  }

  func hasPromotableHolder(of offset: UInt64, _ connected: [ConnectedReplica]) -> Bool {
    promotable(among: connected).contains { $0.hasReached(offset) }
  }

  /// The connected replicas that no sentinel lists with priority 0.
  func promotable(among connected: [ConnectedReplica]) -> [ConnectedReplica] {
    guard hasUnpromotable else { return connected }
    let excluded = lists.flatMap(\.members).filter { $0.priority == 0 }.flatMap(\.addresses)
    return connected.filter { !excluded.contains($0.address) }
  }

  /// False only if the last lists of a majority have no replica that could be promoted.
  var mayHavePromotable: Bool { listedCount != 0 }
}
