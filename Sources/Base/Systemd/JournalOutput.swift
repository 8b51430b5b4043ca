// SPDX-License-Identifier: Apache-2.0

import CSystemd
import Platform
import Glibc
import Wording

/// The log format when standard error is not connected to the journal.
package enum LogFormat: String, Sendable, CaseIterable {
  /// One line of text, with a timestamp unless the service manager adds one.
  case text
  /// One JSON object per line.
  case json
}

/// The destination and format of log events.
enum JournalOutput: Sendable, Equatable {
  /// The journal, with all fields.
  case journal
  /// `<N>`-prefixed lines to standard error, for a service manager that adds the time.
  case prefixedLines
  /// Timestamped lines to standard error, as is usual in containers.
  case datedLines
  /// One JSON object per line to standard error.
  case json
  /// Human-readable lines to a terminal.
  case terminal(isColoured: Bool)

  /// Chooses the output according to what standard error is connected to.
  static func detected(_ format: LogFormat) -> JournalOutput {
    // systemd sets `INVOCATION_ID` for each run of a service.
    let lines: JournalOutput = environment("INVOCATION_ID") == nil ? .datedLines : .prefixedLines
    var status = stat()
    guard fstat(STDERR_FILENO, &status) == 0 else { return lines }
    // `JOURNAL_STREAM` must identify this exact stream. Without journald, a send would succeed and
    // the event would be lost.
    if environment("JOURNAL_STREAM") == "\(status.st_dev):\(status.st_ino)" { return .journal }
    if format == .json { return .json }
    guard isatty(STDERR_FILENO) == 1 else { return lines }
    return .terminal(isColoured: environment("NO_COLOR") == nil && environment("TERM") != "dumb")
  }

  func write(_ event: JournalEvent) {
    switch self {
    case .journal:
      if !Self.send(event.allFields) { Self.write(event.prefixedLine) }
    case .prefixedLines: Self.write(event.prefixedLine)
    case .datedLines: Self.write(event.line(time: Self.date(), isColoured: false))
    case .json: Self.write(event.json(time: Self.date()))
    case .terminal(let isColoured):
      Self.write(event.line(time: Self.timeOfDay(), isColoured: isColoured))
    }
  }

  /// Blocks while journald is stopped.
  private static func send(_ fields: [(String, String)]) -> Bool {
    var bytes: [UInt8] = []
    var ends: [Int] = []
    for (name, value) in fields {
      bytes += Array("\(name)=\(value)".utf8)
      ends.append(bytes.count)
    }
    return bytes.withUnsafeMutableBytes { buffer in
      var start = 0
      let vectors = ends.map { end in
        defer { start = end }
        return iovec(iov_base: buffer.baseAddress?.advanced(by: start), iov_len: end - start)
      }
      return sd_journal_sendv(vectors, CInt(vectors.count)) >= 0
    }
  }

  /// Blocks while the reader is not reading. Gives up if the reader is gone, or if a non-blocking
  /// descriptor stays unwritable for a second.
  private static func write(_ line: String) {
    var rest = ArraySlice(line.utf8)
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes { Glibc.write(STDERR_FILENO, $0.baseAddress, $0.count) }
      if count > 0 {
        rest = rest.dropFirst(count)
      } else if errno == EAGAIN {
        var descriptor = pollfd(fd: STDERR_FILENO, events: Int16(POLLOUT), revents: 0)
        guard poll(&descriptor, 1, 1000) > 0 else { return }
      } else if errno != EINTR {
        return
      }
    }
  }

  /// The local time of day.
  private static func timeOfDay() -> String {
    ClockTime(milliseconds: HostClock.wallMilliseconds).time
  }

  /// ISO 8601 in UTC, for logs that are collected from many hosts.
  private static func date() -> String {
    let now = ClockTime(milliseconds: HostClock.wallMilliseconds, isUTC: true)
    return "\(now.day)T\(now.time)Z"
  }

  private static func environment(_ name: String) -> String? {
    getenv(name).map { String(cString: $0) }
  }
}
