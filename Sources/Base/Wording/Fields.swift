// SPDX-License-Identifier: Apache-2.0
import RESP

/// Names and values of an answer. A missing value reads as empty.
package struct Fields: Sendable {
  private let values: [String: RESPValue]

  /// Empty where the answer has no names.
  package init(_ value: RESPValue) { values = value.dictionary ?? [:] }

  /// `.null` where there is no such name.
  package subscript(_ name: String) -> RESPValue { values[name] ?? .null }

  /// The value as people read it; `-` where it is not known.
  package func text(_ name: String) -> String {
    switch self[name] {
    case .integer(let number): return "\(number)"
    case .boolean(let isTrue): return isTrue ? "yes" : "no"
    case .null: return "-"
    case let value: return clean(value.text ?? "")
    }
  }

  /// 0 where there is none.
  package func number(_ name: String) -> Int64 { self[name].integerValue ?? 0 }

  /// The number with its noun: `1 request`, `2 requests`.
  package func counted(_ name: String, _ noun: String) -> String {
    self[name].integerValue.map { Wording.counted($0, noun) } ?? "- \(noun)s"
  }

  /// A time in milliseconds as people read it; `-` where it is not known.
  package func duration(_ name: String) -> String {
    self[name].integerValue.map { Wording.duration(milliseconds: $0) } ?? "-"
  }

  /// Whether the value is true.
  package func isTrue(_ name: String) -> Bool { self[name] == .boolean(true) }

  /// Whether the value is missing or null.
  package func isNull(_ name: String) -> Bool { self[name] == .null }

  /// Whether a status says that Redis owes an answer. It answers within milliseconds: one that
  /// takes longer than a second is slow, or dead and not missed yet.
  package var isRedisSilent: Bool { number("unanswered-ms") > 1000 }

  /// The answers in a list, such as the rows of a table.
  package func list(_ name: String) -> [Fields] { (self[name].elements ?? []).map { Fields($0) } }
}
