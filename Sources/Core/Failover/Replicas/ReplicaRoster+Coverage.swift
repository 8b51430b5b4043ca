// SPDX-License-Identifier: Apache-2.0

// Which replicas a write waits for. A leader promotes the replica with the best priority, and among
// equals the one with the highest offset (`sentinel.c`, `sentinelSelectSlave`). In its own failover
// it reads the offsets after the crash. A forced failover may not, so every daemon checks the live
// replicas first (`FailoverConditions`, `SwitchoverChecks`).
extension ReplicaRoster {
  private typealias Missing = ReplicaCoverage.Missing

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
      let condition: ReplicaCondition =
        evidence == .current && replica.isAbsent(silent: silent) ? .absent : .current
      if exemption == .outOfSync, !isAwaited(condition, isOutranked: !holders.isEmpty) { continue }
      missing.append(Missing(name: "\(replica.address)", isDown: false))
    }
    if unlisted.count < list.unidentifiedCount {
      missing.append(Missing(name: "a replica with replica-announced no", isDown: false))
    }
    for member in list.members where member.priority > 0 && !holders.contains(member) {
      if isExempt(member, exemption, from: offset, holders: holders, connected) { continue }
      let name = member.addresses.first.map { "\($0)" } ?? ""
      missing.append(Missing(name: name, isDown: member.isDown))
    }
    return ReplicaCoverage(
      holderCount: holders.count + min(unlistedHolders.count, list.unidentifiedCount),
      missing: missing)
  }

  /// Whether a write that the `holders` have may be confirmed without this replica.
  private func isExempt(
    _ member: Member, _ exemption: Exemption, from offset: UInt64, holders: [Member],
    _ connected: [ConnectedReplica]
  ) -> Bool {
    let rivals = holders.filter { !$0.isDown && $0.priority <= member.priority }
    let connections = connected.filter { member.addresses.contains($0.address) }
    switch exemption {
    case .none: return !rivals.isEmpty && member.isFormerMaster && isFormerMasterJoining
    case .down: return !rivals.isEmpty && member.isDownOrEmpty(connections)
    case .outOfSync:
      let condition = condition(of: member, connections, rivals: rivals)
      // A former master can report an offset that the current one has yet to reach.
      return !isAwaited(condition, isOutranked: !rivals.isEmpty && member.offset < offset)
    }
  }

  /// Every replica is awaited while a failover may be in progress without this host's knowledge.
  private func isAwaited(_ condition: ReplicaCondition, isOutranked: Bool) -> Bool {
    evidence == .minority || isMasterContested
      || condition.isAwaited(
        isOutranked: isOutranked, isMasterUp: evidence == .current && isMasterUp)
  }

  /// - Parameter connections: The master's connections that have the member's address.
  private func condition(of member: Member, _ connections: [ConnectedReplica], rivals: [Member])
    -> ReplicaCondition
  {
    func isListed(in set: Set<NodeAddress>) -> Bool { !set.isDisjoint(with: member.addresses) }
    if member.isDownOrEmpty(connections) || member.isUnreachable && connections.isEmpty {
      return .absent
    }
    // Unreachable sentinels may promote any replica that their last lists show as up.
    guard evidence == .current else { return .current }
    guard let connection = connections.first else {
      if !member.isLinked || isListed(in: restarted)
        || member.addresses.contains(where: { silent[$0] != nil })
      {
        return .absent
      }
      return isListed(in: detached) || isListed(in: lost) ? .behind : .current
    }
    if connections.allSatisfy({ $0.isAbsent(silent: silent) }) { return .absent }
    // Sentinel ranks it lower even if it reads only this replica's offset again.
    let offset = max(member.offset, connection.offset ?? 0)
    let isRecordedBehind = rivals.contains { offset < $0.offset }
    let isAvoided = isSlow(member) && !rivals.allSatisfy(isSlow)
    return isRecordedBehind || isAvoided || isListed(in: lost) ? .behind : .current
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
  fileprivate func isDownOrEmpty(_ connections: [ConnectedReplica]) -> Bool {
    isDown || isEmpty && connections.first?.offset == nil
  }

  /// If several replicas announce its address, any of them may be the one that Sentinel promotes.
  fileprivate func hasReached(_ offset: UInt64, among online: [ConnectedReplica]) -> Bool {
    online.contains { addresses.contains($0.address) }
      && online.allSatisfy { $0.hasReached(offset) || !addresses.contains($0.address) }
  }

  fileprivate func mayBe(_ other: NodeAddress) -> Bool {
    addresses.contains {
      $0.port == other.port && (isFormerMaster || $0.isLiteral != other.isLiteral)
    }
  }
}
