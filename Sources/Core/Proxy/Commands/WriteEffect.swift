// SPDX-License-Identifier: Apache-2.0
import RESP

/// What an idempotent write does to its keys. ``Replay`` decides by it which sequences of writes
/// to one key are idempotent as a whole.
enum WriteEffect: Hashable {
  /// Replaces or deletes the value and its expiry: `SET`, `DEL`.
  case replace
  /// Changes only the expiry: `EXPIRE`, `PERSIST`.
  case expiry
  /// Adds elements with the named command and never removes any: `HSET`, `SADD`.
  case add(String)
  case other

  init(of index: CommandIndex, _ replay: ReplayClass, in table: CommandTable) {
    let (facts, name) = (table.facts(index), table[index].name)
    if replay == .absolute || ["DEL", "UNLINK"].contains(name) {
      self = .replace
    } else if facts.rule == .expire || name == "PERSIST" {
      self = .expiry
    } else {
      self = facts.isAdding ? .add(name) : .other
    }
  }

  /// The effect of a script that ``CommandRewrites`` sends instead of a write.
  init(ofRewritten call: RequestArguments) {
    if call.argument(1)?.elementsEqual(CommandRewrites.deletion) == true {
      self = .replace
    } else if call.matches(6, "HSET") || call.matches(6, "HMSET") {
      self = .add("HSET")
    } else {
      self = (0..<call.count).contains { call.matches($0, "KEEPTTL") } ? .other : .replace
    }
  }

  /// Whether this write and a later one to the same key can both be retried, in order, although
  /// the later one may have been executed already.
  func mayPrecede(_ later: WriteEffect) -> Bool {
    switch self {
    case .replace: true
    case .expiry: later == .expiry || later == .replace
    case .add: later == .expiry || later == self
    case .other: later == .expiry
    }
  }
}
