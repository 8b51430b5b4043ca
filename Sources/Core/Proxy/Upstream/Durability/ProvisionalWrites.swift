// SPDX-License-Identifier: Apache-2.0

/// Writes that a provisional generation acknowledged. They may be lost if it is abandoned.
package struct ProvisionalWrites: Sendable, Equatable {
  static let listMax = 100
  /// How many writes there were.
  package private(set) var count = 0
  /// The first hundred writes: command and key, all but the key's first part masked.
  package private(set) var list: [String] = []

  mutating func add(_ text: @autoclosure () -> String) {
    count += 1
    if list.count < Self.listMax { list.append(text()) }
  }

  mutating func add(_ other: ProvisionalWrites) {
    count += other.count
    list += other.list.prefix(Self.listMax - list.count)
  }

  /// Describes a write for the log.
  static func describe(name: String, key: [UInt8]?) -> String {
    key.map { "\(name) \(mask($0))" } ?? name
  }

  /// Returns only a key's prefix, because the rest may be a session id.
  static func mask(_ key: [UInt8]) -> String {
    guard let colon = key.firstIndex(of: UInt8(ascii: ":")), colon < 64 else { return "*" }
    let prefix = key[...colon].allSatisfy { $0 > 32 && $0 < 127 } ? key[...colon] : []
    return String(decoding: prefix, as: UTF8.self) + "*"
  }
}
