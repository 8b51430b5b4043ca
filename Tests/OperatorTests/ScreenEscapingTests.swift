// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport
import Testing
import Wording

@testable import holdfast

/// Arbitrary text in the daemon's replies cannot add a line or control the terminal.
struct ScreenEscapingTests {
  private static func screens(_ text: String) -> [String] {
    let names = [
      "reason", "master", "master-name", "fence", "refuses", "risk", "awaited", "message", "event",
      "title", "subject", "advice", "address", "failure", "evidence", "loss", "old", "new", "lock",
      "key", "value",
    ]
    let pairs = names.map { ($0, RESPValue.text(text)) }
    let row = RESPValue.fields(pairs + [("possibly-lost", .array([.text(text)]))])
    let lists: [(String, RESPValue)] = [
      ("troubles", .array([.text(text)])), ("sentinels", .array([row])),
      ("replicas", .array([row])), ("failovers", .array([row])),
    ]
    return [
      StatusScreen().text(ScreenTests.status(pairs + lists)), EventLine().text(Fields(row)),
      FindingList().text([Fields(row)]), Timeline().text(Fields(row)),
      Sessions.Stats.text(Fields(.fields([("logins", .fields([(text, row)]))]))),
      Sessions.Sweep.text(Fields(.fields([("examples", .array([.text(text)]))]))),
      Config.Show.table(.array([row])),
    ]
  }

  @Test func controlCharactersDoNotAddScreenLines() {
    var random = SeededGenerator(seed: 36)
    let expected = Self.screens("x").map(\.controlCodes)
    let texts = (0..<100).map { _ in random.arbitraryText() }
    #expect(texts.filter { Self.screens($0).map(\.controlCodes) != expected } == [])
  }
}
