// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

struct TopErrorTests {
  @Test func errorsAreThoseThatAppsReceived() {
    // A pop that replicas did not confirm was delivered, so it is not an error.
    let own = RESPValue.fields([("unreplicated", .integer(4)), ("denied", .integer(1))])
    let failed = RESPValue.fields([("unreplicated", .integer(0)), ("oom", .integer(3))])
    let status = ScreenTests.status([("counters", own), ("failed-requests", failed)])
    #expect(StatusScreen().text(status).contains(" 1 DENIED, 3 OOM\n"))
  }

  @Test func theSummaryNamesARejectedDatabase() {
    let databases = RESPValue.array([.fields([("database", .integer(5))])])
    let line = StatusScreen().line(ScreenTests.status([("refused-databases", databases)]))
    #expect(line.hasPrefix("SERVING, but Redis rejects database 5"))
  }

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
