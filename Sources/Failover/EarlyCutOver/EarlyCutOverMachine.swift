// SPDX-License-Identifier: Apache-2.0

/// A promotion that no majority of the sentinels has named yet. Until then it may come to nothing:
/// a leader that dies takes its failover with it (`sentinel.c`, `sentinelRefreshInstanceInfo`).
struct UnconfirmedPromotion: Equatable {
  /// The sentinel that promoted the node, or was the first to name it.
  let leader: NodeAddress
  let leaderID: String?
  /// Since when a sentinel names the node by a new epoch; nil: none does. From then on the
  /// promotion can still win, also if its leader is away for a while.
  var namedAt: Int64?
  /// The leader has announced the promotion. The new epoch is on the leader's disk by then
  /// (`sentinel.c`, `sentinelRefreshInstanceInfo`), and wins if the leader comes back.
  var isAnnounced = false
  /// Whether a sentinel has the new epoch, and would bring the promotion back.
  var canReturn: Bool { namedAt != nil || isAnnounced }
  /// Set while no sentinel stands behind the promotion: writes wait.
  var fence: Fence?
  /// Sentinels that were alive when the node was followed.
  var voterCount = 0
}

/// A promotion that came to nothing.
struct AbandonedPromotion: Equatable {
  let address: NodeAddress
  /// The process that was used as master; empty: none was.
  let runID: String
  let leader: NodeAddress
  let abandonedAt: Int64
}

// Following a promotion before the sentinels announce it, and the way back.
extension MasterTracker {
  /// A leader that stood still for longer than this is in TILT when it wakes, and leads nothing for
  /// 30 s. By then the others have taken its promotion back (`sentinel.c`,
  /// `sentinelCheckTiltCondition`).
  static let stalledLeaderMilliseconds: Int64 = 2500
  /// What is left of the requests' wait for the way back to the old master.
  private static let wayBackMilliseconds: Int64 = 2000

  /// Switches to the replica that the leader has chosen, as soon as the replica itself says that it
  /// is master. Not from one unconfirmed promotion to another: the first may still win.
  mutating func cutOverEarly(_ votes: [String: SentinelWord], _ now: Int64) -> Bool {
    guard let generation, let failover, !failover.isContested, failover.clearAnswers < 2,
      generation.early == nil || failover.master == generation.address,
      isEarlyCutOverAllowed(failover), let selected = failover.leadersChoice,
      selected != generation.address, isKnownReplica(selected),
      let leader = index(of: failover.leader), sentinels[leader].id != nil,
      // The leader of a coordinated failover has both nodes close all connections again when it
      // names the new master.
      sentinels[leader].word?.flags.contains(.coordinatedFailover) != true,
      let node = nodes[selected], node.verdictOf >= failover.selectedAt,
      let identity = node.identity, identity.isMaster, !isForeign(selected),
      !abandoned.contains(where: {
        $0.address == selected && $0.runID == identity.runID && $0.leader == failover.leader
      }),
      !votes.values.contains(where: { $0.epoch > generation.epoch && $0.master != selected })
    else { return false }
    adopt(
      Claim(address: selected, epoch: generation.epoch), identity, now,
      evidence: "selected by sentinel \(failover.leader) and verified with ROLE, not yet announced",
      early: UnconfirmedPromotion(
        leader: failover.leader, leaderID: sentinels[leader].id, voterCount: aliveIDs.count))
    return true
  }

  /// A leader with a shorter `failover-timeout` may give its own promotion up.
  private static let failoverTimeoutMillisecondsMin: Int64 = 1000

  private func isEarlyCutOverAllowed(_ failover: PendingFailover) -> Bool {
    let leader = index(of: failover.leader).flatMap { sentinels[$0].word }
    if let leader, leader.failoverTimeoutMilliseconds < Self.failoverTimeoutMillisecondsMin {
      return false
    }
    return configuration.earlyCutOver.follows(isForced: failover.isForced)
  }

  /// Whether a sentinel lists the node as a replica: an event alone could name any node.
  func isKnownReplica(_ address: NodeAddress) -> Bool {
    ownSentinels.contains { record in
      record.isReachable && record.replicas?.contains { $0.address == address } == true
    }
  }

  // MARK: Until a majority names it

  /// Whether a claim is certain: a majority of the sentinels makes it. Those that were dead before
  /// the promotion do not count: many sites have some that were replaced and never forgotten.
  ///
  /// - Parameter voterCount: How many sentinels were alive at the promotion. One that fell silent
  ///   since may be cut off, and name another master.
  func isCertain(
    _ claim: Claim, _ votes: [String: SentinelWord], voterCount: Int = 0
  ) -> Bool {
    let supporters = votes.values.count { $0.master == claim.address && $0.epoch >= claim.epoch }
    return supporters * 2 > max(aliveIDs.count, voterCount)
  }

  /// Confirms an early generation, or lets writes wait while no sentinel stands behind the
  /// promotion.
  mutating func updateEarly(_ votes: [String: SentinelWord], _ now: Int64) {
    guard let generation, let early = generation.early else { return }
    if early.namedAt != nil,
      isCertain(
        Claim(address: generation.address, epoch: generation.epoch), votes,
        voterCount: early.voterCount)
        || isOldMasterDemoted(generation)
        || isUncontradicted(generation, early, votes, now)
    {
      return confirmEarly(now)
    }
    guard let doubt = doubt(generation, early, votes, now) else {
      if early.fence != nil { fenceLiftReason = "the promotion is progressing again" }
      self.generation?.early?.fence = nil
      return
    }
    guard early.fence == nil else { return }
    fencesRaised += 1
    self.generation?.early?.fence = Fence(
      number: fencesRaised,
      reason: "no majority has confirmed the promotion of \(generation.address): \(doubt)",
      sinceMilliseconds: now)
    recordDoubt(now)
    becomeUrgent(now)
    wantPolls()
    if let previous = generation.previous { wantProbe(previous, urgently: true) }
  }

  /// Why the promotion may come to nothing; nil while it is on its way.
  private func doubt(
    _ generation: Generation, _ early: UnconfirmedPromotion, _ votes: [String: SentinelWord],
    _ now: Int64
  ) -> String? {
    // The old master follows the promoted node already: there is nothing to go back to.
    if let old = generation.previous, let node = nodes[old], node.verdictOf >= generation.adoptedAt,
      node.identity?.isReplica(of: generation.address, generation.lastIdentity) == true
    {
      return nil
    }
    if early.namedAt != nil {
      let isNamed = votes.values.contains {
        $0.master == generation.address && $0.epoch >= generation.epoch
      }
      if !isNamed { return "the sentinel that announced it is unreachable" }
    } else if let reason = whyLeadsNoMore(early.leader, to: generation) {
      return reason
    }
    // The leader's word gives no more time: if the others never hear it, all writes since the
    // promotion are lost. The next look may be a tick away.
    let age = now + PollPace.busyTickMilliseconds - generation.adoptedAt
    return age <= configuration.provisionalMilliseconds ? nil : "the confirmation timed out"
  }

  private func whyLeadsNoMore(_ leader: NodeAddress, to generation: Generation) -> String? {
    guard let index = index(of: leader), sentinels[index].isReachable else {
      return "sentinel \(leader), which led the failover, is unreachable"
    }
    guard let word = sentinels[index].word, word.heardAt > generation.adoptedAt,
      word.master != generation.address, !word.flags.contains(.failoverInProgress)
    else { return nil }
    return "sentinel \(leader) no longer leads the failover"
  }

  /// Sentinels tell each other every 2 s whom they name (`sentinel_publish_period`).
  private static let toldToAllMilliseconds: Int64 = 3000

  /// Whether all sentinels that answer have named the promoted node for a while. The others may be
  /// out of reach, or gone for good.
  private func isUncontradicted(
    _ generation: Generation, _ early: UnconfirmedPromotion, _ votes: [String: SentinelWord],
    _ now: Int64
  ) -> Bool {
    !votes.isEmpty && votes.values.allSatisfy { $0.master == generation.address }
      && now - (early.namedAt ?? now) >= Self.toldToAllMilliseconds
  }

  /// Whether the old master is a replica now. A replica of a third node does not count, as another
  /// leader has promoted that one.
  private func isOldMasterDemoted(_ generation: Generation) -> Bool {
    guard let old = generation.previous, let node = nodes[old],
      node.verdictOf >= generation.adoptedAt, let identity = node.identity, identity.role == "slave"
    else { return false }
    guard let master = identity.master, master != generation.address else { return true }
    return !isKnownReplica(master)
  }

  private mutating func confirmEarly(_ now: Int64) {
    guard let generation else { return }
    self.generation?.early = nil
    if failover?.master != generation.address { failover = nil }
    fenceLiftReason = "the sentinels confirmed \(generation.address)"
    note(.generationConfirmed(generation.number, epoch: generation.epoch))
    timeline?.confirmedMilliseconds = now
    timeline?.epoch = generation.epoch
  }

  // MARK: The way back

  /// Whether a leader still waits for a promotion that the others took back long ago. A leader that
  /// stood still does so until its `failover-timeout` ends, and threatens no master by it.
  func isWaitingInVain(_ leader: NodeAddress, _ state: String?, _ now: Int64) -> Bool {
    state == "wait_promotion"
      && abandoned.contains {
        $0.leader == leader && now - $0.abandonedAt > Self.takenBackMilliseconds
      }
  }

  /// After this time a promotion is taken back: sentinels look every 10 s, and act once it is 8 s
  /// old.
  private static let takenBackMilliseconds: Int64 = 20_000

  /// Returns to the old master where the promotion came to nothing: a majority still names the old
  /// master, it says itself that it is one, and no failover goes on. Writes to the promoted node
  /// are lost.
  mutating func goBack(_ votes: [String: SentinelWord], _ now: Int64) -> Bool {
    guard let generation, let early = generation.early, let fence = early.fence,
      let old = generation.previous,
      !votes.values.contains(where: { $0.flags.contains(.failoverInProgress) }),
      let node = nodes[old], node.verdictOf >= fence.sinceMilliseconds,
      let identity = node.identity, identity.isMaster, !isForeign(old)
    else { return false }
    let supporters = votes.values.filter {
      $0.master == old && $0.heardAt >= fence.sinceMilliseconds
    }
    let known = electorate(now)
    // Some sites have dead sentinels that were never forgotten: after a time these are no longer
    // waited for.
    let isOverdue = now - fence.sinceMilliseconds >= configuration.leaderPatienceMilliseconds
    // If all sentinels that are left name the old master, the new epoch was lost with the leader's
    // file.
    let isForgotten =
      supporters.count == known.count && !(early.leaderID.map(known.contains) ?? false)
    // A quorum that takes the old master for down, as after a restart, may be about to replace it.
    let isUp =
      !supporters.contains { $0.flags.contains(.objectivelyDown) }
      && supporters.count { $0.isMasterDown } < max(1, Self.usual(supporters.map(\.quorum)) ?? 1)
    guard supporters.count * 2 > (isOverdue ? aliveIDs : known).count,
      isTakenBack(generation, old, identity)
        || isUp && (!early.canReturn || isForgotten) && isLost(early, fence, now)
    else { return false }
    abandon(generation.address, runID: generation.runID, leader: early.leader, now)
    adopt(
      Claim(address: old, epoch: supporters.map(\.epoch).max() ?? 0), identity, now,
      evidence:
        "still reported by \(supporters.count) of \(known.count) sentinels and verified with ROLE; "
        + "the promotion of \(generation.address) was not completed")
    return true
  }

  private static let abandonedMax = 8

  mutating func abandon(
    _ address: NodeAddress, runID: String, leader: NodeAddress, _ now: Int64
  ) {
    abandoned.append(
      AbandonedPromotion(address: address, runID: runID, leader: leader, abandonedAt: now))
    if abandoned.count > Self.abandonedMax { abandoned.removeFirst() }
  }

  /// The sentinels have made the promoted node a replica again.
  private func isTakenBack(
    _ generation: Generation, _ old: NodeAddress, _ master: NodeIdentity
  ) -> Bool {
    nodes[generation.address]?.identity?.isReplica(of: old, master) ?? false
  }

  /// Whether the leader cannot complete the promotion: its process is gone, it has given up, or it
  /// stood still for too long.
  private func isLost(_ early: UnconfirmedPromotion, _ fence: Fence, _ now: Int64) -> Bool {
    guard let index = index(of: early.leader) else { return true }
    let leader = sentinels[index]
    if leader.isReachable {
      return leader.word.map {
        $0.heardAt >= fence.sinceMilliseconds && !$0.flags.contains(.failoverInProgress)
      } ?? false
    }
    if leader.failure == .refused { return true }
    let since = max(leader.answeredAt ?? .min, fence.sinceMilliseconds)
    // A leader writes the new epoch to its disk before it announces it. One that stalls there
    // completes the promotion as it wakes, TILT or not: writes wait for it as long as they can.
    return now - since >= Self.stalledLeaderMilliseconds
      && now - fence.sinceMilliseconds >= configuration.waitMilliseconds - Self.wayBackMilliseconds
  }
}
