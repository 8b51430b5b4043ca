// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

/// Output stays readable in an 80x24 terminal, and when there is nothing to show.
struct LayoutTests {
  private let drawing = Drawing(columns: 80)

  @Test func topKeepsItsProcessListInASmallWindow() {
    func rows(_ count: Int, _ name: String) -> RESPValue {
      .array((1...count).map { .fields([(name, .text("\(name)\($0)"))]) })
    }
    let reply = Fields(
      .fields([
        ("state", .text("serving")), ("classes", rows(8, "class")),
        ("commands", rows(30, "command")), ("processes", rows(30, "uid")),
      ]))
    let text = TopScreen(drawing: drawing).text(reply, after: reply, rows: 23)
    #expect(text.count { $0 == "\n" } == 23)
    #expect(text.contains("command3 ") && text.contains("uid3 "), "\(text)")
  }

  @Test func doctorWrapsLongAdviceWithoutLosingAWord() {
    let advice = (1...100).map { "word\($0)" }.joined(separator: " ")
    let finding = Fields(.fields([("severity", .text("warning")), ("advice", .text(advice))]))
    let text = FindingList(drawing: drawing).text([finding])
    #expect(text.split(separator: "\n").allSatisfy { $0.count <= 80 })
    #expect(text.split(whereSeparator: \.isWhitespace).joined(separator: " ").contains(advice))
  }

  @Test func emptyListsSaySo() {
    #expect(Locks.text(.array([])).hasPrefix("No client"))
    #expect(ClientTable().text([]).hasPrefix("No clients"))
    #expect(Sessions.List.text([], drawing: drawing) == "This user has no sessions.\n")
    #expect(Failovers.text(.array([]), drawing: drawing).hasPrefix("No failovers"))
  }

  @Test func timesNameTheirZone() {
    let parts = timestamp(1_798_329_394_177).split(separator: " ")
    #expect(parts.count == 3 && parts[1].hasSuffix(":34"))
    #expect(ClockTime(milliseconds: 0, isUTC: true).zone == "UTC")
  }

  @Test func configCheckOmitsDefaults() {
    let listing = "a.b: 1  # default\na.c: 2  # /f:3\n# advanced\nd.e: 3  # default\nok\n"
    #expect(Config.Check.withoutDefaults(listing) == "a.c: 2  # /f:3\nok\n")
  }

  @Test(arguments: [
    (
      "/etc/holdfast/holdfastd.yaml", "daemon:\n       sudo systemctl enable --now holdfastd.socket"
    ),
    (
      "/etc/holdfast/shop.yaml", "daemon:\n       sudo systemctl enable --now holdfastd@shop.socket"
    ),
    ("/tmp/a b.yaml", "sudo cp -i '/tmp/a b.yaml' /etc/holdfast/holdfastd.yaml"),
  ]) func initNamesTheUnitThatReadsTheFile(file: String, step: String) {
    #expect(Init.nextSteps(file: file, listen: nil).contains(step))
  }

  @Test func progressInAPipeIsSparse() {
    var time: Int64 = 0
    var output = ""
    let progress = Progress("Scanning", isTerminal: false, now: { time }, write: { output += $0 })
    for now: Int64 in [0, 1999, 2000, 11_999, 12_000] {
      time = now
      progress.refresh()
    }
    progress.clear()
    #expect(output == "Scanning... (2 s)\nScanning... (12 s)\n")
  }

  @Test func progressOnATerminalIsErasedAtTheEnd() {
    var output = ""
    let progress = Progress("Scanning", isTerminal: true, now: { 0 }, write: { output += $0 })
    progress.refresh()
    progress.clear()
    #expect(output.contains("Scanning... (0 s)") && output.hasSuffix("\r\u{1B}[K"))
    #expect(!output.contains("\n"))
  }

  @Test func jsonHasNoProgress() throws {
    let json = try #require(Invocation(["doctor", "--json"]).parse() as? Doctor)
    let text = try #require(Invocation(["doctor"]).parse() as? Doctor)
    #expect(json.format.withProgress("x") { $0 == nil })
    #expect(text.format.withProgress("x") { $0 != nil })
  }
}
