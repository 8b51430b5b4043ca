// SPDX-License-Identifier: Apache-2.0

/// Triggers a failover before `down-after-milliseconds` when the master is provably dead.
///
/// It must never cause two masters, or more failovers than crashes. The fast failover guide
/// explains why these conditions are sufficient.
struct FastFailover {
  /// A run of consecutive refused connections to one generation's master.
  private struct Refusals {
    let generation: UInt64
    let since: Int64
    var lastAt: Int64
    var count = 1
  }

  private enum State {
    /// The master's last probe was not refused.
    case idle(last: Refusals?)
    /// `readySince` is set while all conditions hold, but the sentinel to ask is unreachable.
    case refusing(Refusals, readySince: Int64?)
  }

  /// The master counts as dead after this many refusals over this time. A service that restarts
  /// immediately is used again instead.
  private static let refusalsMin = 3
  private static let refusedMilliseconds: Int64 = 150
  /// An older refusal proves nothing, because the service may be back.
  private static let refusalAgeMillisecondsMax: Int64 = 30
  /// The master, replicas and sentinels are checked at the fast interval first, then the slow one.
  private static let fastCheckMilliseconds: Int64 = 60
  private static let slowCheckMilliseconds: Int64 = 250
  private static let fastPhaseMilliseconds: Int64 = 300
  /// If no failover was requested by this time, the reason is logged.
  private static let explainMilliseconds: Int64 = 1500
  /// After this many master changes within the window, the next one is left to Sentinel. A flapping
  /// service must not cause a storm of failovers.
  private static let changesMax = 2
  private static let changeWindowMilliseconds: Int64 = 600_000
  /// How long the other sentinels may be unaware of the requested failover; none may start its own
  /// in that time. They count from their last ping, up to a second before the first refusal.
  private static let headStartMilliseconds: Int64 = 2500
  /// The same margin, counted from the last ping that a sentinel reports as answered.
  private static let headStartSincePingMilliseconds: Int64 = 1500
  /// The maximum age of the master's last reply, with which the replicas are compared.
  private static let identityAgeMillisecondsMax: Int64 = 2500
  /// The delay for each unreachable sentinel that is skipped. Another host may have asked that one.
  private static let nextSentinelMilliseconds: Int64 = 500
  /// By this time after the first refusal, every host has sent its request.
  private static let requestedByMilliseconds: Int64 = 700

  /// The number of failovers that this host has requested.
  private(set) var count = 0
  private var state = State.idle(last: nil)
  private var checkedAt: Int64 = .min / 2
  /// Each generation gets at most one request and one explanation.
  private var requestedGeneration: UInt64?
  private var explainedGeneration: UInt64?
  private var changeTimes: [Int64] = []

  private var lastRefusals: Refusals? {
    switch state {
    case .idle(let last): last
    case .refusing(let refusals, _): refusals
    }
  }

  mutating func masterChanged(at now: Int64) {
    changeTimes.append(now)
    changeTimes.removeAll { now - $0 > Self.changeWindowMilliseconds }
  }

  mutating func probed(_ address: NodeAddress, _ result: NodeRecord.Result, _ input: TrackerInput) {
    guard input.configuration.haste == .refused, let generation = input.generation,
      generation.address == address
    else { return }
    guard result == .failed(.refused) else { return state = .idle(last: lastRefusals) }
    let first = Refusals(generation: generation.number, since: input.now, lastAt: input.now)
    guard case .refusing(var refusals, let readySince) = state,
      refusals.generation == generation.number
    else { return state = .refusing(first, readySince: nil) }
    (refusals.lastAt, refusals.count) = (input.now, refusals.count + 1)
    state = .refusing(refusals, readySince: readySince)
  }

  /// Whether a master that refused connections may be about to be replaced, even if it is back.
  /// Every host sees the same refusals and may have requested a failover. Only later reports from
  /// all sentinels rule that out.
  func mayBeUnderway(_ input: TrackerInput) -> Bool {
    guard let last = lastRefusals, last.generation == input.generation?.number else { return false }
    return input.votes.contains { $0.receivedAt < last.since + Self.requestedByMilliseconds }
  }

  /// The replicas to probe while the master refuses connections.
  func replicasToProbe(_ input: TrackerInput) -> [NodeAddress] {
    guard case .refusing(let refusals, _) = state,
      input.now - refusals.since <= 2 * Self.explainMilliseconds
    else { return [] }
    return ReplicaSelection(input).possible
  }

  /// Gathers evidence while the master refuses connections. Returns true if it requests a failover.
  mutating func update(_ input: TrackerInput, _ effects: inout Effects) -> Bool {
    guard case .refusing(let refusals, let readySince) = state, let generation = input.generation,
      refusals.generation == generation.number, requestedGeneration != generation.number
    else { return false }
    let (now, age) = (input.now, input.now - refusals.since)
    let interval =
      age < Self.fastPhaseMilliseconds ? Self.fastCheckMilliseconds : Self.slowCheckMilliseconds
    if age <= Self.explainMilliseconds, now - checkedAt >= interval {
      checkedAt = now
      for address in [generation.address] + replicasToProbe(input) { effects.probe(address) }
      for peer in input.sentinels.records where peer.isReachable { effects.poll(peer.address) }
    }
    guard refusals.count >= Self.refusalsMin,
      now - refusals.lastAt <= Self.refusalAgeMillisecondsMax,
      refusals.lastAt - refusals.since
        >= Self.refusedMilliseconds + input.configuration.hasteDelayMilliseconds
    else { return false }
    if let reason = whyUnsafe(generation, since: refusals.since, input) {
      state = .refusing(refusals, readySince: nil)
      if age > Self.explainMilliseconds, explainedGeneration != generation.number,
        input.failover == nil
      {
        explainedGeneration = generation.number
        effects.log(.failoverNotHastened(generation.address, reason: reason))
      }
      return false
    }
    state = .refusing(refusals, readySince: readySince ?? now)
    guard let (sentinel, id) = Self.sentinelToAsk(input, waited: now - (readySince ?? now)) else {
      return false
    }
    (count, requestedGeneration) = (count + 1, generation.number)
    let name = input.names.name(of: generation.address, at: sentinel)
    effects.append(.failOver(at: sentinel.address, id: id, from: name))
    effects.log(.failoverHastened(generation.address, sentinel: sentinel.address))
    return true
  }

  /// Why no failover may be requested. Nil means that the master is dead, the sentinels can replace
  /// it, and the loss is no larger than in any other crash.
  private func whyUnsafe(_ generation: Generation, since: Int64, _ input: TrackerInput) -> String? {
    let (votes, now, knownCount) = (input.votes, input.now, input.sentinels.knownIDs.count)
    let fresh = votes.filter { $0.receivedAt >= since && now - $0.receivedAt < 500 }
    if input.promotion != nil { return "the master's own promotion is not confirmed yet" }
    if input.failover != nil || votes.isAnyFailingOver {
      return "a failover is already in progress"
    }
    let changes = changeTimes.count { now - $0 < Self.changeWindowMilliseconds }
    if changes >= Self.changesMax {
      return "the master has changed \(changes) times in ten minutes"
    }
    if fresh.count * 2 <= knownCount {
      return "only \(fresh.count) of \(knownCount) sentinels responded"
    }
    if input.sentinels.reachable.contains(where: { now < $0.tiltedUntil }) {
      return "a sentinel is in TILT mode"
    }
    if fresh.count < votes.count || fresh.contains(where: { $0.master != generation.address }) {
      return "not all sentinels report this node as the master"
    }
    // A sentinel that has just lost its configuration file would start with an outdated epoch.
    if Set(fresh.map(\.epoch)).count > 1 { return "not all sentinels have seen the last failover" }
    let downAfter = fresh.map(\.downAfterMilliseconds).min() ?? 0
    // The master may have been silent for a long time before its process ended.
    let silence = fresh.map { $0.silentMilliseconds + now - $0.receivedAt }.max() ?? 0
    if fresh.contains(where: \.isMasterDown) || now - since + Self.headStartMilliseconds > downAfter
      || silence + Self.headStartSincePingMilliseconds > downAfter
    {
      return "down-after-milliseconds (\(downAfter)) is about to expire anyway"
    }
    let disconnected = fresh.count { $0.flags.contains(.disconnected) }
    let quorum = fresh.median(\.quorum) ?? fresh.count
    if disconnected < quorum {
      return "the master is disconnected from only \(disconnected) of the \(quorum) sentinels "
        + "needed for a quorum"
    }
    return Self.whyReplicasAreUnsafe(generation, since: since, input)
  }

  /// Every candidate needs the writes that the master had at its last probe, and the one that wins
  /// must have as many as the one that Sentinel would have selected later.
  private static func whyReplicasAreUnsafe(
    _ generation: Generation, since: Int64, _ input: TrackerInput
  ) -> String? {
    let (master, selection) = (generation.lastIdentity, ReplicaSelection(input))
    if let reason = whyInMaintenance(generation.address, master) { return reason }
    let silence = since - generation.identifiedAt
    if silence > identityAgeMillisecondsMax {
      return
        "the master was already silent for \(silence) ms, so its replicas may be missing writes"
    }
    if ReplicaLists(input).hasUnidentified {
      return "a replica with replica-announced no cannot be checked"
    }
    if selection.candidates.isEmpty { return "no replica can be promoted" }
    for replica in selection.candidates {
      guard let identity = input.nodes.identity(of: replica, since: since) else {
        return "replica \(replica) is unreachable"
      }
      if let reason = whyInMaintenance(replica, identity) { return reason }
      guard identity.role == "slave", !master.replicationID.isEmpty,
        identity.replicationID == master.replicationID, identity.offset >= master.offset
      else { return "replica \(replica) is missing writes" }
      if selection.isReportedAsMaster(replica) {
        return "a sentinel still lists replica \(replica) as a master, and might demote it"
      }
    }
    var offsets: [NodeAddress: UInt64] = [:]
    // A dead replica cannot win. One that is only silent may have the most data.
    for replica in selection.possible where !input.nodes.isRefusing(replica) {
      guard let identity = input.nodes.identity(of: replica, since: since) else {
        return "replica \(replica) is unreachable"
      }
      if !identity.isMaster, identity.replicationID == master.replicationID {
        offsets[replica] = identity.offset
      }
    }
    return selection.laggingChoice(offsets: offsets).map {
      "a sentinel might select replica \($0), although another one has more data"
    }
  }

  private static func whyInMaintenance(_ address: NodeAddress, _ node: NodeIdentity) -> String? {
    switch node.maintenance {
    case .none: nil
    case .marked: "maintenance mode is on (\(MasterTracker.maintenanceKey) is set)"
    case .unreadable(let text): "cannot read \(MasterTracker.maintenanceKey) on \(address): \(text)"
    }
  }

  /// All hosts ask the sentinel with the lowest MYID, because two leaders may promote two nodes. A
  /// host that cannot reach it waits before it asks the next one.
  private static func sentinelToAsk(
    _ input: TrackerInput, waited: Int64
  ) -> (sentinel: SentinelRecord, id: String)? {
    for (skipped, id) in input.sentinels.knownIDs.sorted().enumerated() {
      guard let record = input.sentinels.records.first(where: { $0.isReachable && $0.id == id })
      else { continue }
      return waited >= Int64(skipped) * nextSentinelMilliseconds ? (record, id) : nil
    }
    return nil
  }
}
