// SPDX-License-Identifier: Apache-2.0
import RESP

/// One request for a key that holds a number, and what its reply says about its effect.
struct KeyOperation: Sendable, CustomStringConvertible {
  enum Command: Sendable {
    case set(Int64)
    case setIfAbsent(Int64)
    case setIfPresent(Int64)
    case delete, increment
    /// Only for the final value: an earlier read may see a write that a failover discards.
    case get

    /// Whether a lost reply causes no `UNCERTAIN`, as with the default `replay: strict`.
    var survivesLostReply: Bool {
      switch self {
      case .set, .get: true
      case .setIfAbsent, .setIfPresent, .delete, .increment: false
      }
    }

    func arguments(key: String) -> [String] {
      switch self {
      case .set(let new): ["SET", key, "\(new)"]
      case .setIfAbsent(let new): ["SET", key, "\(new)", "NX"]
      case .setIfPresent(let new): ["SET", key, "\(new)", "XX"]
      case .delete: ["DEL", key]
      case .increment: ["INCR", key]
      case .get: ["GET", key]
      }
    }

    /// What Redis replies and stores, given the key's value.
    func run(on value: Int64?) -> (reply: RESPValue, value: Int64?) {
      switch self {
      case .set(let new): (.okay, new)
      case .setIfAbsent(let new): value == nil ? (.okay, new) : (.null, value)
      case .setIfPresent(let new): value == nil ? (.null, nil) : (.okay, new)
      case .delete: (.integer(value == nil ? 0 : 1), nil)
      case .increment: (.integer((value ?? 0) + 1), (value ?? 0) + 1)
      case .get: (value.map { .text("\($0)") } ?? .null, value)
      }
    }
  }

  enum Effect {
    /// It ran once before it was answered, and with this reply.
    case certain
    /// It ran at most once, perhaps after it was answered.
    case unknown
    /// It changed nothing. Like a read, it may have seen a write that a failover discarded.
    case refused
  }

  let command: Command
  let reply: RESPValue
  /// From sending the request to receiving the reply, since the start of the history.
  let period: ClosedRange<Duration>

  var effect: Effect {
    switch (command, reply) {
    case (_, .error): ["UNCERTAIN", "UNREPLICATED"].contains(reply.errorWord) ? .unknown : .refused
    case (.setIfAbsent, .null), (.setIfPresent, .null), (.delete, .integer(0)): .refused
    default: .certain
    }
  }

  var description: String { "\(period): \(command) returned \(reply)" }
}
