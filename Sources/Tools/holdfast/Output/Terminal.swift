// SPDX-License-Identifier: Apache-2.0
import Glibc

/// The size of the terminal behind standard output.
struct Terminal {
  var columns: Int
  var rows: Int

  /// Nil if the output is a file or a pipe.
  static var output: Terminal? {
    guard isatty(STDOUT_FILENO) == 1 else { return nil }
    var size = winsize()
    let isKnown = ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0
    return isKnown
      ? Terminal(columns: Int(size.ws_col), rows: Int(size.ws_row))
      : Terminal(columns: 80, rows: 24)
  }

  /// Wraps long lines at spaces. Continuation lines are indented by two more columns.
  func wrapped(_ text: String) -> String {
    text.split(separator: "\n", omittingEmptySubsequences: false).map { line in
      Self.wrap(line, columns: columns, indent: line.prefix { $0 == " " }.count + 2)
    }.joined(separator: "\n")
  }

  /// Wraps one line at spaces, and indents its continuation lines.
  static func wrap(_ line: Substring, columns: Int, indent: Int) -> String {
    let width = max(20, columns)
    var lines: [Substring] = []
    var rest = line
    while let cut = cut(rest, max(1, width - (lines.isEmpty ? 0 : indent))) {
      lines.append(rest[..<cut])
      rest = rest[cut...].drop { $0 == " " }
    }
    lines.append(rest)
    return lines.joined(separator: "\n" + String(repeating: " ", count: indent))
  }

  /// Crops the text to the window. Words stay whole, because a truncated number would mislead.
  func cropped(_ text: String) -> String {
    text.split(separator: "\n", omittingEmptySubsequences: false).prefix(max(1, rows - 1)).map {
      line in
      guard let end = Self.place(in: line, after: columns) else { return String(line) }
      let words = line[end] == " " ? end : line[..<end].lastIndex(of: " ") ?? end
      return String(line[..<words]) + "\u{1B}[0m"
    }.joined(separator: "\n")
  }

  /// The text, followed by the summary `first` if its beginning scrolls out of the window.
  func ending(_ text: String, with first: String) -> String {
    let shown = wrapped(text)
    return shown.count { $0 == "\n" } < rows ? shown : shown + "\n" + wrapped(first)
  }

  /// The space at which to break a long line. Nil if the line fits or cannot be broken.
  private static func cut(_ line: Substring, _ room: Int) -> Substring.Index? {
    guard let end = place(in: line, after: room) else { return nil }
    let commands: [Range<Substring.Index>] = serverCommands(in: line)
    let text: Substring = line.drop { $0 == " " }
    let spaces: [Substring.Index] = text.indices.filter { index in
      text[index] == " " && !commands.contains { $0.contains(index) }
    }
    return spaces.last { $0 < end } ?? spaces.first
  }

  /// Commands stay on one line, because `redis-cli` would run the first part of a pasted one.
  private static func serverCommands(in line: Substring) -> [Range<Substring.Index>] {
    let names: [String] = ["ACL SETUSER ", "CONFIG SET ", "SENTINEL SET "]
    let endings: [String] = [", ", ". ", " on ", " if ", " with "]
    let starts: [Range<Substring.Index>] = names.flatMap { line.ranges(of: $0) }
    return starts.map { start -> Range<Substring.Index> in
      let rest: Substring = line[start.upperBound...]
      let ends: [Substring.Index] = endings.compactMap { rest.firstRange(of: $0)?.lowerBound }
      return start.lowerBound..<(ends.min() ?? line.endIndex)
    }
  }

  /// The index after `count` characters; nil if the line is shorter. Color codes have no width.
  private static func place(in line: Substring, after count: Int) -> Substring.Index? {
    var left = count
    var isColor = false
    for index in line.indices {
      let letter = line[index]
      if isColor {
        isColor = letter != "m"
      } else if letter == "\u{1B}" {
        isColor = true
      } else if left == 0 {
        return index
      } else {
        left -= 1
      }
    }
    return nil
  }
}

/// The terminal's alternate screen. The previous contents are restored at the end.
struct LiveScreen {
  private var former = termios()

  /// Switches to the screen. Keys are read unbuffered and are not echoed.
  init() {
    tcgetattr(STDIN_FILENO, &former)
    var raw = former
    raw.c_lflag &= ~tcflag_t(ICANON | ECHO | ISIG)
    tcsetattr(STDIN_FILENO, TCSANOW, &raw)
    put("\u{1B}[?1049h\u{1B}[?25l")
  }

  func show(_ text: String) { put("\u{1B}[H\u{1B}[2J" + text) }

  /// Waits for a key that ends the program: `q`, Escape or Ctrl-C.
  func isEnded(within seconds: Double) -> Bool {
    var input = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
    guard poll(&input, 1, Int32(seconds * 1000)) > 0 else { return false }
    var key: UInt8 = 0
    return read(STDIN_FILENO, &key, 1) != 1 || [0x71, 0x51, 0x1b, 0x03].contains(key)
  }

  func end() {
    put("\u{1B}[?25h\u{1B}[?1049l")
    var former = former
    tcsetattr(STDIN_FILENO, TCSANOW, &former)
  }
}
