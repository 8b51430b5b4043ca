// SPDX-License-Identifier: Apache-2.0

/// What one sentinel said last of its master.
struct SentinelWord: Equatable {
  var epoch: UInt64
  var master: NodeAddress
  /// `run_id` of that master, where the sentinel knows it.
  var masterRunID: String?
  var flags: InstanceFlags
  var failoverState: String?
  var quorum: Int
  var otherSentinels: Int
  var downAfterMilliseconds: Int64
  /// For how long the master had not answered the sentinel then.
  var silentMilliseconds: Int64
  var failoverTimeoutMilliseconds: Int64
  var heardAt: Int64

  /// The sentinel takes the master for down, for itself or with a quorum.
  var isMasterDown: Bool { !flags.isDisjoint(with: [.subjectivelyDown, .objectivelyDown]) }

  /// The sentinel has no connection to the master, and may take it for down before it has tried
  /// another one: it does so once a second (`sentinel.c`, `sentinelReconnectInstance`).
  var maySoonSeeItDown: Bool {
    flags.contains(.disconnected) && silentMilliseconds + 1500 > downAfterMilliseconds
  }

  /// The leader has chosen a replica, which it does not name yet.
  var hasChosen: Bool { isReplacingMaster && failoverState != "select_slave" }

  /// The leader is about to replace the node it still names. (`wait_start` is left out: a failover
  /// that finds no votes stays there for ten seconds and then gives up.)
  var isReplacingMaster: Bool {
    guard flags.contains(.failoverInProgress) else { return false }
    switch failoverState {
    case "select_slave", "send_slaveof_noone", "wait_promotion": return true
    case .none, .some: return false
    }
  }
}

extension SentinelWord {
  /// A sentinel asks the master once a second: one that had no answer for longer sees it no more,
  /// whatever its flags say.
  private static let silentAfterMilliseconds: Int64 = 2000

  /// As operators are told it.
  var opinion: TrackerStatus.Sentinel.Opinion {
    if flags.contains(.failoverInProgress) { return .leads }
    if flags.contains(.objectivelyDown) { return .quorumDown }
    if flags.contains(.subjectivelyDown) { return .down }
    return flags.contains(.disconnected) || silentMilliseconds >= Self.silentAfterMilliseconds
      ? .silent : .up
  }
}

/// A sentinel that is watched.
struct SentinelRecord {
  let address: NodeAddress
  let isSeed: Bool
  /// When it was added, or last listed by another sentinel.
  var listedAt: Int64
  /// MYID as it said itself; stays when it becomes unreachable.
  var id: String?
  var isReachable = false
  var wasTried = false
  var isNotedLost = false
  var isNotedRefusing = false
  var isNotedFailingTLS = false
  var failure: ProbeFailure?
  var answeredAt: Int64?
  /// When it was asked last, and whether it must be asked at once.
  var polledAt: Int64 = .min / 2
  var isPollWanted = false
  /// Polls in a row that were not answered, and when the last of them was sent.
  var failures = 0
  var failedPollAt: Int64 = .min / 2
  /// A subscription stands.
  var isHeard = false
  var knowsMaster = true
  /// The next answer may be to a question from before this process stood still.
  var isAnswerOld = false
  /// The MYID at the other end of the subscription: one address may stand for several sentinels.
  var heardID: String?
  /// Until when it is in TILT, for all that is known: its clock jumped, or it slept. Meanwhile it
  /// decides nothing, and a failover that it leads stands still.
  var tiltedUntil: Int64 = .min
  /// When it began a failover last.
  var triedAt: Int64?
  /// It takes the master for objectively down; as announced or polled, whichever came last.
  var seesObjectivelyDown = false
  var word: SentinelWord?
  /// What it called the master last while it led no failover, that node's `run_id`, and the config
  /// epoch then.
  var spelling: (master: NodeAddress, runID: String, epoch: UInt64)?
  /// Who the others are, or what one is called, has changed since the lists came.
  var areListsOld = false
  /// Another sentinel has heard it at another address.
  var hasMoved = false
  /// It is silent, and since then no sentinel that knows others has listed it.
  var unlistedSince: Int64?
  /// Nil until it was asked.
  var peers: [PeerSentinel]?
  var replicas: [ReplicaRecord]?
  var replicasAt: Int64 = .min / 2
  /// Whose they are.
  var replicasMaster: NodeAddress?
  /// How many replicas it knows but does not list (`replica-announced no`).
  var unannouncedCount = 0
  /// The process that it last found at each address.
  var runIDs: [NodeAddress: RunIDReport] = [:]

  /// What it thinks of the master that it names; nil: it does not say.
  var opinion: TrackerStatus.Sentinel.Opinion? {
    guard isReachable, let word else { return nil }
    return word.heardAt < tiltedUntil ? .tilted : word.opinion
  }

  /// Why it does not say who is master; nil: it does.
  var trouble: String? {
    guard isReachable else { return failure?.reason }
    return knowsMaster ? nil : "it does not monitor a master with this name"
  }

  /// Whether polls and events are of the same sentinel, for all that is known.
  var isHeardAsPolled: Bool { heardID == nil || heardID == id }

  /// Whether another sentinel answers here and names a node that the former one did not know. Only
  /// the new one's own lists tell whether it belongs to this deployment.
  func needsLists(toJudge poll: SentinelPoll) -> Bool {
    guard poll.id != id, poll.replicas == nil, !areListsOld, let replicas, let master = poll.master
    else { return false }
    return master != replicasMaster && !replicas.contains { $0.address == master }
  }

  /// Another sentinel answers here than before: the one that did has lost its file or moved, or one
  /// address stands for several. What it did is not the new one's doing.
  mutating func becomeAnother() {
    triedAt = nil
    tiltedUntil = .min
    areListsOld = true
    isPollWanted = true
  }
}

/// A node that is probed.
struct NodeRecord {
  enum Verdict: Equatable {
    case unknown
    case identified(NodeIdentity)
    case failed(ProbeFailure)
  }

  var verdict = Verdict.unknown
  /// When the probe began that gave the verdict.
  var verdictOf: Int64 = .min
  /// The process that answered last, and the latest time at which it can have started.
  var process: (runID: String, startedBy: Int64, isNotedForeign: Bool)?
  var isProbing = false
  /// The answer that is due is to a question from before this process stood still.
  var isAnswerOld = false
  var probedAt: Int64?
  /// Probe as soon as the minimal spacing allows.
  var isWanted = false
  /// Probe at once.
  var isUrgent = false

  /// The failures that the log was told since the node last answered.
  var toldFailures: Set<ProbeFailure> = []

  var identity: NodeIdentity? {
    if case .identified(let identity) = verdict { return identity }
    return nil
  }

  /// Whether the log has not heard of this failure yet. Two that come by turns make two lines, not
  /// one for each probe.
  mutating func markTold(_ failure: ProbeFailure) -> Bool {
    toldFailures.insert(upTo: ProbeFailure.toldMax, failure)
  }
}

/// The master in use: a new one for each new pair of address and run_id.
struct Generation {
  let number: UInt64
  let address: NodeAddress
  let runID: String
  /// The epoch by which it was named; follows the sentinels upwards.
  var epoch: UInt64
  /// The node it took over from; nil for the first, and for a restart at the same address.
  let previous: NodeAddress?
  /// That node's `run_id` then.
  let previousRunID: String?
  let adoptedAt: Int64
  /// The node's replication offset then.
  let adoptedOffset: UInt64
  /// What the node said last as master of this generation.
  var lastIdentity: NodeIdentity
  /// When it was asked for that.
  var identifiedAt: Int64
  /// The former master is alive, and is no replica of this one yet.
  var isFormerMasterAwaited = false
  /// The former master is still probed: after a restart it may be no replica again.
  var isFormerMasterWatched = false
  /// Set until a majority of the sentinels names it.
  var early: UnconfirmedPromotion?
  /// The node stopped being usable, and is not used again yet.
  var isInGap = false
  /// This process stood still in the gap: any sentinel may have begun a failover unheard.
  var isUnheard = false
  /// In a gap: since when its own answer is good again.
  var regainedAt: Int64?
}

/// A failover that a sentinel gave up.
struct AbortedFailover: Equatable {
  let reason: String
  /// When that sentinel may try again.
  let retriedAt: Int64
}

/// A claim that is not followed yet.
struct Claim: Equatable {
  var address: NodeAddress
  var epoch: UInt64
}
