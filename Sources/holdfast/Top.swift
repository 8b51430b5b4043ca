// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Wording

struct Top: Command {
  static let manual = Manual(
    abstract: "Live: requests by class and command, latencies, processes, waits.",
    discussion: """
      Latencies are from when a request is handed on to its reply, Redis included, of the last ten to \
      twenty seconds, in microseconds. Errors are totals since the daemon started; Holdfast's own, \
      such as NOMASTER, get a row each. In a terminal it ends with q.
      """)

  let common = Common()
  let format = JSONFlag()

  @Flag(help: "Show one screen and end.")
  var once = false

  @Option("SECONDS", help: "Seconds between two looks.")
  var interval = 1.0

  func validate() throws {
    guard (0.1...3600).contains(interval) else {
      throw UsageError("--interval must be from 0.1 to 3600 seconds")
    }
  }

  func run() throws {
    let connection = try common.connect()
    var former = Fields(try connection.ask(["HOLDFAST.TOP"]))
    if format.json { return put(try connection.ask(["HOLDFAST.TOP"]).json() + "\n") }
    let screen = TopScreen(drawing: .forOutput)
    guard !once, Terminal.output != nil, isatty(STDIN_FILENO) == 1 else {
      repeat {
        usleep(useconds_t(interval * 1_000_000))
        let now = Fields(try connection.ask(["HOLDFAST.TOP"]))
        put(screen.text(now, after: former) + (once ? "" : "\n"))
        former = now
      } while !once
      return
    }
    let live = LiveScreen()
    defer { live.end() }
    live.show("...")
    while !live.isEnded(within: interval) {
      let now = Fields(try connection.ask(["HOLDFAST.TOP"]))
      // The window may have been resized.
      if let terminal = Terminal.output {
        let head = terminal.wrapped(screen.head(now))
        live.show(terminal.cropped(head + screen.body(now, after: former)))
      }
      former = now
    }
  }
}

/// The screen of `holdfast top`: rates are differences of two answers.
struct TopScreen {
  var drawing = Drawing()

  func text(_ now: Fields, after former: Fields) -> String {
    head(now) + body(now, after: former)
  }

  /// The lines that must be seen in the smallest window.
  func head(_ now: Fields) -> String {
    let status = StatusScreen(drawing: drawing)
    let (state, tone) = status.state(now)
    let isServing = StatusScreen.isServing(now)
    let waiting = now.number("waiting")
    var text = drawing.paint(state, tone) + "\n"
    if !isServing {
      text += "requests \(status.patience(now))\n"
    } else if let fence = StatusScreen.fence(now) {
      text += "\(fence)\n"
    }
    text += "\(isServing ? "master" : "last master") \(now.text("master")), "
    text += "generation \(now.text("generation"))\n"
    text += "\(now.counted("clients", "client")), \(now.text("in-flight")) in flight, "
    return text + drawing.paint("\(waiting) waiting", waiting > 0 ? .warning : nil) + "\n\n"
  }

  func body(_ now: Fields, after former: Fields) -> String {
    let seconds = max(0.001, Double(now.number("time-ms") - former.number("time-ms")) / 1000)
    var text = classes(now, former, seconds) + "\n" + commands(now, former, seconds) + "\n"
    text += ClientTable(drawing: drawing).text(
      Array(
        now.list("processes").sorted { $0.number("commands") > $1.number("commands") }.prefix(10)))
    return text
  }

  private func classes(_ now: Fields, _ former: Fields, _ seconds: Double) -> String {
    let before = Self.counts(former.list("classes"), "class", "commands")
    let rows = now.list("classes").map { row in
      let name = row.text("class")
      return [
        name, Self.rate(row.number("commands") - (before[name] ?? 0), seconds), row.text("errors"),
        row.text("p50-us"), row.text("p99-us"), row.text("p99.9-us"), row.text("max-us"),
      ]
    }
    let header = ["class", "per second", "errors", "p50 µs", "p99 µs", "p99.9 µs", "max µs"]
    return drawing.table([header] + rows + ownErrors(now, former, seconds), indent: "")
  }

  /// One row for each error code that Holdfast has answered itself.
  private func ownErrors(_ now: Fields, _ former: Fields, _ seconds: Double) -> [[String]] {
    let (counts, before) = (Fields(now["own-errors"]), Fields(former["own-errors"]))
    let codes = ["nomaster", "uncertain", "overloaded", "unreplicated", "denied"]
    return codes.filter { counts.number($0) > 0 }.map { code -> [String] in
      let rate = Self.rate(counts.number(code) - before.number(code), seconds)
      return [code.uppercased(), rate, counts.text(code), "-", "-", "-", "-"]
    }
  }

  private func commands(_ now: Fields, _ former: Fields, _ seconds: Double) -> String {
    let before = Self.counts(former.list("commands"), "command", "count")
    let rows = now.list("commands").map { row in
      (
        row.text("command"), row.number("count") - (before[row.text("command")] ?? 0),
        row.text("count")
      )
    }.sorted { $0.1 > $1.1 }.prefix(10).map { [$0.0, Self.rate($0.1, seconds), $0.2] }
    return drawing.table([["command", "per second", "since the start"]] + rows, indent: "")
  }

  private static func counts(_ rows: [Fields], _ name: String, _ count: String) -> [String: Int64] {
    Dictionary(rows.map { ($0.text(name), $0.number(count)) }, uniquingKeysWith: { $1 })
  }

  private static func rate(_ count: Int64, _ seconds: Double) -> String {
    let tenths = Int64((Double(max(0, count)) / seconds * 10).rounded())
    return "\(tenths / 10).\(tenths % 10)"
  }
}
