// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials

/// A day in UTC, which names the keys of daily statistics.
struct Day: Sendable, Comparable {
  /// Maximum number of days in one query.
  static let rangeMax = 366
  private static let format = Date.ISO8601FormatStyle().year().month().day()

  /// Days since 1970-01-01.
  let number: Int

  init(number: Int) { self.number = number }

  /// Parses `YYYY-MM-DD`. Returns nil for an invalid date or one before 1970.
  init?(_ text: [UInt8]) {
    guard text.count == 10, let date = try? Self.format.parse(String(decoding: text, as: UTF8.self))
    else { return nil }
    number = Int(date.timeIntervalSince1970 / 86_400)
    // The parser turns February 30 into a day in March.
    guard number >= 0, bytes(self.text) == text else { return nil }
  }

  /// The date as `YYYY-MM-DD`.
  var text: String { Self.format.format(Date(timeIntervalSince1970: Double(number) * 86_400)) }

  static func < (left: Day, right: Day) -> Bool { left.number < right.number }
}
