// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab

/// Follows one connection's requests and predicts which of them a cluster refuses. The rules come
/// from `guides/cluster.md` and the key positions from a plain Redis, so the model shares no table
/// with the daemon.
struct ClusterModel {
  static let splitCommands: Set = ["MGET", "MSET", "DEL", "UNLINK", "EXISTS", "TOUCH"]

  private static let commandsForAllMasters: Set = [
    "DBSIZE", "KEYS", "SCAN", "FUNCTION|LOAD", "FLUSHALL", "FLUSHDB", "CONFIG|SET", "SCRIPT|FLUSH",
    "FUNCTION|DELETE", "FUNCTION|FLUSH", "FUNCTION|RESTORE", "SCRIPT|LOAD", "SCRIPT|EXISTS",
    "PUBSUB|CHANNELS", "PUBSUB|NUMSUB", "PUBSUB|SHARDCHANNELS", "PUBSUB|SHARDNUMSUB",
  ]

  private let plain: BlockingClient
  private var isInTransaction = false
  private var watchedSlot: HashSlot?
  private var queuedSlot: HashSlot?
  private var hasRefusedWatch = false
  private var maySplit = false
  private var isSplit = false
  private let crossesSlots: Bool

  init(plain: BlockingClient, crossesSlots: Bool) {
    self.plain = plain
    self.crossesSlots = crossesSlots
  }

  /// Whether a transaction or a `WATCH` restricts the next keys to one slot.
  var isBoundToSlot: Bool { isInTransaction && !maySplit || watchedSlot != nil }

  mutating func expectation(for request: Request) throws -> ClusterExpectation {
    var expectation = ClusterExpectation(
      slots: try keys(of: request).map { HashSlot(key: $0) }, isInTransaction: isInTransaction,
      watchedSlot: watchedSlot, isSplit: isSplit)
    expectation.refusal = refusal(of: request, slots: expectation.slots)
    if expectation.refusal == nil { advance(request, slots: expectation.slots) }
    if expectation.refusal != nil, request.name == "WATCH" { hasRefusedWatch = true }
    return expectation
  }

  private func keys(of request: Request) throws -> [[UInt8]] {
    let reply = try plain.command(Request("COMMAND", "GETKEYS").arguments + request.arguments)
    // "An unknown command is routed by its first argument."
    if reply == .error("ERR Invalid command specified"), request.name == request.word(0) {
      return Array(request.arguments.dropFirst().prefix(1))
    }
    return (reply.elements ?? []).compactMap { if case .bulk(let key) = $0 { key } else { nil } }
  }

  private func refusal(of request: Request, slots: [HashSlot]) -> String? {
    var slots = Set(slots)
    switch (request.name, isInTransaction) {
    case ("CLIENT|TRACKING", _): return request.word(2) == "ON" ? "DENIED" : nil
    case ("WATCH", true): return nil
    case ("WATCH", false): if let watchedSlot { slots.insert(watchedSlot) }
    case (let name, true):
      if Self.commandsForAllMasters.contains(name) { return "DENIED" }
      if maySplit, Self.splitCommands.contains(name) { return nil }
      if !maySplit, let slot = watchedSlot ?? queuedSlot { slots.insert(slot) }
    case (let name, false):
      if Self.splitCommands.contains(name) || crossesSlots && name.hasPrefix("RENAME") {
        return nil
      }
    }
    return slots.count > 1 ? "CROSSSLOT" : nil
  }

  private mutating func advance(_ request: Request, slots: [HashSlot]) {
    switch (request.name, request.arguments.count, isInTransaction) {
    case ("MULTI", 1, false):
      maySplit = crossesSlots && watchedSlot == nil && !hasRefusedWatch
      (isInTransaction, hasRefusedWatch) = (true, false)
    // A malformed `EXEC` also ends the transaction and the `WATCH`.
    case ("EXEC", 1, true), ("EXEC", 2..., _), ("DISCARD", 1, true), ("UNWATCH", 1, false),
      ("RESET", 1, _):
      (isInTransaction, watchedSlot, queuedSlot, isSplit) = (false, nil, nil, false)
    case ("WATCH", _, false): watchedSlot = watchedSlot ?? slots.first
    case ("WATCH", _, true): break
    case (_, _, true):
      queuedSlot = queuedSlot ?? slots.first
      isSplit = isSplit || slots.contains { $0 != queuedSlot }
    default: break
    }
  }
}
