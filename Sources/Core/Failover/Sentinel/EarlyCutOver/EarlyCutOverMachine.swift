// SPDX-License-Identifier: Apache-2.0

/// A promotion that no majority of the sentinels reports yet. It can still be lost, because a
/// failover dies with its leader (`sentinel.c`, `sentinelRefreshInstanceInfo`).
struct UnconfirmedPromotion: Equatable {
  /// The sentinel that promoted the node, or was the first to report it.
  let leader: NodeAddress
  let leaderID: String?
  /// The number of sentinels that were alive at the cut-over.
  let voterCount: Int
  /// When a sentinel first reported the node with a new epoch.
  var reportedAt: Int64?
  /// Whether the leader announced the promotion. It writes the new epoch to disk before that.
  var isAnnounced = false

  /// Whether a sentinel has the new epoch, so that the promotion wins if that sentinel comes back.
  var canReturn: Bool { reportedAt != nil || isAnnounced }
}

/// Switches to a promoted replica before a majority reports it, then follows that promotion until
/// it is confirmed or has to be rolled back.
struct EarlyCutOverMachine {
  enum Verdict {
    case confirmed(Generation)
    case progressing
    /// No sentinel backs the promotion, so writes must wait.
    case stuck(reason: String)
  }

  private struct AbandonedPromotion {
    let address: NodeAddress
    /// The process that was used as the master; empty if the cut-over never happened.
    let runID: String
    let leader: NodeAddress
    let abandonedAt: Int64
  }

  /// A leader that stalls for longer than this wakes up in TILT mode and does nothing for 30 s. By
  /// then the others have reverted its promotion (`sentinel.c`, `sentinelCheckTiltCondition`).
  private static let stalledLeaderMilliseconds: Int64 = 2500
  /// The part of the requests' wait time that is reserved for a rollback.
  private static let rollbackMilliseconds: Int64 = 2000
  /// A leader with a shorter `failover-timeout` may abort its own promotion.
  private static let failoverTimeoutMillisecondsMin: Int64 = 1000
  /// Sentinels exchange their configuration every 2 s (`sentinel_publish_period`).
  private static let gossipMilliseconds: Int64 = 3000
  /// Sentinels check roles every 10 s, and revert an unexpected promotion once it is 8 s old.
  private static let revertedMilliseconds: Int64 = 20_000
  /// A leader checks the promoted node every second. If it has not seen the promotion for this
  /// long, the node is silent to the leader too.
  private static let unseenMilliseconds: Int64 = 2500
  private static let abandonedMax = 8

  /// The promotion of the master in use, until it is confirmed.
  private(set) var promotion: UnconfirmedPromotion?
  /// Failed promotions, oldest first. They do not cause another early cut-over.
  private var abandoned: [AbandonedPromotion] = []

  mutating func masterChanged(_ promotion: UnconfirmedPromotion?) { self.promotion = promotion }

  /// The leader announced the promotion of the master in use.
  mutating func announced() { promotion?.isAnnounced = true }

  /// A sentinel reported the master in use with a new epoch.
  mutating func reported(at now: Int64) {
    if promotion?.reportedAt == nil { promotion?.reportedAt = now }
  }

  /// The sentinel no longer waits for an abandoned promotion, so its next failover is a new one.
  mutating func leaderMovedOn(_ leader: NodeAddress) { abandoned.removeAll { $0.leader == leader } }

  /// Remembers the replica of an aborted failover, which a stalled leader may report for minutes.
  mutating func aborted(_ failover: PendingFailover, _ input: TrackerInput) {
    guard let selected = failover.selected, selected != input.generation?.address else { return }
    abandon(selected, runID: "", leader: failover.leader, input.now)
  }

  private mutating func abandon(
    _ address: NodeAddress, runID: String, leader: NodeAddress, _ now: Int64
  ) {
    abandoned.append(
      AbandonedPromotion(address: address, runID: runID, leader: leader, abandonedAt: now))
    if abandoned.count > Self.abandonedMax { abandoned.removeFirst() }
  }

  /// Whether the sentinel still waits for a promotion that the others reverted long ago. A stalled
  /// leader does so until its `failover-timeout` expires, and is no threat to the master.
  func isWaitingInVain(_ poll: SentinelPoll, _ now: Int64) -> Bool {
    poll.record?.failoverState == "wait_promotion"
      && abandoned.contains {
        $0.leader == poll.address && now - $0.abandonedAt > Self.revertedMilliseconds
      }
  }

  // MARK: Cut-over

  /// The replica that the leader selected, as soon as it reports the master role. This never
  /// switches between rival promotions, because the first one may still win.
  func promotedReplica(_ input: TrackerInput) -> Decision? {
    guard let generation = input.generation, let failover = input.failover, !failover.isContested,
      failover.idleReplyCount < 2, promotion == nil || failover.master == generation.address,
      input.configuration.policy.earlyCutOver.follows(isForced: failover.isForced),
      let selection = failover.leadersSelection, selection.replica != generation.address,
      input.sentinels.listsReplica(selection.replica),
      let leader = input.sentinels[failover.leader], leader.id != nil,
      leader.report?.failoverTimeoutMilliseconds ?? .max >= Self.failoverTimeoutMillisecondsMin,
      // A coordinated failover closes all connections again when its leader reports the new master.
      leader.report?.flags.contains(.coordinatedFailover) != true,
      let identity = input.verifiedMaster(selection.replica, since: selection.selectedAt),
      !abandoned.contains(where: {
        $0.address == selection.replica && $0.runID == identity.runID && $0.leader == leader.address
      }),
      input.votes.allSatisfy({ $0.epoch <= generation.epoch || $0.master == selection.replica })
    else { return nil }
    return Decision(
      claim: Claim(address: selection.replica, epoch: generation.epoch), identity: identity,
      evidence: "selected by sentinel \(leader.address) and verified with ROLE, not yet announced",
      promotion: UnconfirmedPromotion(
        leader: leader.address, leaderID: leader.id, voterCount: input.sentinels.aliveIDs.count))
  }

  // MARK: Confirmation

  /// Judges the unconfirmed promotion; returns nil if there is none.
  mutating func review(_ input: TrackerInput, _ effects: inout Effects) -> Verdict? {
    guard let promotion else { return nil }
    guard let generation = input.generation else {
      assertionFailure("a promotion without a master")
      return nil
    }
    let oldMaster = generation.previous.flatMap {
      input.nodes.identity(of: $0, since: generation.adoptedAt)
    }
    if let reportedAt = promotion.reportedAt {
      // The sentinels that do not answer may be unreachable, or gone for good.
      let isUncontradicted =
        !input.votes.isEmpty && input.votes.allSatisfy { $0.master == generation.address }
        && input.now - reportedAt >= Self.gossipMilliseconds
      if input.isCertain(generation.claim, voterCount: promotion.voterCount) || isUncontradicted
        || Self.isDemoted(oldMaster, by: generation, input)
      {
        self.promotion = nil
        effects.log(.generationConfirmed(generation.number, epoch: generation.epoch))
        return .confirmed(generation)
      }
    }
    // Once the old master replicates the promoted node, there is nothing to roll back to.
    guard oldMaster?.isReplica(of: generation.address, generation.lastIdentity) != true,
      let reason = Self.whyStuck(promotion, generation, input)
    else { return .progressing }
    return .stuck(
      reason: "no majority has confirmed the promotion of \(generation.address): \(reason)")
  }

  /// A replica of a third node does not count, because another leader has promoted that node.
  private static func isDemoted(
    _ oldMaster: NodeIdentity?, by generation: Generation, _ input: TrackerInput
  ) -> Bool {
    guard let oldMaster, oldMaster.role == "slave" else { return false }
    guard let master = oldMaster.master, master != generation.address else { return true }
    return !input.sentinels.listsReplica(master)
  }

  private static func whyStuck(
    _ promotion: UnconfirmedPromotion, _ generation: Generation, _ input: TrackerInput
  ) -> String? {
    if promotion.reportedAt != nil {
      let isReported = input.votes.contains {
        $0.master == generation.address && $0.epoch >= generation.epoch
      }
      if !isReported { return "the sentinel that announced it is unreachable" }
    } else {
      guard let leader = input.sentinels[promotion.leader], leader.isReachable else {
        return "sentinel \(promotion.leader), which led the failover, is unreachable"
      }
      if let report = leader.report, report.receivedAt > generation.adoptedAt,
        report.master != generation.address, !report.isFailingOver
      {
        return "sentinel \(promotion.leader) no longer leads the failover"
      }
    }
    // The leader's report does not extend the limit: if it never reaches the others, all writes
    // since the promotion are lost. The next check may be a whole tick away.
    let age = input.now + PollPace.busyTickMilliseconds - generation.adoptedAt
    return age <= input.configuration.provisionalMilliseconds ? nil : "the confirmation timed out"
  }

  // MARK: Rollback

  /// The old master, if the promotion has failed: a majority still reports the old master, it
  /// confirms its role, and no failover is in progress. Writes to the promoted node are lost.
  mutating func rollBack(_ input: TrackerInput) -> Decision? {
    guard let promotion, let generation = input.generation, let old = generation.previous,
      let since = input.promotionFence?.sinceMilliseconds, !input.votes.isAnyFailingOver,
      let identity = input.verifiedMaster(old, since: since)
    else { return nil }
    let supporters = input.votes.supporting(old, since: since)
    let known = input.electorate
    // Some sites have dead sentinels that were never forgotten, so only live ones count in the end.
    let isOverdue = input.now - since >= input.configuration.leaderTimeoutMilliseconds
    // If all remaining sentinels report the old master, the new epoch was lost with the leader's
    // configuration file.
    let isEpochLost =
      supporters.count == known.count && !(promotion.leaderID.map(known.contains) ?? false)
    // A quorum that marks the old master as down, as after a restart, may be about to replace it.
    let isUp =
      !supporters.contains { $0.flags.contains(.objectivelyDown) }
      && supporters.count(where: \.isMasterDown) < max(1, supporters.median(\.quorum) ?? 1)
    let isReverted = input.nodes[generation.address]?.identity?.isReplica(of: old, identity) == true
    let isFailed =
      (!promotion.canReturn || isEpochLost) && Self.isLost(promotion.leader, since: since, input)
    guard supporters.count * 2 > (isOverdue ? input.sentinels.aliveIDs : known).count,
      isReverted || isUp && isFailed
    else { return nil }
    abandon(generation.address, runID: generation.runID, leader: promotion.leader, input.now)
    return Decision(
      claim: Claim(address: old, epoch: supporters.map(\.epoch).max() ?? 0), identity: identity,
      evidence:
        "still reported by \(supporters.count) of \(known.count) sentinels and verified with ROLE; "
        + "the promotion of \(generation.address) was not completed")
  }

  /// The old master, for reads only, if the promoted node has failed before its leader saw the
  /// promotion. The leader waits for that node until `failover-timeout` and completes the promotion
  /// if it comes back, so writes must stay fenced and the promotion is not abandoned.
  func oldMasterForReads(_ input: TrackerInput) -> Decision? {
    guard let promotion, !promotion.canReturn, input.failover == nil,
      let generation = input.generation, let old = generation.previous,
      case .failed(let failure) = input.nodes.result(of: generation.address),
      let since = input.promotionFence?.sinceMilliseconds,
      let identity = input.verifiedMaster(old, since: since),
      identity.runID == generation.previousRunID,
      let leader = input.sentinels[promotion.leader], leader.isReachable,
      let report = leader.report, report.isReplacingMaster,
      report.receivedAt >= since + (failure == .refused ? 0 : Self.unseenMilliseconds),
      input.votes.allSatisfy({ $0.master == old && !$0.isMasterDown })
    else { return nil }
    let supporters = input.votes.supporting(old, since: since)
    guard supporters.count * 2 > input.sentinels.aliveIDs.count else { return nil }
    return Decision(
      claim: Claim(address: old, epoch: supporters.map(\.epoch).max() ?? 0), identity: identity,
      evidence: "still reported by the sentinels and verified with ROLE; "
        + "\(generation.address) failed after its promotion (\(failure.reason))",
      pendingLeader: leader.address)
  }

  /// Whether the leader cannot complete the promotion: it died, aborted, or stalled for too long.
  private static func isLost(_ leader: NodeAddress, since: Int64, _ input: TrackerInput) -> Bool {
    guard let leader = input.sentinels[leader], leader.failure != .refused else { return true }
    if leader.isReachable {
      return leader.report.map { $0.receivedAt >= since && !$0.isFailingOver } ?? false
    }
    // A leader writes the new epoch to disk before announcing it. If it stalls there, it completes
    // the promotion when it wakes up, even in TILT mode. So writes wait for it as long as they can.
    return input.now - max(leader.answeredAt ?? .min, since) >= stalledLeaderMilliseconds
      && input.now - since >= input.configuration.waitMilliseconds - rollbackMilliseconds
  }
}
