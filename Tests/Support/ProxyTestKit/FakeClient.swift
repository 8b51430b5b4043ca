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
  /// Whether the kernel holds something that it has sent.
  package var hasUnreadInput = false
  /// Whether the kernel takes what is written to it.
  package var isTaking = true
  package var unsentBytes = 0
  var logIndex = 0
  private var taken = 0

  package init(id: ClientID) {
    self.id = id
  }

  /// Replies since the last call, as short texts: `+OK`, `:1`, `-ERR …`, `a`, `nil`, `[a b]`,
  /// `>[a b]`.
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

  /// Whether all that was received is whole replies that were taken.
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
