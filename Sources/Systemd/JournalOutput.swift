// SPDX-License-Identifier: Apache-2.0

import CSystemd
import Platform
import Glibc
import Wording

/// How events are written where there is no journal.
package enum LogFormat: String, Sendable, CaseIterable {
  /// One line of text, with a timestamp unless the service manager adds one.
  case text
  /// One object a line, for programs.
  case json
}

/// Where events go.
enum JournalOutput: Sendable, Equatable {
  /// The journal, with all fields.
  case journal
  /// `<N>`-prefixed lines to standard error, for a service manager that adds the time.
  case prefixedLines
  /// Lines with a time to standard error, as containers have it.
  case datedLines
  /// One object a line to standard error.
  case json
  /// Readable lines to a terminal.
  case terminal(isColoured: Bool)

  /// Chosen by what standard error is.
  static func detected(_ format: LogFormat) -> JournalOutput {
    // systemd names each run of a service.
    let lines: JournalOutput = environment("INVOCATION_ID") == nil ? .datedLines : .prefixedLines
    var status = stat()
    guard fstat(STDERR_FILENO, &status) == 0 else { return lines }
    // `JOURNAL_STREAM` must name this very stream: without journald a send succeeds and the event
    // is lost.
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

  /// Blocks while the reader does. Gives up when the reader is gone, or when a non-blocking
  /// descriptor takes nothing for a second.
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

  /// For people: this host's time.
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
