// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import RESP

@Suite struct ErrorWords {
  @Test("The error reference lists every code and whether the command was executed")
  func referenceIsCurrent() throws {
    let rows = ErrorWord.allCases.map { code in
      let executed = code.wasExecuted.rawValue + (code == .tooBig ? " (see below)" : "")
      return "| `\(code)` | \(code.meaning) | \(executed) | \(code.advice) |"
    }
    let head = ["| Code | Meaning | Executed? | What the app should do |", "|---|---|---|---|"]
    let section = GeneratedSection("error codes", of: "reference/errors.md")
    #expect(try section.matches((head + rows).joined(separator: "\n")))
  }

  @Test func parsesErrorCodeFromMessage() {
    #expect(ErrorWord(of: "CONFLICT 7 is the current version") == .conflict)
    #expect(ErrorWord(of: "NOMASTER") == .noMaster)
    #expect(ErrorWord(of: "ERR NOMASTER") == nil && ErrorWord(of: "") == nil)
  }
}
