// SPDX-License-Identifier: Apache-2.0

/// What is known about the sentinel at one address.
struct SentinelRecord {
  /// The maximum length of a sentinel's lists; further entries are ignored.
  private static let listMax = 64
  /// How long Sentinel stays in TILT mode after each trigger.
  private static let tiltMilliseconds: Int64 = 30_000

  let address: NodeAddress
  let isSeed: Bool
  /// When it was added, or last listed by another sentinel.
  var listedAt: Int64
  /// Since when it has been unreachable and missing from the other sentinels' lists.
  var unlistedSince: Int64?
  /// Whether another sentinel has seen it at a different address.
  var hasMoved = false
  var polledAt: Int64 = .min / 2
  /// Whether the next reply may belong to a poll from before a stall.
  var isReplyStale = false
  var isSubscribed = false
  /// The MYID at the other end of the subscription. One address may lead to several sentinels.
  var subscribedID: String?

  /// Its MYID, which is kept while it is unreachable.
  private(set) var id: String?
  private(set) var isReachable = false
  private(set) var answeredAt: Int64?
  private(set) var failure: ProbeFailure?
  /// The number of consecutive failed polls, and when the last one was sent.
  private(set) var failureCount = 0
  private(set) var failedPollAt: Int64 = .min / 2
  private var hasLoggedAuthentication = false
  private var hasLoggedTLS = false

  private(set) var knowsMaster = true
  private(set) var report: SentinelReport?
  /// Its configured quorum, which is kept while it is unreachable.
  private(set) var quorum = Int.max
  private(set) var restrictionLease = RestrictionLease()
  /// Its name for the master when it last led no failover, with the run id and epoch at that time.
  private(set) var masterName: (address: NodeAddress, runID: String, epoch: UInt64)?
  /// Until when it is in TILT mode. It decides nothing then, and a failover that it leads pauses.
  private(set) var tiltedUntil: Int64 = .min
  private(set) var failoverAttemptedAt: Int64?
  /// From the latest announcement or poll.
  private(set) var seesObjectivelyDown = false

  /// Its lists; nil until they have been fetched.
  private(set) var peers: [PeerSentinel]?
  private(set) var replicas: [ReplicaRecord]?
  private(set) var replicasAt: Int64 = .min / 2
  private(set) var replicasMaster: NodeAddress?
  private(set) var areListsStale = false
  /// How many replicas it knows but does not list (`replica-announced no`).
  private(set) var unannouncedCount = 0
  /// The process that it last found at each address, and when it read that node's `INFO`.
  private(set) var runIDs: [NodeAddress: (runID: String, observedAt: Int64)] = [:]

  init(address: NodeAddress, isSeed: Bool, listedAt: Int64) {
    (self.address, self.isSeed, self.listedAt) = (address, isSeed, listedAt)
  }

  var isVoteOnly: Bool { restrictionLease.restriction.isVoteOnly }
  var wasTried: Bool { isReachable || failure != nil }

  /// Whether the sentinel has lost its connection to a replica, but not marked that replica as
  /// down. Locks may wait for the replica, and no event reports a new connection.
  var isReconnecting: Bool {
    replicas?.contains { $0.flags.contains(.disconnected) && !$0.flags.contains(.subjectivelyDown) }
      ?? false
  }

  /// Whether polls and announcements come from the same sentinel, as far as is known.
  var isSubscribedAsPolled: Bool { subscribedID == nil || subscribedID == id }

  var opinion: TrackerStatus.Sentinel.Opinion? {
    guard isReachable, let report else { return nil }
    return report.receivedAt < tiltedUntil ? .tilted : report.opinion
  }

  /// Whether it answers, and has a working connection to the master that it reports.
  var reachesMaster: Bool {
    guard isReachable, let report else { return false }
    return report.flags.isDisjoint(with: [.subjectivelyDown, .disconnected])
      && report.opinion != .silent
  }

  /// The master's replicas that its list omits, if it has unannounced replicas.
  func unlistedReplicas(of generation: Generation?) -> [NodeAddress] {
    guard unannouncedCount > 0, let generation, let replicas else { return [] }
    return generation.lastIdentity.replicas.filter { replica in
      replica.offset != nil && !replicas.contains { $0.address == replica.address }
    }.map(\.address)
  }

  // MARK: Polls

  /// Applies a poll, or returns false and asks for another one if it cannot be trusted.
  mutating func polled(
    _ poll: SentinelPoll, isLeaderIdle: Bool, _ input: TrackerInput, _ effects: inout Effects
  ) -> Bool {
    if isReplyStale {
      isReplyStale = false
      effects.poll(address)
      return false
    }
    if needsLists(toJudge: poll) {
      report = nil
      identityChanged(&effects)
      return false
    }
    if let id, id != poll.id { identityChanged(&effects) }
    if failure != nil { effects.log(.sentinelBack(address)) }
    (id, isReachable, hasMoved, answeredAt) = (poll.id, true, false, input.now)
    (failure, failureCount, hasLoggedAuthentication, hasLoggedTLS) = (nil, 0, false, false)
    updateLists(from: poll, input.now)
    if let isTilted = poll.isTilted {
      tiltedUntil = isTilted ? max(tiltedUntil, input.now + Self.tiltMilliseconds) : .min
    }
    updateReport(from: poll, isLeaderIdle: isLeaderIdle, input, &effects)
    restrictionLease.observe(
      poll.record?.restriction ?? .lifted, askedAt: report?.askedAt ?? polledAt, now: input.now)
    if poll.replicas != nil { replicasMaster = report?.master }
    return true
  }

  /// Whether a different sentinel answers here and reports a node that the previous one did not
  /// know. Only its own lists can show whether it belongs to this deployment.
  private func needsLists(toJudge poll: SentinelPoll) -> Bool {
    guard poll.id != id, poll.replicas == nil, !areListsStale, let replicas,
      let master = poll.master
    else { return false }
    return master != replicasMaster && !replicas.contains { $0.address == master }
  }

  /// A different sentinel answers here: the previous one lost its configuration file or moved, or
  /// the address leads to several. The previous one's history does not apply to the new one.
  private mutating func identityChanged(_ effects: inout Effects) {
    (failoverAttemptedAt, tiltedUntil, areListsStale) = (nil, .min, true)
    effects.poll(address)
  }

  private mutating func updateLists(from poll: SentinelPoll, _ now: Int64) {
    if let listed = poll.peers {
      areListsStale = false
      peers = Array(listed.lazy.filter { !$0.id.isEmpty }.prefix(Self.listMax))
    }
    if let listed = poll.replicas?.prefix(Self.listMax) {
      (replicas, replicasAt) = (Array(listed), now)
      unannouncedCount = min(poll.unannouncedCount, Self.listMax)
      // A sentinel forgets all run ids when it switches masters, so earlier ones stay valid until
      // they are replaced.
      runIDs = runIDs.filter { address, _ in
        address == poll.master || listed.contains { $0.address == address }
      }
      for replica in listed {
        guard let runID = replica.runID, let age = replica.infoAgeMilliseconds else { continue }
        runIDs[replica.address] = (runID, now - age)
      }
    }
    // The leader of a failover reports the new master's address with the old master's run id.
    if let master = poll.master, let record = poll.record, record.failoverState == nil,
      let runID = record.runID, let age = record.infoAgeMilliseconds
    {
      runIDs[master] = (runID, now - age)
    }
  }

  private mutating func updateReport(
    from poll: SentinelPoll, isLeaderIdle: Bool, _ input: TrackerInput, _ effects: inout Effects
  ) {
    guard let reply = poll.record, let master = poll.master else {
      if knowsMaster { effects.log(.masterNameUnknown(sentinel: address)) }
      (knowsMaster, report) = (false, nil)
      return
    }
    (knowsMaster, quorum) = (true, reply.quorum)
    seesObjectivelyDown = reply.flags.contains(.objectivelyDown)
    let runID = reply.failoverState == nil ? reply.runID : nil
    // After a failover, the same name may refer to another process.
    if reply.failoverState == nil, masterName?.epoch != reply.configEpoch { masterName = nil }
    if let runID {
      masterName = (master, runID, reply.configEpoch)
    } else if let generation = input.generation, reply.failoverState == nil,
      master != generation.address, masterName?.address != master, report?.master != master,
      reply.configEpoch >= generation.epoch, !input.sentinels.isForeign(self)
    {
      // Learns the run id from the node itself, once for each new name.
      effects.probe(master)
    }
    // A sentinel in TILT mode makes no progress on a failover, whatever it reports.
    let isIdle = input.now < tiltedUntil || isLeaderIdle
    report = SentinelReport(
      epoch: reply.configEpoch, master: input.names.node(calledBy: self, master),
      masterRunID: runID, flags: reply.flags.subtracting(isIdle ? .failoverInProgress : []),
      failoverState: reply.failoverState, quorum: reply.quorum,
      otherSentinels: reply.otherSentinels, downAfterMilliseconds: reply.downAfterMilliseconds,
      silentMilliseconds: reply.silentMilliseconds,
      failoverTimeoutMilliseconds: reply.failoverTimeoutMilliseconds, receivedAt: input.now,
      askedAt: poll.sentMilliseconds ?? polledAt)
  }

  mutating func failed(_ failure: ProbeFailure, _ effects: inout Effects) {
    switch failure {
    case .authentication(let message):
      if !hasLoggedAuthentication {
        effects.log(.authenticationFailed(address, isSentinel: true, message: message))
      }
      hasLoggedAuthentication = true
    case .tls(let message):
      if !hasLoggedTLS { effects.log(.tlsFailed(address, isSentinel: true, message: message)) }
      hasLoggedTLS = true
    case .refused, .unreachable, .timedOut, .busy, .malformed:
      if self.failure == nil { effects.log(.sentinelLost(address, reason: failure.reason)) }
    }
    failureCount += 1
    (self.failure, failedPollAt, isReachable, report) = (failure, polledAt, false, nil)
  }

  /// Makes the next poll fetch the lists.
  mutating func expireReplicaList() { replicasAt = .min / 2 }

  /// Records that `alias`, if this sentinel reports it without a run id, is a name for `known`.
  mutating func learnName(_ alias: NodeAddress, runID: String, known: NodeAddress) {
    guard let report, report.master == alias, report.masterRunID == nil, report.failoverState == nil
    else { return }
    masterName = (alias, runID, report.epoch)
    self.report?.master = known
  }

  // MARK: Announcements

  /// Brings the last report up to date, and polls if the announcement leaves something open.
  mutating func announced(_ announcement: Announcement, _ now: Int64, _ effects: inout Effects) {
    switch announcement {
    case .tilt(let isOn):
      effects.log(.tilt(sentinel: address, isOn: isOn))
      tiltedUntil = isOn ? now + Self.tiltMilliseconds : .min
      if isOn { set(.failoverInProgress, false) }
    case .sentinelMoved, .sentinelsChanged:
      // The list of sentinels determines what a majority is.
      areListsStale = true
      effects.poll(address)
    case .subjectivelyDown(let master, let isOn):
      if isOn { effects.log(.subjectivelyDown(master, sentinel: address)) }
      set(.subjectivelyDown, isOn)
    case .objectivelyDown(let master, let isOn):
      if isOn { effects.log(.objectivelyDown(master, sentinel: address)) }
      seesObjectivelyDown = isOn
      set(.objectivelyDown, isOn)
    case .replicaHealthChanged:
      expireReplicaList()
      effects.poll(address)
    case .replicaAdded: expireReplicaList()
    case .failover(let step): announced(step.kind, now, &effects)
    case .failoverAborted(let reason):
      report?.failoverState = nil
      set(.failoverInProgress, false)
      effects.log(.failoverAborted(sentinel: address, reason: reason))
      effects.poll(address)
    case .switchedMaster, .other: effects.poll(address)
    case .handover, .progress: break
    }
  }

  private mutating func announced(
    _ step: Announcement.FailoverStep.Kind, _ now: Int64, _ effects: inout Effects
  ) {
    switch step {
    case .attempt:
      failoverAttemptedAt = now
      effects.log(.failoverStarted(sentinel: address))
    case .elected, .selected: break
    // From now on, the leader reports the promoted node.
    case .promoted: effects.poll(address)
    case .state(let name):
      // `select-slave` in an event is `select_slave` in `SENTINEL MASTER`.
      let state = String(name.map { $0 == "-" ? "_" : $0 })
      // In these two states the leader already reports the new master. The stored report still has
      // the old one, which must keep counting as about to be replaced.
      if !["reconf_slaves", "update_config"].contains(state) { report?.failoverState = state }
      set(.failoverInProgress, true)
    }
  }

  private mutating func set(_ flag: InstanceFlags, _ isOn: Bool) {
    if isOn { report?.flags.formUnion(flag) } else { report?.flags.subtract(flag) }
  }
}
