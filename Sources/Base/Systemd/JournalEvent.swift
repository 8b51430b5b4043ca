// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

/// An event's severity, as in syslog.
package enum Priority: Int, Sendable, Comparable, CaseIterable {
  /// The system is unusable.
  case emergency = 0
  /// Requires immediate action.
  case alert
  /// A critical failure.
  case critical
  /// A failure.
  case error
  /// A condition that may lead to a failure.
  case warning
  /// A normal but significant event.
  case notice
  /// A routine event.
  case info
  /// Details for Holdfast's developers.
  case debug

  /// The priority's name in syslog.
  package var name: String {
    switch self {
    case .emergency: "emerg"
    case .alert: "alert"
    case .critical: "crit"
    case .error: "err"
    case .warning: "warning"
    case .notice: "notice"
    case .info: "info"
    case .debug: "debug"
    }
  }

  /// A more severe priority compares as smaller, as in syslog.
  package static func < (left: Priority, right: Priority) -> Bool { left.rawValue < right.rawValue }
}

/// A structured log event. It must not contain secrets or session ids.
package struct JournalEvent: Sendable {
  package var kind: Event
  package var priority: Priority
  /// A one-line, human-readable message.
  package var message: String
  /// Additional journal fields. Names consist of uppercase letters, digits and underscores, and
  /// begin with a letter.
  package var fields: [(String, String)]
  /// The source location that created the event, together with `line` and `function`.
  package var file: StaticString
  package var line: Int
  package var function: StaticString

  /// Creates an event at the caller's source location. `priority` defaults to that of `kind`.
  package init(
    _ kind: Event, _ message: String, priority: Priority? = nil,
    fields: [(String, String)] = [], file: StaticString = #fileID, line: Int = #line,
    function: StaticString = #function
  ) {
    self.kind = kind
    self.priority = priority ?? kind.priority
    self.message = message
    self.fields = fields
    self.file = file
    self.line = line
    self.function = function
  }
}

extension JournalEvent {
  /// Every journal field, `MESSAGE` first.
  var allFields: [(String, String)] {
    [
      ("MESSAGE", clean(message)), ("PRIORITY", "\(priority.rawValue)"),
      ("MESSAGE_ID", kind.rawValue),
      ("CODE_FILE", "\(file)"), ("CODE_LINE", "\(line)"), ("CODE_FUNC", "\(function)"),
    ] + fields.map { (Self.fieldName($0.0), clean($0.1)) }
  }

  /// Converts `name` to a valid field name, because the journal silently drops invalid fields.
  static func fieldName(_ name: String) -> String {
    let letters = name.unicodeScalars.prefix(64).map { scalar -> Character in
      switch scalar {
      case "A"..."Z", "0"..."9", "_": Character(scalar)
      case "a"..."z": Character(String(scalar).uppercased())
      default: "_"
      }
    }
    let start = letters.firstIndex { "A"..."Z" ~= $0 } ?? letters.endIndex
    return start == letters.endIndex ? "FIELD" : String(letters[start...])
  }

  /// The event as one line with a `<N>` priority prefix, for a service manager that reads standard
  /// error.
  var prefixedLine: String {
    "<\(priority.rawValue)>\(clean(message))\(fieldsText) MESSAGE_ID=\(kind.rawValue)\n"
  }

  /// The event as a JSON object on one line.
  func json(time: String) -> String {
    let own = [
      ("time", time), ("level", priority.name), ("event", kind.name), ("message", message),
    ]
    let all = own + fields.map { (Self.fieldName($0.0), $0.1) }
    return RESPValue.fields(all.map { ($0.0, .text($0.1)) }).json(nil) + "\n"
  }

  /// The event as a human-readable line.
  func line(time: String, isColoured: Bool) -> String {
    let (name, colour) = Self.terminalName(priority)
    let text = "\(clean(message))\(fieldsText)"
    return isColoured
      ? "\(time) \u{1b}[\(colour)m\(name)\u{1b}[0m \(text)\n" : "\(time) \(name) \(text)\n"
  }

  private var fieldsText: String {
    fields.map { name, value in
      let value = clean(value)
      let needsQuotes = value.unicodeScalars.contains { $0 == " " || $0 == "\"" }
      let text = needsQuotes ? "\"\(escape(value, ["\"": "\\\"", "\\": "\\\\"]))\"" : value
      return " \(Self.fieldName(name))=\(text)"
    }.joined()
  }

  private static func terminalName(_ priority: Priority) -> (name: String, colour: Int) {
    switch priority {
    case .emergency, .alert, .critical: ("FATAL ", 31)
    case .error: ("ERROR ", 31)
    case .warning: ("WARN  ", 33)
    case .notice: ("NOTICE", 36)
    case .info: ("INFO  ", 32)
    case .debug: ("DEBUG ", 90)
    }
  }
}
