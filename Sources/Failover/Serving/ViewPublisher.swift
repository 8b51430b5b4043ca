// SPDX-License-Identifier: Apache-2.0

// Whether the generation's node may be used, and how urgent things are.
extension MasterTracker {
  mutating func updateView(_ votes: [String: SentinelWord], _ now: Int64) {
    let next: MasterView
    if let generation, let reason = whyUnusable(generation, votes) {
      let wasServing = view.isServing && view.generation == generation.number
      self.generation?.isInGap = true
      next = makeView(waitOrGiveUp(reason, votes, now))
      if wasServing { noteGap(generation, reason) }
    } else if let generation {
      hopelessSince = nil
      // What an earlier failover came to says nothing about the next one.
      if failover == nil { aborted = nil }
      next = makeView(resume(generation, votes, now))
    } else {
      next = makeView(waitOrGiveUp(whyNone(votes), votes, now))
    }
    guard next != view else { return }
    noteFence(next)
    if case .hopeless(let reason) = next.state, !view.isHopeless {
      note(.hopeless(reason: reason))
    }
    view = next
    // Shards must not wait for the log, which takes its time on a busy host.
    actions.insert(.publish(next), at: 0)
  }

  private mutating func noteFence(_ next: MasterView) {
    guard next.fence?.number != view.fence?.number else { return }
    if let fence = next.fence {
      note(.fenceRaised(number: fence.number, reason: fence.reason))
    } else if let fence = view.fence {
      note(.fenceLifted(number: fence.number, reason: fenceLiftReason))
    }
  }

  private func makeView(_ state: MasterView.State) -> MasterView {
    var view = MasterView(
      generation: generation?.number ?? 0, address: generation?.address,
      runID: generation?.runID, state: state, fence: fence, replicaCount: promotableReplicaCount,
      areReplicasAwaited: generation?.isFormerMasterAwaited ?? false,
      failoverNumber: timelinesMade, heardMilliseconds: heardAt)
    view.roster = roster
    return view
  }

  /// Why the generation's node cannot be used; nil: the node itself confirms that it is the master.
  private func whyUnusable(
    _ generation: Generation, _ votes: [String: SentinelWord]
  ) -> String? {
    let identity = nodes[generation.address]?.identity
    let isUsable =
      identity?.isMaster == true && identity?.runID == generation.runID
      && !isForeign(generation.address)
    guard !isUsable || isDisowned(generation, votes) else { return nil }
    if let named = newlyNamed(generation) { return why(named) ?? "\(named) is being verified" }
    if isUsable { return "a majority of the sentinels reports a different master" }
    let reason =
      why(generation.address)
      ?? "\(generation.address) was restarted and no sentinel has confirmed it yet"
    return reason + silence
  }

  /// The node that sentinels name by a newer epoch than the generation's; nil: none.
  private func newlyNamed(_ generation: Generation) -> NodeAddress? {
    guard let claim = candidate?.claim, claim.epoch > generation.epoch,
      claim.address != generation.address
    else { return nil }
    return claim.address
  }

  /// Why a node cannot be used as master, by its own last answer; nil: it can.
  private func why(_ address: NodeAddress) -> String? {
    switch nodes[address]?.verdict ?? .unknown {
    case .unknown:
      return address == generation?.address
        ? "re-verifying \(address) because holdfastd was stalled"
        : "\(address) has not been checked yet"
    case .failed(let failure): return "\(address): \(failure.reason)"
    case .identified(let identity):
      return identity.isMaster
        ? whyForeign(address) : "\(address) reports the role \(identity.role)"
    }
  }

  /// What is added to the reason where no sentinel answers, and none could name another master.
  private var silence: String {
    guard !ownSentinels.contains(where: \.isReachable) else { return "" }
    let failures = ownSentinels.compactMap { record in record.failure.map { (record.address, $0) } }
    guard let first = failures.first else { return "; no sentinel has been contacted yet" }
    // As a rule all sentinels fail for the same reason: said once, it leaves room for the rest.
    let isSame = failures.count > 1 && failures.allSatisfy { $0.1 == first.1 }
    let reasons =
      isSame
      ? ["all \(failures.count): \(first.1.reason)"]
      : failures.prefix(3).map { "\($0.0): \($0.1.reason)" }
    return "; no sentinel is reachable (\(reasons.joined(separator: ", ")))"
  }

  private func whyNone(_ votes: [String: SentinelWord]) -> String {
    if !ownSentinels.contains(where: \.isReachable) { return String(silence.dropFirst(2)) }
    if votes.isEmpty { return nameUnknown }
    guard let candidate else { return "the sentinels report different masters for the same epoch" }
    return why(candidate.claim.address) ?? "\(candidate.claim.address) is being verified"
  }

  private var nameUnknown: String {
    "no sentinel monitors a master named '\(configuration.masterName)'"
  }

  private mutating func noteGap(_ generation: Generation, _ reason: String) {
    switch nodes[generation.address]?.verdict ?? .unknown {
    case .failed(let failure):
      note(.masterUnreachableFromHere(generation.address, reason: failure.reason))
    case .identified: note(.staleMasterRefused(generation.address, reason: reason))
    // The node is only asked again.
    case .unknown: break
    }
  }

  /// The state where the node itself is good. After a gap a failover may have begun meanwhile: a
  /// sentinel that answers must have been heard since, and not be about to replace the node. Only
  /// the sentinel that leads a failover knows of it, so where announcements were missed all must
  /// have been heard.
  private mutating func resume(
    _ generation: Generation, _ votes: [String: SentinelWord], _ now: Int64
  ) -> MasterView.State {
    if generation.isInGap {
      let since = generation.regainedAt
      if since == nil {
        self.generation?.regainedAt = now
        becomeUrgent(now)
        wantPolls()
      }
      if isBeingReplaced(generation.address, votes) {
        return .waiting(reason: "a failover is replacing \(generation.address)")
      }
      let heard = votes.values.count { $0.heardAt >= since ?? .max }
      let isHeardSince = generation.isUnheard ? heard == votes.count : heard > 0
      if votes.isEmpty ? isAsking(since ?? now, now) : !isHeardSince {
        return .waiting(reason: "\(generation.address) is back; confirming with a sentinel")
      }
      aborted = nil
      self.generation?.isInGap = false
      self.generation?.isUnheard = false
      self.generation?.regainedAt = nil
      note(.masterReachable(generation.address, generation: generation.number))
    }
    return .serving(isProvisional: generation.early != nil)
  }

  /// Whether a sentinel may still answer the first question since then. After an outage of this
  /// host's network the old master may be the first to be heard.
  private func isAsking(_ since: Int64, _ now: Int64) -> Bool {
    now - since < Self.firstAnswerMilliseconds
      && !sentinels.allSatisfy { $0.failedPollAt >= since }
  }

  private static let firstAnswerMilliseconds: Int64 = 600

  // MARK: No master

  private mutating func waitOrGiveUp(
    _ reason: String, _ votes: [String: SentinelWord], _ now: Int64
  ) -> MasterView.State {
    generation?.regainedAt = nil
    guard configuration.whenHopeless == .fail, let cause = whyNoFailover(votes, now) else {
      hopelessSince = nil
      return .waiting(reason: reason)
    }
    let since = hopelessSince ?? now
    hopelessSince = since
    if now - since < hopelessPatience(votes) {
      return .waiting(reason: reason)
    }
    return .hopeless(reason: reason == cause ? reason : "\(reason); \(cause)")
  }

  /// Why no failover can come; nil when one can.
  private func whyNoFailover(_ votes: [String: SentinelWord], _ now: Int64) -> String? {
    // Silent sentinels prove nothing: this host may be cut off, or all of them may be restarting.
    guard ownSentinels.contains(where: \.isReachable) else { return nil }
    if votes.isEmpty { return nameUnknown }
    if votes.values.contains(where: { $0.flags.contains(.failoverInProgress) }) { return nil }
    // The master itself may be well: nobody has asked it yet.
    if let named = candidate?.claim.address ?? generation?.address,
      nodes[named]?.verdict ?? .unknown == .unknown
    {
      return nil
    }
    if let candidate, candidate.claim.address != generation?.address,
      candidate.claim.epoch > generation?.epoch ?? .max
    {
      // A failover has come already: its node is being verified.
      return nil
    }
    // The sentinels were reset, and a majority names another master.
    if let reset, reset.claim.address != generation?.address { return nil }
    if let lack = shortOfSentinels(votes) { return lack }
    // The candidate is master already, and only waits for a sentinel's word.
    if let candidate, nodes[candidate.claim.address]?.identity?.isMaster ?? false { return nil }
    // A next attempt that comes within a request's wait is waited for.
    if let aborted, aborted.retriedAt - now > configuration.waitMilliseconds {
      return "the failover was aborted (\(aborted.reason))"
    }
    return shortOfReplicas
  }

  mutating func updateQuorum(_ votes: [String: SentinelWord], _ now: Int64) {
    let alive = aliveIDs.count
    let needed = votes.isEmpty ? max(1, knownIDs.count / 2 + 1) : sentinelsNeeded(votes)
    if alive >= needed {
      quorumShortSince = nil
      if isQuorumNotedLost { note(.quorumRestored(alive: alive, needed: needed)) }
      isQuorumNotedLost = false
      return
    }
    let since = quorumShortSince ?? now
    quorumShortSince = since
    if !isQuorumNotedLost, now - since >= configuration.hopelessAfterMilliseconds {
      isQuorumNotedLost = true
      note(.quorumLost(alive: alive, needed: needed))
    }
  }

  // MARK: Pace

  mutating func schedule(_ now: Int64) {
    let next = isFastFailover(now) ? PollPace.failover : isUrgent(now) ? .urgent : .stable
    if next != pace {
      // Events right before this may have been missed.
      if pace == .stable { wantPolls() }
      pace = next
      actions.append(.setPace(next))
    }
    scheduleProbes(now)
    schedulePolls(now)
  }

  private func isUrgent(_ now: Int64) -> Bool {
    if now < urgentUntil || fence != nil { return true }
    switch view.state {
    case .serving(isProvisional: false): break
    case .serving(isProvisional: true), .waiting, .hopeless: return true
    }
    return ownSentinels.contains { record in
      guard record.isReachable, let word = record.word else { return false }
      // Only questions tell in time of a failover that it leads.
      if !record.isHeard { return true }
      return word.master == view.address
        && !word.flags.isDisjoint(with: [
          .subjectivelyDown, .objectivelyDown, .failoverInProgress,
        ])
    }
  }
}
