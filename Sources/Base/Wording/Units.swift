// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Formats a duration, such as `1 d 3 h`, `4 min 2 s` or `250 ms`.
package func duration(milliseconds: Int64) -> String {
  let seconds = milliseconds / 1000
  switch seconds {
  case ..<1: return "\(milliseconds) ms"
  case ..<60: return "\(seconds).\(milliseconds % 1000 / 100) s"
  case ..<3600: return "\(seconds / 60) min \(seconds % 60) s"
  case ..<86_400: return "\(seconds / 3600) h \(seconds % 3600 / 60) min"
  default: return "\(seconds / 86_400) d \(seconds % 86_400 / 3600) h"
  }
}

/// `1 request`, `2 requests`.
package func counted(_ number: some BinaryInteger, _ noun: String) -> String {
  "\(number) \(noun)\(number == 1 ? "" : "s")"
}

/// `1.2 MiB`.
package func size(bytes: Int64) -> String {
  var value = Double(bytes)
  for unit in ["B", "KiB", "MiB", "GiB"] {
    if value < 1024 || unit == "GiB" {
      let tenths = Int64((value * 10).rounded())
      return unit == "B" ? "\(bytes) B" : "\(tenths / 10).\(tenths % 10) \(unit)"
    }
    value /= 1024
  }
  return "\(bytes) B"
}

/// Right-aligns the text in `width` characters. Longer text is returned unchanged.
package func leftPadded(_ text: String, to width: Int, with filler: Character = " ") -> String {
  String(repeating: filler, count: max(0, width - text.count)) + text
}

/// A wall-clock time, formatted for display.
package struct ClockTime: Sendable {
  /// `2026-01-31`.
  package let day: String
  /// `12:00:00.000`.
  package let time: String
  /// The time zone's abbreviation, such as `UTC` or `CET`.
  package let zone: String

  /// Uses the host's time zone, unless `isUTC` is set.
  /// - Parameter milliseconds: Since 1970.
  package init(milliseconds: Int64, isUTC: Bool = false) {
    var seconds = time_t(milliseconds / 1000)
    var parts = tm()
    _ = isUTC ? gmtime_r(&seconds, &parts) : localtime_r(&seconds, &parts)
    func digits(_ number: Int32) -> String { leftPadded("\(number)", to: 2, with: "0") }
    zone = isUTC ? "UTC" : parts.tm_zone.map { String(cString: $0) } ?? "local"
    day = "\(parts.tm_year + 1900)-\(digits(parts.tm_mon + 1))-\(digits(parts.tm_mday))"
    time =
      "\(digits(parts.tm_hour)):\(digits(parts.tm_min)):\(digits(parts.tm_sec))."
      + leftPadded("\(milliseconds % 1000)", to: 3, with: "0")
  }
}
