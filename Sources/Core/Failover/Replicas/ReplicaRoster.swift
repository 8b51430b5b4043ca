// SPDX-License-Identifier: Apache-2.0

/// The replicas that Sentinel can promote. Decides whether a write survives a failover.
///
/// The count that `WAIT` returns cannot decide that, because it includes replicas that are never
/// promoted. Any sentinel may lead the next failover, and its first choice may fail together with
/// the master, so every eligible replica in every sentinel's list needs the write.
///
/// With in-sync durability, a replica is left out in these cases:
/// - It has crashed, and the sentinels have lost their connections to it.
/// - It is loading or joining, and reports that its link is down.
/// - It has restarted as a master, and has no replication history.
/// - It replicates through another replica, and so cannot get ahead of that one.
/// - It is frozen or unreachable, according to the servers' timeout or host loss detection.
/// - It is slow, and a replica that is not has the write.
/// - It lags, and the sentinels have recorded another replica as ahead.
/// - It is in a full resync or was the master, and reports no higher offset than the others.
///
/// A replica that Sentinel would prefer to every holder of the write, such as the only one, is left
/// out only if it is down or not replicating, and a majority of the sentinels reaches the master.
/// No failover is pending then, so a loss takes a second fault.
///
/// That needs replies from a majority of the sentinels. If three still list a fourth that was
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
    /// It does not answer this host, although a majority of the sentinels does.
    var isLost = false
  }

  /// What Sentinel would rank a replica by if it read the replica's `INFO` now.
  struct Rank: Equatable {
    var priority: Int
    var offset: UInt64
  }

  /// Which replicas may lack a write, provided that Sentinel would prefer one that has it.
  package enum Exemption: Sendable {
    /// None, except for a former master that has yet to become a replica.
    case none
    /// Those that are down or have no data.
    case down
    /// Those, and the ones that are not replicating or that the sentinels have recorded as behind.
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

  private typealias Missing = ReplicaCoverage.Missing

  var lists: [List]
  /// After a planned failover, the previous master is not a replica yet.
  var isFormerMasterJoining: Bool
  var evidence: Evidence
  /// Whether a majority of the sentinels reaches the master. A replica also loses its link when the
  /// master is the one that is cut off.
  var isMasterUp = true
  /// The replicas that have reported a missing, broken or indirect link to this host.
  var detached: [NodeAddress: Rank] = [:]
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

  private func isSlow(_ member: Member) -> Bool { !slow.isDisjoint(with: member.addresses) }

  mutating func markLost(_ replicas: [NodeAddress]) {
    guard !replicas.isEmpty else { return }
    for list in lists.indices {
      for (index, member) in lists[list].members.enumerated() {
        lists[list].members[index].isLost = member.addresses.contains(where: replicas.contains)
      }
    }
  }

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
    let excluded = lists.flatMap(\.members).filter { $0.priority == 0 }.flatMap(\.addresses)
    return connected.contains { $0.hasReached(offset) && !excluded.contains($0.address) }
  }

  /// False only if the last lists of a majority have no replica that could be promoted.
  var mayHavePromotable: Bool { listedCount != 0 }

  /// Which replicas that Sentinel could promote have reached `offset`, and which ones need to.
  package func coverage(
    of offset: UInt64, _ connected: [ConnectedReplica], exempting exemption: Exemption
  ) -> ReplicaCoverage {
    var (all, lists) = (ReplicaCoverage(), lists)
    if exemption == .outOfSync, case .outdated(let others) = evidence { lists += others }
    // Ignore the list of a vote-only sentinel. Its host loses packets, so it often marks the
    // healthy replica as down.
    if exemption == .outOfSync, !slow.isEmpty, !lists.allSatisfy(\.isVoteOnly) {
      lists.removeAll(where: \.isVoteOnly)
    }
    for list in lists {
      let own = coverage(in: list, offset, connected, exemption)
      all.holderCount = max(all.holderCount, own.holderCount)
      for replica in own.missing where !all.missing.contains(replica) {
        all.missing.append(replica)
      }
    }
    return all
  }

  private func coverage(
    in list: List, _ offset: UInt64, _ connected: [ConnectedReplica], _ exemption: Exemption
  ) -> ReplicaCoverage {
    let online = connected.filter { $0.offset != nil }
    // Unannounced replicas, and new ones that Sentinel will discover within ten seconds.
    let unlisted = online.filter { replica in
      !list.members.contains { $0.addresses.contains(replica.address) }
    }
    let unlistedHolders = unlisted.filter { $0.hasReached(offset) }
    let holders =
      (list.members.filter { $0.hasReached(offset, among: online) }
      + holdersUnderOtherNames(list, online, unlistedHolders)).filter { $0.priority > 0 }
    var missing: [Missing] = []
    for replica in unlisted where !replica.hasReached(offset) {
      if exemption == .outOfSync, isDetached(replica.address, behind: holders, connected) {
        continue
      }
      missing.append(Missing(name: "\(replica.address)", isDown: false))
    }
    if unlisted.count < list.unidentifiedCount {
      missing.append(Missing(name: "a replica with replica-announced no", isDown: false))
    }
    for member in list.members where member.priority > 0 && !holders.contains(member) {
      if isExempt(member, exemption, holders: holders, connected) { continue }
      let name = member.addresses.first.map { "\($0)" } ?? ""
      missing.append(Missing(name: name, isDown: member.isDown))
    }
    return ReplicaCoverage(
      holderCount: holders.count + min(unlistedHolders.count, list.unidentifiedCount),
      missing: missing)
  }

  /// Whether a write may be confirmed without this replica. It may if a failover would prefer one
  /// of the `holders`, which have the write (`sentinel.c`, `sentinelSelectSlave`).
  private func isExempt(
    _ member: Member, _ exemption: Exemption, holders: [Member], _ connected: [ConnectedReplica]
  ) -> Bool {
    let connection = member.connection(among: connected)
    let rivals = holders.filter { !$0.isDown && $0.priority <= member.priority }
    let isAbsent = member.isDown || member.isEmpty && connection?.offset == nil
    switch exemption {
    case .none: return !rivals.isEmpty && member.isFormerMaster && isFormerMasterJoining
    case .down: return !rivals.isEmpty && isAbsent
    case .outOfSync:
      guard evidence != .minority else { return false }
      if isAbsent || member.isUnreachable && connection == nil {
        return !rivals.isEmpty || evidence == .current && isMasterUp
      }
      guard evidence == .current else { return false }
      if member.isLost, !rivals.isEmpty { return true }
      // A replica that has disconnected may have been promoted.
      if isSlow(member), connection != nil, !rivals.allSatisfy(isSlow) { return true }
      // No replica has the write, so the order does not matter. The caller decides if that will do.
      if holders.isEmpty { return isMasterUp && !member.isLinked && connection?.offset == nil }
      return rivals.contains { member.isBehind($0, connected) }
        || member.addresses.contains {
          isDetached($0, recordedOffset: member.offset, behind: rivals, connected)
        }
    }
  }

  /// Whether a replica has no direct link to the master, and Sentinel would prefer one of the
  /// `holders` of the write after reading that holder's offset again. Sentinel's own failover
  /// rereads offsets after the crash. A forced failover may not, so every daemon checks the live
  /// replicas first (``FailoverConditions``, ``SwitchoverChecks``).
  private func isDetached(
    _ replica: NodeAddress, recordedOffset: UInt64 = 0, behind holders: [Member],
    _ connected: [ConnectedReplica]
  ) -> Bool {
    guard evidence == .current, let rank = detached[replica],
      !connected.contains(where: { $0.address == replica && $0.hasAcknowledged })
    else { return false }
    return holders.contains { holder in
      let offset = holder.connection(among: connected)?.offset ?? holder.offset
      guard recordedOffset < offset else { return false }
      return rank.priority == 0
        || !holder.isDown && holder.priority <= rank.priority && rank.offset < offset
    }
  }

  /// Members that the master lists under another name, such as a host name instead of an IP
  /// address. They are indistinguishable, so they count only if there are enough acknowledgements
  /// for all of them.
  private func holdersUnderOtherNames(
    _ list: List, _ online: [ConnectedReplica], _ acknowledged: [ConnectedReplica]
  ) -> [Member] {
    let unmatched = list.members.filter { member in
      !member.isDown && !online.contains { member.addresses.contains($0.address) }
        && acknowledged.contains { member.mayBe($0.address) }
    }
    let available = acknowledged.count - list.unidentifiedCount
    return [unmatched, unmatched.filter { !$0.isEmpty }].first { $0.count <= available } ?? []
  }
}

extension ReplicaRoster.Member {
  fileprivate func connection(among connected: [ConnectedReplica]) -> ConnectedReplica? {
    connected.first { addresses.contains($0.address) }
  }

  /// If several replicas announce its address, any of them may be the one that Sentinel promotes.
  fileprivate func hasReached(_ offset: UInt64, among online: [ConnectedReplica]) -> Bool {
    connection(among: online) != nil
      && online.allSatisfy { $0.hasReached(offset) || !addresses.contains($0.address) }
  }

  /// Whether Sentinel ranks this replica below `rival`, even if it reads only this one's offset
  /// again. That offset can still grow, but Sentinel's own failover reads both after the crash.
  fileprivate func isBehind(_ rival: Self, _ connected: [ConnectedReplica]) -> Bool {
    // Without a connection, only a record that shows the broken link has its final offset.
    guard let connection = connection(among: connected) else {
      return !isLinked && offset < rival.offset
    }
    if let acknowledged = connection.offset, acknowledged > 0 {
      return max(offset, acknowledged) < rival.offset
    }
    // A full synchronization must not block writes until the rival's record is read again. But a
    // former master can report an offset that the current one has yet to reach.
    return offset < max(rival.offset, rival.connection(among: connected)?.offset ?? 0)
  }

  fileprivate func mayBe(_ other: NodeAddress) -> Bool {
    addresses.contains {
      $0.port == other.port && (isFormerMaster || $0.isIPAddress != other.isIPAddress)
    }
  }
}

extension NodeAddress {
  fileprivate var isIPAddress: Bool {
    host.contains(":") || host.utf8.allSatisfy { (0x30...0x39).contains($0) || $0 == 0x2e }
  }
}
