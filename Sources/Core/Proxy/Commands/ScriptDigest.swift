// SPDX-License-Identifier: Apache-2.0
import RESP

/// The 40 hexadecimal digits that name a script, in either case. Every `EVALSHA` is looked up by
/// this key, so it needs no allocation.
struct ScriptDigest: Hashable {
  private let words: (UInt64, UInt64, UInt64, UInt64, UInt64)

  /// Returns nil if `text` has another length.
  init?(_ text: UnsafeRawBufferPointer) {
    guard text.count == 40 else { return nil }
    func word(_ index: Int) -> UInt64 {
      text.loadUnaligned(fromByteOffset: 8 * index, as: UInt64.self) | 0x2020_2020_2020_2020
    }
    words = (word(0), word(1), word(2), word(3), word(4))
  }

  init?(_ text: String) {
    guard let digest = Array(text.utf8).withUnsafeBytes({ Self($0) }) else { return nil }
    self = digest
  }

  /// Returns nil unless the command is `EVALSHA` or `EVALSHA_RO`.
  init?(calledBy call: RequestArguments) {
    guard call.matches(0, "EVALSHA") || call.matches(0, "EVALSHA_RO"), let text = call.argument(1)
    else { return nil }
    self.init(text)
  }

  static func == (left: Self, right: Self) -> Bool { left.words == right.words }

  func hash(into hasher: inout Hasher) { hasher.combine(words.0) }
}
