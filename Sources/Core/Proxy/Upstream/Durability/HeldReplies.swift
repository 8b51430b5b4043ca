// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

/// The held replies, oldest first, and the barrier that confirms their writes.
struct HeldReplies {
  /// A client's durability. Only ``HeldReplies`` changes it, because it counts these clients.
  struct Setting {
    fileprivate(set) var value = Durability.async
  }

  private(set) var items: Deque<HeldReply> = []
  private(set) var barrier = Barrier()
  private(set) var conditions = WriteConditions()
  private var lag = ReplicaLag()
  private var unasked = UnaskedReplicas()
  private(set) var gate = ReplicaGate() { didSet { conditions.lacksReplicas = gate.isClosed } }
  var memory: HeldMemory { didSet { conditions.isMemoryFull = memory.isFull } }
  private let leaseTiming: HostLossTiming?
  private let doWritesNeedLease: Bool
  private let hasSessionLease: Bool
  /// Nil if neither writes nor session reads need a lease.
  private(set) var writeLease: WriteLease? {
    didSet { if doWritesNeedLease { conditions.writeLease = writeLease?.term ?? .unlimited } }
  }
  /// Whether the current round began while the gate was closed.
  private var isProbing = false
  /// Whether the last round calls for a fresh view of the replicas.
  private(set) var isReportDue = false
  /// The fewest replicas that must have an in-sync write.
  private(set) var minReplicas: Int
  private(set) var replicatedClients = 0
  private var inSyncClients = 0
  private(set) var provisional = ProvisionalWrites()

  init(_ configuration: ProxyConfiguration) {
    memory = HeldMemory(configuration)
    // Session reads renew their lease when half of it is left.
    let ofSessions = HostLossTiming(limitMilliseconds: configuration.sessionLeaseMilliseconds / 2)
    leaseTiming = configuration.hostLoss ?? ofSessions
    doWritesNeedLease = configuration.hostLoss != nil
    writeLease = leaseTiming.map { WriteLease($0) }
    minReplicas = MasterView.initial.minReplicas(configuration.minReplicas)
    hasSessionLease = configuration.sessionLeaseMilliseconds > 0
  }

  var isEmpty: Bool { items.isEmpty }
  var needsBarrier: Bool { replicatedClients > 0 || !items.isEmpty || writeLease != nil }
  private var replication: ReplicationFacts { conditions.replication }

  mutating func follow(
    _ view: MasterView, after previous: MasterView, isStallSuspected: Bool, at now: Int64
  ) {
    conditions.follow(view)
    gate.follow(view, after: previous, minReplicas: minReplicas, at: now)
    if view.generation != previous.generation {
      (lag, unasked, conditions.isUnresponsive) = (ReplicaLag(), UnaskedReplicas(), false)
      writeLease = leaseTiming.map { WriteLease($0, isSuccessor: previous.address != nil) }
    }
    writeLease?.follow(view, at: Instant(now))
    if view.roster != previous.roster { barrier.requirementsChanged() }
    if view.areReplicasAwaited || view.isProvisional {
      conditions.following = .notYet
    } else if conditions.following == .notYet {
      conditions.following = .since(Instant(now))
    }
    // A view is serving only after the control plane has verified the master.
    if view.isServing, !isStallSuspected { conditions.isViewStale = false }
  }

  /// - Parameter configured: `durability.minReplicas`.
  mutating func requireReplicas(_ configured: Int?, _ view: MasterView) {
    minReplicas = view.minReplicas(configured)
    conditions.isAlone = minReplicas == 0 && view.listedReplicaCount == 0 && view.replicaCount == 0
  }

  /// Holds the replies to writes until a fresh view arrives.
  mutating func markViewStale() { conditions.isViewStale = true }

  /// Pauses replicated writes until the master answers a round.
  mutating func noteUnresponsiveMaster() { conditions.isUnresponsive = replicatedClients > 0 }

  mutating func append(_ reply: HeldReply) { items.append(reply) }

  mutating func extendTimeouts(by length: Milliseconds) {
    for index in items.indices {
      items[index].facts.timeout += length
      items[index].facts.failoverWait += length
    }
  }

  /// The new master has all of its predecessor's writes, so its replicas can confirm them.
  mutating func carryWritesOver(to generation: UInt64, at now: Int64) {
    for index in items.indices where items[index].facts.purpose == .write {
      (items[index].facts.generation, items[index].facts.progress) = (generation, .init())
      items[index].coverage = ReplicaCoverage()
    }
    if conditions.following != .notYet { conditions.following = .since(Instant(now)) }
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

  /// Closes the gate if an in-sync write may be about to fail, so that later ones are not sent.
  mutating func closeGateIfOverdue(at now: Instant) {
    guard !gate.isClosed else { return }
    let isOverdue = items.lazy.map(\.facts).contains { reply in
      guard reply.isInSyncWrite, !reply.progress.isOnPromotable else { return false }
      let timeout = min(reply.timeout, ReplicaGate.shortageMax)
      // After a pause of the master itself, the replicas get a few more rounds.
      let roundsMin = max(1, min(4, Int(timeout.count) / Barrier.sliceMilliseconds))
      return now >= reply.latestEnd
        || now >= conditions.end(of: timeout, for: reply)
          && reply.progress.shortRoundCount >= roundsMin
    }
    if isOverdue { gate.close() }
  }

  /// Ends a best-effort wait that has lasted too long, for that write and the next ones.
  mutating func endConnectedWaitIfOverdue(at now: Instant) {
    let oldest = items.lazy.map(\.facts).first { [conditions] in
      $0.awaitsConnected && conditions.wantedReplicas(for: $0) != nil
    }
    // The wait must not outlast the reply's own timeout, which ends with an error.
    guard let oldest, now >= oldest.arrived + min(ConnectedReplicaWait.timeout, oldest.timeout)
    else { return }
    conditions.connected.failed(confirmedCount: oldest.progress.reachedCount, at: now)
  }

  // MARK: The write lease

  /// When the oldest reply that is held for the write lease arrived. Each batch of any client's
  /// replies asks, so the replies that the write lease covers are skipped by bisection.
  private func writeLeaseAwaitedSince(at now: Instant) -> Instant? {
    guard !conditions.writeLease.covers(now) else { return nil }
    var (low, high) = (0, items.count)
    while low < high {
      let middle = (low + high) / 2
      if conditions.writeLease.covers(items[middle].facts.arrived) {
        low = middle + 1
      } else {
        high = middle
      }
    }
    return items[low...].first { conditions.awaitsWriteLease($0.facts) }?.facts.arrived
  }

  /// The shortest timeout of a reply that is held for the write lease.
  private var shortestLeaseWait: Milliseconds? {
    items.filter { conditions.awaitsWriteLease($0.facts) }.map(\.facts)
      .map { $0.isInSyncWrite ? $0.latestEnd - $0.arrived : $0.timeout }.min()
  }

  mutating func wantWriteLease(at now: Instant) { writeLease?.want(at: now) }
  mutating func wantSessionLease(at now: Instant) { writeLease?.wantForSessions(at: now) }

  mutating func shouldAskVoters(_ view: MasterView, at now: Instant) -> Bool {
    if lag.shouldAskVoters(at: now.milliseconds) { return true }
    guard writeLease?.term.isRenewalDue(at: now) == true else { return false }
    let since = writeLeaseAwaitedSince(at: now)
    return writeLease?.shouldAskVoters(awaitedSince: since, view, at: now) ?? false
  }

  // MARK: Replicas

  /// Returns the replica count for the next round, or nil if none should start now.
  ///
  /// A provisional master's replicas prove nothing: they lose its writes too if it is abandoned.
  ///
  /// - Parameter upcoming: A write that is sent ahead of the round, on the same connection.
  func wantedReplicas(_ view: MasterView, upcoming: ReplyFacts? = nil, at now: Int64) -> Int? {
    guard barrier.mayAsk(at: now) else { return nil }
    if conditions.isUnresponsive, items.isEmpty, !view.isProvisional { return 1 }
    let isAwaited = writeLeaseAwaitedSince(at: Instant(now)) != nil
    let ofWriteLease = writeLease?.wantedReplicas(isAwaited: isAwaited, view, at: Instant(now))
    guard !items.isEmpty || upcoming != nil || isProbeDue(at: now) || ofWriteLease != nil,
      !view.isProvisional
    else {
      return nil
    }
    let generation = view.generation
    var ofWrites = upcoming.flatMap(conditions.wantedReplicas)
    var ofConfirmations: Int?
    for item in items where item.facts.generation == generation {
      if let due = item.roundDue, Instant(now) < due { continue }
      guard let count = conditions.wantedReplicas(for: item.facts) else { continue }
      if item.facts.purpose != .write {
        ofConfirmations = max(ofConfirmations ?? 0, count)
      } else {
        ofWrites = max(ofWrites ?? 0, count)
      }
    }
    // A logout or `WAIT` that needs a lagging replica must not delay writes that do not.
    if let count = ofWrites ?? ofWriteLease ?? ofConfirmations { return count }
    guard isProbeDue(at: now) else { return nil }
    return gate.coverage == nil ? max(minReplicas, 1) : barrier.lastCount + 1
  }

  private func isProbeDue(at now: Int64) -> Bool { inSyncClients > 0 && gate.isProbeDue(at: now) }

  mutating func ask(
    for count: Int, upcoming: ReplyFacts?, on link: LinkID, _ view: MasterView, at now: Int64
  ) -> [[UInt8]] {
    isProbing = inSyncClients > 0 && gate.isClosed
    let identifiesReplicas =
      isProbing || upcoming?.needsIdentities(replication) == true
      || writeLease?.needsIdentities(view, at: Instant(now)) == true
      || items.contains { $0.facts.needsIdentities(replication) }
    let expectsLag =
      replication.slowCount > 0 && identifiesReplicas
      || items.contains {
        $0.facts.progress.reachedCount >= 0 && conditions.wantedReplicas(for: $0.facts) != nil
      }
    return barrier.ask(
      for: count, identifiesReplicas: identifiesReplicas, expectsLag: expectsLag, on: link, at: now)
  }

  mutating func marked(_ reply: UnsafeRawBufferPointer) { barrier.marked(reply) }

  /// Handles the barrier's last reply. Returns false if the round proved nothing.
  mutating func answered(
    _ reply: UnsafeRawBufferPointer, _ view: MasterView, at now: Int64
  ) -> Bool {
    let answer = barrier.answered(reply, at: now)?.omitting(view.staleReplicaConnections, at: now)
    conditions.isUnresponsive = false
    if answer == nil { conditions.connected.failed(confirmedCount: 0, at: Instant(now)) }
    if let (offset, replicas) = answer?.progress {
      lag.observe(offset: offset, replicas, view, at: now)
    }
    if let answer { unasked.observe(answer, askedAt: barrier.asked.milliseconds, at: now) }
    let askedAt = Instant(barrier.asked.milliseconds)
    // A shorter probation would let sessions be read from a replaced master, so only a host without
    // a session lease shortens it for held replies.
    let probation = ReplicaRenewal.probation(within: hasSessionLease ? nil : shortestLeaseWait)
    writeLease?.roundEnded(answer, askedAt: askedAt, view, probation: probation, at: Instant(now))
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
    var last: (reply: ReplyFacts, isOnPromotable: Bool, coverage: ReplicaCoverage)?
    var lacksReplica = false
    // After a full synchronization, a replica takes a second or two to begin acknowledging.
    let isAnyJoining = answer?.progress?.replicas.contains { $0.offset == 0 } ?? false
    for index in items.indices where items[index].firstRound <= barrier.round {
      var reply = items[index].facts
      reply.progress.roundCount += 1
      reply.progress.offset = reply.progress.offset ?? answer?.progress?.offset
      reply.progress.reachedCount = max(
        reply.progress.reachedCount,
        answer?.count(reaching: items[index].facts.progress.offset) ?? -1)
      if let found = answer?.progress, let offset = reply.progress.offset,
        reply.needsIdentities(replication)
      {
        // Writes of the same round share their result.
        if last?.reply.progress.offset != offset || last?.reply.purpose != reply.purpose
          || last?.reply.replicas != reply.replicas
        {
          last = judge(reply, offset, found.replicas, view).map { (reply, $0, $1) }
        }
        if let last {
          reply.progress.isOnPromotable = last.isOnPromotable
          items[index].coverage = last.coverage
        }
      }
      if reply.replicas == .inSync, !reply.progress.isOnPromotable {
        if answer == nil || items[index].coverage.holderCount < minReplicas && !isAnyJoining {
          reply.progress.shortRoundCount += 1
        }
        lacksReplica = true
      }
      items[index].facts = reply
    }
    return lacksReplica
  }

  /// Returns nil if the replicas are not known.
  private mutating func judge(
    _ reply: ReplyFacts, _ offset: UInt64, _ connected: [ConnectedReplica], _ view: MasterView
  ) -> (isOnPromotable: Bool, coverage: ReplicaCoverage)? {
    if reply.replicas == .inSync {
      guard let coverage = inSyncCoverage(of: offset, connected, view) else { return nil }
      // A revocation counts as confirmed only if a replica has it, or the master has none.
      let fewest = reply.purpose == .write ? minReplicas : min(1, replication.promotableCount)
      let isSufficient = coverage.isSufficient(minReplicas: fewest)
      // A slow replica that happens to have this write must not be awaited for the next one.
      let promptCount = max(fewest, connected.count { $0.offset ?? 0 > 0 } - replication.slowCount)
      conditions.replication.inSyncCount =
        isSufficient
        ? min(coverage.holderCount, promptCount) : min(replication.inSyncCount, connected.count)
      return (isSufficient, coverage)
    }
    guard let roster = view.roster else { return nil }
    guard reply.purpose == .confirmation || reply.replicas == .all else {
      return (roster.isOnAnyPromotable(offset, connected), ReplicaCoverage())
    }
    let coverage = roster.coverage(
      of: offset, connected, exempting: reply.purpose == .write ? .none : .down)
    return (coverage.missing.isEmpty, coverage)
  }

  private func inSyncCoverage(
    of offset: UInt64, _ connected: [ConnectedReplica], _ view: MasterView
  ) -> ReplicaCoverage? {
    var coverage = view.inSyncCoverage(of: offset, connected, earlierOffset: lag.earlierOffset)
    for address in unasked.addresses { coverage?.add(missing: address) }
    return coverage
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
  mutating func useBarrierKeys(in slots: [HashSlot], isImporting: Bool = false) {
    barrier.isImporting = isImporting
    barrier.keys = slots.map { "\(Barrier.channel):{\($0.tag)}" }
  }

  mutating func received(_ byteCount: Int, on link: LinkID) {
    barrier.received(byteCount, on: link)
  }
  mutating func connectionLost(_ link: LinkID) { barrier.abandon(on: link) }

  mutating func setDurability(_ client: Client, _ durability: Durability) {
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
