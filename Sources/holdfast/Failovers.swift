// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

struct Failovers: Command {
  static let manual = Manual(
    abstract: "The last failovers and outages: what happened when, and what requests went through.",
    discussion: """
      The last 32 are kept, under systemd also across restarts of the daemon. Times are milliseconds from the first \
      sign, of this host's view. Other hosts may have seen it otherwise. `holdfast failovers 1` shows the last one alone.
      """)

  let common = Common()
  let format = JSONFlag()

  @Argument(help: "How many, the newest first.")
  var count = 3

  func run() throws {
    try common.show(["HOLDFAST.FAILOVERS", "\(max(0, count))"], format) { answer in
      let rows = (answer.elements ?? []).map { Fields($0) }
      guard !rows.isEmpty else { return "no failover and no outage is known\n" }
      let timeline = Timeline(drawing: .forOutput, columns: Terminal.output?.columns ?? 100)
      return rows.map { timeline.text($0) }.joined(separator: "\n")
    }
  }
}

/// One failover, drawn as text.
struct Timeline {
  var drawing = Drawing()
  /// The width of the terminal.
  var columns = 100

  /// The columns that a time and the longest of ``steps`` leave.
  private var barWidth: Int { min(40, max(4, columns - 56)) }
  private static let steps = [
    ("odown", "a quorum takes the master for down"),
    ("hastened", "a sentinel is told to replace it"),
    ("fenced", "writes wait"),
    ("selected", "the leader chose a replica"),
    ("promotion-seen", "the replica says that it is master"),
    ("cut-over", "requests go to the new master"),
    ("doubted", "not confirmed: writes wait again"),
    ("confirmed", "most sentinels name the new master"),
    ("ended", "it is over"),
  ]

  func text(_ failover: Fields) -> String {
    let began = EventLine.time(failover.number("time-ms"))
    guard failover.text("kind") != "outage" else { return outage(failover, began) }
    guard failover.text("kind") != "restart" else { return restart(failover, began) }
    let target = failover.isNull("new") ? "" : " to \(failover.text("new"))"
    let title =
      "Failover \(failover.text("number")), \(failover.text("kind")): \(failover.text("old"))"
      + "\(target), \(failover.text("outcome"))"
    var text = drawing.paint(title, failover.text("outcome") == "switched" ? .strong : .warning)
    text += "\n  \(began); \(failover.text("evidence"))\n"
    return text + bars(failover) + figures(failover)
  }

  /// A restart: the master came back as the master.
  private func restart(_ restart: Fields, _ began: String) -> String {
    let end =
      restart.isNull("cut-over-ms")
      ? restart.text("outcome") : "used again after \(restart.duration("cut-over-ms"))"
    let title = "Restart \(restart.text("number")) of \(restart.text("old")): \(end)"
    return drawing.paint(title, .warning) + "\n  \(began); \(restart.text("evidence"))\n"
      + figures(restart)
  }

  /// An outage: no other node took over, so there are no steps.
  private func outage(_ outage: Fields, _ began: String) -> String {
    let end =
      outage.text("outcome") == "unfinished"
      ? "the daemon ended before it did"
      : outage.isNull("duration-ms")
        ? "goes on" : "back after \(duration(milliseconds: outage.number("duration-ms")))"
    let master = outage.isNull("old") ? "from the daemon's start" : "of \(outage.text("old"))"
    let title = "Outage \(outage.text("number")) \(master): \(end)"
    return drawing.paint(title, .warning) + "\n  \(began); \(outage.text("evidence"))\n"
      + figures(outage)
  }

  private func bars(_ failover: Fields) -> String {
    let times = Self.steps.filter { !failover.isNull("\($0.0)-ms") }
      .map { (failover.number("\($0.0)-ms"), $0.1) }.sorted { $0.0 < $1.0 }
    let last = max(1, times.last?.0 ?? 1)
    let rows = [(Int64(0), "the first sign")] + times
    return rows.map { time, what in
      let place = Int(time * Int64(barWidth) / last)
      let bar = String(repeating: "─", count: place) + "●"
      let number = "\(time)"
      let space = String(repeating: " ", count: max(0, 7 - number.count))
      return "  \(space)\(number) ms  \(drawing.padded(bar, barWidth + 1))  \(what)\n"
    }.joined()
  }

  /// The first ones by command and key; `--json` has up to a hundred.
  private func lostWrites(_ failover: Fields) -> String {
    let writes = (failover["possibly-lost"].elements ?? []).prefix(10).map { clean($0.text ?? "") }
    let legend = writes.isEmpty ? [] : ["(* stands for the rest of a key, which may be a secret)"]
    return (writes + legend).map { "    \($0)\n" }.joined()
  }

  private func figures(_ failover: Fields) -> String {
    let bad =
      failover.text("history") != "continued"
      || ["uncertain", "nomaster", "overloaded", "possibly-lost-writes"]
        .contains { failover.number($0) > 0 }
    let soFar = failover.text("outcome") == "underway" ? " and wait no more" : ""
    let line =
      "  \(failover.counted("waited", "request")) waited\(soFar) (p50 \(failover.text("wait-p50-ms")), p99 "
      + "\(failover.text("wait-p99-ms")), longest \(failover.text("wait-max-ms")) ms); "
      + "\(failover.text("resent")) sent again, \(failover.text("uncertain")) uncertain, "
      + "\(failover.text("nomaster")) without a master; "
      + failover.text("loss") + "\n" + lostWrites(failover)
    return drawing.paint(line, bad ? .warning : .good)
  }
}
