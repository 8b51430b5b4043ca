// SPDX-License-Identifier: Apache-2.0

/// Follows the master that the sentinels report, once the node itself confirms its role.
///
/// The tracker only composes state machines. Each one owns its state, reads a snapshot of the
/// others' results, and returns its effects. Every event ends with the same reconciliation steps,
/// so the outcome does not depend on the order in which facts arrive.
package struct MasterTracker: Tracker {
  /// While a node has this key, fast failover is suspended: Redis is being restarted on purpose.
  package static let maintenanceKey = "holdfast:maintenance"

  private var configuration: TrackerConfiguration
  private var sentinels: SentinelSet
  private var nodes = NodeSet()
  private var quorum = QuorumWatch()
  private var formerMaster = FormerMaster.settled
  private var election = Election()
  private var fence = WriteFence()
  private var earlyCutOver = EarlyCutOverMachine()
  private var fastFailover = FastFailover()
  private var restartWatch = RestartWatch()
  private var silentHosts = SilentHosts()
  private var speeds = NodeSpeeds()
  private var witnessHistory = WitnessHistory()
  private var repointer = ReplicaRepointer()
  private var restartedNodes = RestartedNodes()
  private var timeline = TimelineRecorder()
  private var publisher = ViewPublisher()
  private var scheduler = Scheduler()

  private var startedAt: Int64?
  /// The time and the effects of the event that is being handled.
  private var now: Int64 = 0
  private var effects = Effects()

  /// Creates a tracker that starts from the configured seeds.
  package init(configuration: TrackerConfiguration) {
    self.configuration = configuration
    sentinels = SentinelSet(seeds: configuration.seeds)
  }

  /// The last published view.
  package var view: MasterView { publisher.view }

  package var hold: MasterHold? { restartWatch.hold }

  /// A snapshot for operators.
  package var status: TrackerStatus {
    let input = input()
    return .init(input, fastFailovers: fastFailover.count, publisher: publisher)
  }

  package mutating func handle(_ event: TrackerEvent, nowMilliseconds: Int64) -> [TrackerAction] {
    now = nowMilliseconds
    defer { effects = Effects() }
    if startedAt == nil {
      startedAt = now
      effects.append(.watchSentinels(sentinels.records.map(\.address)))
    }
    switch event {
    case .sentinelPolled(let poll): polled(poll)
    case .sentinelFailed(let address, let failure): sentinels.failed(address, failure, &effects)
    case .subscribed(let address, let id): sentinels.subscribed(address, id: id, &effects)
    case .subscriptionLost(let address): sentinels.subscriptionLost(address, &effects)
    case .announced(let sentinel, let name, let payload): announced(by: sentinel, name, payload)
    case .nodeProbed(let address, let identity): probed(address, .identified(identity))
    case .nodeFailed(let address, let failure): probed(address, .failed(failure))
    case .nodeClosed(let address): fence.closed(address, input(), &effects)
    case .linkReported(let report): linkReported(report)
    case .waitChanged(let milliseconds): configuration.waitMilliseconds = milliseconds
    case .hostLoss(let event): hostLoss(event)
    case .nodeSpeeds(let speeds): self.speeds = speeds
    case .failoverAccepted(let sentinel, let sentAt):
      // This takes effect with the next event.
      repointer.failoverAccepted(by: sentinel, sentAt: sentAt)
      return effects.actions
    case .tick: break
    }
    reconcile(mayRecount: sentinels.mayChange(after: event))
    return effects.actions
  }

  private mutating func hostLoss(_ event: HostLossEvent) {
    silentHosts.handle(event, configuration.policy.hostLoss, now: now)
    if let detector = silentHosts[election.generation?.address] {
      timeline.masterSilent(since: detector.silentSince)
      if detector.isUndecided(at: now) { sentinels.expireReplicaLists(before: detector.since) }
      effects.becomeUrgent()
    }
  }

  /// Takes a snapshot. A snapshot does not see later changes, so each step takes a new one.
  private func input(_ votes: Votes? = nil) -> TrackerInput {
    TrackerInput(
      configuration: configuration, now: now, sentinels: sentinels, nodes: nodes,
      generation: election.generation, candidate: election.candidate, reset: election.reset,
      formerMaster: formerMaster, promotion: earlyCutOver.promotion, failover: fence.failover,
      promotionFence: fence.promotionFence, noticeFence: fence.notice?.fence, view: publisher.view,
      silentHosts: silentHosts,
      speeds: speeds, witnessHistory: witnessHistory,
      restart: restartWatch.restart(of: election.generation), cachedVotes: votes)
  }

  // MARK: Reconciliation

  /// The order matters: each step builds on the results of the previous ones.
  private mutating func reconcile(mayRecount: Bool) {
    if mayRecount { sentinels.updateMembership(configuration, now, &effects) }
    var votes = input().votes
    election.updateCandidates(input(votes), &effects)
    restartWatch.update(input(votes), &effects)
    if let decision = decide(input(votes)) {
      adopt(decision)
      // The name under which a node is counted depends on the master in use.
      votes = input().votes
    }
    reviewPromotion(input(votes))
    fence.expireNotice(at: now)
    if let aborted = fence.liftIfAborted(input(votes)) { earlyCutOver.aborted(aborted, input()) }
    for repointing in repointer.update(input(votes)) { effects.append(.repoint(repointing)) }
    formerMaster.update(input(votes), &effects)
    if updateFastFailover(input(votes)) { timeline.fastFailover(input(), &effects) }
    if mayRecount || quorum.isShort { quorum.update(input(votes), &effects) }
    nodes.logForeignNodes(input(votes), &effects)
    witnessHistory.update(input(votes))
    publisher.update(
      input(votes), liftReason: fence.liftReason, failoverNumber: timeline.count, &effects)
    if configuration.policy.repointsReplicas { restartedNodes.update(input(votes), &effects) }
    schedule()
    timeline.update(
      input(), gap: publisher.gap, liftReason: fence.liftReason, startedAt: startedAt ?? now,
      &effects)
  }

  /// Returns whether a failover was requested.
  private mutating func updateFastFailover(_ input: TrackerInput) -> Bool {
    let master = input.generation?.address
    silentHosts.prune(at: now) { $0 == master }
    guard var detector = silentHosts[master] else {
      if let since = fastFailover.listsNeededSince(input) {
        sentinels.expireReplicaLists(before: since)
      }
      return fastFailover.update(input, &effects)
    }
    defer { silentHosts[master] = detector }
    return fastFailover.update(&detector, input, &effects)
  }

  /// Returns the first of the ways to a new master that applies.
  private mutating func decide(_ input: TrackerInput) -> Decision? {
    election.reportedMaster(input) ?? earlyCutOver.promotedReplica(input)
      ?? rollBack(input) ?? earlyCutOver.oldMasterForReads(input)
      ?? election.restartedMaster(input, mayBeReplaced: fastFailover.mayBeUnderway(input))
  }

  private mutating func rollBack(_ input: TrackerInput) -> Decision? {
    restartWatch.forbidsRollback(of: input.generation) ? nil : earlyCutOver.rollBack(input)
  }

  private mutating func adopt(_ decision: Decision) {
    let before = input()
    publisher.clearAbort()
    guard let new = election.adopt(decision, before) else { return earlyCutOver.reported(at: now) }
    if let old = before.generation {
      if before.promotion != nil { effects.log(.generationAbandoned(old.number, old.address)) }
      if silentHosts[old.address] != nil || old.lastIdentity.hasDiskError {
        fastFailover.liveMasterReplaced(at: now)
      }
    }
    if configuration.policy.repointsReplicas, let failover = before.failover {
      repointer.failoverAccepted(by: failover.leader, sentAt: now)
    }
    timeline.switched(to: new, decision, stalledAt: publisher.stallLoggedAt, before, &effects)
    fence.masterChanged(to: new)
    if let leader = decision.pendingLeader { fence.resumeFailover(of: new, by: leader, before) }
    earlyCutOver.masterChanged(decision.promotion)
    publisher.masterChanged()
    formerMaster = .settled
    effects.log(
      .masterSwitched(
        old: before.generation?.address, new: new.address, epoch: new.epoch,
        isEarly: decision.promotion.map { $0.reportedAt == nil } ?? false, generation: new.number,
        evidence: decision.evidence))
    effects.becomeUrgent()
    if let previous = new.previous { effects.probe(previous, urgently: true) }
  }

  private mutating func reviewPromotion(_ input: TrackerInput) {
    switch earlyCutOver.review(input, &effects) {
    case nil: break
    case .confirmed(let generation):
      fence.promotionConfirmed(generation.address)
      timeline.confirmed(epoch: generation.epoch, at: now)
    case .progressing: fence.promotionResumed()
    case .stuck(let reason):
      if fence.promotionStuck(reason, input, &effects) { timeline.promotionStuck(input) }
    }
  }

  private mutating func schedule() {
    scheduler.updatePace(input(), &effects)
    for (address, urgently) in effects.probes { nodes.requestProbe(address, urgently: urgently) }
    let replicas = fastFailover.replicasToProbe(input()) + restartedNodes.suspects
    let watched = Scheduler.watchedNodes(input(), replicas)
    for address in watched where nodes[address] == nil { nodes.requestProbe(address) }
    let snapshot = input()
    for address in nodes.sortedAddresses {
      let interval = watched.contains(address) ? scheduler.probeInterval(address, snapshot) : nil
      nodes.probeIfDue(
        address, interval: interval, isForeign: snapshot.isForeign(address), now, &effects)
    }
    sentinels.markPolled(scheduler.pollDueSentinels(input(), &effects), at: now)
  }

  // MARK: Events

  private mutating func polled(_ poll: SentinelPoll) {
    let isLeaderIdle = earlyCutOver.isWaitingInVain(poll, now)
    guard let record = sentinels.polled(poll, isLeaderIdle: isLeaderIdle, input(), &effects) else {
      return
    }
    if let report = record.report {
      if report.failoverState != "wait_promotion" { earlyCutOver.leaderMovedOn(record.address) }
      if report.isFailingOver { publisher.clearAbort() }
    }
    if !sentinels.isForeign(record) {
      recordProgress(fence.polled(record, input(), &effects))
      restartedNodes.listed(poll.replicas ?? [], at: now)
    }
    election.countPoll()
    sentinels.logReplicaChanges(election.generation, &effects)
  }

  /// An announcement can fence writes and trigger polls and probes. Only their replies can change
  /// the master.
  private mutating func announced(by address: NodeAddress, _ name: String, _ payload: String) {
    let (names, master) = (input().names, election.generation?.address)
    guard let sender = sentinels.sender(at: address),
      let announcement = Announcement(
        name: name, payload: payload, masterName: configuration.masterName,
        resolve: { names.node(calledBy: sender, $0) }),
      let sentinel = sentinels.announced(announcement, by: sender.address, now, &effects)
    else { return }
    switch announcement {
    case .switchedMaster(let node):
      // Opens the connection now, so that it is ready when a poll reports the node.
      effects.probe(node, urgently: true)
    case .subjectivelyDown(let node, let isOn):
      if isOn, node == master { timeline.sawSign(at: now) }
      effects.probe(node)
    case .objectivelyDown(let node, isOn: true):
      if node == master { timeline.objectivelyDown(input(), &effects) }
      effects.probe(node)
    case .objectivelyDown(let node, isOn: false):
      // A sentinel also sends `-odown` for a dead master that it has just replaced, and when the
      // other sentinels that saw it down are gone.
      if node == master, fence.failover == nil, sentinel.report?.isMasterDown != true {
        effects.log(.masterUp(node, sentinel: sentinel.address))
      }
    case .handover(let node): fence.handoverAnnounced(of: node, input())
    case .failover(let step): announced(step, by: sentinel)
    case .failoverAborted(let reason):
      publisher.failoverAborted(reason, by: sentinel, now)
      timeline.aborted(reason, by: sentinel.address)
      repointer.failoverAborted(by: sentinel.address)
    case .tilt, .sentinelMoved, .sentinelsChanged, .replicaHealthChanged, .replicaAdded, .progress,
      .other:
      break
    }
    effects.becomeUrgent()
  }

  private mutating func announced(_ step: Announcement.FailoverStep, by leader: SentinelRecord) {
    let isForced = !leader.seesObjectivelyDown && !(step.master.map(input().isGone) ?? false)
    if step.kind == .attempt, let master = step.master, master == election.generation?.address {
      timeline.begin(isForced ? .planned : .crash, input(), &effects)
    }
    recordProgress(fence.announced(step, by: leader, isForced: isForced, input(), &effects))
    switch step.kind {
    case .attempt:
      earlyCutOver.leaderMovedOn(leader.address)
      publisher.clearAbort()
    case .state: publisher.clearAbort()
    case .elected: break
    case .selected: effects.probe(step.node, urgently: true)
    case .promoted:
      if step.node == election.generation?.address { earlyCutOver.announced() }
      effects.probe(step.node, urgently: true)
    }
  }

  private mutating func recordProgress(_ progress: WriteFence.Progress) {
    if progress.didRaise { timeline.fenced(input(), &effects) }
    if progress.didSelect { timeline.replicaSelected(at: now) }
  }

  private mutating func probed(_ address: NodeAddress, _ result: NodeRecord.Result) {
    let isFirstMaster = election.generation == nil && election.candidate?.claim.address == address
    guard let node = nodes.probed(address, result, isFirstMaster: isFirstMaster, now, &effects)
    else { return }
    fastFailover.probed(address, result, input())
    fence.probed(address, node)
    if let identity = node.identity {
      silentHosts.answered(address, askedAt: node.checkedAt, now: now)
      sentinels.learnName(address, runID: identity.runID, input().names)
      timeline.probed(address, identity, input())
      restartedNodes.probed(address, identity)
      if let generation = election.generation, generation.isConfirmed(by: identity, at: address) {
        if identity.replicaCount != generation.lastIdentity.replicaCount {
          sentinels.expireReplicaLists()
        }
        timeline.masterVerified(identity, checkedAt: node.checkedAt, input(), &effects)
      }
    }
    election.probed(address, node, now, &effects)
  }

  private mutating func linkReported(_ report: LinkReport) {
    switch report.event {
    case .stalled(let isRepeated):
      // A repeated report must not restart a verification that is in progress.
      guard !isRepeated || view.isServing else { return }
      publisher.acknowledge(at: now)
      guard let generation = election.generation else { return }
      // Everything known predates the stall, and so may the replies that are still in flight.
      nodes.stalled()
      silentHosts = SilentHosts()
      sentinels.stalled(&effects)
      publisher.stalled(at: now, &effects)
      effects.probe(generation.address, urgently: true)
      effects.becomeUrgent()
    case .wasQuiet: publisher.acknowledge(at: now)
    case .ready: break
    case .confirmationWanted: publisher.requestConfirmation(at: now, &effects)
    case .replicasWanted:
      publisher.replicasWanted(at: now)
      sentinels.refreshReplicaLists(at: now, &effects)
      // Only the master knows a replica that has just joined.
      if let master = view.address { effects.probe(master) }
      for replica in input().awaitedReplicas { effects.probe(replica) }
    case .closed, .connectFailed, .timedOut, .readOnly, .notMaster, .loading, .busy, .runIDChanged,
      .authenticationFailed, .tlsFailed:
      guard let generation = election.generation, report.generation == generation.number else {
        return
      }
      // The master is suspect, but stays in use unless a probe confirms the problem.
      timeline.sawSign(at: now)
      effects.probe(generation.address)
      effects.becomeUrgent()
    }
  }
}
