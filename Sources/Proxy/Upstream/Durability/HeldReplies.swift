// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

/// The held replies, oldest first, and the barrier that confirms their writes.
struct HeldReplies {
  /// A client's durability. Only ``HeldReplies`` changes it, because it counts these clients.
  struct Setting {
    fileprivate(set) var value = WritePolicy.async
  }

  private(set) var items: Deque<HeldReply> = []
  private var count: UInt64 = 0
  private var barrier = Barrier()
  private var replication = ReplicationFacts()
  private var lag = ReplicaLag()
  private(set) var gate = ReplicaGate()
  private(set) var writeLease: WriteLease
  /// Whether the current round began while the gate was closed.
  private var isProbing = false
  /// Whether the last round calls for a fresh view of the replicas.
  private(set) var isReportDue = false
  /// `durability.minReplicas`.
  var minReplicas: Int
  private(set) var replicatedClients = 0
  private var inSyncClients = 0
  private(set) var provisional = ProvisionalWrites()
  /// Whether new writes and the replies to writes in flight must wait.
  private(set) var isFenced = false
  /// Whether this process may have been stalled. If another master took over meanwhile, writes that
  /// this one acknowledges are lost.
  private(set) var isViewStale = false
  /// Whether the master is out of use and may have been replaced. A frozen master that wakes after
  /// its replacement acknowledges its queued writes, and then loses them.
  private(set) var isMasterUnverified = false
  /// Whether any write's reply may have to be held or recorded: under a fence, with a stale view or
  /// an unverified master, or until a sentinel has confirmed the generation.
  private var isViewUncertain = false
  /// When the replicas began to follow the master; `notYet` while a planned failover reconfigures
  /// them, or the master is provisional.
  private var replicatingMilliseconds: Int64 = .min
  private static let notYet = Int64.max / 2

  init(_ configuration: ProxyConfiguration) {
    writeLease = WriteLease(configuration.hostLoss)
    minReplicas = configuration.minReplicas
  }

  var isEmpty: Bool { items.isEmpty }
  func lastPosition(of client: ClientID) -> UInt64? {
    items.lazy.filter { $0.due.client == client }.map(\.due.position).max()
  }
  /// Whether replies are inspected individually.
  var isInspecting: Bool { isViewUncertain || replicatedClients > 0 }
  var needsBarrier: Bool { replicatedClients > 0 || !items.isEmpty || writeLease.isEnabled }

  mutating func follow(
    _ view: MasterView, after previous: MasterView, isStallSuspected: Bool, at now: Int64
  ) {
    replication.follow(view)
    gate.follow(view, after: previous, minReplicas: minReplicas, at: now)
    writeLease.follow(view, after: previous, at: now)
    if view.generation != previous.generation { lag = ReplicaLag() }
    if view.roster != previous.roster { barrier.requirementsChanged() }
    isFenced = view.isFenced
    if view.areReplicasAwaited || view.isProvisional {
      replicatingMilliseconds = Self.notYet
    } else if replicatingMilliseconds == Self.notYet {
      replicatingMilliseconds = now
    }
    // A view is serving only after the control plane has verified the master.
    if view.isServing, !isStallSuspected { isViewStale = false }
    isMasterUnverified = !view.isServing && !view.isHopeless
    isViewUncertain = isFenced || isViewStale || isMasterUnverified || view.isProvisional
  }

  /// Holds the replies to writes until a fresh view arrives.
  mutating func markViewStale() {
    isViewStale = true
    isViewUncertain = true
  }

  mutating func append(_ reply: HeldReply) {
    var item = reply
    item.number = count
    count += 1
    items.append(item)
  }

  /// The new master has all of its predecessor's writes, so its replicas can confirm them.
  mutating func carryWritesOver(to generation: UInt64, at now: Int64) {
    for index in items.indices where items[index].purpose == .write {
      (items[index].generation, items[index].progress) = (generation, HeldReply.Progress())
    }
    replicatingMilliseconds = max(replicatingMilliseconds, now)
  }

  mutating func take(where isOver: (HeldReply) -> Bool) -> [HeldReply] {
    var taken: [HeldReply] = []
    // Replies usually end oldest first, which leaves the others in place.
    while let first = items.first, isOver(first) { taken.append(items.removeFirst()) }
    guard items.contains(where: isOver) else { return taken }
    var kept: Deque<HeldReply> = []
    for item in items { if isOver(item) { taken.append(item) } else { kept.append(item) } }
    items = kept
    return taken
  }

  mutating func takeCertain(_ view: MasterView) -> [HeldReply] {
    guard !isViewStale else { return [] }
    let (generation, covered) = (view.generation, view.fence?.coveredMilliseconds)
    return take { [isMasterUnverified, replication, end = writeLease.endMilliseconds] item in
      guard item.generation == generation, item.wantedCount(replication) == nil else {
        return false
      }
      guard let covered else {
        return (item.replicas != nil || !isMasterUnverified) && !item.awaitsWriteLease(ending: end)
      }
      // The replica to be promoted has a covered write, which therefore needs no write lease.
      return item.purpose == .wait || item.arrivedMilliseconds < covered
    }
  }

  // MARK: Timeouts

  /// Returns when a hold ends.
  ///
  /// For an in-sync write, the timeout applies only to a shortage of replicas. Otherwise the write
  /// waits for a failover, or for a replica to leave the set, like any other request.
  func end(of item: HeldReply, waitMilliseconds: Int64) -> Int64 {
    item.isInSyncWrite && !gate.isClosed
      ? item.latestEnd(waitMilliseconds)
      : item.timeoutEnd(
        replicatingSince: replicatingMilliseconds, waitMilliseconds: waitMilliseconds)
  }

  /// Closes the gate if an in-sync write is about to fail, so that later ones are not sent.
  mutating func closeGateIfOverdue(waitMilliseconds: Int64, at now: Int64) {
    guard !gate.isClosed else { return }
    let isOverdue = items.contains { item in
      guard item.isInSyncWrite, !item.progress.isOnPromotable else { return false }
      let timeout = item.deadlineMilliseconds - item.arrivedMilliseconds
      let end = item.timeoutEnd(
        replicatingSince: replicatingMilliseconds, waitMilliseconds: waitMilliseconds)
      // After a pause of the master itself, the replicas get a few more rounds.
      let roundsMin = max(1, min(4, Int(timeout) / Barrier.sliceMilliseconds))
      return now >= item.latestEnd(waitMilliseconds)
        || now >= end && item.progress.shortRoundCount >= roundsMin
    }
    if isOverdue { gate.close() }
  }

  // MARK: The write lease

  func awaitsWriteLease(_ item: HeldReply) -> Bool {
    item.awaitsWriteLease(ending: writeLease.endMilliseconds)
  }

  /// When the oldest reply that is held for the write lease arrived.
  private func writeLeaseAwaitedSince(at now: Int64) -> Int64? {
    guard now >= writeLease.endMilliseconds else { return nil }
    return items.first(where: awaitsWriteLease)?.arrivedMilliseconds
  }

  mutating func wantWriteLease(at now: Int64) { writeLease.want(at: now) }

  mutating func shouldAskVoters(at now: Int64) -> Bool {
    writeLease.shouldAskVoters(awaitedSince: writeLeaseAwaitedSince(at: now), at: now)
  }

  // MARK: Replicas

  /// Returns the replica count for the next round, or nil if none should start now.
  ///
  /// A round covers only answered writes, because Redis keeps no order between connections. A
  /// provisional master's replicas prove nothing: they lose its writes too if it is abandoned.
  func wantedReplicas(_ view: MasterView, at now: Int64) -> Int? {
    guard barrier.mayAsk(at: now) else { return nil }
    let isAwaited = writeLeaseAwaitedSince(at: now) != nil
    let ofWriteLease = writeLease.wantedReplicas(isAwaited: isAwaited, at: now)
    guard !items.isEmpty || isProbeDue(at: now) || ofWriteLease != nil, !view.isProvisional else {
      return nil
    }
    let generation = view.generation
    var (ofWrites, ofConfirmations): (Int?, Int?)
    for item in items where item.generation == generation {
      guard let count = item.wantedCount(replication) else { continue }
      if item.purpose == .confirmation {
        ofConfirmations = max(ofConfirmations ?? 0, count)
      } else {
        ofWrites = max(ofWrites ?? 0, count)
      }
    }
    // A logout that waits for a stalled replica must not delay writes that need fewer replicas.
    if let count = ofWrites ?? ofWriteLease ?? ofConfirmations { return count }
    guard isProbeDue(at: now) else { return nil }
    return gate.coverage == nil ? max(minReplicas, 1) : barrier.lastCount + 1
  }

  private func isProbeDue(at now: Int64) -> Bool { inSyncClients > 0 && gate.isProbeDue(at: now) }

  mutating func ask(for count: Int, at now: Int64) -> [[UInt8]] {
    isProbing = inSyncClients > 0 && gate.isClosed
    let identifiesReplicas =
      isProbing || writeLease.needsIdentities(at: now)
      || items.contains { $0.needsIdentities(replication) }
    return barrier.ask(
      for: count, identifiesReplicas: identifiesReplicas, coveredBelow: self.count, at: now)
  }

  mutating func marked(_ reply: UnsafeRawBufferPointer) { barrier.marked(reply) }

  /// Handles the barrier's last reply. Returns false if the round proved nothing.
  mutating func answered(
    _ reply: UnsafeRawBufferPointer, _ view: MasterView, at now: Int64
  ) -> Bool {
    let answer = barrier.answered(reply, at: now)
    if let progress = answer?.progress { lag.observe(offset: progress.offset, at: now) }
    writeLease.roundEnded(answer, askedAt: barrier.asked.milliseconds, view, at: now)
    let lacksReplica = recordProgress(answer, view)
    updateGate(answer, view, at: now)
    // A round that ended early only needs to be repeated for more replicas.
    isReportDue =
      (lacksReplica || gate.isWanted(at: now)) && answer?.hasTimedOut == true
      && lag.shouldReport(at: now)
    return answer != nil
  }

  /// Applies a round to the replies that it covers. Returns whether an in-sync one still waits.
  private mutating func recordProgress(_ answer: Barrier.Answer?, _ view: MasterView) -> Bool {
    var last: HeldReply?
    var lacksReplica = false
    // After a full synchronization, a replica takes a second or two to begin acknowledging.
    let isAnyJoining = answer?.progress?.replicas.contains { $0.offset == 0 } ?? false
    for index in items.indices where items[index].number < barrier.coveredBelow {
      var progress = items[index].progress
      var isJudged = false
      progress.reachedCount = max(progress.reachedCount, answer?.count ?? -1)
      if let found = answer?.progress, items[index].needsIdentities(replication) {
        progress.offset = progress.offset ?? found.offset
        if let last, last.progress.offset == progress.offset, last.purpose == items[index].purpose,
          last.replicas == items[index].replicas
        {
          // Writes of the same round share their result.
          progress.isOnPromotable = last.progress.isOnPromotable
          progress.coverage = last.progress.coverage
        } else {
          judge(&progress, of: items[index], found.replicas, view)
          isJudged = true
        }
      }
      if items[index].replicas == .inSync, !progress.isOnPromotable {
        if answer == nil || progress.coverage.holderCount < minReplicas && !isAnyJoining {
          progress.shortRoundCount += 1
        }
        lacksReplica = true
      }
      items[index].progress = progress
      if isJudged { last = items[index] }
    }
    return lacksReplica
  }

  private mutating func judge(
    _ progress: inout HeldReply.Progress, of item: HeldReply, _ connected: [ConnectedReplica],
    _ view: MasterView
  ) {
    guard let offset = progress.offset else { return }
    if item.replicas == .inSync {
      guard let coverage = inSyncCoverage(of: offset, connected, view) else { return }
      // A revocation counts as confirmed only if a replica has it, or the master has none.
      let fewest = item.purpose == .write ? minReplicas : min(1, replication.promotableCount)
      progress.coverage = coverage
      progress.isOnPromotable = coverage.isSufficient(minReplicas: fewest)
      replication.inSyncCount =
        progress.isOnPromotable
        ? coverage.holderCount : min(replication.inSyncCount, connected.count)
    } else if let roster = view.roster, item.purpose == .confirmation || item.replicas == .all {
      progress.coverage = roster.coverage(
        of: offset, connected, exempting: item.purpose == .write ? .none : .down)
      progress.isOnPromotable = progress.coverage.missing.isEmpty
    } else {
      progress.isOnPromotable = view.roster?.isOnAnyPromotable(offset, connected) ?? false
    }
  }

  private func inSyncCoverage(
    of offset: UInt64, _ connected: [ConnectedReplica], _ view: MasterView
  ) -> ReplicaCoverage? {
    view.inSyncCoverage(of: offset, connected, earlierOffset: lag.earlierOffset)
  }

  private mutating func updateGate(_ answer: Barrier.Answer?, _ view: MasterView, at now: Int64) {
    guard gate.isClosed, isProbing else {
      guard let replicas = answer?.progress?.replicas else { return }
      if replicas.count(where: { $0.offset != nil }) < minReplicas { gate.close() }
      return
    }
    guard let found = answer?.progress,
      let coverage = inSyncCoverage(of: gate.probeOffset ?? found.offset, found.replicas, view)
    else { return gate.probeFailed(at: now) }
    gate.probed(
      offset: gate.probeOffset ?? found.offset, coverage, minReplicas: minReplicas, at: now)
  }

  /// A write waits at the closed gate, at most until this time.
  mutating func awaitGate(until time: Int64) { if inSyncClients > 0 { gate.want(until: time) } }

  /// Makes the barrier work in a cluster, with keys in these slots of the master.
  mutating func useBarrierKeys(in slots: [HashSlot]) {
    barrier.keys = slots.map { "\(Barrier.channel):{\($0.tag)}" }
  }

  mutating func barrierLost() { barrier.lost() }

  mutating func setDurability(_ client: Client, _ durability: WritePolicy) {
    replicatedClients +=
      (durability.isReplicated ? 1 : 0) - (client.durability.isReplicated ? 1 : 0)
    inSyncClients += (durability.isInSync ? 1 : 0) - (client.durability.isInSync ? 1 : 0)
    client.durabilitySetting.value = durability
  }

  // MARK: Provisional generations

  mutating func acknowledgedProvisionally(_ text: @autoclosure () -> String) {
    provisional.add(text())
  }

  /// The generation is confirmed, or abandoned. Returns the writes that it acknowledged.
  mutating func endProvisional() -> ProvisionalWrites {
    defer { provisional = ProvisionalWrites() }
    return provisional
  }
}
