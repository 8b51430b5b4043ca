// SPDX-License-Identifier: Apache-2.0
import RESP

/// Whether the first run of a write that is idempotent in effect changes the reply to the second.
enum RetryReply: Equatable {
  /// As with `DEL`, whose second run finds nothing to delete.
  case mayDiffer
  case same
  /// The command only sets this TTL, so the reply is the same until the key expires.
  case sameWithin(milliseconds: Int64)
  /// The same for an absolute expiry.
  case sameBefore(unixMilliseconds: Int64)

  private static let constant: Set<String> = [
    "HMSET", "FLUSHALL", "FLUSHDB", "SCRIPT|FLUSH", "FUNCTION|FLUSH", "CONFIG|SET", "MEMORY|PURGE",
    "VSETATTR",
  ]

  init(of index: CommandIndex, _ arguments: RequestArguments, in table: CommandTable) {
    let name = table[index].name
    switch table.facts(index).rule {
    // These reply with a constant, or with the size of a result that replaces the destination.
    case .destination, .sort, .geoRadius, .geoRadiusByMember, .restore, .functionLoad,
      .hashSetExpire:
      self = .same
    case .expire, .expireFields:
      self.init(
        time: arguments.integer(2), isSeconds: !name.contains("PEXPIRE"),
        isAbsolute: name.hasSuffix("AT"))
    case .getExpire where arguments.matches(2, "PERSIST"): self = .same
    case .getExpire:
      self.init(
        time: arguments.integer(3), isSeconds: arguments.matches(2, "EX"), isAbsolute: false)
    default: self = Self.constant.contains(name) ? .same : .mayDiffer
    }
  }

  /// For a script that ``CommandRewrites`` sends instead of a write.
  init(ofRewritten call: RequestArguments) {
    let isDeletion = call.argument(1)?.elementsEqual(CommandRewrites.deletion) == true
    self = isDeletion || call.matches(6, "HSET") ? .mayDiffer : .same
  }

  private init(time: Int64?, isSeconds: Bool, isAbsolute: Bool) {
    let milliseconds = min(max(0, time ?? 0), .max / 1000) * (isSeconds ? 1000 : 1)
    self =
      isAbsolute
      ? .sameBefore(unixMilliseconds: milliseconds) : .sameWithin(milliseconds: milliseconds)
  }

  /// Whether a retry gets the true reply.
  ///
  /// - Parameter delay: The longest time between the two runs, in milliseconds.
  func isExact(within delay: Int64, unixMilliseconds now: @autoclosure () -> Int64) -> Bool {
    switch self {
    case .mayDiffer: false
    case .same: true
    case .sameWithin(let milliseconds): milliseconds > delay
    case .sameBefore(let end): end > now() + delay
    }
  }

  /// Whether the command changes nothing but an expiry.
  var isOfExpiry: Bool { self != .mayDiffer && self != .same }
}
