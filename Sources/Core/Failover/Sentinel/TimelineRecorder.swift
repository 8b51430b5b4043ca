// SPDX-License-Identifier: Apache-2.0

/// Records the steps of each failover or outage for operators. It decides nothing.
struct TimelineRecorder {
  /// A timeline without further steps is closed after this time. A single wrong report from a
  /// sentinel may have opened it.
  private static let falseAlarmMilliseconds: Int64 = 1000
  /// Having no master for longer than this after startup counts as an outage.
  static let startupMilliseconds: Int64 = 2000

  /// The number of timelines so far.
  private(set) var count: UInt64 = 0
  private var current: FailoverTimeline?
  private var openedAt: Int64 = .min
  private var emitted: FailoverTimeline?
  private var firstSignAt: Int64?
  /// The master as it was last probed before the current timeline's fence. In a switchover it keeps
  /// answering, and its later offsets include messages that no promoted replica can have.
  private var masterBeforeFence: Generation?

  /// Something suggests that the master is failing.
  mutating func sawSign(at now: Int64) { firstSignAt = firstSignAt ?? now }

  /// An idle host may see the forced failover before it notices the silence that caused it.
  mutating func masterSilent(since: Int64) {
    sawSign(at: since)
    if current?.kind == .planned, current?.cutOverMilliseconds == nil { current?.kind = .crash }
  }

  /// Opens a timeline, unless one is open that has not reached its cut-over.
  mutating func begin(
    _ kind: FailoverTimeline.Kind, _ input: TrackerInput, _ effects: inout Effects
  ) {
    sawSign(at: input.now)
    guard input.generation != nil else { return }
    if let current {
      if current.cutOverMilliseconds == nil {
        if [.unknown, .outage].contains(current.kind) { self.current?.kind = kind }
        return
      }
      // The previous failover was only waiting for its confirmation.
      close(.switched, input.now, &effects)
      firstSignAt = input.now
    }
    open(kind, input)
  }

  mutating func objectivelyDown(_ input: TrackerInput, _ effects: inout Effects) {
    begin(.crash, input, &effects)
    setOnce(\.objectivelyDownMilliseconds, input.now)
  }

  mutating func fastFailover(_ input: TrackerInput, _ effects: inout Effects) {
    begin(.crash, input, &effects)
    current?.fastFailoverMilliseconds = input.now
  }

  mutating func fenced(_ input: TrackerInput, _ effects: inout Effects) {
    guard let failover = input.failover else { return assertionFailure("no failover to record") }
    // A second failover of the old master, during an unconfirmed promotion, gets its own timeline
    // only when it switches.
    if input.promotion != nil, failover.master != input.generation?.address { return }
    begin(failover.isForced ? .planned : .crash, input, &effects)
    current?.fencedMilliseconds = input.now
    masterBeforeFence = input.generation
  }

  mutating func replicaSelected(at now: Int64) {
    if current?.cutOverMilliseconds == nil { current?.selectedMilliseconds = now }
  }

  /// Ignored after a cut-over, because another leader's failover may have succeeded.
  mutating func aborted(_ reason: String, by sentinel: NodeAddress) {
    guard current?.cutOverMilliseconds == nil else { return }
    current?.evidence = "sentinel \(sentinel) aborted the failover: \(reason)"
  }

  mutating func probed(_ address: NodeAddress, _ identity: NodeIdentity, _ input: TrackerInput) {
    guard identity.isMaster, address == input.failover?.selected,
      address != input.generation?.address, current?.cutOverMilliseconds == nil
    else { return }
    setOnce(\.promotionSeenMilliseconds, input.now)
  }

  mutating func promotionStuck(_ input: TrackerInput) {
    guard current?.newGeneration == input.generation?.number else { return }
    setOnce(\.doubtedMilliseconds, input.now)
  }

  mutating func confirmed(epoch: UInt64, at now: Int64) {
    current?.confirmedMilliseconds = now
    current?.epoch = epoch
  }

  /// The master in use confirmed its role. `input` must still have its previous reply.
  mutating func masterVerified(
    _ identity: NodeIdentity, checkedAt: Int64, _ input: TrackerInput, _ effects: inout Effects
  ) {
    if let generation = input.generation, identity.wasPromotedAgain(since: generation.lastIdentity)
    {
      begin(.unknown, input, &effects)
      cutOver(to: generation, generation.address.promotedAgainEvidence, input.now)
      current?.history = .unknown
    }
    // An earlier sign was a false alarm if the sentinels also see the master as healthy.
    if current == nil, let firstSignAt, firstSignAt < checkedAt,
      !input.votes.contains(where: \.flags.isDown)
    {
      self.firstSignAt = nil
    }
  }

  /// - Parameters:
  ///   - stalledAt: When this process last logged a stall.
  ///   - input: The state before the switch.
  mutating func switched(
    to new: Generation, _ decision: Decision, stalledAt: Int64, _ input: TrackerInput,
    _ effects: inout Effects
  ) {
    guard let old = input.generation else {
      // This ends an outage that was already there at startup.
      current?.newAddress = new.address
      guard
        let report = input.configuration.savedMaster?.report(
          succeededBy: new.lastIdentity, at: new.address, generation: new.number,
          in: current ?? .atStartup(number: count + 1), now: input.now)
      else { return }
      (current, count) = (report, report.number)
      close(.switched, input.now, &effects)
      return
    }
    if input.promotion != nil {
      let isRollback = new.address == old.previous
      if isRollback, current?.newGeneration == old.number {
        current?.evidence += "; back to \(new.address): \(decision.evidence)"
      }
      close(.abandoned, input.now, &effects)
      if isRollback { return }
      firstSignAt = input.now
    }
    begin(.unknown, input, &effects)
    cutOver(to: new, decision.evidence, input.now)
    if decision.promotion == nil { confirmed(epoch: new.epoch, at: input.now) }
    current?.possiblyLostBytes = new.lastIdentity.lostBytes(since: old.lastIdentity)
    if new.address == old.address {
      current?.kind = .restart
      current?.history = new.lastIdentity.history(afterRestartOf: old.lastIdentity)
      return
    }
    setOnce(\.promotionSeenMilliseconds, input.now)
    if let loss = loss(from: old, to: new, stalledAt: stalledAt, input) { current?.history = loss }
  }

  /// How writes were lost in a switch to another node; nil if nothing suggests a loss.
  private func loss(
    from old: Generation, to new: Generation, stalledAt: Int64, _ input: TrackerInput
  ) -> FailoverTimeline.History? {
    let (identity, now) = (new.lastIdentity, input.now)
    // A stalled leader may report a node that it promoted before the old master even took over.
    let isOlder = identity.sharedOffset(with: old.lastIdentity).map { $0 < old.adoptedOffset }
    if identity.isUnrelated(to: old.lastIdentity) || isOlder == true {
      return .unrelated(epoch: new.epoch, lastKnownEpoch: old.epoch)
    }
    // A later offset of the old master may include writes from after the promotion. Times after a
    // recent stall are unreliable too.
    let cutoff = min(
      current?.fencedMilliseconds ?? now, current?.selectedMilliseconds ?? now,
      now - stalledAt < Self.falseAlarmMilliseconds ? stalledAt : now)
    if current?.possiblyLostBytes ?? 0 > 0, old.identifiedAt < cutoff { return .behind }
    if input.failover?.wasNoticedLate ?? true, let master = input.nodes[old.address]?.identity,
      old.isConfirmed(by: master, at: old.address)
    {
      return .unfenced
    }
    guard let before = masterBeforeFence, before.number == old.number, before.identifiedAt < cutoff
    else { return nil }
    return identity.lostBytes(since: before.lastIdentity) ?? 0 > 0 ? .behind : nil
  }

  private mutating func cutOver(to generation: Generation, _ evidence: String, _ now: Int64) {
    current?.newAddress = generation.address
    current?.newGeneration = generation.number
    current?.evidence = evidence
    current?.cutOverMilliseconds = now
  }

  private mutating func setOnce(_ step: WritableKeyPath<FailoverTimeline, Int64?>, _ now: Int64) {
    if current?[keyPath: step] == nil { current?[keyPath: step] = now }
  }

  // MARK: Opening and closing

  /// Closes the timeline when the failover is over, and emits it if it changed.
  mutating func update(
    _ input: TrackerInput, gap: ViewPublisher.Gap?, liftReason: String, startedAt: Int64,
    _ effects: inout Effects
  ) {
    if current == nil { openOutage(input, gap: gap, startedAt: startedAt) }
    guard let current else { return }
    if current.cutOverMilliseconds != nil {
      if input.view.isServing, !input.view.isProvisional { close(.switched, input.now, &effects) }
    } else if current.kind == .outage {
      if input.view.isServing { close(.returned, input.now, &effects) }
    } else if input.failover == nil, input.view.isServing {
      if current.fencedMilliseconds != nil {
        if current.evidence.isEmpty { self.current?.evidence = liftReason }
        close(.aborted, input.now, &effects)
      } else if input.now - openedAt >= Self.falseAlarmMilliseconds,
        !input.votes.contains(where: { $0.flags.contains(.objectivelyDown) || $0.isFailingOver })
      {
        close(.aborted, input.now, &effects)
      }
    }
    emit(&effects)
  }

  /// Opens a timeline if the master is unusable although no failover has started. Merely verifying
  /// the master again is not an outage.
  private mutating func openOutage(_ input: TrackerInput, gap: ViewPublisher.Gap?, startedAt: Int64)
  {
    guard var reason = input.view.unavailableReason else { return }
    if let generation = input.generation {
      let master = input.nodes[generation.address]
      guard master?.result != .unknown else { return }
      sawSign(at: input.now)
      if gap?.wasStalled == true, master?.identity != nil, !input.view.isFailoverImpossible {
        reason = "holdfastd was stalled and had to re-verify the master"
      }
    } else {
      guard input.now - startedAt >= Self.startupMilliseconds else { return }
      firstSignAt = startedAt
    }
    open(.outage, input)
    current?.evidence = reason
  }

  private mutating func open(_ kind: FailoverTimeline.Kind, _ input: TrackerInput) {
    (count, openedAt) = (count + 1, input.now)
    current = FailoverTimeline(
      number: count, kind: kind, oldAddress: input.generation?.address,
      oldGeneration: input.generation?.number ?? 0)
    current?.firstSignMilliseconds = firstSignAt
  }

  private mutating func close(
    _ outcome: FailoverTimeline.Outcome, _ now: Int64, _ effects: inout Effects
  ) {
    guard current != nil else { return }
    current?.outcome = outcome
    current?.endedMilliseconds = now
    emit(&effects)
    (current, firstSignAt, masterBeforeFence) = (nil, nil, nil)
  }

  private mutating func emit(_ effects: inout Effects) {
    guard let current, current != emitted else { return }
    emitted = current
    effects.append(.timeline(current))
  }
}
