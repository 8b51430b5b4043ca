// SPDX-License-Identifier: Apache-2.0

// The record of each failover, for people.
extension MasterTracker {
  /// A record that nothing follows is closed after this time: one sentinel's odd word may have
  /// opened it.
  static let falseAlarmMilliseconds: Int64 = 1000
  /// A daemon that has no master for longer than this after its start has met an outage.
  static let startMilliseconds: Int64 = 2000

  mutating func recordSign(_ now: Int64) {
    if firstSignAt == nil { firstSignAt = now }
  }

  /// The master itself says that all is well: what looked like a sign of a failover was none.
  mutating func recordHealthy(probeBeganAt: Int64) {
    guard timeline == nil, let sign = firstSignAt, sign < probeBeganAt,
      !votes.values.contains(where: { $0.flags.isDown })
    else { return }
    firstSignAt = nil
  }

  mutating func recordFailover(_ kind: FailoverTimeline.Kind, _ now: Int64) {
    recordSign(now)
    guard let generation else { return }
    if let timeline {
      // A failover that only waits for a majority's word makes room for the next one.
      if timeline.cutOverMilliseconds == nil {
        if [.unknown, .outage].contains(timeline.kind) { self.timeline?.kind = kind }
        return
      }
      closeTimeline(.switched, now)
      firstSignAt = now
    }
    openTimeline(kind, of: generation, now)
  }

  private mutating func openTimeline(
    _ kind: FailoverTimeline.Kind, of generation: Generation?, _ now: Int64
  ) {
    timelinesMade += 1
    var timeline = FailoverTimeline(
      number: timelinesMade, kind: kind, oldAddress: generation?.address,
      oldGeneration: generation?.number ?? 0)
    timeline.firstSignMilliseconds = firstSignAt
    self.timeline = timeline
    timelineOpenedAt = now
  }

  mutating func recordObjectivelyDown(_ now: Int64) {
    recordFailover(.crash, now)
    if timeline?.objectivelyDownMilliseconds == nil {
      timeline?.objectivelyDownMilliseconds = now
    }
  }

  mutating func recordHastened(_ now: Int64) {
    recordFailover(.crash, now)
    timeline?.hastenedMilliseconds = now
  }

  mutating func recordFenced(isForced: Bool, _ now: Int64) {
    // A second failover of the old master, while its successor is early, has no record of its own
    // before it switches.
    if let generation, generation.early != nil, failover?.master != generation.address { return }
    recordFailover(isForced ? .planned : .crash, now)
    timeline?.fencedMilliseconds = now
  }

  mutating func recordDoubt(_ now: Int64) {
    guard isOfPresentMaster, timeline?.doubtedMilliseconds == nil else { return }
    timeline?.doubtedMilliseconds = now
  }

  /// Whether the open record is that of the failover which made the master in use.
  private var isOfPresentMaster: Bool { timeline?.newGeneration == generation?.number }

  mutating func recordPromotion(_ address: NodeAddress, _ identity: NodeIdentity, _ now: Int64) {
    guard identity.isMaster, address == failover?.selected, address != generation?.address,
      timeline?.cutOverMilliseconds == nil, timeline?.promotionSeenMilliseconds == nil
    else { return }
    timeline?.promotionSeenMilliseconds = now
  }

  /// Called before `new` becomes the generation.
  mutating func recordSwitch(
    to new: Generation, _ identity: NodeIdentity, evidence: String, _ now: Int64
  ) {
    guard let old = generation else {
      // The end of an outage that was there at the start.
      timeline?.newAddress = new.address
      return
    }
    if old.early != nil {
      let isWayBack = new.address == old.previous
      if isWayBack, isOfPresentMaster {
        timeline?.evidence += "; back to \(new.address): \(evidence)"
      }
      closeTimeline(.abandoned, now)
      if isWayBack { return }
      firstSignAt = now
    }
    recordFailover(new.address == old.address ? .restart : .unknown, now)
    if new.address == old.address { timeline?.kind = .restart }
    timeline?.newAddress = new.address
    timeline?.newGeneration = new.number
    timeline?.evidence = evidence
    if timeline?.promotionSeenMilliseconds == nil, new.address != old.address {
      timeline?.promotionSeenMilliseconds = now
    }
    timeline?.cutOverMilliseconds = now
    if new.early == nil {
      timeline?.epoch = new.epoch
      timeline?.confirmedMilliseconds = now
    }
    let lostBytes = Self.lostBytes(old: old.lastIdentity, new: identity)
    timeline?.possiblyLostBytes = lostBytes
    if new.address == old.address {
      timeline?.history = Self.historyAfterRestart(old: old.lastIdentity, new: identity)
    } else if Self.isBroken(old: old.lastIdentity, new: identity) || Self.isOlder(identity, old) {
      timeline?.history = new.epoch > old.epoch + 1 ? .unknown : .broken
    } else if lostBytes ?? 0 > 0,
      // Later, the old master may have gone on after its replica was promoted.
      old.identifiedAt
        < min(
          timeline?.fencedMilliseconds ?? now, timeline?.selectedMilliseconds ?? now,
          stoodStillSince(now))
    {
      timeline?.history = .behind
    } else if failover?.isHeardLate ?? true, let master = nodes[old.address]?.identity,
      master.isMaster, master.runID == old.runID
    {
      timeline?.history = .unfenced
    }
  }

  /// Reports that the master has replicated another node since it was last identified. Its address
  /// and run id are unchanged, but a full resynchronization may have replaced its data.
  mutating func recordReturnFromReplica(
    _ generation: Generation, _ identity: NodeIdentity, _ now: Int64
  ) {
    let last = generation.lastIdentity
    guard identity.secondOffset > 0, Self.isBroken(old: last, new: identity) else { return }
    recordFailover(.unknown, now)
    timeline?.newAddress = generation.address
    timeline?.newGeneration = generation.number
    timeline?.cutOverMilliseconds = now
    timeline?.evidence = "\(generation.address) replicated another master, then was promoted again"
    timeline?.history = .unknown
  }

  /// When this process stood still, if that was a moment ago: times from then on say little.
  private func stoodStillSince(_ now: Int64) -> Int64 {
    now - stillToldAt < Self.falseAlarmMilliseconds ? stillToldAt : now
  }

  /// A promoted replica names the old history as its second (`replication.c`,
  /// `shiftReplicationId`).
  private static func isBroken(old: NodeIdentity, new: NodeIdentity) -> Bool {
    let isKnown = !old.replicationID.isEmpty && !new.replicationID.isEmpty
    return isKnown && new.replicationID != old.replicationID
      && new.secondReplicationID != old.replicationID
  }

  /// What the new master has of the old one's history ends before that took over: it was promoted
  /// earlier, by a leader that slept before it told the others.
  private static func isOlder(_ new: NodeIdentity, _ old: Generation) -> Bool {
    !new.secondReplicationID.isEmpty && new.secondOffset > 0
      && new.secondReplicationID == old.lastIdentity.replicationID
      && UInt64(new.secondOffset - 1) < old.adoptedOffset
  }

  /// What a restarted master still has of its previous process's data.
  static func historyAfterRestart(old: NodeIdentity?, new: NodeIdentity) -> FailoverTimeline.History
  {
    if new.startupData == .nothing { return .broken }
    // A master that loaded a snapshot names the snapshot's position in the old history.
    return new.startupData == .snapshot && lostBytes(old: old, new: new) ?? 0 > 0
      ? .behind : .restarted
  }

  static func lostBytes(old: NodeIdentity?, new: NodeIdentity) -> Int64? {
    guard let old, !old.replicationID.isEmpty, new.secondReplicationID == old.replicationID,
      new.secondOffset > 0
    else { return nil }
    let kept = UInt64(new.secondOffset - 1)
    return old.offset > kept ? Int64(clamping: old.offset - kept) : 0
  }

  /// Ends the record when the failover is over, and hands every change out.
  mutating func updateTimeline(_ now: Int64) {
    recordOutage(now)
    if let timeline {
      if timeline.cutOverMilliseconds != nil {
        if view.state == .serving(isProvisional: false), generation?.isInGap == false {
          closeTimeline(.switched, now)
        }
      } else if timeline.kind == .outage {
        if view.isServing { closeTimeline(.returned, now) }
      } else if isFalseAlarm(now) {
        if timeline.evidence.isEmpty, timeline.fencedMilliseconds != nil {
          self.timeline?.evidence = fenceLiftReason
        }
        closeTimeline(.aborted, now)
      }
    }
    emitTimeline()
  }

  /// Opens a record where the master cannot be used and nobody has begun a failover: one may
  /// follow, or the master comes back. A node that is only asked again is no outage.
  private mutating func recordOutage(_ now: Int64) {
    guard timeline == nil, !view.isServing else { return }
    if let generation {
      guard nodes[generation.address]?.verdict != .unknown else { return }
      recordFailover(.outage, now)
    } else {
      guard let startedAt, now - startedAt >= Self.startMilliseconds else { return }
      firstSignAt = startedAt
      openTimeline(.outage, of: nil, now)
    }
    let isWell = generation.flatMap { nodes[$0.address]?.identity } != nil
    switch view.state {
    case .waiting where isWell && generation?.isUnheard == true:
      timeline?.evidence = "holdfastd was stalled and had to re-verify the master"
    case .waiting(let reason), .hopeless(let reason): timeline?.evidence = reason
    case .serving: break
    }
  }

  private func isFalseAlarm(_ now: Int64) -> Bool {
    guard failover == nil, view.isServing else { return false }
    if timeline?.fencedMilliseconds != nil { return true }
    return now - timelineOpenedAt >= Self.falseAlarmMilliseconds
      && !votes.values.contains {
        $0.flags.contains(.objectivelyDown) || $0.flags.contains(.failoverInProgress)
      }
  }

  private mutating func closeTimeline(_ outcome: FailoverTimeline.Outcome, _ now: Int64) {
    guard timeline != nil else { return }
    timeline?.outcome = outcome
    timeline?.endedMilliseconds = now
    emitTimeline()
    timeline = nil
    firstSignAt = nil
  }

  private mutating func emitTimeline() {
    guard let timeline, timeline != emittedTimeline else { return }
    emittedTimeline = timeline
    actions.append(.timeline(timeline))
  }
}
