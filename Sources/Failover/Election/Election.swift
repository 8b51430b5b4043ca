// SPDX-License-Identifier: Apache-2.0

// Decides which node is the master.
extension MasterTracker {
  mutating func decide(_ votes: [String: SentinelWord], _ now: Int64) {
    noteDisagreement(votes)
    setCandidate(pickCandidate(votes, now), now)
    setReset(pickReset(votes, now), now)
    if let candidate, isSettled(for: candidate.claim, votes, now),
      let identity = verified(candidate.claim.address, since: candidate.since, votes)
    {
      let supporters = votes.values.filter { $0.master == candidate.claim.address }.count
      adopt(
        candidate.claim, identity, now,
        evidence:
          "reported by \(supporters) of \(reachableIDs.count) reachable sentinels and verified with ROLE",
        early: unconfirmed(candidate.claim, votes, now))
    } else if let reset, now - reset.since >= configuration.resetMilliseconds,
      reset.polls >= 2 * (electorate(now).count / 2 + 1),
      let identity = verified(reset.claim.address, since: reset.since, votes)
    {
      adopt(
        reset.claim, identity, now,
        evidence: "reported by a majority after an epoch reset and verified with ROLE")
    } else if !cutOverEarly(votes, now), !goBack(votes, now) {
      followRestart(votes, now)
    }
  }

  /// The claim to verify: the master that is named by the highest epoch. Where two are named by the
  /// same epoch, it is the one that a majority of all sentinels names, or neither.
  private func pickCandidate(_ votes: [String: SentinelWord], _ now: Int64) -> Claim? {
    guard let highest = votes.values.map(\.epoch).max(),
      highest >= generation?.epoch ?? 0
    else { return nil }
    let top = votes.values.filter { $0.epoch == highest }
    // No sentinel names the node of an early generation yet: by the old epoch they name the old
    // master.
    if let generation, let early = generation.early, early.namedAt == nil,
      highest == generation.epoch
    {
      // A third node that a majority names has won another leader's failover.
      let others = top.filter { ![generation.address, generation.previous].contains($0.master) }
      return Dictionary(grouping: others, by: \.master)
        .first { isMajority($0.value.count, now) }
        .map { Claim(address: $0.key, epoch: highest) }
    }
    let masters = Set(top.map(\.master))
    let isContested =
      masters.count > 1 || (generation?.epoch == highest && masters != [generation?.address])
    let pick: NodeAddress?
    if isContested {
      pick = masters.first { master in
        isMajority(top.count { $0.master == master }, now)
      }
    } else {
      pick = masters.first
    }
    guard let pick else { return nil }
    let claim = Claim(address: pick, epoch: highest)
    if let generation, claim == Claim(address: generation.address, epoch: generation.epoch) {
      return nil
    }
    return claim
  }

  private func isMajority(_ count: Int, _ now: Int64) -> Bool { count * 2 > electorate(now).count }

  /// A lower epoch that a majority of all sentinels agrees on while nobody reports ours: the
  /// sentinels were reset (SENTINEL REMOVE and MONITOR on all of them).
  private func pickReset(_ votes: [String: SentinelWord], _ now: Int64) -> Claim? {
    // Sentinels that have not heard of a promotion name the old master by the old epoch: that is no
    // reset. After a while it counts as one, as the leader and the promoted node may be gone for
    // good.
    let isPromotionAwaited =
      generation?.early.map {
        now - ($0.fence?.sinceMilliseconds ?? now) < configuration.leaderPatienceMilliseconds
      } ?? false
    let ours = generation?.epoch ?? votes.values.map(\.epoch).max() ?? 0
    if generation != nil, votes.values.contains(where: { $0.epoch >= ours }) { return nil }
    var counts: [NodeAddress: [UInt64: Int]] = [:]
    for word in votes.values where word.epoch < ours {
      counts[word.master, default: [:]][word.epoch, default: 0] += 1
    }
    for (address, epochs) in counts where !isPromotionAwaited || address == generation?.address {
      for (epoch, count) in epochs where isMajority(count, now) {
        return Claim(address: address, epoch: epoch)
      }
    }
    return nil
  }

  private mutating func setCandidate(_ claim: Claim?, _ now: Int64) {
    guard claim != candidate?.claim else { return }
    candidate = claim.map { ($0, now) }
    if let claim {
      becomeUrgent(now)
      // The claim comes from a poll a moment ago: now the node itself is asked.
      wantProbe(claim.address, urgently: true)
    }
  }

  private mutating func setReset(_ claim: Claim?, _ now: Int64) {
    guard claim != reset?.claim else { return }
    reset = claim.map { ($0, now, 0) }
    if let claim { wantProbe(claim.address) }
  }

  /// Whether enough sentinels were heard to act on a claim. At the start the first answer may be a
  /// stale sentinel's: the others get a moment, unless a majority agrees already or all were tried.
  private func isSettled(
    for claim: Claim, _ votes: [String: SentinelWord], _ now: Int64
  ) -> Bool {
    if let generation {
      if claim.address == generation.address { return true }
      return isFollowed(claim, from: generation, votes)
        && !isClosingConnections(to: claim, votes, now)
    }
    if sentinels.allSatisfy(\.wasTried) { return true }
    let supporters = votes.values.filter { $0.master == claim.address && $0.epoch == claim.epoch }
    if supporters.count * 2 > max(sentinels.count, knownIDs.count) { return true }
    return now - (firstAnswerAt ?? now) >= configuration.settleMilliseconds
  }

  /// Whether both nodes are about to close all connections, as the leader of a coordinated failover
  /// has them do when it names the new master. Commands sent before that would be cut off.
  private func isClosingConnections(
    to claim: Claim, _ votes: [String: SentinelWord], _ now: Int64
  ) -> Bool {
    votes.values.contains {
      $0.master == claim.address && $0.flags.contains(.coordinatedFailover)
    } && now - (candidate?.since ?? .min / 2) < Self.closingMilliseconds
  }

  private static let closingMilliseconds: Int64 = 100

  /// Whether enough sentinels make a claim to leave the master in use.
  private func isFollowed(
    _ claim: Claim, from generation: Generation, _ votes: [String: SentinelWord]
  ) -> Bool {
    let supporters = votes.values.count { $0.master == claim.address && $0.epoch == claim.epoch }
    if supporters * 2 > reachableIDs.count { return true }
    // Two leaders may have promoted one node each.
    if failover?.isContested == true { return false }
    if configuration.earlyCutOver.follows(isForced: failover?.isForced ?? false) { return true }
    // What a second sentinel has heard, all will hear (`sentinelForceHelloUpdateForMaster`). A dead
    // old master is no reason to hurry: without the leader, the others promote another replica.
    return supporters > 1 || supporters == votes.count
      || nodes[generation.address]?.identity?.isMaster == false
  }

  /// Describes a switch that no majority of sentinels names yet; nil: the switch is certain.
  private func unconfirmed(
    _ claim: Claim, _ votes: [String: SentinelWord], _ now: Int64
  ) -> UnconfirmedPromotion? {
    guard generation != nil, !isCertain(claim, votes),
      let speaker = sentinels.first(where: {
        $0.isReachable && $0.word?.master == claim.address && $0.word?.epoch == claim.epoch
      })
    else { return nil }
    return UnconfirmedPromotion(
      leader: speaker.address, leaderID: speaker.id, namedAt: now, voterCount: aliveIDs.count)
  }

  /// What a node says of itself, if it says that it is master, in answer to a question asked after
  /// the claim was heard. Nil also while a sentinel that names the node is about to replace it.
  private func verified(
    _ address: NodeAddress, since: Int64, _ votes: [String: SentinelWord]
  ) -> NodeIdentity? {
    guard let node = nodes[address], node.verdictOf >= since, let identity = node.identity,
      identity.isMaster, !isBeingReplaced(address, votes), !isForeign(address)
    else { return nil }
    return identity
  }

  func isBeingReplaced(_ address: NodeAddress, _ votes: [String: SentinelWord]) -> Bool {
    votes.values.contains { $0.master == address && $0.isReplacingMaster }
  }

  /// Adopts a master that was restarted. Its ROLE alone proves nothing: a restarted old master says
  /// master for ten seconds. A majority must name it, by no lower epoch and not as down, in answers
  /// that came after the restart was seen.
  private mutating func followRestart(_ votes: [String: SentinelWord], _ now: Int64) {
    guard let restart, let generation, generation.early == nil,
      let identity = nodes[generation.address]?.identity,
      identity.isMaster, identity.runID == restart.runID, !isForeign(generation.address),
      !isBeingReplaced(generation.address, votes),
      !isDisowned(generation, votes)
    else { return }
    let supporters = votes.values.count {
      $0.master == generation.address && $0.epoch >= generation.epoch
        && $0.heardAt >= restart.since && !$0.isMasterDown && !$0.maySoonSeeItDown
    }
    guard supporters * 2 > reachableIDs.count else { return }
    if mayBeHastened(generation, votes) { return }
    // Another host may have told a sentinel to fail over that does not answer this one.
    if configuration.haste != .never, supporters < knownIDs.count,
      now - restart.since < Self.hastenedElsewhereMilliseconds
    {
      return
    }
    adopt(
      Claim(address: generation.address, epoch: generation.epoch), identity, now,
      evidence: "restarted (new run_id), still reported by the sentinels and verified with ROLE")
  }

  /// After this time all sentinels know of a failover.
  private static let hastenedElsewhereMilliseconds: Int64 = 2500

  /// Whether a majority names another master by a higher epoch: writes to this one will be lost.
  func isDisowned(_ generation: Generation, _ votes: [String: SentinelWord]) -> Bool {
    let others = votes.values.filter {
      $0.epoch > generation.epoch && $0.master != generation.address
    }
    return others.count * 2 > reachableIDs.count && !isReplicaNamed(generation, votes)
  }

  /// The sentinels name a replica of the master in use. Its leader slept until the others had taken
  /// the promotion back, and told them of it then. What is written here reaches that replica, and
  /// they replace it after half a minute (`sentinel.c`, `sentinelCheckSubjectivelyDown`).
  func isReplicaNamed(_ generation: Generation, _ votes: [String: SentinelWord]) -> Bool {
    guard let candidate, candidate.claim.address != generation.address,
      let node = nodes[candidate.claim.address], node.verdictOf >= candidate.since,
      let replica = node.identity, let master = nodes[generation.address]?.identity,
      !votes.values.contains(where: { $0.flags.contains(.failoverInProgress) })
    else { return false }
    return replica.isReplica(of: generation.address, master)
  }

  /// - Parameter early: Set where no majority names the node yet.
  mutating func adopt(
    _ claim: Claim, _ identity: NodeIdentity, _ now: Int64, evidence: String,
    early: UnconfirmedPromotion? = nil
  ) {
    candidate = nil
    reset = nil
    restart = nil
    aborted = nil
    if let old = generation, old.address == claim.address, old.runID == identity.runID {
      generation?.epoch = claim.epoch
      if old.early?.namedAt == nil { generation?.early?.namedAt = now }
      return
    }
    let old = generation
    let previous = previous(before: claim.address, isEarly: early != nil)
    let new = Generation(
      number: (old?.number ?? 0) + 1, address: claim.address, runID: identity.runID,
      epoch: claim.epoch, previous: previous,
      previousRunID: previous == old?.address ? old?.runID : old?.previousRunID,
      adoptedAt: now, adoptedOffset: identity.offset, lastIdentity: identity, identifiedAt: now,
      early: early)
    if let old, old.early != nil { note(.generationAbandoned(old.number, old.address)) }
    if old != nil {
      changedAt.append(now)
      changedAt.removeAll { now - $0 > Self.changesMilliseconds }
    }
    recordSwitch(to: new, identity, evidence: evidence, now)
    if failover?.master == new.address {
      failover?.coverage = ReplicationCoverage()
    } else {
      failover = nil
    }
    fenceLiftReason = "the new master took over (generation \(new.number))"
    generation = new
    note(
      .masterSwitched(
        old: old?.address, new: new.address, epoch: new.epoch,
        isEarly: early.map { $0.namedAt == nil } ?? false, generation: new.number,
        evidence: evidence))
    becomeUrgent(now)
    if let previous = new.previous { wantProbe(previous, urgently: true) }
  }

  /// The node that sentinels may still name: the old master. Where one early generation follows
  /// another, it is the last node that a sentinel has named.
  private func previous(before address: NodeAddress, isEarly: Bool) -> NodeAddress? {
    guard let old = generation, old.address != address else { return nil }
    return isEarly && old.early != nil && old.previous != address ? old.previous : old.address
  }

  private mutating func noteDisagreement(_ votes: [String: SentinelWord]) {
    let highest = votes.values.map(\.epoch).max() ?? 0
    var masters = Set(votes.values.filter { $0.epoch == highest }.map(\.master))
    if let generation, generation.early == nil, generation.epoch == highest, !masters.isEmpty {
      masters.insert(generation.address)
    }
    let disagreement =
      masters.count > 1 ? masters.sorted { $0.description < $1.description } : []
    if disagreement != notedDisagreement, !disagreement.isEmpty {
      note(.sentinelsDisagree(epoch: highest, masters: disagreement))
    }
    notedDisagreement = disagreement
  }
}
