// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

/// What a window has room for.
struct TerminalTests {
  private let narrow = Terminal(columns: 20, rows: 4)

  @Test func longLinesWrapBetweenWords() {
    #expect(narrow.wrapped("short\n") == "short\n")
    #expect(narrow.wrapped("one two three four five six") == "one two three four\n  five six")
    #expect(narrow.wrapped("  a  one two three four five") == "  a  one two three\n    four five")
    #expect(
      narrow.wrapped("a-word-that-is-longer-than-that b") == "a-word-that-is-longer-than-that\n  b")
    let red = "\u{1B}[31m12345678901234567890\u{1B}[0m"
    #expect(narrow.wrapped(red) == red, "colours take no room")
  }

  @Test(arguments: ["ACL SETUSER app +sort (+psubscribe allchannels)", "CONFIG SET appendonly yes"])
  func aLongServerCommandGetsItsOwnLine(command: String) {
    let shown = narrow.wrapped("Run \(command) on every node. Then save it.")
    #expect(shown == "Run\n  \(command)\n  on every node.\n  Then save it.")
    #expect(narrow.wrapped(shown) == shown)
  }

  @Test func aScreenKeepsItsFirstLines() {
    let text = narrow.cropped("SERVING and much more than fits\nb\nc\nd\ne\n")
    #expect(text == "SERVING and much\u{1B}[0m\nb\nc")
    #expect(narrow.cropped("max µs  12345  678901") == "max µs  12345 \u{1B}[0m", "no 67890")
  }

  @Test func tallOutputRepeatsTheSummaryAtTheEnd() {
    #expect(narrow.ending("WAITING\nb\nc\n", with: "WAITING\n") == "WAITING\nb\nc\n")
    #expect(narrow.ending("WAITING\nb\nc\nd\n", with: "WAITING\n").hasSuffix("d\n\nWAITING\n"))
  }

  @Test(arguments: [20, 60, 80, 200]) func wrappingKeepsWordsWholeAtAnyWidth(columns: Int) {
    let words = "every word of this text is found again in what is shown at any width"
    let shown = Terminal(columns: columns, rows: 9).wrapped("    " + words)
    #expect(shown.split { $0 == " " || $0 == "\n" }.joined(separator: " ") == words)
    #expect(shown.split(separator: "\n").allSatisfy { $0.count <= columns })
  }
}
