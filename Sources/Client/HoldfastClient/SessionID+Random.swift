// SPDX-License-Identifier: Apache-2.0

extension SessionID {
  /// A new id from the system's cryptographically secure generator.
  static func random() -> SessionID {
    SessionID(words: (0..<4).map { _ in UInt64.random(in: .min ... .max) })
  }

  /// An id from four 64-bit numbers.
  init(words: [UInt64]) {
    assert(words.count == 4)
    text = words.map(\.paddedHex).joined()
  }
}

extension UInt64 {
  /// The number as 16 lowercase hex digits.
  var paddedHex: String {
    let digits = String(self, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
  }
}
