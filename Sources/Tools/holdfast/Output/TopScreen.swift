// SPDX-License-Identifier: Apache-2.0
import Wording

/// Formats the replies to `HOLDFAST.TOP`. Rates are the differences between two replies.
struct TopScreen {
  var drawing = Drawing()

  private static let listRowsMax = 10

  /// The whole screen. With `rows`, the command and process lists are shortened to fit.
  func text(_ now: Fields, after former: Fields, rows: Int? = nil) -> String {
    let head = head(now)
    let remaining = rows.map { $0 - head.count { $0 == "\n" } }
    return head + body(now, after: former, rows: remaining)
  }

  /// The lines that must be visible in the smallest window.
  func head(_ now: Fields) -> String {
    let status = StatusScreen(drawing: drawing)
    let (state, tone) = status.state(now)
    let isServing = StatusScreen.isServing(now)
    let waiting = now.number("waiting")
    var text = drawing.line(drawing.paint(state, tone), indent: 2)
    for (label, line) in status.failures(now) {
      text += drawing.line("\(label): \(line)", indent: 2)
    }
    if let waits = status.waits(now) {
      text += drawing.line("\(isServing ? "Writes" : "Requests"): \(waits)", indent: 2)
    }
    let master = "\(isServing ? "Master" : "Last master") \(now.text("master"))"
    text += "\(ShardScreen(now, drawing)?.shardSummary ?? master), "
    text += "\(now.counted("clients", "client")), \(now.text("in-flight")) in flight, "
    return text + drawing.paint("\(waiting) waiting", waiting > 0 ? .warning : nil) + "\n\n"
  }

  func body(_ now: Fields, after former: Fields, rows: Int? = nil) -> String {
    let seconds = max(0.001, Double(now.number("time-ms") - former.number("time-ms")) / 1000)
    let classes = classes(now, former, seconds)
    let commands = commands(now, former, seconds)
    let processes = now.list("processes").sorted { $0.number("commands") > $1.number("commands") }
    // Each list also needs a blank line and a heading.
    let room = rows.map { $0 - classes.count { $0 == "\n" } - 4 } ?? 2 * Self.listRowsMax
    let processRows = min(
      Self.listRowsMax, processes.count, max(1, room / 2, room - commands.count))
    let commandRows = min(Self.listRowsMax, max(1, room - processRows))
    return classes + "\n"
      + drawing.table([["COMMAND", "PER SECOND", "TOTAL"]] + commands.prefix(commandRows)) + "\n"
      + ClientTable(drawing: drawing).text(Array(processes.prefix(processRows)))
  }

  private func classes(_ now: Fields, _ former: Fields, _ seconds: Double) -> String {
    let before = Self.counts(former.list("classes"), "class", "commands")
    let rows = now.list("classes").map { row -> [String] in
      let name = row.text("class")
      return [
        name == "pinned" ? "stateful" : name,
        Self.rate(row.number("commands") - (before[name] ?? 0), seconds), row.text("errors"),
        row.text("p50-us"), row.text("p99-us"), row.text("p99.9-us"), row.text("max-us"),
      ]
    }
    let heading = ["CLASS", "PER SECOND", "ERRORS", "p50 µs", "p99 µs", "p99.9 µs", "MAX µs"]
    return drawing.table([heading] + rows + errors(now, former, seconds))
  }

  /// One row for each error code with which requests have failed.
  private func errors(_ now: Fields, _ former: Fields, _ seconds: Double) -> [[String]] {
    let before = OwnErrors.received(former, own: Fields(former["own-errors"]))
    return OwnErrors.received(now, own: Fields(now["own-errors"])).map { code, count -> [String] in
      let rate = Self.rate(count - (before.first { $0.code == code }?.count ?? 0), seconds)
      return [code, rate, "\(count)", "-", "-", "-", "-"]
    }
  }

  private func commands(_ now: Fields, _ former: Fields, _ seconds: Double) -> [[String]] {
    let before = Self.counts(former.list("commands"), "command", "count")
    func recent(_ row: Fields) -> Int64 { row.number("count") - (before[row.text("command")] ?? 0) }
    return now.list("commands").sorted { recent($0) > recent($1) }.map {
      [$0.text("command"), Self.rate(recent($0), seconds), $0.text("count")]
    }
  }

  private static func counts(_ rows: [Fields], _ name: String, _ count: String) -> [String: Int64] {
    Dictionary(rows.map { ($0.text(name), $0.number(count)) }, uniquingKeysWith: { $1 })
  }

  private static func rate(_ count: Int64, _ seconds: Double) -> String {
    let tenths = Int64((Double(max(0, count)) / seconds * 10).rounded())
    return "\(tenths / 10).\(tenths % 10)"
  }
}
