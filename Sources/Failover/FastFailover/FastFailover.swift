// SPDX-License-Identifier: Apache-2.0

/// Whether Sentinel is told to replace a master before its own `down-after-milliseconds` are over.
public enum Haste: String, Sendable, CaseIterable {
  /// Sentinel is left alone.
  case never
  /// Once the master's host refuses connections: its process is gone. Silence proves nothing.
  case refused
}

/// What is known of a master whose host refuses connections, and which failovers were asked for.
struct Hurry {
  /// The generation whose node refuses, since when, and how often in a row.
  private(set) var generation: UInt64 = 0
  private(set) var refusedSince: Int64 = 0
  private(set) var refusedAt: Int64 = 0
  private(set) var refusals = 0
  /// Since when nothing forbids a failover; the sentinel to be told may still be out of reach.
  var readySince: Int64?
  var askedAt: Int64 = .min / 2
  /// The last generation that a failover was asked for: once is enough.
  private(set) var commanded: UInt64 = 0
  private(set) var commandCount = 0
  /// The last generation for which the log says why no failover is asked for.
  var explained: UInt64 = 0

  mutating func refused(_ generation: UInt64, _ now: Int64) {
    if refusals == 0 || self.generation != generation { (refusals, refusedSince) = (0, now) }
    self.generation = generation
    refusedAt = now
    refusals += 1
  }

  mutating func answered() {
    refusals = 0
    readySince = nil
  }

  mutating func markCommanded() {
    commandCount += 1
    commanded = generation
  }
}

// Has a master that is certainly dead replaced before Sentinel itself would. Two masters, or more
// failovers than crashes, must never come of it: the fast failover guide says why they do not.
extension MasterTracker {
  /// A master counts as dead after so many refusals in a row, over so long: a service that is
  /// restarted at once is used again.
  private static let refusalsMin = 3
  private static let refusedMilliseconds: Int64 = 150
  /// An older refusal proves nothing: the service may be back.
  private static let presentMilliseconds: Int64 = 30
  /// The dead node, the replicas and the sentinels are asked this often at first.
  private static let hurryProbeMilliseconds: Int64 = 60
  private static let slowHurryProbeMilliseconds: Int64 = 250
  private static let fastHurryMilliseconds: Int64 = 300
  /// Where no failover was asked for by then, the log says why.
  private static let explainMilliseconds: Int64 = 1500
  /// After so many changes of the master within ``changesMilliseconds`` the next one is left to
  /// Sentinel: a flapping service must not cause a storm of failovers.
  private static let changesMax = 2
  static let changesMilliseconds: Int64 = 600_000
  /// How long the other sentinels may not know of a failover that was asked for. None of them may
  /// begin its own in this time. They count from their last ping, which was up to a second ago.
  private static let aloneMilliseconds: Int64 = 2500
  /// The same, counted from the last ping that a sentinel itself reports as answered.
  private static let aloneSincePingMilliseconds: Int64 = 1500
  /// How old the master's last answer may be. Replicas cannot be compared with an older one.
  private static let identityMilliseconds: Int64 = 2500
  /// Where a sentinel cannot be reached from here, the next one is told after this time: another
  /// host may have told the first.
  private static let nextSentinelMilliseconds: Int64 = 500

  /// Whether a master that refused connections and is back may be about to be replaced. Every host
  /// sees the same refusals, and any of them may have told a sentinel to fail over. This is ruled
  /// out once all sentinels were heard after the last host could have done so.
  func mayBeHastened(_ generation: Generation, _ votes: [String: SentinelWord]) -> Bool {
    guard configuration.haste == .refused, hurry.generation == generation.number else {
      return false
    }
    let since = hurry.refusedSince + Self.toldByThenMilliseconds
    return !votes.values.allSatisfy { $0.heardAt >= since }
  }

  private static let toldByThenMilliseconds: Int64 = 700

  mutating func updateRefusals(_ address: NodeAddress, _ verdict: NodeRecord.Verdict, _ now: Int64)
  {
    guard configuration.haste == .refused, let generation, generation.address == address else {
      return
    }
    if verdict == .failed(.refused) {
      hurry.refused(generation.number, now)
    } else {
      hurry.answered()
    }
  }

  /// Tells a sentinel to fail over from a master that is certainly gone.
  mutating func hasten(_ now: Int64) {
    guard hurry.refusals > 0, let generation, hurry.generation == generation.number,
      hurry.commanded != generation.number
    else { return }
    let age = now - hurry.refusedSince
    let interval =
      age < Self.fastHurryMilliseconds
      ? Self.hurryProbeMilliseconds : Self.slowHurryProbeMilliseconds
    if age <= Self.explainMilliseconds, now - hurry.askedAt >= interval {
      hurry.askedAt = now
      for address in [generation.address] + hurriedReplicas(now) { wantProbe(address) }
      for index in sentinels.indices where sentinels[index].isReachable {
        sentinels[index].isPollWanted = true
      }
    }
    guard hurry.refusals >= Self.refusalsMin, now - hurry.refusedAt <= Self.presentMilliseconds,
      hurry.refusedAt - hurry.refusedSince
        >= Self.refusedMilliseconds + configuration.hasteDelayMilliseconds
    else { return }
    if let reason = whyNotHasten(generation, now) {
      hurry.readySince = nil
      if age > Self.explainMilliseconds, hurry.explained != generation.number, failover == nil {
        hurry.explained = generation.number
        note(.failoverNotHastened(generation.address, reason: reason))
      }
      return
    }
    let ready = hurry.readySince ?? now
    hurry.readySince = ready
    guard let sentinel = sentinelToTell(waited: now - ready) else { return }
    hurry.markCommanded()
    let name = name(of: generation, at: sentinel.address)
    actions.append(.failOver(at: sentinel.address, id: sentinel.id, from: name))
    note(.failoverHastened(generation.address, sentinel: sentinel.address))
    recordHastened(now)
  }

  /// The replicas that are probed while a master refuses connections.
  func hurriedReplicas(_ now: Int64) -> [NodeAddress] {
    guard hurry.refusals > 0, now - hurry.refusedSince <= 2 * Self.explainMilliseconds else {
      return []
    }
    return mayBePromoted.map(\.address)
  }

  /// Why no failover is asked for; nil: the master is certainly dead, the sentinels can replace it,
  /// and no more is lost than in any crash.
  private func whyNotHasten(_ generation: Generation, _ now: Int64) -> String? {
    let votes = self.votes
    let fresh = votes.values.filter { $0.heardAt >= hurry.refusedSince && now - $0.heardAt < 500 }
    if generation.early != nil { return "the master's own promotion is not confirmed yet" }
    if failover != nil || votes.values.contains(where: { $0.flags.contains(.failoverInProgress) }) {
      return "a failover is already in progress"
    }
    let changes = changedAt.count { now - $0 < Self.changesMilliseconds }
    if changes >= Self.changesMax {
      return "the master has changed \(changes) times in ten minutes"
    }
    if fresh.count * 2 <= knownIDs.count {
      return "only \(fresh.count) of \(knownIDs.count) sentinels responded"
    }
    if ownSentinels.contains(where: { $0.isReachable && now < $0.tiltedUntil }) {
      return "a sentinel is in TILT mode"
    }
    if fresh.count < votes.count || fresh.contains(where: { $0.master != generation.address }) {
      return "not all sentinels report this node as the master"
    }
    // A sentinel that has just lost its file would begin by an epoch that the others have passed.
    if Set(fresh.map(\.epoch)).count > 1 { return "not all sentinels have seen the last failover" }
    let patience = fresh.map(\.downAfterMilliseconds).min() ?? 0
    // The master may have been silent for long before its process ended.
    let silence = fresh.map { $0.silentMilliseconds + now - $0.heardAt }.max() ?? 0
    if fresh.contains(where: \.isMasterDown)
      || now - hurry.refusedSince + Self.aloneMilliseconds > patience
      || silence + Self.aloneSincePingMilliseconds > patience
    {
      return "down-after-milliseconds (\(patience)) is about to expire anyway"
    }
    let missing = fresh.count { $0.flags.contains(.disconnected) }
    let quorum = Self.usual(fresh.map(\.quorum)) ?? fresh.count
    if missing < quorum {
      return
        "the master is disconnected from only \(missing) of the \(quorum) sentinels needed for a quorum"
    }
    return whyNoReplicaIsFit(generation)
  }

  /// Why a replica that Sentinel may choose is not fit; nil: all are. Sentinel chooses by priority
  /// and by offsets that are up to 10 s old, so each of them must have all that the master had when
  /// it was last asked.
  private func whyNoReplicaIsFit(_ generation: Generation) -> String? {
    let master = generation.lastIdentity
    if let reason = whyMaintained(generation.address, master) { return reason }
    let unheard = hurry.refusedSince - generation.identifiedAt
    if unheard > Self.identityMilliseconds {
      return
        "the master was already silent for \(unheard) ms, so its replicas may be missing writes"
    }
    if currentReplicaLists.contains(where: { $0.unidentifiedCount > 0 }) {
      return "a replica with replica-announced no cannot be checked"
    }
    let choice = mayBePromoted
    if choice.isEmpty { return "no replica can be promoted" }
    for replica in choice {
      guard let node = nodes[replica.address], node.verdictOf >= hurry.refusedSince,
        let identity = node.identity
      else { return "replica \(replica.address) is unreachable" }
      if let reason = whyMaintained(replica.address, identity) { return reason }
      guard identity.role == "slave", !master.replicationID.isEmpty,
        identity.replicationID == master.replicationID, identity.offset >= master.offset
      else { return "replica \(replica.address) is missing writes" }
    }
    return nil
  }

  private func whyMaintained(_ address: NodeAddress, _ identity: NodeIdentity) -> String? {
    switch identity.maintenance {
    case .none: nil
    case .marked: "maintenance mode is on (\(Self.maintenanceKey) is set)"
    case .unreadable(let text): "cannot read \(Self.maintenanceKey) on \(address): \(text)"
    }
  }

  /// While a node has this key no failover is asked for: Redis is being restarted on purpose.
  public static let maintenanceKey = "holdfast:maintenance"

  /// The replicas that Sentinel would choose from: those of the best priority.
  private var mayBePromoted: [ReplicaRecord] {
    let list = replicaList
    let fit = list.of == generation?.address ? list.replicas.filter(\.isPromotable) : []
    let best = fit.map(\.priority).min()
    return fit.filter { $0.priority == best }
  }

  /// The sentinel to tell: the one with the lowest MYID. All hosts tell the same one, since two
  /// leaders may promote two nodes. A host that cannot reach it waits before it tells the next one.
  private func sentinelToTell(waited: Int64) -> (address: NodeAddress, id: String)? {
    for (passed, id) in knownIDs.sorted().enumerated() {
      guard let record = sentinels.first(where: { $0.isReachable && $0.id == id }) else { continue }
      return waited >= Int64(passed) * Self.nextSentinelMilliseconds ? (record.address, id) : nil
    }
    return nil
  }
}
