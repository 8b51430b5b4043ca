// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover

/// A reply that has come and is not given to its client yet: what it acknowledges might still be
/// lost.
struct HeldReply {
  /// What its client is waiting for.
  enum Purpose: Equatable {
    /// The acknowledgement of a write.
    case write
    /// `WAIT`: the answer is how many replicas there are.
    case wait
    /// A native command that asks whether its writes would survive a failover.
    case confirmation
  }

  let due: DueReply
  let purpose: Purpose
  /// The command, in case it must be sent again.
  let command: [UInt8]
  let reply: [UInt8]
  let generation: UInt64
  let arrivedMilliseconds: Int64
  /// Replicas that must have the write, and until when; nil: none need to.
  let replicas: Durability.Replicas?
  let deadlineMilliseconds: Int64
  /// Whether it waits for more than an answer of this process itself.
  let isWait: Bool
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

  /// Until when it is held. Replicas have their time from when they follow the master: a planned
  /// failover is a pause. What an app itself waits for (`WAIT`) ends when it said.
  func endMilliseconds(replicatingSince began: Int64, waitMilliseconds: Int64) -> Int64 {
    guard purpose == .write, replicas != nil, began > arrivedMilliseconds else {
      return deadlineMilliseconds
    }
    let timeout = deadlineMilliseconds - arrivedMilliseconds
    return min(began + timeout, arrivedMilliseconds + max(timeout, waitMilliseconds))
  }
}

/// Replies to writes that are not certain enough yet, the oldest first, and what replicas are asked
/// about them.
struct HeldReplies {
  private(set) var items: Deque<HeldReply> = []
  /// Replies held so far.
  private var count: UInt64 = 0
  private var barrier = Barrier()
  /// Clients whose acknowledgements wait for replicas.
  private(set) var replicatedClients = 0
  private(set) var provisional = ProvisionalWrites()
  /// Whether writes wait, and with them the replies to writes in flight.
  private(set) var isFenced = false
  /// Perhaps this process stood still. Another master may have taken over meanwhile, and writes
  /// that this one still answered are lost then.
  private(set) var isDoubtful = false
  /// Whether the reply to any write may have to be held or remembered: under a fence, in doubt, or
  /// while no sentinel has confirmed the generation.
  private var isViewUncertain = false
  /// Since when replicas follow the master as far as they are going to. While a planned failover
  /// still makes them follow: later than any time.
  private(set) var replicatingMilliseconds: Int64 = .min
  private static let notYet = Int64.max / 2

  var isEmpty: Bool { items.isEmpty }
  /// The position of the last reply to this client that is held; nil: none is.
  func lastPosition(of client: ClientID) -> UInt64? {
    items.lazy.filter { $0.due.client == client }.map(\.due.position).max()
  }
  /// Whether replies are looked at one by one.
  var isInspecting: Bool { isViewUncertain || replicatedClients > 0 }
  /// Whether replicas are asked, or will be.
  var needsBarrier: Bool { replicatedClients > 0 || !items.isEmpty }

  mutating func follow(_ view: MasterView, isDoubted: Bool, at now: Int64) {
    isFenced = view.isFenced
    if view.areReplicasAwaited {
      replicatingMilliseconds = Self.notYet
    } else if replicatingMilliseconds == Self.notYet {
      replicatingMilliseconds = now
    }
    // A master is used only after the control plane has looked at it.
    if view.isServing, !isDoubted { isDoubtful = false }
    isViewUncertain = isFenced || isDoubtful || view.isProvisional
  }

  /// Holds the replies to writes until there is news of the master.
  mutating func doubt() {
    isDoubtful = true
    isViewUncertain = true
  }

  mutating func append(_ reply: HeldReply) {
    var item = reply
    item.number = count
    count += 1
    items.append(item)
  }

  /// Takes out the replies for which `isOver` is true.
  mutating func take(where isOver: (HeldReply) -> Bool) -> [HeldReply] {
    var taken: [HeldReply] = []
    var kept: Deque<HeldReply> = []
    for item in items { if isOver(item) { taken.append(item) } else { kept.append(item) } }
    if !taken.isEmpty { items = kept }
    return taken
  }

  /// Takes out every reply whose reason to be held has ended.
  mutating func takeCertain(_ view: MasterView) -> [HeldReply] {
    guard !isDoubtful else { return [] }
    return take { item in
      guard item.generation == view.generation else { return false }
      if item.wantedCount(view) != nil { return false }
      guard let fence = view.fence else { return true }
      return item.purpose == .wait || item.arrivedMilliseconds < fence.coveredMilliseconds
    }
  }

  // MARK: Replicas

  /// How many replicas are to be asked about, if anything is to be asked now.
  ///
  /// The question covers the writes whose replies have come: Redis keeps no order between
  /// connections.
  func wantedReplicas(_ view: MasterView, at now: Int64) -> Int? {
    guard !items.isEmpty, barrier.mayAsk(at: now) else { return nil }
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

  mutating func barrierLost() { barrier.lost() }

  /// Sets when a client's writes are acknowledged.
  mutating func setDurability(_ client: Client, _ durability: Durability) {
    replicatedClients +=
      (durability.isReplicated ? 1 : 0) - (client.durability.isReplicated ? 1 : 0)
    client.durability = durability
  }

  // MARK: A generation that no sentinel has named yet

  mutating func acknowledgedProvisionally(_ text: @autoclosure () -> String) {
    provisional.add(text())
  }

  /// The generation is confirmed, or given up. Returns the writes that it acknowledged.
  mutating func endProvisional() -> ProvisionalWrites {
    defer { provisional = ProvisionalWrites() }
    return provisional
  }
}

extension Durability.Replicas {
  /// How many replicas must have a write. `all` needs one at least: without any, the promise would
  /// be empty.
  fileprivate func needed(_ view: MasterView) -> Int {
    switch self {
    case .all: max(1, view.replicaCount)
    case .count(let count): count
    }
  }
}
