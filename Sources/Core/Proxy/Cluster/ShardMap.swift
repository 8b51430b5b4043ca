// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Where a command, or a part of one, is sent.
enum ClusterTarget: Hashable {
  /// To whichever shard owns the slot.
  case slot(HashSlot)
  case shard(Int)

  var slot: HashSlot? { if case .slot(let slot) = self { slot } else { nil } }
}

/// A worker's copy of the cluster's view, with the lookups that routing needs.
struct ShardMap {
  /// A shard that owns slots.
  struct Owner {
    let shard: Int
    let firstSlot: HashSlot
    fileprivate(set) var lastSlot: HashSlot
  }

  private(set) var view = ClusterView.initial
  /// Ordered by their first slots, so that all hosts agree on the order.
  private(set) var owners: [Owner] = []
  /// Increases whenever a slot changes its shard.
  private(set) var revision: UInt64 = 0
  /// The serving masters without slots, ordered by address. Such a master has keys while it imports
  /// its first slot, and may own slots before the view reports it.
  private(set) var slotless: [Int] = []
  private var slotsFingerprint: UInt64 = 0
  private var hasHalfOpenSlots = false

  /// The shards of a command that covers all masters. All hosts agree on their order.
  var masters: [Int] { owners.isEmpty ? [] : owners.map(\.shard) + slotless }

  /// A hash of the masters and of how the slots are divided, which is the same on all hosts.
  var fingerprint: UInt64 { slotsFingerprint &+ UInt64(slotless.count) &* 0x100_0000_01b3 }

  mutating func update(_ news: ClusterView) {
    if news.slots != view.slots { updateOwners(news) }
    view = news
    hasHalfOpenSlots = !news.halfOpenSlots.isEmpty
    let owning = Set(owners.map(\.shard))
    func name(_ shard: Int) -> String { news.shards[shard].address?.description ?? "" }
    slotless = news.shards.indices.filter { news.shards[$0].isServing && !owning.contains($0) }
      .sorted { name($0) < name($1) }
  }

  func isHalfOpen(_ target: ClusterTarget) -> Bool {
    hasHalfOpenSlots && target.slot.map { view.halfOpenSlots.contains($0.index) } == true
  }

  private mutating func updateOwners(_ news: ClusterView) {
    revision += 1
    owners = []
    slotsFingerprint = 0
    var positions: [Int: Int] = [:]
    for index in 0..<HashSlot.count {
      guard let shard = news.slots[index], let slot = HashSlot(index: index) else { continue }
      if let position = positions[shard] {
        owners[position].lastSlot = slot
      } else {
        positions[shard] = owners.count
        owners.append(Owner(shard: shard, firstSlot: slot, lastSlot: slot))
      }
      // Shard indices differ between hosts, but positions do not. The factor is the FNV prime.
      slotsFingerprint = (slotsFingerprint ^ UInt64(positions[shard] ?? 0)) &* 0x100_0000_01b3
    }
  }

  /// Returns nil if the slot is unassigned.
  func shard(of target: ClusterTarget) -> Int? {
    switch target {
    case .slot(let slot): view.slots[slot.index]
    case .shard(let shard): shard
    }
  }

  /// Returns the shard whose master a redirect from `source` names, if it is known.
  func shard(at endpoint: Redirect.Endpoint, namedBy source: Int) -> Int? {
    guard let host = endpoint.host else {
      return view.shard(atPort: endpoint.port, besides: source)
    }
    let address = NodeAddress(host: host, port: endpoint.port)
    return view.shards.firstIndex { $0.address == address && $0.isServing }
  }

  func owner(_ shard: Int) -> Owner? { owners.first { $0.shard == shard } }
}
