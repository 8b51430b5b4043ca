// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Wording

/// How a text stands out.
enum Tone: String {
  case good = "32"
  case warning = "33"
  case bad = "31"
  case dim = "2"
  case strong = "1"
}

/// Draws for a terminal, or plainly for a file.
struct Drawing {
  var isColoured = false

  /// Colours where standard output is a terminal that wants them.
  static var forOutput: Drawing {
    let isPlain = getenv("NO_COLOR") != nil || getenv("TERM").map { String(cString: $0) } == "dumb"
    return Drawing(isColoured: isatty(STDOUT_FILENO) == 1 && !isPlain)
  }

  func paint(_ text: String, _ tone: Tone?) -> String {
    guard isColoured, let tone else { return text }
    return "\u{1B}[\(tone.rawValue)m\(text)\u{1B}[0m"
  }

  /// Rows in columns as wide as they must be; the first row is the heading.
  func table(_ rows: [[String]], indent: String = "  ") -> String {
    let count = rows.map(\.count).max() ?? 0
    let widths = (0..<count).map { column in
      // The last cell of a row may be as long as it likes.
      rows.map { column < $0.count - 1 ? $0[column].count : 0 }.max() ?? 0
    }
    return rows.enumerated().map { index, row in
      let cells = row.enumerated().map { column, cell in
        column == row.count - 1 ? cell : padded(cell, widths[column])
      }
      let line = indent + cells.joined(separator: "  ")
      return paint(line, index == 0 ? .dim : nil) + "\n"
    }.joined()
  }

  /// Names and their values, one a line; what a value holds is indented below its name.
  static func outline(_ value: RESPValue, indent: String = "") -> String {
    func line(_ value: RESPValue) -> String {
      value.elements?.map(line).joined(separator: " ") ?? clean(value.text ?? value.json(nil))
    }
    guard case .map(let pairs) = value else {
      return (value.elements ?? [value]).map { "\(indent)\(line($0))\n" }.joined()
    }
    return pairs.map { pair in
      let name = "\(indent)\(line(pair.key)):"
      guard let elements = pair.value.elements else { return "\(name) \(line(pair.value))\n" }
      return elements.isEmpty
        ? "\(name) none\n" : "\(name)\n" + outline(pair.value, indent: indent + "  ")
    }.joined()
  }

  func padded(_ text: String, _ width: Int) -> String {
    text + String(repeating: " ", count: max(0, width - text.count))
  }
}
