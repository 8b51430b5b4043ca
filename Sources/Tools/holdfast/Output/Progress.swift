// SPDX-License-Identifier: Apache-2.0
import Platform
import Glibc

/// Shows on standard error what a long operation is doing, and how long it has been running.
///
/// A terminal gets one line that is redrawn in place. A file or pipe gets a line after two seconds
/// and then every ten seconds, so quick runs from cron stay silent.
final class Progress {
  var step: String

  private let isTerminal: Bool
  private let now: () -> Int64
  private let write: (String) -> Void
  private let start: Int64
  private var nextUpdate: Int64
  private var isDrawn = false

  init(
    _ step: String,
    isTerminal: Bool = isatty(STDERR_FILENO) == 1 && !Drawing.isDumbTerminal,
    now: @escaping () -> Int64 = { HostClock.uptimeMilliseconds },
    write: @escaping (String) -> Void = { writeAll($0, to: STDERR_FILENO) }
  ) {
    self.step = step
    self.isTerminal = isTerminal
    self.now = now
    self.write = write
    start = now()
    nextUpdate = start + (isTerminal ? 0 : 2000)
  }

  /// Prints the current step if an update is due.
  func refresh() {
    let time = now()
    guard time >= nextUpdate else { return }
    nextUpdate = time + (isTerminal ? 200 : 10_000)
    let line = "\(step)... (\((time - start) / 1000) s)"
    // Automatic wrapping is turned off, because a wrapped line could not be redrawn.
    write(isTerminal ? "\r\u{1B}[K\u{1B}[?7l\(line)\u{1B}[?7h" : line + "\n")
    isDrawn = isTerminal
  }

  /// Erases the line from a terminal.
  func clear() {
    if isDrawn { write("\r\u{1B}[K") }
    isDrawn = false
  }
}
