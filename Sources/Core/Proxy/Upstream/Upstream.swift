// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Identifies one of a worker's upstreams.
package struct UpstreamID: Hashable, Sendable {
  let index: Int

  /// The first upstream, which is the only one without a cluster or a ``Routing``.
  package static let primary = UpstreamID(0)

  package init(_ index: Int) { self.index = index }
}

/// The events that an upstream reports to the session and lock components above it.
protocol UpstreamDelegate: AnyObject {
  /// The call of a session command was answered, by Redis or with an error of the daemon's.
  func sessionCallAnswered(_ client: Client, _ position: UInt64, _ reply: UnsafeRawBufferPointer)
  /// A call is not retried, because it builds on steps that the new master may lack.
  func sessionCallOutdated(_ client: Client, _ position: UInt64)
  /// A session command's wait for a replica has ended.
  func replicationConfirmed(_ client: Client, _ position: UInt64, isConfirmed: Bool)
  /// A command will not be retried.
  func commandAbandoned(_ due: DueReply)
  func masterReplaced(_ upstream: Upstream)
  /// Calls that waited for a connection or a master may be able to continue, or must fail.
  func availabilityChanged()
}

/// Behavior that belongs to one upstream. Its state lives in that upstream's links.
protocol UpstreamComponent: WorkerComponent { var upstream: Upstream { get } }

extension UpstreamComponent { var context: WorkerContext { upstream.context } }

/// One master with its replicas, and everything that a worker keeps for it. It outlives failovers.
final class Upstream: WorkerComponent {
  let id: UpstreamID
  let context: WorkerContext
  /// The worker, which owns this upstream.
  unowned(unsafe) var delegate: (any UpstreamDelegate)?

  /// The master as the control plane sees it.
  private(set) var view = MasterView.initial
  /// Whether any view has been serving. A cluster's shard has a generation before that.
  private(set) var hasServed = false
  /// False for a cluster shard without slots, which no request has to wait for.
  var ownsKeys = true
  var pool: LinkPool
  /// See ``noteStaleLinks()``.
  var awaitsKill = false
  /// Whether the remaining file descriptors are reserved, among other things for short uses.
  var lacksDescriptors = false
  /// Whether a write waits for ``HeldMemory``.
  var awaitsMemory = false
  var awaitsSessionLease = false
  /// Clients that wait for this master, for the end of its fence or for a dedicated connection.
  var waiters = WaitLists()
  var held: HeldReplies
  var groupCommit = GroupCommit()
  var stampState = Stamps.State()
  var ledger = WriteLedger()
  var attempts: [ClientID: ClientAttempts] = [:]
  var primed = PrimedState()
  var scriptLoads = ScriptLoads()
  var rejoin = RejoinCheck()
  /// When the master last rejected a command, or replaced another master.
  var unsteadyMilliseconds = Int64.min / 2
  var answers = MasterAnswers()
  var rotation = PasswordRotation()
  var meter = UpstreamMeter()
  private(set) var stall = StallDetector()

  init(id: UpstreamID, context: WorkerContext) {
    self.id = id
    self.context = context
    pool = LinkPool(upstream: id, table: context.links)
    held = HeldReplies(context.configuration)
    if context.configuration.cluster != nil {
      held.useBarrierKeys(in: [])
      stampState.keys = []
    }
  }

  var retries: Retries { Retries(upstream: self) }
  var stamps: Stamps { Stamps(upstream: self) }
  var envelopes: Envelopes { Envelopes(upstream: self) }
  var heldPops: HeldPops { HeldPops(upstream: self) }
  var errorHandler: ErrorHandler { ErrorHandler(upstream: self) }
  var scriptLoader: ScriptLoader { ScriptLoader(upstream: self) }
  var dedicatedLinks: DedicatedLinks { DedicatedLinks(upstream: self) }
  var reauthenticator: Reauthenticator { Reauthenticator(upstream: self) }
  var keysScanner: KeysScanner { KeysScanner(upstream: self) }

  var isFenced: Bool { held.conditions.isFenced }

  /// Whether it can execute commands that name no key.
  var isUsable: Bool { ownsKeys && view.isServing }

  var routedClients: [Client] { clients.all.filter { $0.upstream === self } }

  /// The last master's Redis version, or a plausible one before the first master.
  var redisVersion: String { primed.version ?? "7.0.0" }

  /// Applies the control plane's new view of the master. Returns whether anything changed.
  func follow(_ news: MasterView, nowMilliseconds: Int64) -> Bool {
    let view = stall.trusted(news)
    guard view != self.view else { return false }
    context.now = nowMilliseconds
    noteCalm()
    let isNewGeneration = view.generation != self.view.generation
    let hadMaster = self.view.address != nil
    let wasFenced = isFenced
    let isNewFailover = view.failoverNumber != self.view.failoverNumber
    // The provisional writes were never confirmed. They count for the failover so far, not for a
    // new one.
    if isNewGeneration {
      meter.lost(held.endProvisional())
      meter.forgetTrouble()
      if hadMaster { meter.awaitReplicas(nowMilliseconds: now) }
    }
    if isNewFailover, let last = meter.beginFailover(nowMilliseconds: now),
      self.view.failoverNumber > 0
    {
      context.outbox.append(.figures(self.view.failoverNumber, last))
    }
    // A cluster's switchover can begin and end with the same view.
    if view.allowsLocks, !self.view.allowsLocks || isNewFailover && isNewGeneration {
      meter.endFailover(nowMilliseconds: now)
    }
    if !view.allowsLocks { meter.noteUnrest() }
    if !view.isServing, self.view.isServing { meter.lostMaster() }
    held.requireReplicas(configuration.minReplicas, view)
    held.follow(view, after: self.view, isStallSuspected: stall.isSuspected, at: now)
    let keepsHeldWrites =
      view.generation == self.view.generation + 1 && rejoin.result == .hasAllWrites
    if keepsHeldWrites { held.carryWritesOver(to: view.generation, at: now) }
    self.view = view
    if view.isServing { hasServed = true }
    if isNewGeneration {
      pool.databases.askAgain(now: now)
      (scriptLoads, rejoin) = (ScriptLoads(), RejoinCheck())
      stampState.registries = [:]
      if hadMaster { unsteadyMilliseconds = now }
      let writesBehind = writesBehindHeld()
      for link in pool.all where link.state != .idle && link.generation != view.generation {
        closeLink(link, event: nil)
      }
      if hadMaster { pool.switched(at: now) }
      for link in pool.all {
        link.failureCount = 0
        link.connectMilliseconds = now
      }
      endHeldOfOldGenerations(writesBehind)
      delegate?.masterReplaced(self)
      if keepsHeldWrites { releaseHeld() }
    } else {
      if !view.isProvisional, view.isServing { _ = held.endProvisional() }
      followFence(was: wasFenced)
    }
    switch view.state {
    case .serving:
      makeLinks()
      resumeRequests()
    case .failoverImpossible:
      failWaiters()
      delegate?.availabilityChanged()
    case .waiting: break
    }
    return true
  }

  /// Continues the requests that no longer have a reason to wait.
  func resumeRequests() {
    resolveLostAttempts()
    wakeMasterWaiters()
    for link in pool.all {
      if link.isReady { retries.resendDue(link) } else { retries.retrySuspects(link) }
    }
    delegate?.availabilityChanged()
  }

  /// Marks a quiet period. Later effects on requests may belong to the next failover.
  private func noteCalm() {
    let isPutOff = pool.all.contains { link in
      link.deferred.commands.contains { $0.due.kind != .driverLock }
    }
    meter.noteCalm(
      isQuiet: view.allowsLocks && waiters.count(.master) == 0 && !isPutOff, nowMilliseconds: now)
  }

  /// Applies a change within the same generation, which may release held replies.
  private func followFence(was wasFenced: Bool) {
    if isFenced && !wasFenced { dedicatedLinks.endBlockingWrites() }
    releaseHeld()
    if !held.isEmpty { askReplicas() }
  }

  /// Fails all waiting requests, because failover is impossible.
  private func failWaiters() {
    for client in takeWaiters(where: { _ in true }) {
      context.noteWait(client)
      context.waiting.end(client)
    }
    for link in pool.all { retries.expire(link, all: true) }
  }

  /// - Parameter lastEvent: When this thread last ran.
  func suspectStall(since lastEvent: Int64) {
    stall.noteGap()
    // A write that was queued just before the gap may have been sent only after it.
    if context.budget.commands > 0, stall.hasWritten(shortlyBefore: lastEvent) {
      requestFreshView()
    }
  }

  func confirmStall(at time: Int64) {
    held.markViewStale()
    stall.confirm(at: time)
  }

  /// Called before a client's write is sent.
  func noteWrite(_ client: Client, isMessage: Bool = false) {
    if !isMessage { client.writesEnd = client.order.issued + 1 }
    client.writeGeneration = view.generation
    if client.durability.isReplicated { held.memory.writeSent() }
    if stall.noteWrite(at: now) { requestFreshView() }
    if held.conditions.writeLease.isRenewalDue(at: Instant(now)) { renewWriteLease(for: client) }
  }

  /// Holds the replies to writes until the control plane has published its current view.
  private func requestFreshView() {
    guard stall.suspect(isServing: view.isServing, at: now) else { return }
    held.markViewStale()
    reportStall(isRepeated: false)
  }

  /// A report can be dropped under load, so it is repeated until a view arrives.
  func repeatStallReport() { if stall.isReportOverdue(at: now) { reportStall(isRepeated: true) } }

  func reportStall(isRepeated: Bool) {
    guard let event = stall.report(isRepeated: isRepeated, at: now) else { return }
    report(LinkReport(generation: view.generation, event: event))
  }

  func report(_ report: LinkReport) {
    guard configuration.cluster != nil else { return context.outbox.append(.report(report)) }
    context.outbox.append(ClusterReport.link(shard: id.index, report))
  }

  /// Does the work that is needed only once per batch of replies. Inlining it into the worker makes
  /// the compiler copy `held`.
  @inline(never) func batchDelivered(on link: Link, byteCount: Int, isHandshake: Bool) {
    // After a handshake, the commands were only just queued. Closing the link to defer them would
    // reconnect in a loop while writes are paused.
    if link.isForWrites, !isHandshake { writeLinkReceived(byteCount, on: link) }
    if !link.isReady { retries.retrySuspects(link) }
    if link.deferred.hasDueCommand { retries.resendAfterBatch(link) }
    resumeIfMemoryIsFree()
    if !held.isEmpty { askReplicas() }
  }

  /// Reports statistics, and expires or confirms held replies.
  func tickReplies() {
    reportStatistics()
    expireHeld()
    held.memory.tick()
    resumeIfMemoryIsFree()
    askReplicas()
  }

  /// Times out, opens and reauthenticates connections.
  func tickConnections() {
    stamps.repeatLookups()
    resolveLostAttempts()
    for link in pool.all {
      checkTimeouts(link)
      stamps.maintain(on: link)
    }
    makeLinks()
    reauthenticator.reauthenticateLinks()
    dedicatedLinks.moveSubscribers()
  }

  /// Ends blocking commands that must not continue, and closes unused link groups.
  func tickCleanup() {
    if !context.drain.isActive, isFenced { dedicatedLinks.endBlockingWrites() }
    dedicatedLinks.endBlockingForNobody()
    if now - pool.groupsCheckedMilliseconds >= 60_000 { closeIdleGroups() }
  }

  var needsFrequentTicks: Bool {
    waiters.hasOthersThanForMaster || !held.isEmpty || !answers.askers.isEmpty
      || held.gate.isWanted(at: now) || awaitsMemory
      || view.isServing && pool.all.contains { $0.state != .ready || !$0.deferred.isEmpty }
  }

  /// Reports the failover's effects on requests. The host sums them over all workers.
  private func reportStatistics() {
    if meter.endTrouble(atMilliseconds: now) { context.outbox.append(.note(.masterAccepts)) }
    noteCalm()
    guard view.failoverNumber > 0, let news = meter.news() else { return }
    context.outbox.append(.figures(view.failoverNumber, news))
  }
}
