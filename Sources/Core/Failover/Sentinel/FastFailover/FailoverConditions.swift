// SPDX-License-Identifier: Apache-2.0

/// The conditions under which Sentinel may be asked to replace a master early.
///
/// They must never allow two masters, or more failovers than crashes.
///
/// All of these must be true after a crash:
/// - The master is dead. Its host has refused connections for at least 0.15 seconds; timeouts do
///   not count. A quorum of the sentinels has lost its connections to it too.
/// - The servers agree. A majority of the sentinels responds and knows this master. No sentinel is
///   in TILT, is about to start or is leading a failover, or might demote a candidate replica that
///   it still lists as a master.
/// - The new master will have the data. It has reached the master's last known offset, which is at
///   most 2.5 seconds old. Sentinel chooses by offsets that can be ten seconds old, so if the
///   replicas differ, it must be due to read them again, or be unable to choose the one with less
///   data.
///
/// All hosts ask the sentinel with the lowest ID, so their requests start only one failover.
struct FailoverConditions {
  /// What shows that the master cannot take writes.
  enum Cause: Equatable {
    case refusals
    /// It has restarted, and may have less data than a replica.
    case restart
    /// It rejects writes with `MISCONF`. Its replicas are still connected.
    case diskError
    /// The sentinels were first asked at this time. The round trip is the longest to a replica.
    case silence(suspectedAt: Int64, roundTripMilliseconds: Int64?)

    var isSilence: Bool { if case .silence = self { true } else { false } }
    var hasProcessEnded: Bool { self == .refusals || self == .restart }
  }

  /// How long the other sentinels may be unaware of the requested failover; none may start its own
  /// in that time. They count from their last ping, up to a second before the master was gone.
  private static let headStartMilliseconds: Int64 = 2500
  /// The same margin, counted from the last ping that a sentinel reports as answered.
  private static let headStartSincePingMilliseconds: Int64 = 1500
  /// The maximum age of the master's last reply, with which the replicas are compared.
  private static let identityAgeMillisecondsMax: Int64 = 2500
  private static let reportAgeMillisecondsMax: Int64 = 500

  /// On such a network, a replica answers a sentinel well within one of its ticks.
  private static let promptMilliseconds: Int64 = 20

  let generation: Generation
  let cause: Cause
  /// Since when the master has been gone.
  let since: Int64
  let flapping: FlappingLimit

  /// Whether a sentinel's report was made after the master was gone, and is still current.
  func isFresh(_ report: SentinelReport, at now: Int64) -> Bool {
    let earliest = if case .silence(let suspectedAt, _) = cause { suspectedAt } else { since }
    return report.receivedAt >= earliest && now - report.receivedAt < Self.reportAgeMillisecondsMax
  }

  /// Why no failover may be requested. Nil means that the sentinels can replace the master, and the
  /// loss is no larger than in any other crash.
  func whyUnsafe(_ input: TrackerInput) -> String? {
    let (votes, now, knownCount) = (input.votes, input.now, input.sentinels.knownIDs.count)
    let fresh = votes.filter { isFresh($0, at: now) }
    if input.promotion != nil { return "the master's own promotion is not confirmed yet" }
    if input.failover != nil || votes.isAnyFailingOver {
      return "a failover is already in progress"
    }
    if !cause.hasProcessEnded, let reason = flapping.obstacle(at: now) { return reason }
    if fresh.count * 2 <= knownCount {
      return "only \(fresh.count) of \(knownCount) sentinels responded"
    }
    if input.sentinels.reachable.contains(where: { now < $0.tiltedUntil }) {
      return "a sentinel is in TILT mode"
    }
    // A sentinel is often lost together with the master, and its poll has not timed out yet.
    if !cause.isSilence && fresh.count < votes.count
      || fresh.contains(where: { $0.master != generation.address })
    {
      return "not all sentinels report this node as the master"
    }
    // A sentinel that has just lost its configuration file would start with an outdated epoch.
    if Set(fresh.map(\.epoch)).count > 1 { return "not all sentinels have seen the last failover" }
    let downAfter = fresh.map(\.downAfterMilliseconds).min() ?? 0
    // The master may have been silent for a long time before its process ended.
    let silence = fresh.map { $0.silentMilliseconds + now - $0.receivedAt }.max() ?? 0
    // Sentinel's timer does not run for a restarted master that answers its pings.
    let goneFor = cause == .restart ? 0 : now - since
    if fresh.contains(where: \.isMasterDown) || goneFor + Self.headStartMilliseconds > downAfter
      || silence + Self.headStartSincePingMilliseconds > downAfter
    {
      return "down-after-milliseconds (\(downAfter)) is about to expire anyway"
    }
    let quorum = fresh.median(\.quorum) ?? fresh.count
    if cause == .refusals {
      let disconnected = fresh.count { $0.flags.contains(.disconnected) }
      if disconnected < quorum {
        return "the master is disconnected from only \(disconnected) of the \(quorum) sentinels "
          + "needed for a quorum"
      }
    } else if fresh.count < quorum {
      return "only \(fresh.count) of the \(quorum) sentinels needed for a quorum responded"
    }
    return whyReplicasAreUnsafe(input)
  }

  /// Every candidate needs the writes that the master had at its last probe, and the winner must
  /// have as many as the replica that Sentinel would have selected later. Sentinel does not replace
  /// a restarted master by itself, so a slow replica must not prevent that failover.
  private func whyReplicasAreUnsafe(_ input: TrackerInput) -> String? {
    let (master, selection) = (generation.lastIdentity, ReplicaSelection(input))
    if let reason = whyInMaintenance(generation.address, master) { return reason }
    let silence = since - generation.identifiedAt
    if cause != .restart, silence > Self.identityAgeMillisecondsMax {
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
      if cause == .diskError, identity.hasDiskError || !identity.isLinkedToMaster {
        return "replica \(replica) is disconnected or cannot save to disk either"
      }
      guard identity.role == "slave", !master.replicationID.isEmpty,
        identity.replicationID == master.replicationID,
        identity.offset >= master.offset || cause == .restart && input.mayBeAvoided(replica)
      else { return "replica \(replica) is missing writes" }
      if ReplicaSelection.mayDemote(replica, input) {
        return "a sentinel still lists replica \(replica) as a master, and might demote it"
      }
    }
    var offsets: [NodeAddress: UInt64] = [:]
    // A dead replica cannot win. One that is only silent may have the most data.
    for replica in selection.possible where !input.nodes.isRefusing(replica) {
      guard let identity = input.nodes.identity(of: replica, since: since) else {
        return "replica \(replica) is unreachable"
      }
      // Sentinel ranks a replica that has restarted as a master by its old record.
      if identity.isMaster { return "replica \(replica) is running as a master" }
      offsets[replica] = identity.replicationID == master.replicationID ? identity.offset : 0
    }
    if offsets.values.max() ?? 0 < master.offset { return "all replicas are missing writes" }
    // Only the sentinels' messages advance the offset of a master that rejects writes.
    if cause == .diskError { offsets = offsets.mapValues { min($0, master.offset) } }
    // A slow replica may lack acknowledged writes. They would be lost if Sentinel selected it, so
    // do not rely on predicting Sentinel's choice.
    let highest = offsets.values.max() ?? 0
    let slow = selection.possible.first { input.mayBeAvoided($0) && offsets[$0] ?? .max < highest }
    if cause != .restart, let slow {
      return "replica \(slow) is slow, and may be missing acknowledged writes"
    }
    // A busy master often leaves its last write on only one replica.
    var expected = selection
    if slow == nil, areReplicasPrompt(Array(offsets.keys), input) {
      expected = ReplicaSelection(input, refreshedTo: offsets, since: since)
    }
    return expected.laggingChoice(offsets: offsets).map {
      "a sentinel might select replica \($0), although another one has more data"
    }
  }

  private func areReplicasPrompt(_ replicas: [NodeAddress], _ input: TrackerInput) -> Bool {
    if case .silence(_, let roundTrip) = cause {
      return roundTrip ?? .max <= Self.promptMilliseconds
    }
    return replicas.allSatisfy {
      input.nodes[$0]?.roundTripMilliseconds ?? .max <= Self.promptMilliseconds
    }
  }

  private func whyInMaintenance(_ address: NodeAddress, _ node: NodeIdentity) -> String? {
    guard cause != .restart else { return nil }
    return switch node.maintenance {
    case .none: nil
    case .marked: "maintenance mode is on (\(MasterTracker.maintenanceKey) is set)"
    case .unreadable(let text): "cannot read \(MasterTracker.maintenanceKey) on \(address): \(text)"
    }
  }
}
