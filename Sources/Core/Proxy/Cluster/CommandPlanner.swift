// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// The commands that a cluster needs in order to execute one command of a client.
struct CommandPlan {
  struct Part {
    let target: ClusterTarget
    let command: [UInt8]
    /// Whether it has several keys, so that a migrating slot may reject it but accept later ones.
    var hasSeveralKeys = false
    /// Set only for a master without slots: the reply if that master cannot execute the command.
    var fallback: [UInt8]?
  }

  let parts: [Part]
  var merge = ReplyMerge.first
}

/// Decides which shards execute a command. It is pure.
struct CommandPlanner: Sendable {
  enum Decision {
    case plan(CommandPlan)
    /// The command names no key, so any shard can execute it.
    case anyShard
    /// The command needs all shards, and none is known yet.
    case noShards
    /// A rename between two slots.
    case rename(CrossSlotRename)
    case refused(String)
  }

  /// The slots of a command's keys.
  enum Keys: Equatable {
    case none
    case slot(HashSlot, count: Int)
    case severalSlots
  }

  /// The commands that are not simply sent to the slot of their keys.
  private enum Rule {
    /// Split by slot. Each key is followed by this many arguments.
    case split(ReplyMerge, valuesPerKey: Int)
    case multiGet
    case rename(replaces: Bool)
    case everyShard(ReplyMerge)
    /// A shard that is down is skipped, because its next master is given the known scripts and
    /// subscriptions.
    case servingShards(ReplyMerge)
    case keys
    case scan
  }

  private static let rules: [String: Rule] = {
    var rules: [String: Rule] = [
      "MGET": .multiGet, "MSET": .split(.first, valuesPerKey: 1), "DBSIZE": .everyShard(.sum),
      "KEYS": .keys, "SCAN": .scan, "SCRIPT|LOAD": .servingShards(.first),
      "SCRIPT|EXISTS": .servingShards(.existing), "RENAME": .rename(replaces: true),
      "RENAMENX": .rename(replaces: false),
    ]
    for name in ["PUBSUB|CHANNELS", "PUBSUB|SHARDCHANNELS"] { rules[name] = .servingShards(.union) }
    for name in ["PUBSUB|NUMSUB", "PUBSUB|SHARDNUMSUB"] { rules[name] = .servingShards(.counts) }
    for name in ["DEL", "UNLINK", "EXISTS", "TOUCH"] { rules[name] = .split(.sum, valuesPerKey: 0) }
    for name in [
      "FLUSHALL", "FLUSHDB", "SCRIPT|FLUSH", "FUNCTION|LOAD", "FUNCTION|DELETE", "FUNCTION|FLUSH",
      "FUNCTION|RESTORE", "CONFIG|SET",
    ] { rules[name] = .everyShard(.first) }
    return rules
  }()

  private let table = CommandTable.standard
  private let rules = CommandTable.standard.specs.map { CommandPlanner.rules[$0.name] }

  /// An unknown command is probably a module's, and most of those take their key first.
  func keys(of index: CommandIndex?, _ arguments: RequestArguments) -> Keys {
    guard let index else {
      return arguments.argument(1).map { .slot(HashSlot(key: $0), count: 1) } ?? .none
    }
    let positions = table.facts(index).keys
    var keys = Keys.none
    func add(_ key: UnsafeRawBufferPointer) {
      switch keys {
      case .none: keys = .slot(HashSlot(key: key), count: 1)
      case .slot(let slot, let count):
        keys = HashSlot(key: key) == slot ? .slot(slot, count: count + 1) : .severalSlots
      case .severalSlots: break
      }
    }
    guard positions.countAt > 0, Int(positions.countAt) < arguments.count else {
      table.forEachKey(of: index, arguments: arguments, add)
      return keys
    }
    var fixed = positions
    fixed.countAt = 0
    arguments.forEachKey(fixed, add)
    let start = Int(positions.countAt) + 1
    let count = Self.keyCount(arguments[start - 1])
    if count > 0, count <= arguments.count - start {
      for position in start..<start + count { add(arguments[position]) }
    }
    return keys
  }

  /// Reads a key count as a node does when it routes a command: with `atoi`, before the command
  /// checks its syntax (`db.c`, `genericGetKeys`). A node would redirect it if we disagreed.
  private static func keyCount(_ text: UnsafeRawBufferPointer) -> Int {
    var rest = text.drop { $0 == UInt8(ascii: " ") || (9...13).contains($0) }
    let isNegative = rest.first == UInt8(ascii: "-")
    if isNegative || rest.first == UInt8(ascii: "+") { rest = rest.dropFirst() }
    var number: Int64 = 0
    for byte in rest {
      guard byte &- UInt8(ascii: "0") < 10 else { break }
      guard number < Int64.max / 10 else { return 0 }
      number = number * 10 + Int64(byte - UInt8(ascii: "0"))
    }
    return Int(Int32(truncatingIfNeeded: isNegative ? -number : number))
  }

  /// Whether a command works with keys in several slots, because it is split by slot.
  func isSplittable(_ index: CommandIndex) -> Bool {
    switch rules[Int(index.rawValue)] {
    case .split, .multiGet: true
    case .rename, .everyShard, .servingShards, .keys, .scan, nil: false
    }
  }

  func isRename(_ index: CommandIndex) -> Bool {
    if case .rename = rules[Int(index.rawValue)] { true } else { false }
  }

  /// Whether one shard cannot give the right answer to this command.
  func needsAllShards(_ index: CommandIndex) -> Bool {
    switch rules[Int(index.rawValue)] {
    case .everyShard, .servingShards, .keys, .scan: true
    case .split, .multiGet, .rename, nil: false
    }
  }

  /// Returns nil for a command without keys.
  func decideByKeys(_ index: CommandIndex?, _ arguments: RequestArguments) -> Decision? {
    switch keys(of: index, arguments) {
    case .slot(let slot, let count):
      let part = CommandPlan.Part(
        target: .slot(slot), command: Array(arguments.frame), hasSeveralKeys: count > 1)
      return .plan(CommandPlan(parts: [part]))
    case .severalSlots: return split(arguments, index.flatMap { rules[Int($0.rawValue)] })
    case .none: return nil
    }
  }

  /// Decides about a command without keys.
  ///
  /// - Parameter keysMax: The maximum number of keys that `KEYS` returns.
  func decideByName(
    _ index: CommandIndex?, _ arguments: RequestArguments, _ map: ShardMap, keysMax: Int
  ) -> Decision {
    let rule = index.flatMap { rules[Int($0.rawValue)] }
    func broadcast(to shards: [Int], _ merge: ReplyMerge) -> Decision {
      let command = Array(arguments.frame)
      // A master without slots may become a replica or leave the cluster at any time.
      let parts = shards.map { shard in
        CommandPlan.Part(
          target: .shard(shard), command: command,
          fallback: map.slotless.contains(shard) ? ReplyMerge.skipped : nil)
      }
      return parts.isEmpty ? .noShards : .plan(CommandPlan(parts: parts, merge: merge))
    }
    switch rule {
    case .everyShard(let merge): return broadcast(to: map.masters, merge)
    case .keys: return broadcast(to: map.masters, .keys(countMax: keysMax))
    case .servingShards(let merge):
      let serving = map.masters.filter { map.view.shards[$0].isServing }
      return broadcast(to: serving.count > map.slotless.count ? serving : map.masters, merge)
    case .scan:
      // Redis reports a missing cursor.
      guard let cursor = arguments.argument(1) else { return .anyShard }
      let options = (2..<arguments.count).map { Array(arguments[$0]) }
      return scan(from: Array(cursor), options, map, tagsProcess: true)
    case .split, .multiGet, .rename, nil: return .anyShard
    }
  }

  private func split(_ arguments: RequestArguments, _ rule: Rule?) -> Decision {
    var width = 1
    var merge: ReplyMerge?
    var wrongArity: Decision {
      .refused(ErrorReply.arity(String(decoding: arguments[0], as: UTF8.self)))
    }
    switch rule {
    case .multiGet: break
    case .split(let given, let valuesPerKey): (merge, width) = (given, 1 + valuesPerKey)
    case .rename(let replaces):
      guard arguments.count == 3 else { return wrongArity }
      return .rename(
        .init(source: Array(arguments[1]), destination: Array(arguments[2]), replaces: replaces))
    case .everyShard, .servingShards, .keys, .scan, nil: return .refused(ErrorReply.crossSlot)
    }
    guard (arguments.count - 1) % width == 0 else { return wrongArity }
    var groups: [(slot: HashSlot, positions: [Int])] = []
    var indices: [HashSlot: Int] = [:]
    var partOfKey: [Int] = []
    for position in stride(from: 1, to: arguments.count, by: width) {
      let slot = HashSlot(key: arguments[position])
      let index = indices[slot] ?? groups.count
      if index == groups.count {
        indices[slot] = index
        groups.append((slot, []))
      }
      groups[index].positions.append(position)
      partOfKey.append(index)
    }
    let parts = groups.map { slot, keys in
      var command: [UInt8] = []
      command.writeArrayHeader(1 + keys.count * width)
      command.writeBulk(arguments[0])
      for key in keys { for offset in 0..<width { command.writeBulk(arguments[key + offset]) } }
      return CommandPlan.Part(target: .slot(slot), command: command, hasSeveralKeys: keys.count > 1)
    }
    return .plan(CommandPlan(parts: parts, merge: merge ?? .values(partOfKey: partOfKey)))
  }

  func scan(from text: [UInt8], _ options: [[UInt8]], _ map: ShardMap, tagsProcess: Bool)
    -> Decision
  {
    guard text.count <= 20, let cursor = UInt64(String(decoding: text, as: UTF8.self)) else {
      return .refused("ERR invalid cursor")
    }
    guard let step = ScanCursor.step(at: cursor, in: map, tagsProcess: tagsProcess) else {
      return .noShards
    }
    var command: [UInt8] = []
    command.writeCommand([Array("SCAN".utf8), Array(String(step.cursor).utf8)] + options)
    var part = CommandPlan.Part(target: .shard(step.shard), command: command)
    if map.slotless.contains(step.shard) { part.fallback = Array("*2\r\n$1\r\n0\r\n*0\r\n".utf8) }
    return .plan(CommandPlan(parts: [part], merge: .scan(step)))
  }
}
