// SPDX-License-Identifier: Apache-2.0

/// Derives the timelines of shard failovers, master restarts and outages from a ``ClusterTracker``.
/// Pure.
///
/// A timeline is produced once, when the shard is served again. Merely verifying a master again is
/// not an outage.
package struct ShardTimelines: Sendable {
  /// The master that was last served, and what has happened to it since.
  private struct Master {
    let id: String
    let address: NodeAddress
    let generation: UInt64
    /// ``ClusterTracker/Switch/number`` when it was first served.
    let switchNumber: Int?
    /// The cluster's current epoch, as far as it was known when this master was last healthy.
    var knownEpoch: UInt64
    /// Its last report as a master.
    var identity: NodeIdentity
    var troubledSince: Int64?
    var hasFailed = false
    /// Whether it has answered as a new process, whose history its replicas may have adopted.
    var hasRestarted = false
    var forcedAt: Int64?
    /// When a failed probe made it unusable, and why; nil while it is served.
    var outage: (since: Int64, reason: String)?
  }

  /// A replica gives up a manual failover after 5 s. The rest is time for this host to notice.
  private static let switchoverMilliseconds: Int64 = 10_000

  private var masters: [Int: Master] = [:]
  /// The number of each shard's last timeline.
  private var numbers: [Int: UInt64] = [:]
  private var lastNumber: UInt64 = 0
  /// When this host asked each replica for a switchover.
  private var requests: [NodeAddress: Int64] = [:]
  /// The masters that the previous process last saw. Each is removed once its slot is served.
  private var saved: [SeenMaster]

  package init(saved: [SeenMaster] = []) { self.saved = saved }

  package func seenMasters(_ tracker: ClusterTracker) -> [SeenMaster] {
    let current: [SeenMaster] = masters.sorted { $0.key < $1.key }.compactMap { index, master in
      guard let slot = tracker.table[index]?.slots.ranges.first?.lowerBound else { return nil }
      return SeenMaster(
        address: master.address, identity: master.identity, slot: slot, shard: index)
    }
    return saved + current
  }

  package mutating func switchoverRequested(at replica: NodeAddress, nowMilliseconds now: Int64) {
    requests = requests.filter { now - $0.value <= Self.switchoverMilliseconds }
    requests[replica] = now
  }

  /// Adds the failover numbers, under which workers report the effects on requests.
  package func numbered(_ view: ClusterView) -> ClusterView {
    var view = view
    for index in view.shards.indices { view.shards[index].failoverNumber = numbers[index] ?? 0 }
    return view
  }

  /// Returns the timelines that have just ended. Call after each event, with the tracker's actions.
  package mutating func update(
    _ tracker: ClusterTracker, actions: [ClusterAction], nowMilliseconds now: Int64
  ) -> [FailoverTimeline] {
    for case .forceFailover(let request) in actions {
      for (index, master) in masters where master.id == request.masterID && master.forcedAt == nil {
        masters[index]?.forcedAt = now
      }
    }
    var ended: [FailoverTimeline] = []
    for index in tracker.view.shards.indices {
      if let timeline = update(shard: index, tracker, now) { ended.append(timeline) }
    }
    return ended
  }

  private mutating func update(
    shard index: Int, _ tracker: ClusterTracker, _ now: Int64
  ) -> FailoverTimeline? {
    guard let shard = tracker.table[index], let member = tracker.members[shard.masterID] else {
      masters[index] = nil
      return nil
    }
    let view = tracker.view.shards[index]
    if let last = masters[index] { masters[index] = Self.observe(last, view, tracker, now) }
    guard view.isServing, let address = view.address,
      let identity = tracker.probes.identity(of: member)
    else { return nil }
    if let last = masters[index], last.generation == view.generation, last.outage == nil,
      !identity.wasPromotedAgain(since: last.identity)
    {
      return nil
    }

    let new = Master(
      id: member.id, address: address, generation: view.generation,
      switchNumber: tracker.lastSwitch?.number,
      knownEpoch: Self.knownEpoch(at: address, tracker), identity: identity)
    guard let old = masters.updateValue(new, forKey: index) else {
      return compareWithSaved(new, shard: index, tracker, now)
    }
    var timeline: FailoverTimeline
    if let change = tracker.lastSwitch, change.number != old.switchNumber {
      timeline = begin(from: old, to: new, now)
      (timeline.isMove, timeline.history) = (true, .unknown)
      timeline.evidence = "this host switched to another cluster: \(change.reason)"
    } else if old.identity.runID != identity.runID {
      // A process that only changed its address is still the same master.
      timeline = describe(from: old, to: new, now)
      requests[address] = nil
    } else if identity.wasPromotedAgain(since: old.identity) {
      timeline = begin(from: old, to: new, now)
      (timeline.evidence, timeline.history) = (address.promotedAgainEvidence, .unknown)
    } else if let outage = old.outage {
      lastNumber += 1
      timeline = FailoverTimeline(
        number: lastNumber, kind: .outage, oldAddress: old.address, oldGeneration: old.generation)
      timeline.firstSignMilliseconds = outage.since
      timeline.endedMilliseconds = now
      timeline.outcome = .returned
      timeline.evidence = outage.reason
    } else {
      return nil
    }
    numbers[index] = lastNumber
    timeline.shard = index
    timeline.epoch = shard.epoch
    return timeline
  }

  private mutating func compareWithSaved(
    _ new: Master, shard index: Int, _ tracker: ClusterTracker, _ now: Int64
  ) -> FailoverTimeline? {
    func isOwn(_ master: SeenMaster) -> Bool {
      master.slot.flatMap { tracker.view.slots[$0] } == index
    }
    defer { saved.removeAll(where: isOwn) }
    // Skip a saved master that is still running: its slot may only have migrated to this shard.
    let running: [String] = tracker.view.shards.compactMap(\.runID)
    let old: SeenMaster? =
      saved.first { $0.identity.runID == new.identity.runID }
      ?? saved.first { isOwn($0) && !running.contains($0.identity.runID) }
    guard
      var timeline = old?.report(
        succeededBy: new.identity, at: new.address, generation: new.generation,
        in: .atStartup(number: lastNumber + 1), now: now)
    else { return nil }
    (lastNumber, numbers[index]) = (timeline.number, timeline.number)
    (timeline.shard, timeline.epoch) = (index, tracker.table[index]?.epoch)
    return timeline
  }

  /// No shard has the current epoch in a new cluster, or after an election has failed.
  private static func knownEpoch(at address: NodeAddress, _ tracker: ClusterTracker) -> UInt64 {
    let reported = tracker.probes[address]?.lastTopology?.reply.topology?.currentEpoch ?? 0
    // A server may report any number, and the caller adds one.
    return max(tracker.table.highestEpoch, min(reported, UInt64(UInt32.max)))
  }

  private static func observe(
    _ last: Master, _ view: MasterView, _ tracker: ClusterTracker, _ now: Int64
  ) -> Master {
    var master = last
    var isFailing = false
    if let member = tracker.members[last.id] {
      isFailing =
        tracker.probes.failure(of: member) != nil || member.isFailed || member.isSuspected
        || tracker.silentHosts[last.address] != nil
      if last.outage == nil, let reason = view.unavailableReason,
        tracker.probes.failure(of: member) != nil
      {
        master.outage = (since: now, reason: reason)
      }
      if let runID = tracker.probes.identity(of: member)?.runID, runID != last.identity.runID {
        master.hasRestarted = true
      }
      if let identity = tracker.probes.identity(of: member), identity.isMaster,
        identity.runID == last.identity.runID, !identity.wasPromotedAgain(since: last.identity)
      {
        master.identity = identity
      }
    }
    if view.isServing, view.generation == last.generation, !isFailing {
      master.knownEpoch = knownEpoch(at: last.address, tracker)
      master.troubledSince = nil
      master.hasFailed = false
      master.forcedAt = nil
    } else {
      master.troubledSince =
        last.troubledSince ?? tracker.silentHosts[last.address]?.silentSince ?? now
      master.hasFailed = last.hasFailed || isFailing
    }
    return master
  }

  /// A new timeline with the steps that all changes of a master have.
  private mutating func begin(from old: Master, to new: Master, _ now: Int64) -> FailoverTimeline {
    lastNumber += 1
    var timeline = FailoverTimeline(
      number: lastNumber, kind: .unknown, oldAddress: old.address, oldGeneration: old.generation)
    timeline.newAddress = new.address
    timeline.newGeneration = new.generation
    timeline.firstSignMilliseconds = old.troubledSince ?? now
    timeline.fastFailoverMilliseconds = old.forcedAt
    timeline.cutOverMilliseconds = now
    timeline.endedMilliseconds = now
    timeline.outcome = .switched
    return timeline
  }

  private mutating func describe(from old: Master, to new: Master, _ now: Int64) -> FailoverTimeline
  {
    var timeline = begin(from: old, to: new, now)
    guard old.id != new.id else {
      timeline.kind = .restart
      timeline.evidence = "restarted (new run_id)"
      timeline.history = new.identity.history(afterRestartOf: old.identity)
      return timeline
    }
    timeline.evidence = "\(new.address) owns the shard's slots with a higher config epoch"
    if old.hasFailed || old.hasRestarted || old.identity.hasDiskError {
      timeline.kind = .crash
    } else if let asked = requests[new.address], now - asked <= Self.switchoverMilliseconds {
      timeline.kind = .planned
      timeline.firstSignMilliseconds = min(asked, old.troubledSince ?? now)
    }
    timeline.possiblyLostBytes = new.identity.lostBytes(since: old.identity)
    if new.identity.isUnrelated(to: old.identity) {
      timeline.history =
        old.hasRestarted
        ? .unknown : .unrelated(epoch: new.knownEpoch, lastKnownEpoch: old.knownEpoch)
    } else if let lost = timeline.possiblyLostBytes, lost > 0 {
      timeline.history = .behind
    }
    return timeline
  }
}
