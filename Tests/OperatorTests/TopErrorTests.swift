// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

struct TopErrorTests {
  @Test func topShowsHoldfastsOwnErrors() {
    func answer(_ time: Int64, _ count: Int64) -> Fields {
      let errors = RESPValue.fields([("nomaster", .integer(count)), ("denied", .integer(0))])
      return Fields(.fields([("time-ms", .integer(time)), ("own-errors", errors)]))
    }
    let text = TopScreen().body(answer(3000, 700), after: answer(1000, 200))
    let row = text.split(separator: "\n").first { $0.hasPrefix("NOMASTER") } ?? ""
    #expect(row.split(separator: " ").prefix(3).joined(separator: " ") == "NOMASTER 250.0 700")
    #expect(!text.contains("DENIED"))
  }
}
