// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP

/// An app's connection.
package final class FakeClient {
  package let id: ClientID
  package var received: [UInt8] = []
  package var isClosed = false
  package var wasAborted = false
  package var isReading = true
  /// Whether the socket buffer holds input from this client that the worker has not read.
  package var hasUnreadInput = false
  /// Whether the socket accepts writes. If not, they accumulate in `unsentBytes`.
  package var isTaking = true
  package var unsentBytes = 0
  var logIndex = 0
  private var taken = 0

  package init(id: ClientID) {
    self.id = id
  }

  /// Returns the replies since the last call in a short notation: `+OK`, `:1`, `-ERR …`, `a`,
  /// `nil`, `[a b]` or `>[a b]`.
  package func replies() -> [String] { values().map(FakeClient.text) }

  /// Replies since the last call.
  package func values() -> [RESPValue] {
    var values: [RESPValue] = []
    received.withUnsafeBytes { bytes in
      while let (value, byteCount) = try? RESPValue.parse(bytes, from: taken, limits: ScanLimits())
      {
        values.append(value)
        taken += byteCount
      }
    }
    return values
  }

  /// Whether all received bytes have been consumed as complete replies.
  package var isAtFrameEnd: Bool { taken == received.count }

  package static func text(_ value: RESPValue) -> String {
    switch value {
    case .simple(let text): "+\(text)"
    case .error(let text): "-\(text)"
    case .integer(let number): ":\(number)"
    case .bulk(let bytes): String(decoding: bytes, as: UTF8.self)
    case .null: "nil"
    case .push: ">[\((value.elements ?? []).map { text($0) }.joined(separator: " "))]"
    case .array, .set, .map: "[\((value.elements ?? []).map { text($0) }.joined(separator: " "))]"
    case .double(let number): "\(number)"
    case .boolean(let value): "\(value)"
    case .bigNumber(let digits): digits
    case .verbatim(_, let bytes): String(decoding: bytes, as: UTF8.self)
    }
  }
}
