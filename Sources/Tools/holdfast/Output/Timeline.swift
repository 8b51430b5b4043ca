// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

/// Formats the report of one failover, restart or outage.
struct Timeline {
  var drawing = Drawing()

  /// The width that remains after a time and the longest label.
  private var barWidth: Int { min(40, max(4, (drawing.columns ?? 80) - 57)) }

  private static let steps = [
    ("odown", "sentinels agree the master is down"),
    ("hastened", "Holdfast requests a fast failover"),
    ("fenced", "writes are paused"),
    ("selected", "Sentinel selects a replica"),
    ("promotion-seen", "the replica becomes master"),
    ("cut-over", "requests go to the new master"),
    ("doubted", "unconfirmed, writes are paused again"),
    ("confirmed", "most sentinels confirm the new master"),
    ("ended", "finished"),
  ]

  func text(_ report: Fields) -> String {
    let isSwitch = report.text("kind") == "move" && !report.isNull("shard")
    let isFailover = !isSwitch && !["outage", "restart"].contains(report.text("kind"))
    let tone: Tone = isFailover && report.text("outcome") == "switched" ? .strong : .warning
    let shard: String = report.isNull("shard") ? "" : drawing.field("  Shard", report.text("shard"))
    let head: String = drawing.paint(title(report), tone) + "\n" + shard
    return head
      + drawing.field("  Started", timestamp(report.number("time-ms"), isPrecise: true))
      + drawing.field("  Evidence", report.text("evidence"))
      + (isFailover ? bars(report) : "") + impact(report)
  }

  private func title(_ report: Fields) -> String {
    let (number, old, outcome) = (report.text("number"), report.text("old"), report.text("outcome"))
    switch report.text("kind") {
    case "restart":
      let end =
        report.isNull("cut-over-ms")
        ? outcome : "serving again after \(report.duration("cut-over-ms"))"
      return "Restart #\(number) of \(old): \(end)"
    case "outage":
      let end =
        outcome == "unfinished"
        ? "still ongoing when the daemon stopped"
        : report.isNull("duration-ms") ? "ongoing" : "ended after \(report.duration("duration-ms"))"
      return "Outage #\(number) \(report.isNull("old") ? "at startup" : "of \(old)"): \(end)"
    case "move" where !report.isNull("shard"):
      return "Switch #\(number) to another cluster, from \(old) to \(report.text("new"))"
    case let kind:
      let target = report.isNull("new") ? "" : " to \(report.text("new"))"
      return "Failover #\(number) (\(kind)) from \(old)\(target): \(outcome)"
    }
  }

  private func bars(_ failover: Fields) -> String {
    let times = Self.steps.filter { !failover.isNull("\($0.0)-ms") }
      .map { (failover.number("\($0.0)-ms"), $0.1) }.sorted { $0.0 < $1.0 }
    let last = max(1, times.last?.0 ?? 1)
    let rows = [(Int64(0), "first detected by this host")] + times
    return rows.map { time, label in
      let bar = String(repeating: "─", count: Int(max(0, time) * Int64(barWidth) / last)) + "●"
      let number = leftPadded("\(time)", to: 7)
      return "  \(number) ms  \(drawing.padded(bar, barWidth + 1))  \(label)\n"
    }.joined()
  }

  /// The effect on this host's requests and on the data.
  private func impact(_ report: Fields) -> String {
    let isBad =
      report.text("history") != "continued"
      || ["uncertain", "nomaster", "overloaded", "unreplicated", "closed", "possibly-lost-writes"]
        .contains { report.number($0) > 0 }
    let tone: Tone = isBad ? .warning : .good
    var requests = "\(report.text("waited")) waited"
    if report.text("outcome") == "underway" { requests += " so far" }
    if report.number("waited") > 0 {
      requests +=
        " (p50 \(report.duration("wait-p50-ms")), p99 \(report.duration("wait-p99-ms")), "
        + "max \(report.duration("wait-max-ms")))"
    }
    if report.number("resolved") + report.number("unresolved") > 0 {
      requests += ", \(report.text("resolved")) resolved, \(report.text("unresolved")) unresolved"
    }
    var errors = OwnErrors.counts(report)
    if report.number("closed") > 0 {
      errors.append("\(report.counted("closed", "blocked connection")) closed")
    }
    return drawing.field("  Requests", "\(requests), \(report.text("resent")) retried", tone)
      + drawing.field("  Errors", errors.isEmpty ? "none" : errors.joined(separator: ", "), tone)
      + drawing.field("  Data", report.text("loss"), tone) + lostWrites(report)
  }

  /// The first ten writes that may be lost. `--json` has up to a hundred.
  private func lostWrites(_ report: Fields) -> String {
    let writes = (report["possibly-lost"].elements ?? []).prefix(10).map { clean($0.text ?? "") }
    let legend = writes.isEmpty ? [] : ["(* hides the rest of a key, which may be a secret)"]
    return (writes + legend).map { drawing.field("", $0) }.joined()
  }
}
