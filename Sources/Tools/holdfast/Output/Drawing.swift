// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Wording

/// A text style, as an ANSI code.
enum Tone: String {
  case good = "32"
  case warning = "33"
  case bad = "31"
  case dim = "2"
  case strong = "1"
}

/// Lays out text for a terminal, or plainly for a file.
struct Drawing {
  var isColored = false
  /// The width to wrap at, or nil to keep long lines.
  var columns: Int?

  /// The colors and width that suit standard output.
  static var forOutput: Drawing {
    let isPlain = getenv("NO_COLOR") != nil || isDumbTerminal
    let terminal = Terminal.output
    return Drawing(isColored: terminal != nil && !isPlain, columns: terminal?.columns)
  }

  static var isDumbTerminal: Bool { getenv("TERM").map { String(cString: $0) } == "dumb" }

  func paint(_ text: String, _ tone: Tone?) -> String {
    guard isColored, let tone else { return text }
    return "\u{1B}[\(tone.rawValue)m\(text)\u{1B}[0m"
  }

  /// One line, wrapped so that its continuation lines start at column `indent`.
  func line(_ text: String, indent: Int) -> String {
    (columns.map { Terminal.wrap(text[...], columns: $0, indent: indent) } ?? text) + "\n"
  }

  /// A label and its value. All values start in the same column.
  func field(_ label: String, _ value: String, _ tone: Tone? = nil, width: Int = 14) -> String {
    line(paint(padded(label, width - 1) + " " + value, tone), indent: width)
  }

  /// Labels and values, aligned after the longest label.
  func fields(_ pairs: [(String, String)]) -> String {
    let width = (pairs.map(\.0.count).max() ?? 0) + 2
    return pairs.map { field($0.0, $0.1, width: width) }.joined()
  }

  /// Aligned columns, with the first row as the heading. Except in the first column, a cell wider
  /// than `widthMax` shifts only its own row.
  func table(_ rows: [[String]], indent: String = "", widthMax: Int = .max) -> String {
    let count = rows.map(\.count).max() ?? 0
    var widths = [Int](repeating: 0, count: count)
    for row in rows {
      // The last cell of a row needs no padding, so it does not widen its column.
      for (column, cell) in row.dropLast().enumerated() where column == 0 || cell.count <= widthMax
      {
        widths[column] = max(widths[column], cell.count)
      }
    }
    return rows.enumerated().map { index, row in
      let cells = row.enumerated().map { column, cell in
        column == row.count - 1 ? cell : padded(cell, widths[column])
      }
      let line = indent + cells.joined(separator: "  ")
      return paint(line, index == 0 ? .dim : nil) + "\n"
    }.joined()
  }

  func padded(_ text: String, _ width: Int) -> String {
    text + String(repeating: " ", count: max(0, width - text.count))
  }
}

/// Local time with its zone, such as `2026-01-31 12:00:00 CET`.
func timestamp(_ milliseconds: Int64, isPrecise: Bool = false) -> String {
  let clock = ClockTime(milliseconds: milliseconds)
  return "\(clock.day) \(clock.time.prefix(isPrecise ? 12 : 8)) \(clock.zone)"
}

/// The error codes that Holdfast itself returns, by the names of their counters.
enum OwnErrors {
  static let names = ["nomaster", "uncertain", "overloaded", "unreplicated", "denied"]

  /// The errors that apps have received since startup, by code, without zeros.
  static func received(_ reply: Fields, own: Fields) -> [(code: String, count: Int64)] {
    let failed = reply["failed-requests"].dictionary ?? [:]
    let others = failed.keys.filter { !names.contains($0) }.sorted()
    return (names + others).map { name in
      (clean(name.uppercased()), failed[name]?.integerValue ?? own.number(name))
    }.filter { $0.1 > 0 }
  }

  /// The nonzero counts, such as `3 NOMASTER`.
  static func counts(_ counters: Fields) -> [String] {
    names.filter { counters.number($0) > 0 }.map { "\(counters.text($0)) \($0.uppercased())" }
  }
}
