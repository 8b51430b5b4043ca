// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A day in UTC, which names the keys of daily statistics.
struct Day: Sendable, Comparable {
  /// Maximum number of days in one query.
  static let rangeMax = 366

  /// Days since 1970-01-01.
  let number: Int

  init(number: Int) { self.number = number }

  /// Parses `YYYY-MM-DD`. Returns nil for an invalid date or one before 1970.
  init?(_ text: [UInt8]) {
    let parts = text.split(separator: UInt8(ascii: "-"))
      .compactMap { Int32(String(decoding: $0, as: UTF8.self)) }
    guard text.count == 10, parts.count == 3, parts[0] >= 1970 else { return nil }
    var date = tm()
    (date.tm_year, date.tm_mon, date.tm_mday) = (parts[0] - 1900, parts[1] - 1, parts[2])
    number = timegm(&date) / 86_400
    // `timegm` turns February 30 into a day in March.
    guard bytes(self.text) == text else { return nil }
  }

  /// The date as `YYYY-MM-DD`.
  var text: String {
    // Noon is in the same day even if the system's time zone data counts leap seconds.
    var (seconds, date) = (number * 86_400 + 43_200, tm())
    gmtime_r(&seconds, &date)
    return [date.tm_year + 1900, date.tm_mon + 1, date.tm_mday]
      .map { $0 < 10 ? "0\($0)" : "\($0)" }.joined(separator: "-")
  }

  static func < (left: Day, right: Day) -> Bool { left.number < right.number }
}
