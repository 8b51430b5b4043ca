// SPDX-License-Identifier: Apache-2.0
import Wording

/// How one type of value is parsed, printed and described.
struct Format<Value: Sendable>: Sendable {
  /// A short name for the reference.
  let type: String
  /// The valid values, phrased to follow "expected".
  let allowed: String
  let isList: Bool
  /// Returns the value, or the index of the first invalid text.
  let parse: @Sendable (_ texts: [String]) -> Parsed
  /// The value in the form that ``parse`` accepts; nil if it is unset.
  let text: @Sendable (Value) -> String?

  enum Parsed {
    case value(Value)
    case wrong(index: Int)
  }

  init(
    _ allowed: String, type: String, text: @escaping @Sendable (Value) -> String?,
    parse: @escaping @Sendable (String) -> Value?
  ) {
    self.allowed = allowed
    self.type = type
    self.isList = false
    self.text = text
    self.parse = { texts in
      guard texts.count == 1, let value = parse(texts[0]) else { return .wrong(index: 0) }
      return .value(value)
    }
  }

  private init(
    list allowed: String, text: @escaping @Sendable (Value) -> String?,
    parse: @escaping @Sendable ([String]) -> Parsed
  ) {
    self.allowed = allowed
    self.type = "list"
    self.isList = true
    self.text = text
    self.parse = parse
  }

  /// The value of a single text; nil if the text is invalid.
  func value(of text: String) -> Value? {
    guard case .value(let value) = parse([text]) else { return nil }
    return value
  }

  /// Any number of `element`, up to `most`.
  static func list<Element>(of element: Format<Element>, most: Int = 64) -> Format
  where Value == [Element] {
    Format(
      list: "a list of up to \(most) items, each \(element.allowed)",
      text: {
        "[" + $0.compactMap(element.text).map(Spelling.element).joined(separator: ", ") + "]"
      },
      parse: { texts in
        var values: [Element] = []
        for (index, text) in texts.enumerated() {
          guard index < most, let value = element.value(of: text) else {
            return .wrong(index: index)
          }
          values.append(value)
        }
        return .value(values)
      })
  }

  /// The same format for a key that may have no value.
  static func optional<Wrapped>(_ wrapped: Format<Wrapped>) -> Format where Value == Wrapped? {
    Format(wrapped.allowed, type: wrapped.type, text: { $0.flatMap(wrapped.text) }) { text in
      // `map` distinguishes an invalid text from "no value".
      wrapped.value(of: text).map { .some($0) }
    }
  }
}

extension Format where Value: FixedWidthInteger {
  static func integer(_ range: ClosedRange<Value>) -> Format {
    Format(
      "an integer from \(range.lowerBound) to \(range.upperBound)", type: "integer",
      text: { "\($0)" }
    ) { text in Value(text).flatMap { range.contains($0) ? $0 : nil } }
  }

  /// A number of milliseconds, or a duration with a unit.
  static func milliseconds(_ range: ClosedRange<Value>) -> Format { time(range, unit: 1) }

  /// A number of seconds, or a duration with a unit.
  static func seconds(_ range: ClosedRange<Value>) -> Format { time(range, unit: 1000) }

  /// Seconds in files, milliseconds in the daemon.
  static func secondsKeptInMilliseconds(_ range: ClosedRange<Value>) -> Format {
    let seconds = seconds(range)
    return Format(seconds.allowed, type: seconds.type, text: { "\($0 / 1000)" }) { text in
      seconds.value(of: text).map { $0 * 1000 }
    }
  }

  private static func time(_ range: ClosedRange<Value>, unit: Int) -> Format {
    let plain = integer(range)
    let allowed =
      "\(range.lowerBound) to \(range.upperBound) \(unit == 1 ? "milliseconds" : "seconds"), "
      + "as an integer or with a unit (ms, s, m, h or d)"
    return Format(allowed, type: "duration", text: plain.text) { text in
      Times.parse(text, unit: unit).flatMap { Value(exactly: $0) }.flatMap {
        range.contains($0) ? $0 : nil
      }
    }
  }
}

extension Format where Value == Int {
  /// Plain bytes, or a number with KiB, MiB or GiB.
  static func bytes(_ range: ClosedRange<Int>) -> Format {
    Format(
      "a size from \(Bytes.text(range.lowerBound)) to \(Bytes.text(range.upperBound)), "
        + "in bytes or with a unit (KiB, MiB or GiB)", type: "size",
      text: { Bytes.text($0) }
    ) { text in Bytes.parse(text).flatMap { range.contains($0) ? $0 : nil } }
  }
}

extension Format where Value == Bool {
  static var flag: Format {
    Format("true or false", type: "boolean", text: { "\($0)" }) { text in
      switch text.lowercased() {
      case "true", "yes", "on", "1": return true
      case "false", "no", "off", "0": return false
      default: return nil
      }
    }
  }
}

extension Format where Value == String {
  /// A word such as a user or host name.
  static func word(_ what: String, bytesMax: Int = 255) -> Format {
    Format(
      "\(what) of at most \(bytesMax) bytes, without spaces", type: "string",
      text: { $0.isEmpty ? nil : $0 }
    ) {
      text in
      let printable = text.unicodeScalars.allSatisfy { $0.value > 0x20 && $0.value != 0x7f }
      return !text.isEmpty && text.utf8.count <= bytesMax && printable ? text : nil
    }
  }

  /// An absolute path; `bytesMax` is 107 for sockets, the capacity of `sun_path`.
  static func path(bytesMax: Int = 4095) -> Format {
    Format("an absolute path of at most \(bytesMax) bytes", type: "path", text: { $0 }) { text in
      let fits = text.hasPrefix("/") && text.utf8.count <= bytesMax
      return fits && !text.hasSuffix("/") && !text.utf8.contains(0) ? text : nil
    }
  }

  /// The path of an encryption key, or ``plainKey``.
  static var keyFile: Format {
    let path = path()
    return Format("\(path.allowed), or the word \(plainKey)", type: "path", text: { $0 }) { text in
      text == plainKey ? text : path.value(of: text)
    }
  }

  /// Listed first to make the keys that follow decrypt only.
  static var plainKey: String { "plain" }

  /// A command's name, with or without a subcommand. Lower case is accepted, and a space instead of
  /// the bar.
  static var command: Format {
    Format("a command name, such as FLUSHDB or CONFIG|SET", type: "string", text: { $0 }) { text in
      let parts = text.uppercased().split(
        omittingEmptySubsequences: false, whereSeparator: { $0 == " " || $0 == "|" })
      let areNames = parts.allSatisfy { part in
        !part.isEmpty && part.utf8.count <= 64
          && part.unicodeScalars.allSatisfy {
            "A"..."Z" ~= $0 || "0"..."9" ~= $0 || "-._".unicodeScalars.contains($0)
          }
      }
      return parts.count <= 2 && areNames ? parts.joined(separator: "|") : nil
    }
  }
}

extension Format where Value == UInt32 {
  /// Permission bits, always octal.
  static var mode: Format {
    Format(
      "octal permission bits from 0600 to 0777", type: "octal", text: { "0" + String($0, radix: 8) }
    ) {
      text in
      guard text.utf8.count <= 5, text.utf8.allSatisfy({ 48...55 ~= $0 }) else { return nil }
      return UInt32(text, radix: 8).flatMap { 0o600...0o777 ~= $0 ? $0 : nil }
    }
  }
}

extension Format where Value == [UInt8] {
  /// A prefix of Redis keys.
  static var prefix: Format {
    let word = Format<String>.word("a prefix", bytesMax: 64)
    return Format(word.allowed, type: word.type, text: { String(decoding: $0, as: UTF8.self) }) {
      text in
      word.value(of: text).map { Array($0.utf8) }
    }
  }
}

extension Format where Value: Equatable {
  /// One of several keywords.
  static func one(of words: [(word: String, value: Value)]) -> Format {
    let allowed = listed(words.map(\.word), joiner: "or")
    return Format(
      allowed, type: allowed, text: { value in words.first { $0.value == value }?.word }
    ) { text in
      let lowered = text.lowercased()
      let word = ["warn": "warning", "err": "error"][lowered] ?? lowered
      return words.first { $0.word.lowercased() == word }?.value
    }
  }
}

extension Format
where Value: RawRepresentable & CaseIterable & Equatable, Value.RawValue == String {
  static var choice: Format { one(of: Value.allCases.map { ($0.rawValue, $0) }) }
}

/// Durations with units.
enum Times {
  /// A time in units of `unit` milliseconds; `nil` if it is not a whole number of them.
  static func parse(_ text: String, unit: Int) -> Int? {
    Int(text)
      ?? Quantity.milliseconds(text).flatMap { $0.isMultiple(of: unit) ? $0 / unit : nil }
  }
}

/// Sizes with binary suffixes.
enum Bytes {
  private static let units = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)]

  static func text(_ bytes: Int) -> String {
    for (suffix, size) in units where bytes >= size && bytes % size == 0 {
      return "\(bytes / size)\(suffix)"
    }
    return "\(bytes)"
  }

  static func parse(_ text: String) -> Int? {
    // MB and M are rejected: they mean 1000² to some programs and 1024² to others.
    let sizes = [
      "b": 1, "ki": 1 << 10, "kib": 1 << 10, "mi": 1 << 20, "mib": 1 << 20, "gi": 1 << 30,
      "gib": 1 << 30,
    ]
    return Int(text) ?? Quantity.sum(text.lowercased(), units: sizes)
  }
}

extension Format where Value == AccessRule {
  static var accessRule: Format {
    Format(
      "a rule with uid=NAME or gid=NAME, and optionally allow=read+write+session+admin, "
        + "commands=NAME+NAME, keys=PREFIX+PREFIX, databases=0+1, namespaces=NAME+NAME, "
        + "connections=N, requests=N or "
        + "bytes=N",
      type: "string",
      text: { $0.text }, parse: { AccessRule($0) })
  }
}
