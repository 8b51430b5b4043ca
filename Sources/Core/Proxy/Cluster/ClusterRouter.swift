// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP
import Sessions

/// What the router needs from the worker's other components.
protocol ClusterRouterDelegate: AnyObject {
  /// Dispatches commands as if a lane had sent them.
  func dispatch(_ commands: UnsafeRawBufferPointer, on lane: Client)
  /// Starts one step of a session command on a lane. It ends with
  /// ``ClusterRouter/answer(_:_:on:)``.
  func start(_ step: SessionStep, of part: ClusterPart, on lane: Client)
  /// Every part of a session command's step has its reply.
  func sessionStepAnswered(_ request: ClusterRequest, of client: Client)
  func laneRemoved(_ lane: Client)
}

/// Sends the parts of requests to the shards of a cluster, and collects their replies.
///
/// Each shard is an ``Upstream``, which a client reaches through a ``Lane``. Replies are collected
/// once per event-loop iteration, so no component is reentered.
final class ClusterRouter: WorkerComponent {
  let context: WorkerContext
  let router: Router
  let planner = CommandPlanner()
  /// The worker, which owns this router.
  unowned(unsafe) var delegate: (any ClusterRouterDelegate)?

  private(set) var map = ShardMap()
  var handovers = MasterHandovers()
  var laneCount = 0
  var lanesCheckedMilliseconds = Int64.min / 2
  /// Replies that did not come through a lane's output. `lane` is nil if no shard sent the reply.
  private var answers: Deque<(part: ClusterPart, reply: [UInt8], lane: Lane?)> = []
  /// The clients that may have parked parts.
  var delayedClients: [ClientID] = []
  /// The clients that may have listeners for keyspace notifications.
  var keyspaceClients: [ClientID] = []
  /// The generation in which each shard last served.
  var servedGenerations: [Int: UInt64] = [:]
  /// When the control plane was last told that the view may be outdated.
  var staleReportMilliseconds = Int64.min / 2
  /// How many parts were examined because of redirects, so that tests can check their cost.
  var examinedPartCount = 0

  init(context: WorkerContext, router: Router) {
    self.context = context
    self.router = router
  }

  func upstream(_ shard: Int) -> Upstream { router[UpstreamID(shard)] }

  /// Returns a shard for commands that name no key, preferring the client's current one.
  func homeUpstream(of client: Client) -> Upstream {
    guard !client.upstream.isUsable else { return client.upstream }
    return router.upstreams.first(where: \.isUsable) ?? client.upstream
  }

  /// Binds a client that has no dedicated link and no unanswered command to another shard.
  func bind(_ client: Client, to upstream: Upstream) {
    if client.writeGeneration > 0 { client.joinCluster().noteLastWrite(of: client) }
    let durability = client.durability
    client.upstream.held.setDurability(client, .async)
    client.upstream = upstream
    upstream.unbindLink(of: client)
    upstream.setDurability(client, durability)
  }

  // MARK: The view

  /// Adopts a view, for which the router already has upstreams. Returns whether slots have moved.
  func updateMap(_ view: ClusterView) -> Bool {
    let revision = map.revision
    map.update(view)
    guard map.revision != revision else { return false }
    for upstream in router.upstreams {
      let owner = map.owner(upstream.id.index)
      upstream.ownsKeys = owner != nil || map.owners.isEmpty && upstream.id == .primary
      let slots = owner.map { [$0.lastSlot, $0.firstSlot] } ?? []
      upstream.stampState.keys = Set(slots).sorted(by: >).map(StampSet.init)
      if owner == nil, upstream.held.barrier.isImporting { continue }
      upstream.held.useBarrierKeys(in: slots)
    }
    return true
  }

  /// Why a part has no shard to wait for.
  func unassignedReason(_ target: ClusterTarget?) -> String {
    guard !map.owners.isEmpty, let slot = target?.slot else { return upstream(0).waitReason }
    return "no shard of the cluster owns hash slot \(slot)"
  }

  // MARK: Sending

  /// Gives a client's command its position in the reply order. It ends with
  /// ``complete(_:with:_:_:)``.
  func beginCommand(of client: Client) -> (position: UInt64, isSilent: Bool) {
    keep(0, requests: 1, for: client, client.joinCluster())
    let isSilent = context.consumeReplyMode(client)
    return (client.order.issue(), isSilent)
  }

  func complete(_ position: UInt64, with reply: [UInt8], _ client: Client, _ state: ClusterClient) {
    keep(0, requests: -1, for: client, state)
    reply.withUnsafeBytes { context.answer(client, position, $0) }
  }

  /// Begins a client's command whose parts are all sent together.
  func beginRequest(of client: Client, _ merge: ReplyMerge, partCount: Int, isWrite: Bool)
    -> ClusterRequest
  {
    let (position, isSilent) = beginCommand(of: client)
    return ClusterRequest(
      of: client.id, at: position, .client(merge, isSilent: isSilent, isWrite: isWrite),
      partCount: partCount, deadlineMilliseconds: now + configuration.waitMilliseconds)
  }

  /// Charges bytes and commands that are kept for a client. Negative counts release them.
  func keep(_ byteCount: Int, requests: Int = 0, for client: Client, _ state: ClusterClient) {
    state.keptBytes += byteCount
    state.requestCount += requests
    context.budget.keep(client, byteCount, requests: requests)
  }

  /// Sends a new part to its shard, or parks it until its slot has one.
  ///
  /// - Parameter reply: The part's reply, if it needs no shard.
  func submit(_ part: ClusterPart, of client: Client, reply: [UInt8]? = nil) {
    leaveFastPath(client)
    let state = client.joinCluster()
    state.add(part, revision: map.revision)
    let shard = map.shard(of: part.target)
    let isServing = shard.map { upstream($0).view.isServing } ?? false
    if let reply = reply ?? (isServing ? nil : part.fallback) {
      answer(part, reply, on: nil)
    } else if let shard {
      send(part, of: client, state, to: .init(shard: shard))
    } else {
      park(part, of: client, state, pauseMilliseconds: 0, reason: unassignedReason(part.target))
    }
  }

  func send(
    _ part: ClusterPart, of client: Client, _ state: ClusterClient,
    to destination: ClusterPart.Destination
  ) {
    if part.wasSent {
      context.meter.willRepeat(part.payload.commandCount)
      part.resentMilliseconds = now
    }
    (part.state, part.wasSent) = (.sent, true)
    let lane = lane(.init(destination: destination, purpose: part.lanePurpose), of: client, state)
    if !lane.client.upstream.ownsKeys, let slot = part.target.slot {
      lane.client.upstream.held.useBarrierKeys(in: [slot], isImporting: true)
    }
    switch part.payload {
    case .command(let bytes), .transaction(let bytes, _):
      lane.expect(part)
      bytes.withUnsafeBytes { delegate?.dispatch($0, on: lane.client) }
      if part.attempts > 0 { probeAhead(part, on: lane, of: client, state) }
    case .call(let call): delegate?.start(.call(call), of: part, on: lane.client)
    case .confirmation(let timeout):
      delegate?.start(.confirm(timeoutMilliseconds: timeout), of: part, on: lane.client)
    }
  }

  // MARK: Replies

  /// Queues a part's reply for ``collectReplies()``.
  func answer(_ part: ClusterPart, _ reply: [UInt8], on lane: Lane?) {
    answers.append((part, reply, lane))
    // The worker has work for as long as a client is queued.
    if let owner = clients[part.request.owner] { context.outbox.queue(owner) }
  }

  /// Handles the replies that have arrived. Returns false if there were none.
  func collectReplies() -> Bool {
    var lanes = context.outbox.takeLanes()
    guard !lanes.isEmpty || !answers.isEmpty else {
      context.outbox.reuseLanes(&lanes)
      return false
    }
    for id in lanes {
      guard let inner = clients[id], let lane = inner.lane else { continue }
      inner.isOutputQueued = false
      var output: [UInt8] = []
      swap(&output, &inner.output)
      context.budget.outputChanged(inner)
      if lane.key.purpose == .listener {
        output.withUnsafeBytes { relay($0, from: lane) }
      } else {
        output.withUnsafeBytes {
          lane.match(answerDirect($0, of: lane)) { receive($1, to: $0, on: lane) }
        }
      }
      context.outbox.recycle(&output)
      guard lane.key.purpose != .listener, let owner = clients[lane.owner] else { continue }
      // An upstream closes a client if it can no longer keep the client's commands in order.
      if inner.isClosed { context.close(owner) } else { resendParked(of: owner) }
    }
    context.outbox.reuseLanes(&lanes)
    while let (part, reply, lane) = answers.popFirst() {
      receive(reply, to: part, on: lane)
      if part.attempts > 0, let owner = clients[part.request.owner] { resendParked(of: owner) }
    }
    return true
  }

  private func receive(_ reply: [UInt8], to part: ClusterPart, on lane: Lane?) {
    guard !part.isDone, let client = clients[part.request.owner], let state = client.cluster else {
      return
    }
    guard let lane else { return finish(part, reply, of: client, state) }
    if case .probe(let script) = part.request.receiver {
      state.finish(part)
      // The script may have been answered already, so that the client waits only for this probe.
      context.reconsider(client)
      return receiveProbeReply(reply, about: script, on: lane, of: client, state)
    }
    if let redirect = Redirect(reply),
      handle(redirect, reply, to: part, on: lane, of: client, state)
    {
      return
    }
    if part.lanePurpose == .slotlessMaster, let fallback = part.fallback,
      reply.withUnsafeBytes({ ServerReply.rejection($0, isScript: false) }) == .noReplicas
    {
      return finish(part, fallback, of: client, state)
    }
    if state.redirectedCount > 0, mustRepeat(part, of: client, state) { return }
    if let run = part.request.run {
      run.noteShard(lane.client.upstream, for: part)
      if part.fallback == nil, map.isHalfOpen(part.target) { run.usedHalfOpenSlot = true }
    }
    finish(part, reply, of: client, state)
  }

  func finish(_ part: ClusterPart, _ reply: [UInt8], of client: Client, _ state: ClusterClient) {
    state.finish(part)
    let request = part.request
    var reply = part.mayHaveRun ? Self.doubting(reply) : reply
    if request.replies.count > 1, part.isOrdered {
      let bytesMax = configuration.outputBytesPerClientMax
      if request.replyBytes + reply.count > bytesMax {
        reply = .error(ErrorReply.replyTooLarge(bytesMax: bytesMax))
      }
      request.keptBytes += reply.count
      keep(reply.count, for: client, state)
    }
    guard request.record(reply, at: part.index) else { return }
    keep(-request.keptBytes, for: client, state)
    if let target = request.awaitedTarget {
      let began = request.deadlineMilliseconds - configuration.waitMilliseconds
      upstream(map.shard(of: target) ?? 0).meter.waited(
        .init(client: client.id, position: request.position), milliseconds: now - began,
        for: .master)
    }
    switch request.receiver {
    case .client(_, isSilent: true, _): complete(request.position, with: [], client, state)
    case .client(let merge, _, let isWrite):
      let merged = merge.merge(request.replies, isWrite: isWrite, client.version)
      // A failure in one slot of a split transaction is inside the reply, where nothing counts it.
      if case .transaction = merge, !ReplyMerge.isError(merged) {
        request.replies.first(where: ReplyMerge.isError)?.withUnsafeBytes {
          context.countError($0, to: client)
        }
      }
      complete(request.position, with: merged, client, state)
    case .rename(var rename, let isSilent):
      let step = rename.received(request.replies, bytesMax: configuration.requestBytesMax)
      perform(step, of: rename, for: client, at: request.position, isSilent: isSilent)
    case .call, .confirmation, .probe: delegate?.sessionStepAnswered(request, of: client)
    }
  }

  /// Replaces an error that claims that nothing was executed.
  private static func doubting(_ reply: [UInt8]) -> [UInt8] {
    let words = [ErrorWord.noMaster, .overloaded]
    return words.contains { reply.starts(with: "-\($0) ".utf8) }
      ? .error(ErrorReply.uncertain) : reply
  }
}

extension [UInt8] {
  /// An encoded error reply.
  static func error(_ text: String) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.writeError(text)
    return bytes
  }
}
