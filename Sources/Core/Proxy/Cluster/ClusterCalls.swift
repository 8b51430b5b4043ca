// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// Sends the steps of session commands to the shards that have their keys.
///
/// A command waits only for the shards of its own session and user. Statistics are skipped while
/// their shard is down, and the global epoch is then taken from the last read.
final class ClusterCalls: WorkerComponent {
  let cluster: ClusterRouter
  /// The last reply to a read of the global epoch.
  ///
  /// An outdated epoch cannot undo a completed `SESSION.LOGOUTALL *`, because that command replaces
  /// every session with a tombstone before it replies. Steps for which an outdated epoch is unsafe
  /// set `RedisCall.needsCurrentEpoch`.
  private var globalEpoch: [UInt8]?
  /// When the global epoch was last requested; nil until a session command has needed it.
  private var epochRequestMilliseconds: Int64?
  private static let epochRefreshMilliseconds: Int64 = 2_000
  /// How long the epoch's shard may owe a reply before the cached epoch is used. The control plane
  /// needs seconds to notice a frozen master.
  private static let epochSilenceMilliseconds: Int64 = 150
  /// For how many ticks in a row that shard has been silent, up to 2. One is not enough, because
  /// this thread may have been stalled with the reply in its socket.
  private var silentTickCount = 0
  private var isEpochShardSilent: Bool { silentTickCount == 2 }

  init(_ cluster: ClusterRouter) { self.cluster = cluster }

  var context: WorkerContext { cluster.context }

  private struct Planned {
    let target: ClusterTarget
    let call: RedisCall
    var fallback: [UInt8]?
    var readsGlobalEpoch = false
    /// The reply, if no shard is asked.
    var reply: [UInt8]?
  }

  /// A step gets at least this long, however long the earlier steps of its command have waited.
  private static let stepMillisecondsMin: Int64 = 1_000

  // MARK: Calls

  func send(
    _ call: RedisCall, of run: SessionRun, _ client: Client, _ position: UInt64, _ keys: SessionKeys
  ) {
    var planned: [Planned] = []
    var merges: [(merge: ReplyMerge, partCount: Int)] = []
    for single in call.separated {
      let (parts, merge) = plan(single, of: run, client, keys)
      planned += parts
      merges.append((merge, parts.count))
    }
    run.leadReplies = 0
    run.stepCount += 1
    let request = request(.call(run, merges), of: run, client, position, partCount: planned.count)
    // A lane charges a call only while it is in flight, not while its shard is down.
    for one in planned { request.keptBytes += one.call.byteCount }
    cluster.keep(request.keptBytes, for: client, client.joinCluster())
    for (index, one) in planned.enumerated() {
      let part = ClusterPart(request, index: index, one.target, .call(one.call))
      part.fallback = one.fallback
      part.readsGlobalEpoch = one.readsGlobalEpoch
      cluster.submit(part, of: client, reply: one.reply ?? refusal(of: one, in: run))
    }
  }

  /// A retry does not wait for a shard that is down. Few retries run at a time, so waiting would
  /// delay those for other shards. A scan does wait, because starting over would cost more.
  private func refusal(of planned: Planned, in run: SessionRun) -> [UInt8]? {
    guard case .end = run.purpose, !run.isKeyspaceScan, planned.fallback == nil,
      let shard = cluster.map.shard(of: planned.target), !cluster.upstream(shard).view.isServing
    else { return nil }
    return .error(ErrorReply.noMaster(cluster.upstream(shard).waitReason))
  }

  private func request(
    _ receiver: ClusterRequest.Receiver, of run: SessionRun, _ client: Client, _ position: UInt64,
    partCount: Int
  ) -> ClusterRequest {
    let wait = configuration.waitMilliseconds
    let deadline = run.deadlineMilliseconds ?? now + wait
    run.deadlineMilliseconds = deadline
    return ClusterRequest(
      of: client.id, at: position, receiver, partCount: partCount,
      deadlineMilliseconds: max(deadline, now + min(wait, Self.stepMillisecondsMin)))
  }

  private func plan(_ call: RedisCall, of run: SessionRun, _ client: Client, _ keys: SessionKeys)
    -> ([Planned], ReplyMerge)
  {
    var home: ClusterTarget { .shard(cluster.homeUpstream(of: client).id.index) }
    switch call.target {
    case .key(let key): return ([plan(call, key: key, of: run, keys)], .first)
    case .keys(let names):
      // Each key has its own role, even if two share a slot.
      let parts = names.map { name in
        var read: [UInt8] = []
        read.writeCommand([Array("MGET".utf8), name])
        return plan(call.replacing(request: read), key: name, of: run, keys)
      }
      return (parts, .values(partOfKey: Array(names.indices)))
    case .usedShards:
      let shards = run.isKeyspaceScan ? cluster.map.owners.map(\.shard) : run.shards.keys.sorted()
      let parts = shards.map { plan(call, at: .shard($0), of: run, keys) }
      if !parts.isEmpty { return (parts, .text) }
    case .scan(let cursor, let options):
      var error = ErrorReply.noMaster(cluster.unassignedReason(nil))
      switch cluster.planner.scan(from: cursor, options, cluster.map, tagsProcess: false) {
      case .plan(let plan):
        let parts = plan.parts.map {
          Planned(
            target: $0.target, call: call.replacing(request: $0.command), fallback: $0.fallback)
        }
        return (parts, plan.merge)
      case .refused(let text): error = text
      case .anyShard, .noShards, .rename: break
      }
      return ([Planned(target: home, call: call, reply: .error(error))], .first)
    case .anyShard, .pipeline: break
    }
    return ([plan(call, at: home, of: run, keys)], .first)
  }

  private func plan(_ call: RedisCall, key: [UInt8], of run: SessionRun, _ keys: SessionKeys)
    -> Planned
  {
    plan(call, at: .slot(HashSlot(key: key)), key: key, of: run, keys)
  }

  private func plan(
    _ call: RedisCall, at target: ClusterTarget, key: [UInt8]? = nil, of run: SessionRun,
    _ keys: SessionKeys
  ) -> Planned {
    var planned = Planned(target: target, call: call)
    // A key that seems to be gone may be hidden, and only its index entry lets a logout find it.
    if run.usedHalfOpenSlot || run.revocation?.isRestored == true, call.removesIndexEntries {
      planned.reply = Array("*1\r\n$2\r\nOK\r\n".utf8)
    }
    switch keys.role(of: call, key: key) {
    case .required: break
    case .optional: planned.fallback = Array("$-1\r\n".utf8)
    case .statistics:
      planned.fallback = .error(ErrorReply.noMaster("the shard with the statistics is unavailable"))
    case .globalEpochRead:
      planned.readsGlobalEpoch = true
      // A scan revokes sessions by the epoch, so it needs the real one.
      if !run.isKeyspaceScan, !call.needsCurrentEpoch { planned.fallback = globalEpoch }
      // The regular refresh still asks, because only one connection may be stuck.
      if isEpochShardSilent, run.operation != nil { planned.reply = planned.fallback }
      if planned.reply == nil { epochRequestMilliseconds = now }
    }
    return planned
  }

  /// Returns a read of the global epoch if none was sent lately. Otherwise an idle worker could
  /// meet an outage with an old epoch, and reject the sessions of the current one.
  func epochRefresh(_ keys: SessionKeys) -> RedisCall? {
    guard let last = epochRequestMilliseconds, now - last >= Self.epochRefreshMilliseconds else {
      return nil
    }
    return .reading(globalEpochOf: keys)
  }

  /// Switches to the cached epoch while its shard is silent, and back. Call at every tick.
  func watchEpochShard(_ keys: SessionKeys) {
    guard globalEpoch != nil,
      let shard = cluster.map.shard(of: .slot(HashSlot(key: keys.globalEpoch)))
    else { return }
    let isSilent = cluster.upstream(shard).pool.all.contains { link in
      link.isShared && link.isReady && !link.queue.isEmpty
        && now - link.progressMilliseconds >= Self.epochSilenceMilliseconds
    }
    let wasSilent = isEpochShardSilent
    silentTickCount = isSilent ? min(2, silentTickCount + 1) : 0
    if isEpochShardSilent, !wasSilent { cluster.useFallbacks(also: \.readsGlobalEpoch) }
  }

  /// Remembers the global epoch if this part has read it.
  func noteReply(_ reply: [UInt8], to part: ClusterPart) {
    if part.readsGlobalEpoch, reply.first == UInt8(ascii: "*") { globalEpoch = reply }
  }

  /// Returns the reply to each request of a call, in order.
  func replies(to request: ClusterRequest, _ merges: [(merge: ReplyMerge, partCount: Int)])
    -> [[UInt8]]
  {
    var rest = request.replies[...]
    return merges.map { merge, count in
      defer { rest = rest.dropFirst(count) }
      return merge.merge(Array(rest.prefix(count)), isWrite: false, .two)
    }
  }

  // MARK: Confirmations

  /// Waits for a replica of every shard that the command has written to or, with `coversReads`,
  /// used at all.
  func confirm(
    _ run: SessionRun, _ client: Client, _ position: UInt64, timeoutMilliseconds: Int64,
    coversReads: Bool
  ) {
    if run.confirmsAllShards {
      for owner in cluster.map.owners where run.shards[owner.shard] == nil {
        run.shards[owner.shard] = .init(generation: cluster.upstream(owner.shard).view.generation)
      }
    }
    // A key in a half-open slot may be alive on the importing master, where no command finds it.
    let coversAllSlots = run.confirmsAllShards || run.isKeyspaceScan
    if coversAllSlots, !cluster.map.view.halfOpenSlots.isEmpty { run.usedHalfOpenSlot = true }
    let isUnconfirmable = run.isOutdated || run.usedHalfOpenSlot
    let unconfirmedSteps = coversReads ? run.unconfirmedSteps : run.unconfirmedWriteSteps
    let covered = run.shards.filter { coversReads || unconfirmedSteps[$0.key] != nil }
    let shards = isUnconfirmable ? [] : covered.sorted { $0.key < $1.key }
    let request = request(
      .confirmation(run), of: run, client, position, partCount: max(1, shards.count))
    let payload = ClusterPart.Payload.confirmation(timeoutMilliseconds: timeoutMilliseconds)
    guard !shards.isEmpty else {
      let part = ClusterPart(request, index: 0, .shard(0), payload)
      return cluster.submit(part, of: client, reply: Self.confirmation(!isUnconfirmable))
    }
    for (index, (shard, use)) in shards.enumerated() {
      let part = ClusterPart(request, index: index, .shard(shard), payload)
      part.fallback = Self.confirmation(false)
      let isSameMaster = cluster.upstream(shard).view.generation == use.generation
      // The parts of one step can use different connections, so the replicas' confirmation of one
      // part does not cover another.
      let isKnown = !isSameMaster || use.replicatedStep > unconfirmedSteps[shard] ?? 0
      cluster.submit(part, of: client, reply: isKnown ? Self.confirmation(isSameMaster) : nil)
    }
  }

  static func confirmation(_ isConfirmed: Bool) -> [UInt8] {
    Array((isConfirmed ? ":1\r\n" : ":0\r\n").utf8)
  }
}

extension SessionRun {
  /// No master has this generation.
  private static let lostGeneration: UInt64 = 0

  /// Whether its confirmation stands for revocations on any shard, as that of a probe does.
  fileprivate var confirmsAllShards: Bool {
    if case .end(let attempt) = purpose, attempt.isProbe { return true }
    return operation?.confirmsEarlierRevocations ?? false
  }

  /// Whether the current masters have executed all its writes, so that only replicas lack them.
  var isAppliedOnShards: Bool {
    if case .confirmation = wait { !hasLostMaster && !usedHalfOpenSlot } else { false }
  }

  /// Records that a shard has answered one of the command's calls.
  func noteShard(_ upstream: Upstream, for part: ClusterPart) {
    guard case .call(let call) = part.payload else { return }
    let shard = upstream.id.index
    func noteUnconfirmed() {
      unconfirmedSteps[shard] = stepCount
      if call.isWrite { unconfirmedWriteSteps[shard] = stepCount }
    }
    if part.fallback != nil, call.needsConfirmation, !part.isReplicated { noteUnconfirmed() }
    guard part.fallback == nil, shards[shard]?.generation != Self.lostGeneration else { return }
    if part.readsGlobalEpoch {
      // A session that does not match this epoch gets no tombstone, so only the epoch revokes it.
      // A regeneration reads the epoch for a live session.
      let isRegeneration = operation?.command.kind == SessionCommand.Kind.regenerate
      guard call.needsCurrentEpoch, !isRegeneration else { return }
    }
    if !part.isReplicated { noteUnconfirmed() }
    shards[shard] = ShardUse(
      generation: upstream.view.generation, replicatedStep: part.isReplicated ? stepCount : 0)
  }

  /// Restarts the command if it has used a shard whose master was replaced. If it cannot restart,
  /// the new master may lack its writes, so they are never reported as confirmed.
  func shardMasterChanged(_ upstream: Upstream) {
    guard shards[upstream.id.index] != nil else { return }
    hasLostMaster = true
    operation?.masterChanged()
    shards[upstream.id.index] = isOutdated ? nil : ShardUse(generation: Self.lostGeneration)
  }
}
