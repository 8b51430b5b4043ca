// SPDX-License-Identifier: Apache-2.0
import RESP

/// What a client is to the ``ClusterRouter``.
enum ClusterRole {
  /// The worker has no cluster, or the client has not needed a shard yet.
  case none
  case owner(ClusterClient)
  case lane(Lane)
}

extension Client {
  var lane: Lane? { if case .lane(let lane) = clusterRole { lane } else { nil } }

  /// Nil if the client has not needed a shard yet.
  var cluster: ClusterClient? { if case .owner(let state) = clusterRole { state } else { nil } }

  /// Returns ``cluster``, and creates it on first use.
  func joinCluster() -> ClusterClient {
    if let cluster { return cluster }
    let state = ClusterClient()
    clusterRole = .owner(state)
    return state
  }

  /// Whether the next command that it sends to Redis must follow `ASKING`.
  var isAsking: Bool { origin != .connection && lane?.key.destination.isAsking == true }

  /// The importing shard, if its next command is a blocking command that was redirected there.
  var askedShard: Int? {
    guard let asked = cluster?.askedBlocking, asked.position == order.issued else { return nil }
    return asked.shard
  }
}

/// A client's lanes, and its commands that shards have not answered yet.
final class ClusterClient {
  var lanes: [Lane] = []
  /// In the order of the client's commands. Finished parts are removed lazily.
  private(set) var parts: [ClusterPart] = []
  /// Exists from the first redirect until no part is pending, because only redirects need it.
  private(set) var index: PartIndex?
  private(set) var pendingCount = 0
  /// How many of the pending parts were not executed at their first attempt.
  private(set) var redirectedCount = 0
  /// How many ``DirectCommands`` its lanes have; 0 while any part is pending.
  private(set) var directCount = 0
  /// The ``ShardMap/revision`` by which the pending parts or direct commands were routed.
  private var revision: UInt64 = 0
  private var hasKeyedParts = false
  /// The slots of pending commands with several keys.
  private var sharedSlots: Set<HashSlot> = []
  /// The bytes of pending commands, which are kept for a redirect.
  var keptBytes = 0
  /// How many of the client's commands are pending, however many parts each has.
  var requestCount = 0
  /// The generation of the last write on each shard, unless a lane or the client itself has it.
  private var lastWrites: [Int: UInt64] = [:]
  /// Whether it is in ``ClusterRouter/delayedClients``.
  var isListedAsDelayed = false
  var transaction: QueuedTransaction?
  /// The slot of the watched keys; meaningless unless the client is watching any.
  var watchedSlot: HashSlot?
  /// Whether a `WATCH` was refused since the last transaction, which must then not be split.
  var hasRefusedWatch = false
  /// The last subscription command that was redirected, by its ``Client/commandCount``.
  var redirectedSubscription: (number: UInt64, deadlineMilliseconds: Int64)?
  /// The position of a blocking command that was answered with `ASK`, and the shard that it named.
  var askedBlocking: (position: UInt64, shard: Int)?
  /// Nil unless the client is in ``ClusterRouter/keyspaceClients``.
  var keyspace: KeyspaceSubscriber?

  /// Takes over the last write of a lane, or of the client before it changes its shard.
  func noteLastWrite(of writer: Client) {
    guard writer.writeGeneration > 0 else { return }
    let shard = writer.upstream.id.index
    lastWrites[shard] = max(lastWrites[shard] ?? 0, writer.writeGeneration)
    writer.writeGeneration = 0
  }

  func takeLastWrites() -> [(shard: Int, generation: UInt64)] {
    defer { lastWrites = [:] }
    return lastWrites.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
  }

  /// Whether a command can be sent now without overtaking an earlier one for the same keys.
  func mayFollow(_ plan: CommandPlan, isWrite: Bool, revision: UInt64) -> Bool {
    guard pendingCount > 0 else { return true }
    guard redirectedCount == 0, revision == self.revision else { return false }
    return plan.parts.allSatisfy { part in
      // An app expects a command such as `PUBLISH` to follow its earlier writes on every shard.
      guard let slot = part.target.slot else { return !hasKeyedParts }
      return !isWrite || !sharedSlots.contains(slot)
    }
  }

  func add(_ part: ClusterPart, revision: UInt64) {
    removeFinishedParts()
    if pendingCount == 0 { self.revision = revision }
    parts.append(part)
    index?.add(part)
    pendingCount += 1
    guard let slot = part.target.slot else { return }
    hasKeyedParts = true
    if part.hasSeveralKeys { sharedSlots.insert(slot) }
  }

  private func removeFinishedParts() {
    guard parts.count > 2 * pendingCount + 64 else { return }
    parts.removeAll(where: \.isDone)
    index?.replaceAll(with: parts)
  }

  func allowsDirect(revision: UInt64) -> Bool {
    pendingCount == 0 && transaction == nil && (directCount == 0 || revision == self.revision)
  }

  func addDirect(revision: UInt64) {
    self.revision = revision
    directCount += 1
  }

  func finishDirect() { directCount -= 1 }

  func replaceDirect(with parts: [ClusterPart]) {
    directCount = 0
    for part in parts { add(part, revision: revision) }
  }

  /// Records that a part was not executed.
  func delay(_ part: ClusterPart, _ state: ClusterPart.State) {
    if part.attempts == 0 { redirectedCount += 1 }
    part.attempts += 1
    part.state = state
    if index == nil {
      index = PartIndex()
      index?.replaceAll(with: parts)
    }
    index?.noteChange(at: part.target)
  }

  func finish(_ part: ClusterPart) {
    part.state = .done
    if part.attempts > 0 { redirectedCount -= 1 }
    pendingCount -= 1
    if redirectedCount > 0 {
      index?.noteChange(at: part.target)
      removeFinishedParts()
    }
    guard pendingCount == 0 else { return }
    index = nil
    parts.removeAll(keepingCapacity: parts.capacity <= 64)
    hasKeyedParts = false
    if !sharedSlots.isEmpty { sharedSlots = [] }
  }
}
