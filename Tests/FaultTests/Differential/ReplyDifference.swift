// SPDX-License-Identifier: Apache-2.0

/// A request and what both said to it.
struct Exchange {
  let request: Request
  var plain: [[UInt8]]
  var holdfast: [[UInt8]]
  /// Whether the connection has a subscription on the plain Redis after this request.
  var isSubscribed = false
}

/// Replies that differ, for people.
struct ReplyDifference: CustomStringConvertible {
  let exchange: Exchange
  private let reason: String
  private var place: [String] = []
  private var history: [Request] = []

  init(_ exchange: Exchange, _ reason: String = "") {
    self.exchange = exchange
    self.reason = reason
  }

  func at(_ place: String) -> ReplyDifference {
    var copy = self
    copy.place.insert(place, at: 0)
    return copy
  }

  func after(_ history: [Request]) -> ReplyDifference {
    var copy = self
    copy.history = history
    return copy
  }

  var description: String {
    """
    \(place.joined(separator: ", ")): \(reason)
      request:  \(exchange.request.arguments.map(Self.escape).joined(separator: " "))
      Redis:    \(exchange.plain.map(Self.escape).joined(separator: " "))
      Holdfast: \(exchange.holdfast.map(Self.escape).joined(separator: " "))
      after:    \(history.map { $0.arguments.map(Self.escape).joined(separator: " ") })
    """
  }

  /// Bytes in ASCII, the middle of what is long left out.
  static func escape(_ bytes: [UInt8]) -> String {
    guard bytes.count <= 600 else {
      return escape(Array(bytes.prefix(300))) + "…(\(bytes.count) bytes)…"
        + escape(Array(bytes.suffix(200)))
    }
    return bytes.map { byte in
      switch byte {
      case 0x0D: "\\r"
      case 0x0A: "\\n"
      case 0x20...0x7E: String(UnicodeScalar(byte))
      default: "\\x" + (byte < 16 ? "0" : "") + String(byte, radix: 16)
      }
    }.joined()
  }
}
