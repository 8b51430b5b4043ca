// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

/// A reply that is withheld from its client, because the write could still be lost.
struct HeldReply {
  enum Purpose: Equatable {
    case write
    /// `WAIT`: the answer is how many replicas there are.
    case wait
    /// A session command that asks whether its writes would survive a failover.
    case confirmation
  }

  let due: DueReply
  let purpose: Purpose
  /// The command, in case it must be retried.
  let command: [UInt8]
  let reply: [UInt8]
  let generation: UInt64
  let arrivedMilliseconds: Int64
  /// The replicas that must have the write, if any.
  let replicas: Durability.Replicas?
  let deadlineMilliseconds: Int64
  /// Whether the delay counts as a wait, as opposed to a brief check within this process.
  let isWait: Bool
  /// For `EXEC`, what the commands of the transaction return.
  var transactionContent = ReplyContent.acknowledgement
  /// How many replicas have the write, as far as is known.
  fileprivate(set) var replicasReached = -1
  /// The reply's number among all that were held: a barrier covers those with lower numbers.
  fileprivate(set) var number: UInt64 = 0
  /// A replication offset that includes the write.
  fileprivate(set) var offset: UInt64?
  /// Whether the replicas that Sentinel could promote have the write, and which ones lack it.
  fileprivate(set) var isOnPromotable = false
  fileprivate(set) var missing: [ReplicaRoster.Missing] = []

  /// Whether it matters which replicas have the write. An app's `WAIT` only counts them.
  fileprivate func needsRoster(_ view: MasterView) -> Bool {
    guard purpose != .wait, replicas != nil, !isOnPromotable, let roster = view.roster else {
      return false
    }
    return purpose == .confirmation || replicas == .all || roster.hasUnpromotable
  }

  /// How many acknowledgements to wait for next; nil if the replicas have the write.
  fileprivate func wantedCount(_ view: MasterView) -> Int? {
    guard let replicas else { return nil }
    let needed = purpose == .confirmation && view.roster != nil ? 0 : replicas.needed(view)
    guard needsRoster(view) else { return replicasReached < needed ? needed : nil }
    let expected = purpose == .confirmation ? view.roster?.expectedCount ?? 0 : 0
    // If the wrong replicas satisfied the last `WAIT`, the next one must wait for more.
    return max(needed, expected, min(replicasReached, Int(Int32.max)) + 1)
  }

  /// Returns when the hold ends. A planned failover is only a pause, so the timeout starts once the
  /// replicas follow the new master. An app's `WAIT` keeps its own timeout.
  func endMilliseconds(replicatingSince began: Int64, waitMilliseconds: Int64) -> Int64 {
    guard purpose == .write, replicas != nil, began > arrivedMilliseconds else {
      return deadlineMilliseconds
    }
    let timeout = deadlineMilliseconds - arrivedMilliseconds
    return min(began + timeout, arrivedMilliseconds + max(timeout, waitMilliseconds))
  }
}

/// The held replies, oldest first, and the barrier that confirms their writes.
struct HeldReplies {
  /// A client's durability. Only ``HeldReplies`` changes it, because it counts these clients.
  struct Setting {
    fileprivate(set) var value = Durability.async
  }

  private(set) var items: Deque<HeldReply> = []
  private var count: UInt64 = 0
  private var barrier = Barrier()
  private(set) var replicatedClients = 0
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
  private(set) var replicatingMilliseconds: Int64 = .min
  private static let notYet = Int64.max / 2

  var isEmpty: Bool { items.isEmpty }
  func lastPosition(of client: ClientID) -> UInt64? {
    items.lazy.filter { $0.due.client == client }.map(\.due.position).max()
  }
  /// Whether replies are inspected individually.
  var isInspecting: Bool { isViewUncertain || replicatedClients > 0 }
  var needsBarrier: Bool { replicatedClients > 0 || !items.isEmpty }

  mutating func follow(_ view: MasterView, isStallSuspected: Bool, at now: Int64) {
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

  mutating func take(where isOver: (HeldReply) -> Bool) -> [HeldReply] {
    var taken: [HeldReply] = []
    var kept: Deque<HeldReply> = []
    for item in items { if isOver(item) { taken.append(item) } else { kept.append(item) } }
    if !taken.isEmpty { items = kept }
    return taken
  }

  mutating func takeCertain(_ view: MasterView) -> [HeldReply] {
    guard !isViewStale else { return [] }
    return take { [isMasterUnverified] item in
      guard item.generation == view.generation else { return false }
      if item.wantedCount(view) != nil { return false }
      guard let fence = view.fence else { return item.replicas != nil || !isMasterUnverified }
      return item.purpose == .wait || item.arrivedMilliseconds < fence.coveredMilliseconds
    }
  }

  // MARK: Replicas

  /// Returns the replica count for the next round, or nil if none should start now.
  ///
  /// A round covers only answered writes, because Redis keeps no order between connections. A
  /// provisional master's replicas prove nothing: they lose its writes too if it is abandoned.
  func wantedReplicas(_ view: MasterView, at now: Int64) -> Int? {
    guard !items.isEmpty, !view.isProvisional, barrier.mayAsk(at: now) else { return nil }
    func wanted(ofConfirmations: Bool) -> Int? {
      items.lazy.filter {
        $0.generation == view.generation && ($0.purpose == .confirmation) == ofConfirmations
      }.compactMap { $0.wantedCount(view) }.max()
    }
    // A logout that waits for a stalled replica must not delay writes that need fewer replicas.
    return wanted(ofConfirmations: false) ?? wanted(ofConfirmations: true)
  }

  mutating func ask(for count: Int, _ view: MasterView, at now: Int64) -> [[UInt8]] {
    let identifiesReplicas = items.contains { $0.needsRoster(view) }
    return barrier.ask(
      for: count, identifiesReplicas: identifiesReplicas, coveredBelow: self.count, at: now)
  }

  mutating func marked(_ reply: UnsafeRawBufferPointer) { barrier.marked(reply) }

  /// Handles the barrier's last reply. Returns false if the round proved nothing.
  mutating func answered(
    _ reply: UnsafeRawBufferPointer, _ view: MasterView, at now: Int64
  ) -> Bool {
    guard let answer = barrier.answered(reply, at: now) else { return false }
    var last: HeldReply?
    for index in items.indices where items[index].number < barrier.coveredBelow {
      items[index].replicasReached = max(items[index].replicasReached, answer.count)
      guard let progress = answer.progress, let roster = view.roster,
        items[index].needsRoster(view)
      else { continue }
      var item = items[index]
      let offset = item.offset ?? progress.offset
      item.offset = offset
      if let last, last.offset == offset, last.purpose == item.purpose,
        last.replicas == item.replicas
      {
        // Writes of the same round share their result.
        (item.isOnPromotable, item.missing) = (last.isOnPromotable, last.missing)
      } else if item.purpose == .confirmation || item.replicas == .all {
        item.missing = roster.missing(
          offset, progress.replicas, includesDown: item.purpose == .write)
        item.isOnPromotable = item.missing.isEmpty
      } else {
        item.isOnPromotable = roster.isOnAnyPromotable(offset, progress.replicas)
      }
      items[index] = item
      last = item
    }
    return true
  }

  /// Makes the barrier work in a cluster, with keys in these slots of the master.
  mutating func useBarrierKeys(in slots: [HashSlot]) {
    barrier.keys = slots.map { "\(Barrier.channel):{\($0.tag)}" }
  }

  mutating func barrierLost() { barrier.lost() }

  mutating func setDurability(_ client: Client, _ durability: Durability) {
    replicatedClients +=
      (durability.isReplicated ? 1 : 0) - (client.durability.isReplicated ? 1 : 0)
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

extension Durability.Replicas {
  /// `all` needs at least one replica, or it would guarantee nothing.
  fileprivate func needed(_ view: MasterView) -> Int {
    switch self {
    case .all: max(1, view.replicaCount)
    case .count(let count): count
    }
  }
}
