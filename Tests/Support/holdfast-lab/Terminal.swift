// SPDX-License-Identifier: Apache-2.0
import Glibc
import RedisLab

/// Prints the demo's output, in color if standard output is a terminal.
struct Terminal: Sendable {
  enum Tone: String {
    case plain = ""
    case step = "\u{1B}[36m"
    case good = "\u{1B}[32m"
    case bad = "\u{1B}[31m"
    case dim = "\u{1B}[2m"
  }

  private let start = ContinuousClock.now
  private let isColoured = isatty(STDOUT_FILENO) == 1 && getenv("NO_COLOR") == nil

  /// Prints a line prefixed with the elapsed time.
  func say(_ text: String, _ tone: Tone = .plain) {
    let elapsed = seconds((ContinuousClock.now - start).inMilliseconds)
    line("\(paint("[\(padded(elapsed, 7)) s]", .dim)) \(paint(text, tone))")
  }

  /// Prints a line without a prefix.
  func line(_ text: String = "") {
    let bytes = Array((text + "\n").utf8)
    _ = write(STDOUT_FILENO, bytes, bytes.count)
  }

  func paint(_ text: String, _ tone: Tone) -> String {
    isColoured && tone != .plain ? "\(tone.rawValue)\(text)\u{1B}[0m" : text
  }
}

/// Formats milliseconds as seconds with three decimals.
func seconds(_ milliseconds: Double) -> String {
  let rounded = Int(milliseconds.rounded())
  let fraction = "\(abs(rounded) % 1000)"
  let zeros = String(repeating: "0", count: 3 - fraction.count)
  return "\(rounded < 0 ? "-" : "")\(abs(rounded) / 1000).\(zeros)\(fraction)"
}

func padded(_ text: String, _ width: Int) -> String {
  String(repeating: " ", count: max(0, width - text.count)) + text
}
