// SPDX-License-Identifier: Apache-2.0

/// Decides from the sentinels' votes which node is the master, and owns the current generation.
///
/// A node is adopted only if it confirms its role in a probe that started after the vote arrived.
struct Election {
  /// How long a coordinated failover takes to close the connections of both nodes.
  private static let closingMilliseconds: Int64 = 100
  /// After this time, all sentinels know about a failover.
  private static let propagationMilliseconds: Int64 = 2500

  private(set) var generation: Generation?
  /// The claim with the highest epoch, if it differs from the generation.
  private(set) var candidate: Candidate?
  /// A majority's claim with a lower epoch, and the number of polls since it appeared.
  private(set) var reset: Candidate?
  private var resetPollCount = 0
  /// A new process that answers as a master at the generation's address.
  private var restart: (runID: String, since: Int64)?
  private var loggedDisagreement: [NodeAddress] = []

  mutating func countPoll() { if reset != nil { resetPollCount += 1 } }

  /// Records a reply of the master in use, and notices a restart.
  mutating func probed(
    _ address: NodeAddress, _ node: NodeRecord, _ now: Int64, _ effects: inout Effects
  ) {
    guard address == generation?.address else { return }
    guard let identity = node.identity, identity.isMaster else { return restart = nil }
    if identity.runID == generation?.runID {
      generation?.lastIdentity = identity
      generation?.identifiedAt = node.checkedAt
      restart = nil
    } else if restart?.runID != identity.runID {
      restart = (identity.runID, now)
      effects.becomeUrgent()
      effects.pollAll()
    }
  }

  /// Returns the new generation, or nil if only the epoch of the current one changed.
  mutating func adopt(_ decision: Decision, _ input: TrackerInput) -> Generation? {
    let (old, claim, identity) = (generation, decision.claim, decision.identity)
    (candidate, reset, restart) = (nil, nil, nil)
    if old?.address == claim.address, old?.runID == identity.runID {
      generation?.epoch = claim.epoch
      return nil
    }
    // `previous` is the node that sentinels may still report. If one unconfirmed promotion follows
    // another, that is the master from before both.
    let isChained =
      decision.promotion != nil && input.promotion != nil && old?.previous != claim.address
    let previous = old?.address == claim.address ? nil : isChained ? old?.previous : old?.address
    generation = Generation(
      number: (old?.number ?? 0) + 1, address: claim.address, runID: identity.runID,
      epoch: claim.epoch, previous: previous,
      previousRunID: previous == old?.address ? old?.runID : old?.previousRunID,
      adoptedAt: input.now, adoptedOffset: identity.offset, lastIdentity: identity,
      identifiedAt: input.now)
    return generation
  }

  // MARK: Candidates

  /// Picks the claims to verify, and probes their nodes.
  mutating func updateCandidates(_ input: TrackerInput, _ effects: inout Effects) {
    logDisagreement(input, &effects)
    let (highest, lower) = (highestClaim(input), resetClaim(input))
    if highest != candidate?.claim {
      candidate = highest.map { Candidate(claim: $0, since: input.now) }
      if let highest {
        effects.becomeUrgent()
        effects.probe(highest.address, urgently: true)
      }
    }
    if lower != reset?.claim {
      (reset, resetPollCount) = (lower.map { Candidate(claim: $0, since: input.now) }, 0)
      if let lower { effects.probe(lower.address) }
    }
  }

  /// The master with the highest epoch. If two share that epoch, one needs a majority.
  private func highestClaim(_ input: TrackerInput) -> Claim? {
    guard let highest = input.votes.map(\.epoch).max(), highest >= generation?.epoch ?? 0 else {
      return nil
    }
    let top = input.votes.filter { $0.epoch == highest }.map(\.claim)
    if let generation, let promotion = input.promotion, promotion.reportedAt == nil,
      highest == generation.epoch
    {
      // After an early cut-over, the sentinels still report the old master with the old epoch. A
      // third node with a majority has won another leader's failover.
      let others = top.filter { ![generation.address, generation.previous].contains($0.address) }
      return Self.majority(of: others, input)
    }
    let claims = Set(top)
    let isContested =
      claims.count > 1 || (generation?.epoch == highest && claims.first != generation?.claim)
    let claim = isContested ? Self.majority(of: top, input) : claims.first
    return claim == generation?.claim ? nil : claim
  }

  /// A lower epoch that a majority agrees on while no sentinel reports ours. This happens after
  /// `SENTINEL REMOVE` and `SENTINEL MONITOR` on all sentinels.
  private func resetClaim(_ input: TrackerInput) -> Claim? {
    let votes = input.votes
    let ours = generation?.epoch ?? votes.map(\.epoch).max() ?? 0
    if generation != nil, votes.contains(where: { $0.epoch >= ours }) { return nil }
    // Sentinels that have not heard of a promotion report the old master with the old epoch. That
    // counts as a reset only after a timeout, when the leader and its replica may be gone for good.
    let waited = input.now - (input.promotionFence?.sinceMilliseconds ?? input.now)
    let isPromotionAwaited =
      input.promotion != nil && waited < input.configuration.leaderTimeoutMilliseconds
    let lower = votes.filter {
      $0.epoch < ours && (!isPromotionAwaited || $0.master == generation?.address)
    }
    return Self.majority(of: lower.map(\.claim), input)
  }

  private static func majority(of claims: [Claim], _ input: TrackerInput) -> Claim? {
    claims.first { claim in claims.count { $0 == claim } * 2 > input.electorate.count }
  }

  private mutating func logDisagreement(_ input: TrackerInput, _ effects: inout Effects) {
    let highest = input.votes.map(\.epoch).max() ?? 0
    var masters = Set(input.votes.filter { $0.epoch == highest }.map(\.master))
    if let generation, input.promotion == nil, generation.epoch == highest, !masters.isEmpty {
      masters.insert(generation.address)
    }
    let disagreement = masters.count > 1 ? masters.sorted { $0.description < $1.description } : []
    if disagreement != loggedDisagreement, !disagreement.isEmpty {
      effects.log(.sentinelsDisagree(epoch: highest, masters: disagreement))
    }
    loggedDisagreement = disagreement
  }

  // MARK: Decisions

  /// The candidate, once enough sentinels report it and the node has confirmed its role.
  func reportedMaster(_ input: TrackerInput) -> Decision? {
    func verified(_ candidate: Candidate) -> NodeIdentity? {
      input.votes.isReplacing(candidate.claim.address)
        ? nil : input.verifiedMaster(candidate.claim.address, since: candidate.since)
    }
    if let candidate, hasEnoughVotes(candidate, input), let identity = verified(candidate) {
      let supporters = input.votes.count { $0.master == candidate.claim.address }
      return Decision(
        claim: candidate.claim, identity: identity,
        evidence: "reported by \(supporters) of \(input.sentinels.reachableIDs.count) "
          + "reachable sentinels and verified with ROLE",
        promotion: promotion(for: candidate.claim, input))
    }
    guard let reset, input.now - reset.since >= input.configuration.resetMilliseconds,
      resetPollCount >= 2 * (input.electorate.count / 2 + 1), let identity = verified(reset)
    else { return nil }
    return Decision(
      claim: reset.claim, identity: identity,
      evidence: "reported by a majority after an epoch reset and verified with ROLE")
  }

  private func hasEnoughVotes(_ candidate: Candidate, _ input: TrackerInput) -> Bool {
    let (claim, votes, sentinels) = (candidate.claim, input.votes, input.sentinels)
    let supporters = votes.count { $0.claim == claim }
    guard let generation else {
      // At startup, the first reply may come from a stale sentinel, so the others get a moment.
      return sentinels.records.allSatisfy(\.wasTried)
        || supporters * 2 > max(sentinels.records.count, sentinels.knownIDs.count)
        || input.now - (sentinels.firstReplyAt ?? input.now)
          >= input.configuration.settleMilliseconds
    }
    if claim.address == generation.address { return true }
    // The leader of a coordinated failover makes both nodes close all connections when it reports
    // the new master. Commands sent before that would be cut off.
    let isCoordinated = votes.contains {
      $0.master == claim.address && $0.flags.contains(.coordinatedFailover)
    }
    if isCoordinated, input.now - candidate.since < Self.closingMilliseconds { return false }
    if supporters * 2 > sentinels.reachableIDs.count { return true }
    // Two leaders may have promoted one node each.
    if input.failover?.isContested == true { return false }
    let isForced = input.failover?.isForced ?? false
    if input.configuration.policy.earlyCutOver.follows(isForced: isForced) { return true }
    // Once a second sentinel knows, all will (`sentinelForceHelloUpdateForMaster`). A dead old
    // master is no reason to switch sooner: without the leader, the others promote another replica.
    return supporters > 1 || supporters == votes.count
      || input.nodes[generation.address]?.identity?.isMaster == false
  }

  /// Describes a switch that no majority reports yet; nil if the switch is certain.
  private func promotion(for claim: Claim, _ input: TrackerInput) -> UnconfirmedPromotion? {
    let first = input.sentinels.records.first { $0.isReachable && $0.report?.claim == claim }
    guard let first, generation != nil, !input.isCertain(claim) else { return nil }
    return UnconfirmedPromotion(
      leader: first.address, leaderID: first.id, voterCount: input.sentinels.aliveIDs.count,
      reportedAt: input.now)
  }

  /// The restarted master, once a majority has reported it as up since the restart was seen. Its
  /// `ROLE` proves nothing: a replaced master also restarts with that role, for ten seconds.
  ///
  /// - Parameter mayBeReplaced: Whether some host may have requested a fast failover.
  func restartedMaster(_ input: TrackerInput, mayBeReplaced: Bool) -> Decision? {
    guard let restart, let generation, input.promotion == nil, !mayBeReplaced,
      input.restart?.obstacle == nil,
      let identity = input.verifiedMaster(generation.address, since: .min),
      identity.runID == restart.runID, !input.votes.isReplacing(generation.address),
      !input.isMasterSuperseded
    else { return nil }
    let supporters = input.votes.count {
      $0.master == generation.address && $0.epoch >= generation.epoch
        && $0.receivedAt >= restart.since && !$0.isMasterDown && !$0.maySoonMarkDown
    }
    guard supporters * 2 > input.sentinels.reachableIDs.count else { return nil }
    // Another host may have requested a failover from a sentinel that this host cannot reach.
    if input.configuration.policy.usesFastFailover, supporters < input.sentinels.knownIDs.count,
      input.now - restart.since < Self.propagationMilliseconds
    {
      return nil
    }
    return Decision(
      claim: generation.claim, identity: identity,
      evidence: "restarted (new run_id), still reported by the sentinels and verified with ROLE")
  }
}
