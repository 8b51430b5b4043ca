// SPDX-License-Identifier: Apache-2.0
import RESP

/// The reply that an idempotent write would get if it ran twice in a row. It stands in for a lost
/// reply, so that a write that has run is neither repeated nor `UNCERTAIN`.
struct SecondReply {
  /// A read that fails if the key has the wrong type for the write.
  private(set) var read: [UInt8]?
  /// The reply itself; nil if it is derived from the reply to ``read``.
  private(set) var constant: RESPValue?

  /// Returns nil if the reply is not known, or if Redis may have rejected the arguments.
  init?(to arguments: RequestArguments, in table: CommandTable) {
    guard let index = table.find(arguments), arguments.count > 1,
      [.absolute, .settling].contains(table.replayClass(of: index, arguments: arguments))
    else { return nil }
    let (count, name, ok, zero) = (
      arguments.count, table[index].name, RESPValue.simple("OK"), RESPValue.integer(0)
    )
    func reading(_ name: String) -> [UInt8] {
      var command: [UInt8] = []
      command.writeCommand([Array(name.utf8), Array(arguments[1])])
      return command
    }
    switch name {
    case "SET" where count == 3 || count == 5 && arguments.isExpiry(4): constant = ok
    case "SETEX" where arguments.isExpiry(2), "PSETEX" where arguments.isExpiry(2): constant = ok
    case "MSET" where !count.isMultiple(of: 2): constant = ok
    case "DEL", "UNLINK", "PERSIST": constant = zero
    case _ where table.facts(index).rule == .expire && arguments.isExpiry(2):
      read = reading("PTTL")
    case "GETEX" where count == 3 || count == 4 && arguments.isExpiry(3): read = reading("GET")
    case "HMSET" where count.isMultiple(of: 2): (read, constant) = (reading("HLEN"), ok)
    case "HSET" where count.isMultiple(of: 2), "HDEL": (read, constant) = (reading("HLEN"), zero)
    case "SADD", "SREM": (read, constant) = (reading("SCARD"), zero)
    case "ZADD" where arguments.hasPlainScores, "ZREM": (read, constant) = (reading("ZCARD"), zero)
    case "PFADD": (read, constant) = (reading("PFCOUNT"), zero)
    case "XACK" where arguments.areEntryIDs(from: 3), "XDEL" where arguments.areEntryIDs(from: 2):
      (read, constant) = (reading("XLEN"), zero)
    default: return nil
    }
  }

  /// Returns nil if the reply to ``read`` suggests that the write had no effect.
  func value(after reply: RESPValue) -> RESPValue? {
    switch (reply, constant) {
    case (.error, _): nil
    case (_, let constant?): constant
    // `PTTL` is -2 for a missing key, and -1 for a key on which the write has set no expiry.
    case (.integer(let ttl), nil): ttl == -1 ? nil : .integer(ttl == -2 ? 0 : 1)
    default: reply
    }
  }
}

// These checks accept only the usual forms, which every version of Redis accepts too.
extension RequestArguments {
  fileprivate func isExpiry(_ index: Int) -> Bool {
    argument(index).map { Self.isNumber($0[...], digitsMax: 15) && $0[0] != UInt8(ascii: "0") }
      ?? false
  }

  fileprivate var hasPlainScores: Bool {
    let first = matches(2, "CH") ? 3 : 2
    return (count - first).isMultiple(of: 2)
      && stride(from: first, to: count, by: 2).allSatisfy {
        let score = self[$0].dropFirst(self[$0].first == UInt8(ascii: "-") ? 1 : 0)
        return Self.isNumberOrPair(score, separator: ".")
      }
  }

  fileprivate func areEntryIDs(from first: Int) -> Bool {
    (0..<count).dropFirst(first).allSatisfy { Self.isNumberOrPair(self[$0][...], separator: "-") }
  }

  private static func isNumberOrPair(
    _ text: Slice<UnsafeRawBufferPointer>, separator: Unicode.Scalar
  ) -> Bool {
    text.split(separator: UInt8(ascii: separator), maxSplits: 1, omittingEmptySubsequences: false)
      .allSatisfy { isNumber($0, digitsMax: 19) }
  }

  private static func isNumber(_ text: Slice<UnsafeRawBufferPointer>, digitsMax: Int) -> Bool {
    (1...digitsMax).contains(text.count)
      && text.allSatisfy((UInt8(ascii: "0")...UInt8(ascii: "9")).contains)
  }
}
