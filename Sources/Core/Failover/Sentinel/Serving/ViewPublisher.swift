// SPDX-License-Identifier: Apache-2.0

/// Decides whether requests are served, wait or fail, and publishes each change as a view.
struct ViewPublisher {
  /// A period in which the master in use cannot be used.
  struct Gap {
    /// Whether this process stalled, so that any sentinel may have started a failover unnoticed.
    var wasStalled = false
    /// Since when the node's own replies have been good again.
    var recoveredAt: Int64?
  }

  private static let stallLogMilliseconds: Int64 = 10_000
  /// How long to wait for a sentinel's first reply after the master is back.
  private static let firstReplyMilliseconds: Int64 = 600

  private(set) var view = MasterView.initial
  private(set) var gap: Gap?
  private(set) var stallLoggedAt: Int64 = .min / 2
  private(set) var settledOffset = SettledOffset()
  private var acknowledgedAt: Int64 = .min
  /// The last failover, if it was aborted and no other has started since.
  private var abort: (reason: String, retryAt: Int64)?
  private var impossibleSince: Int64?
  private var confirmation = VoterConfirmation()
  private var silence = SentinelSilenceWatch()
  private var newReplicas = NewReplicas()

  mutating func replicasWanted(at now: Int64) { silence.replicas.reported(at: now) }
  mutating func masterChanged() { (gap, confirmation) = (nil, VoterConfirmation()) }
  mutating func clearAbort() { abort = nil }

  mutating func failoverAborted(_ reason: String, by sentinel: SentinelRecord, _ now: Int64) {
    let timeout =
      sentinel.report?.failoverTimeoutMilliseconds ?? MasterRecord.usualFailoverTimeoutMilliseconds
    abort = (reason, (sentinel.failoverAttemptedAt ?? now) + 2 * timeout)
  }

  /// A worker asked for an up-to-date view, so the next update publishes one.
  mutating func acknowledge(at now: Int64) {
    acknowledgedAt = MasterView.acknowledgement(at: now, after: acknowledgedAt)
  }

  mutating func requestConfirmation(at now: Int64, _ effects: inout Effects) {
    if confirmation.request(at: now) { effects.pollAll() }
  }

  mutating func stalled(at now: Int64, _ effects: inout Effects) {
    gap = Gap(wasStalled: true)
    // Every worker reports a stall, and repeats the report until it gets a view. The master may
    // already be out of use if a probe timed out during the stall.
    guard view.isServing || now - stallLoggedAt >= Self.stallLogMilliseconds else { return }
    stallLoggedAt = now
    effects.log(.stalled)
  }

  mutating func update(
    _ input: TrackerInput, liftReason: String, failoverNumber: UInt64, _ effects: inout Effects
  ) {
    let (state, replicas) = (nextState(input, &effects), ReplicaLists(input))
    var next = MasterView(
      generation: input.generation?.number ?? 0, address: input.generation?.address,
      runID: input.generation?.runID, state: state,
      fence: input.failover?.fence ?? input.promotionFence ?? input.noticeFence,
      replicaCount: replicas.promotableCount,
      areReplicasAwaited: input.formerMaster == .awaited, failoverNumber: failoverNumber,
      heardMilliseconds: acknowledgedAt)
    if next.generation != view.generation { settledOffset = SettledOffset() }
    settledOffset.observe(input.generation?.lastIdentity.offset, at: input.now)
    next.roster = roster(replicas, input, &effects)
    next.newReplicaCount = newReplicas.count(among: replicas.listed, master: next.address)
    next.hasPortlessReplica = input.generation?.lastIdentity.hasPortlessReplica ?? false
    next.staleReplicaConnections = StaleReplicaConnections(of: input.generation?.lastIdentity) {
      input.nodes[$0]?.identity
    }
    if let roster = next.roster, let master = input.generation?.lastIdentity {
      next.availableReplicaCount = min(roster.availableCount, master.replicaCount)
    }
    confirmation.update(&next, at: input.now) { input.confirmingVotes }
    guard next != view else { return }
    if let fence = next.fence, fence.number != view.fence?.number {
      effects.log(.fenceRaised(number: fence.number, reason: fence.reason))
    } else if next.fence == nil, let fence = view.fence {
      effects.log(.fenceLifted(number: fence.number, reason: liftReason))
    }
    if case .failoverImpossible(let why) = state, !view.isFailoverImpossible {
      effects.log(.failoverImpossible(reason: why))
    }
    view = next
    effects.publish(next)
  }

  private mutating func roster(
    _ lists: ReplicaLists, _ input: TrackerInput, _ effects: inout Effects
  ) -> ReplicaRoster? {
    let detached = input.detachedReplicas
    silence.update(input, detached: detached, &effects)
    guard var roster = lists.roster(majority: input.sentinels.witnessCount(input.votes)) else {
      return nil
    }
    roster.isMasterContested = roster.evidence == .current && input.isMasterContested
    (roster.lost, roster.slow) = (Set(input.lostReplicas), input.avoidedReplicas)
    (roster.detached, roster.silent) = (detached, silence.replicas.offsets)
    roster.restarted = roster.detached.filter(input.hasRestarted)
    return roster
  }

  private mutating func nextState(
    _ input: TrackerInput, _ effects: inout Effects
  ) -> MasterView.State {
    guard let generation = input.generation else {
      return waitOrFail(Diagnosis(input).whyNoMaster, input)
    }
    guard let reason = Diagnosis(input).whyUnusable(generation) else {
      impossibleSince = nil
      // The outcome of an earlier failover says nothing about the next one.
      if input.failover == nil { abort = nil }
      return resume(generation, input, &effects)
    }
    gap = Gap(wasStalled: gap?.wasStalled ?? false)
    if view.isServing, view.generation == generation.number {
      switch input.nodes.result(of: generation.address) {
      case .failed(let failure):
        effects.log(.masterUnreachableFromHere(generation.address, reason: failure.reason))
      case .identified where input.silentHosts[generation.address] != nil:
        effects.log(.masterUnreachableFromHere(generation.address, reason: SilentHosts.reason))
      case .identified: effects.log(.staleMasterRefused(generation.address, reason: reason))
      // The node is only being verified again.
      case .unknown: break
      }
    }
    return waitOrFail(reason, input)
  }

  /// The state when the node itself is healthy. A failover may have started during a gap, so a
  /// sentinel must confirm the master first. Only the leader knows about a failover, so after a
  /// stall all reachable sentinels must.
  private mutating func resume(
    _ generation: Generation, _ input: TrackerInput, _ effects: inout Effects
  ) -> MasterView.State {
    guard let gap else { return .serving(isProvisional: input.promotion != nil) }
    let (votes, since) = (input.votes, gap.recoveredAt ?? input.now)
    if gap.recoveredAt == nil {
      self.gap?.recoveredAt = input.now
      effects.becomeUrgent()
      effects.pollAll()
    }
    if votes.isReplacing(generation.address) {
      return .waiting(reason: "a failover is replacing \(generation.address)")
    }
    let fresh = votes.count { $0.receivedAt >= gap.recoveredAt ?? .max }
    // After a network outage on this host, the old master may answer before any sentinel does.
    let mayStillReply =
      input.now - since < Self.firstReplyMilliseconds
      && input.sentinels.records.contains { $0.failedPollAt < since }
    if votes.isEmpty ? mayStillReply : fresh < (gap.wasStalled ? votes.count : 1) {
      return .waiting(reason: "\(generation.address) is back; confirming with a sentinel")
    }
    (abort, self.gap) = (nil, nil)
    effects.log(.masterReachable(generation.address, generation: generation.number))
    return .serving(isProvisional: input.promotion != nil)
  }

  // MARK: Impossible failovers

  /// When requests start to fail immediately if nothing changes; nil if they keep waiting.
  ///
  /// The delay allows for a wrong poll, and for a master that only pauses: Sentinel itself waits
  /// for `down-after-milliseconds`.
  func givesUpAt(_ input: TrackerInput) -> Int64? {
    guard let impossibleSince else { return nil }
    let downAfter = input.votes.median(\.downAfterMilliseconds) ?? 0
    return impossibleSince + max(input.configuration.impossibleAfterMilliseconds, downAfter)
  }

  private mutating func waitOrFail(_ reason: String, _ input: TrackerInput) -> MasterView.State {
    guard input.configuration.policy.whenImpossible == .fail, let cause = whyImpossible(input)
    else {
      impossibleSince = nil
      return .waiting(reason: reason)
    }
    impossibleSince = impossibleSince ?? input.now
    if input.now < givesUpAt(input) ?? .max { return .waiting(reason: reason) }
    return .failoverImpossible(reason: reason == cause ? reason : "\(reason); \(cause)")
  }

  /// Why no failover can happen; nil if one can.
  private func whyImpossible(_ input: TrackerInput) -> String? {
    let (votes, master, claim) = (input.votes, input.generation?.address, input.candidate?.claim)
    // Silent sentinels prove nothing: this host may be cut off, or they may all be restarting.
    if input.sentinels.reachable.isEmpty || votes.isAnyFailingOver { return nil }
    if votes.isEmpty { return Diagnosis(input).unknownName }
    // The master may be healthy and just not probed yet.
    if let node = claim?.address ?? master, input.nodes.result(of: node) == .unknown { return nil }
    // A failover has already happened, and its node is being verified.
    if Diagnosis(input).successor != nil { return nil }
    // The sentinels were reset, and a majority reports another master.
    if let reset = input.reset, reset.claim.address != master { return nil }
    if let shortage = input.sentinels.shortage(votes) { return shortage }
    // The candidate is already a master, and only needs more votes.
    if let claim, input.nodes[claim.address]?.identity?.isMaster == true { return nil }
    // Requests wait for the next attempt if it comes before their deadline.
    if let abort, abort.retryAt - input.now > input.configuration.waitMilliseconds {
      return "the failover was aborted (\(abort.reason))"
    }
    return ReplicaLists(input).shortage
  }
}
