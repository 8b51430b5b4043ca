// SPDX-License-Identifier: Apache-2.0

// What people are told: how things stand, what is waited for in an outage, and before one, whether
// anybody could replace the master.
extension MasterTracker {
  /// Everything known, for people.
  public var status: TrackerStatus {
    let known = knownIDs
    let neverAnswered = sentinels.filter { $0.isSeed && $0.id == nil }.count
    let replicas = replicasOfMaster
    var status = TrackerStatus(
      view: view,
      configEpoch: generation?.epoch ?? 0,
      sentinels: sentinels.map {
        .init(
          address: $0.address, id: $0.id, isReachable: $0.isReachable, master: $0.word?.master,
          configEpoch: $0.word?.epoch, opinion: $0.opinion, failure: $0.trouble,
          isHeard: $0.isHeard, isForgotten: $0.isSeed && $0.id != nil && $0.unlistedSince != nil,
          isStranger: isStranger($0))
      },
      sentinelsReachable: reachableIDs.count,
      // A seed that never answered may be one of those that others list.
      sentinelsKnown: max(known.count, reachableIDs.count + neverAnswered),
      replicas: replicas ?? [],
      failoversHastened: hurry.commandCount,
      isMaintained: nodes.values.contains { $0.identity?.maintenance == .marked })
    status.areReplicasKnown = replicas != nil
    status.sentinelsNeeded = sentinelsNeeded(votes)
    status.awaited = awaited
    status.risk = risk
    status.givesUpMilliseconds = givesUpMilliseconds
    status.verifiedMilliseconds = generation?.identifiedAt
    status.masterOffset = generation?.lastIdentity.offset
    status.masterSinceMilliseconds = generation?.adoptedAt
    return status
  }

  /// The replicas of the master in use, by the fullest list of them that a sentinel has; nil: none
  /// has one. Right after a promotion a leader names the new master and still lists it as a
  /// replica.
  private var replicasOfMaster: [ReplicaRecord]? {
    fullest(
      replicaLists.filter { list in
        guard let generation, list.isReachable else { return list.isReachable }
        return list.master == generation.address
          && !list.replicas.contains { $0.address == generation.address }
      })?.replicas
  }

  // MARK: An outage

  /// What must happen before requests go on; nil: they do, or nobody can say more than the view's
  /// reason.
  var awaited: String? {
    guard !view.isServing else { return nil }
    let reachable = ownSentinels.filter(\.isReachable)
    let old = generation.map { "\($0.address) to recover, or " } ?? ""
    guard !reachable.isEmpty else { return "\(old)a sentinel to become reachable" }
    if let named = candidate?.claim.address, named != generation?.address {
      return "the new master \(named) to become usable"
    }
    let opinions = reachable.compactMap(\.opinion)
    guard !opinions.isEmpty else {
      return "a sentinel that monitors a master named '\(configuration.masterName)'"
    }
    if view.isHopeless { return old + "a failover to become possible" }
    // A sentinel that waits for votes may never get them.
    let leader = reachable.first { $0.opinion == .leads && $0.word?.failoverState != "wait_start" }
    if let leader {
      return "sentinel \(leader.address), the failover leader, to promote a replica"
    }
    return old + awaitedOfSentinels(opinions)
  }

  private func awaitedOfSentinels(_ opinions: [TrackerStatus.Sentinel.Opinion]) -> String {
    let needed = sentinelsNeeded(votes)
    let deciding = opinions.count { $0 != .tilted }
    if deciding < needed, deciding < opinions.count {
      return "the sentinels to leave TILT mode (30 s)"
    }
    if opinions.contains(.quorumDown) || opinions.contains(.leads) {
      return "the sentinels to elect a leader"
    }
    let missing = opinions.count { $0 == .down }
    if missing >= needed { return "the sentinels to agree that the master is down" }
    if missing > 0 {
      return "more sentinels to mark the master as down (\(missing) of \(needed) so far)"
    }
    if opinions.contains(.silent) {
      let patience = Self.usual(votes.values.map(\.downAfterMilliseconds)) ?? 0
      return "the sentinels to mark the master as down (after \(patience) ms without a reply)"
    }
    return
      "the sentinels to lose contact too (they can still reach the master, so they will not fail over)"
  }

  /// Why nobody would replace the master if it failed now; nil: somebody would, for all that is
  /// known.
  var risk: String? {
    guard ownSentinels.contains(where: \.isReachable) else { return "no sentinel is reachable" }
    return shortOfSentinels(votes) ?? shortOfReplicas
  }

  /// When requests begin to fail at once, if nothing changes; nil: they wait.
  var givesUpMilliseconds: Int64? { hopelessSince.map { $0 + hopelessPatience(votes) } }

  // MARK: What a failover needs

  /// How long "no failover can come" must hold before it is said. A single poll may be wrong, and a
  /// master that only pauses is not dead: Sentinel itself waits for `down-after-milliseconds`.
  func hopelessPatience(_ votes: [String: SentinelWord]) -> Int64 {
    max(
      configuration.hopelessAfterMilliseconds,
      Self.usual(votes.values.map(\.downAfterMilliseconds)) ?? 0)
  }

  func shortOfSentinels(_ votes: [String: SentinelWord]) -> String? {
    let (alive, needed) = (aliveIDs.count, sentinelsNeeded(votes))
    guard alive < needed else { return nil }
    return "a failover needs \(needed) sentinels, but only \(alive) \(alive == 1 ? "is" : "are") up"
  }

  var shortOfReplicas: String? {
    let lists = replicaLists.filter(\.isReachable)
    let isAnyPromotable = lists.contains {
      $0.unidentifiedCount > 0 || $0.replicas.contains(where: \.isPromotable)
    }
    return !lists.isEmpty && !isAnyPromotable
      ? "no replica can be promoted" : nil
  }

  /// Sentinels that must be alive: the quorum for `o_down`, a majority for the election.
  func sentinelsNeeded(_ votes: [String: SentinelWord]) -> Int {
    let total = max(knownIDs.count, (Self.usual(votes.values.map(\.otherSentinels)) ?? 0) + 1)
    return max(Self.usual(votes.values.map(\.quorum)) ?? 1, total / 2 + 1)
  }

  /// The middle one, or of an even count the smaller middle one: a single sentinel that says
  /// something else decides nothing.
  static func usual<Number: Comparable>(_ numbers: [Number]) -> Number? {
    numbers.isEmpty ? nil : numbers.sorted()[(numbers.count - 1) / 2]
  }
}
