// SPDX-License-Identifier: Apache-2.0

/// Pauses writes while they could be lost: while a failover is about to replace the master, and
/// while the promotion of the master in use is stuck. A failover's fence takes precedence. A
/// ``HandoverNotice`` raises a fence too, which ends when any other fence is raised.
struct WriteFence {
  /// The steps that an event caused, for the timeline.
  struct Progress: Equatable {
    var didRaise = false
    var didSelect = false
  }

  private(set) var failover: PendingFailover?
  private(set) var promotionFence: Fence?
  private(set) var notice: (fence: Fence, expiresAt: Int64)?
  /// Why the last fence was lifted.
  private(set) var liftReason = ""
  private var raisedCount: UInt64 = 0

  private mutating func nextNumber() -> UInt64 {
    raisedCount += 1
    return raisedCount
  }

  // MARK: Sentinels

  mutating func announced(
    _ step: Announcement.FailoverStep, by leader: SentinelRecord, isForced: Bool,
    _ input: TrackerInput, _ effects: inout Effects
  ) -> Progress {
    // Unless the failover was forced, the sentinel may still lose the election.
    guard let master = step.master, step.kind != .state("wait-start"),
      step.kind != .attempt || isForced
    else { return Progress() }
    let isStart = [.attempt, .elected, .state("select-slave")].contains(step.kind)
    let didRaise = track(
      master, leader: leader.address, isForced: isForced, isStart: isStart, input, &effects)
    let didSelect =
      step.isAboutReplica && failover?.master == master
      && select(step.node, by: leader, input, &effects)
    return Progress(didRaise: didRaise, didSelect: didSelect)
  }

  mutating func handoverAnnounced(of master: NodeAddress, _ input: TrackerInput) {
    guard master == input.generation?.address, failover == nil, promotionFence == nil else {
      return
    }
    var fence =
      notice?.fence
      ?? Fence(number: nextNumber(), reason: HandoverNotice.reason, sinceMilliseconds: input.now)
    fence.holdsReplies = false
    notice = (fence, input.now + HandoverNotice.milliseconds)
  }

  mutating func expireNotice(at now: Int64) {
    guard let expiresAt = notice?.expiresAt else { return }
    if failover != nil || promotionFence != nil {
      notice = nil
    } else if now >= expiresAt {
      (notice, liftReason) = (nil, "the announced handover did not start")
    }
  }

  /// A poll may be the first news of a failover, or of its end.
  mutating func polled(
    _ sentinel: SentinelRecord, _ input: TrackerInput, _ effects: inout Effects
  ) -> Progress {
    var progress = Progress()
    guard let report = sentinel.report else { return progress }
    if let master = replacedMaster(report, input),
      !isOwnPromotion(of: master, by: sentinel.address, input)
    {
      let isForced = report.flags.isForced && !input.isGone(master)
      let isNew = failover == nil
      progress.didRaise = track(
        master, leader: sentinel.address, isForced: isForced, isStart: false, input, &effects)
      if isNew, report.master != master { failover?.wasNoticedLate = true }
      // A list from an earlier poll may describe an earlier failover.
      let list = sentinel.replicasAt == input.now ? sentinel.replicas : nil
      let promoted = list?.first { $0.flags.contains(.promoted) }?.address
      if let replica = report.master == master ? promoted : report.master {
        progress.didSelect = select(replica, by: sentinel, input, &effects)
      } else if list == nil, report.hasSelectedReplica {
        fetchListIfNeeded(of: sentinel, input, &effects)
      }
    } else if let failover, failover.leader == sentinel.address, sentinel.isSubscribedAsPolled {
      self.failover?.idleReplyCount = report.isFailingOver ? 0 : failover.idleReplyCount + 1
      if self.failover?.idleReplyCount == 1 { effects.poll(sentinel.address) }
    }
    return progress
  }

  /// Records that a sentinel leads a failover of `master`, and returns whether that raised a fence.
  ///
  /// - Parameter isStart: Whether the news precedes the selection of a replica. It is then about a
  ///   new failover, and not about the one that promoted the master in use.
  private mutating func track(
    _ master: NodeAddress, leader: NodeAddress, isForced: Bool, isStart: Bool,
    _ input: TrackerInput, _ effects: inout Effects
  ) -> Bool {
    guard let generation = input.generation else { return false }
    let rival = input.promotion.flatMap { $0.leader == leader ? nil : $0.leader }
    // While our master's promotion is unconfirmed, a second failover of the old one threatens it.
    let isSecondFailover =
      input.promotion != nil && master == generation.previous && (isStart || rival != nil)
    guard master == generation.address || isSecondFailover else { return false }
    guard var failover, failover.master == master else {
      if failover?.master == generation.address { return false }
      let rival = rival.flatMap { input.sentinels[$0] }
      failover = PendingFailover(
        fenceNumber: nextNumber(), master: master, startedAt: input.now, leader: leader,
        isForced: isForced,
        isContested: rival?.isReachable == true && rival?.report?.isFailingOver == true)
      effects.becomeUrgent()
      return true
    }
    if failover.leader != leader {
      if input.sentinels[failover.leader]?.isReachable == true, failover.idleReplyCount == 0 {
        failover.isContested = true
      }
      failover.leader = leader
      effects.poll(leader)
    } else if isStart {
      failover.selection?.leader = nil
    }
    (failover.idleReplyCount, failover.leaderGoneAt, failover.isForced) = (0, nil, isForced)
    self.failover = failover
    return false
  }

  /// Records the replica that the leader selected, and returns whether that is news.
  private mutating func select(
    _ replica: NodeAddress, by leader: SentinelRecord, _ input: TrackerInput,
    _ effects: inout Effects
  ) -> Bool {
    guard var failover, failover.leader == leader.address, failover.master != replica,
      failover.leadersSelection?.replica != replica
    else { return false }
    if failover.selected != replica {
      failover.coverage.replicaChanged()
      failover.selection = PendingFailover.Selection(replica: replica, selectedAt: input.now)
    }
    failover.selection?.leader = leader.address
    failover.selection?.selectedAt = input.now
    self.failover = failover
    fetchListIfNeeded(of: leader, input, &effects)
    effects.probe(replica, urgently: true)
    return true
  }

  private func fetchListIfNeeded(
    of leader: SentinelRecord, _ input: TrackerInput, _ effects: inout Effects
  ) {
    guard failover?.needsReplicaList(of: leader, input.sentinels) == true else { return }
    effects.poll(leader.address)
  }

  /// The master that a sentinel is replacing; nil if there is none, or it is not certain yet.
  private func replacedMaster(_ report: SentinelReport, _ input: TrackerInput) -> NodeAddress? {
    guard report.isFailingOver else { return nil }
    if report.isReplacingMaster { return report.master }
    switch report.failoverState {
    case "wait_start":
      // In a forced failover, the sentinel becomes the leader at its next tick.
      return report.flags.isForced ? report.master : nil
    case "reconf_slaves", "update_config":
      // From here on, the leader reports the promoted node with the new epoch.
      guard let generation = input.generation, report.master != generation.address,
        report.epoch > generation.epoch
      else { return nil }
      return failover?.master ?? generation.address
    case .none, .some: return nil
    }
  }

  /// Whether this is the failover that promoted the master in use, and so is no threat to it.
  private func isOwnPromotion(
    of master: NodeAddress, by leader: NodeAddress, _ input: TrackerInput
  ) -> Bool {
    input.promotion?.leader == leader && master == input.generation?.previous
      && failover?.leader != leader
  }

  // MARK: Nodes

  /// A node closed the probe connection. Outside a failover, the workers report the same.
  mutating func closed(_ address: NodeAddress, _ input: TrackerInput, _ effects: inout Effects) {
    guard input.isInFailover(address) else { return }
    // Requests are waiting for the promotion, which closes the connection once.
    let isPromotion = address == failover?.selected && failover?.selection?.hasClosed == false
    if isPromotion { failover?.selection?.hasClosed = true }
    effects.probe(address, urgently: isPromotion)
  }

  mutating func probed(_ address: NodeAddress, _ node: NodeRecord) {
    guard let failover, let identity = node.identity else { return }
    if address == failover.master {
      self.failover?.coverage.masterProbed(identity, checkedAt: node.checkedAt)
    } else if address == failover.selected {
      if identity.isMaster { self.failover?.selection?.wasPromoted = true }
      // With two leaders, the other one's replica may win and may already be promoted.
      if !failover.isContested { self.failover?.coverage.replicaProbed(identity) }
    }
  }

  // MARK: The master in use

  mutating func masterChanged(to generation: Generation) {
    failover?.coverage = ReplicationCoverage()
    notice = nil
    lift(except: generation.address, "the new master took over (generation \(generation.number))")
  }

  /// Fences an old master that is in use again while its failover is still in progress.
  mutating func resumeFailover(
    of generation: Generation, by leader: NodeAddress, _ input: TrackerInput
  ) {
    failover = PendingFailover(
      fenceNumber: nextNumber(), master: generation.address, startedAt: input.now, leader: leader,
      isForced: input.sentinels[leader]?.report?.flags.isForced ?? false, isRolledBack: true,
      selection: generation.previous.map {
        PendingFailover.Selection(
          replica: $0, leader: leader, selectedAt: input.now, wasPromoted: true)
      })
  }

  mutating func promotionConfirmed(_ master: NodeAddress) {
    lift(except: master, "the sentinels confirmed \(master)")
  }

  /// Lifts all fences, except that of a failover of `master` itself.
  private mutating func lift(except master: NodeAddress, _ reason: String) {
    if failover?.master != master { failover = nil }
    (promotionFence, liftReason) = (nil, reason)
  }

  mutating func promotionResumed() {
    if promotionFence != nil { liftReason = "the promotion is progressing again" }
    promotionFence = nil
  }

  /// Returns whether this raised a fence.
  mutating func promotionStuck(
    _ reason: String, _ input: TrackerInput, _ effects: inout Effects
  ) -> Bool {
    guard promotionFence == nil else { return false }
    promotionFence = Fence(number: nextNumber(), reason: reason, sinceMilliseconds: input.now)
    effects.becomeUrgent()
    effects.pollAll()
    if let previous = input.generation?.previous { effects.probe(previous, urgently: true) }
    return true
  }

  // MARK: Aborted failovers

  /// Lifts the fence once polls and probes show that the failover is over and the master stays. An
  /// announcement is never enough. Returns the failover that ended.
  mutating func liftIfAborted(_ input: TrackerInput) -> PendingFailover? {
    assert(promotionFence == nil || input.promotion != nil, "a fence outlived its promotion")
    guard let failover else { return nil }
    guard let generation = input.generation else {
      assertionFailure("a failover without a master")
      self.failover = nil
      return nil
    }
    let goneAt =
      isLeaderGone(failover, generation, input) ? failover.leaderGoneAt ?? input.now : nil
    self.failover?.leaderGoneAt = goneAt
    guard let goneAt, Self.areRolesRestored(failover, generation, since: goneAt, input) else {
      return nil
    }
    self.failover = nil
    let isTilted = input.now < input.sentinels[failover.leader]?.tiltedUntil ?? .min
    let end = isTilted ? "sentinel \(failover.leader) is in TILT mode" : "the failover was aborted"
    liftReason = "\(end); \(generation.address) remains the master"
    if promotionFence != nil {
      // The promotion's fence applies again, and fence numbers must not decrease.
      let number = nextNumber()
      promotionFence?.number = number
    }
    return failover
  }

  private func isLeaderGone(
    _ failover: PendingFailover, _ generation: Generation, _ input: TrackerInput
  ) -> Bool {
    let isThreatened = input.votes.contains { vote in
      vote.master == failover.master
        ? replacedMaster(vote, input) == failover.master
        : vote.epoch > generation.epoch && !input.isReplicaReportedAsMaster
    }
    if isThreatened { return false }
    if let leader = input.sentinels[failover.leader], leader.isReachable, leader.knowsMaster,
      leader.isSubscribedAsPolled
    {
      return failover.idleReplyCount >= 2
    }
    // There is no need to wait for the leader once the others have reverted its promotion.
    if let selection = failover.selection, selection.wasPromoted,
      let master = input.nodes[failover.master]?.identity, master.isMaster,
      input.nodes[selection.replica]?.identity?.isReplica(of: failover.master, master) == true
    {
      return true
    }
    return input.now - failover.startedAt >= input.configuration.leaderTimeoutMilliseconds
  }

  /// Whether the master in use has confirmed its role, and the selected node is its replica.
  private static func areRolesRestored(
    _ failover: PendingFailover, _ generation: Generation, since: Int64, _ input: TrackerInput
  ) -> Bool {
    guard let master = input.nodes.identity(of: generation.address, since: since),
      generation.isConfirmed(by: master, at: generation.address)
    else { return false }
    guard let selected = failover.selected, selected != generation.address else { return true }
    let supporters = input.votes.supporting(generation.address, since: since)
    if let replica = input.nodes.identity(of: selected, since: since) {
      // A promotion has died with its leader if every sentinel reports our master and no failover.
      if replica.isMaster {
        return supporters.count { $0.failoverState == nil } == input.electorate.count
      }
      // After an early cut-over it may replicate another node, because the old master may be dead.
      if input.promotion != nil || replica.isReplica(of: generation.address, master) { return true }
    }
    // The selected replica may never answer again, so a majority is enough after the timeout. There
    // is nothing to wait for if that replica has failed and the leader itself reports the end.
    let isOver =
      failover.idleReplyCount >= 2 && (failover.isRolledBack || input.nodes.isRefusing(selected))
    return (isOver || input.now - since >= input.configuration.leaderTimeoutMilliseconds)
      && input.nodes[selected]?.identity?.isMaster != true
      && supporters.count * 2 > input.sentinels.aliveIDs.count
  }
}
