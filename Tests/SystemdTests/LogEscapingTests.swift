// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import Systemd

/// Arbitrary text in an event cannot forge a log line or a field.
struct LogEscapingTests {
  private static let events: [JournalEvent] = {
    var random = SeededGenerator(seed: 36)
    return (0..<300).map { _ in
      let text = random.arbitraryText()
      return JournalEvent(.started, text, fields: [("NODE", text), ("PORT", "1")])
    }
  }()

  @Test func everyFormatWritesOneLine() {
    let lines = Self.events.flatMap {
      [$0.prefixedLine, $0.line(time: "t", isColoured: false), $0.json(time: "t")]
    }
    #expect(lines.filter { $0.controlCodes != [0x0A] } == [])
  }

  @Test func journalFieldsHaveNoControlCharacters() {
    #expect(Self.events.flatMap(\.allFields).flatMap(\.1.controlCodes) == [])
  }

  @Test func aValueCannotAddAField() {
    for var event in Self.events {
      event.message = "m"
      var separators = 0
      var isQuoted = false
      var bytes = event.line(time: "t", isColoured: false).utf8.makeIterator()
      while let byte = bytes.next() {
        if isQuoted, byte == UInt8(ascii: "\\") { _ = bytes.next() }
        if byte == UInt8(ascii: "\"") { isQuoted.toggle() }
        if byte == UInt8(ascii: " "), !isQuoted { separators += 1 }
      }
      // Two fields, after a time, a level that is padded to six letters, and a message.
      let padding = event.priority == .notice ? 0 : 2
      #expect(separators == 4 + padding && !isQuoted, "\(event.fields)")
    }
  }
}
