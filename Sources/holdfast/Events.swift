// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

struct Events: Command {
  static let manual = Manual(
    abstract: "What happened: the daemon's last events, the newest last.",
    discussion: """
      The same events are in the journal, for longer: journalctl -u holdfastd, or all of a kind with \
      journalctl MESSAGE_ID=..., as --json shows it.
      """)

  let common = Common()
  let format = JSONFlag()

  @Option("NUMBER", help: "Only events after this number.")
  var since = 0

  @Option("COUNT", help: "At most so many, the newest.")
  var count = 50

  @Option("KIND", help: "Only of this kind, as the list names it: master-switched.")
  var kind: String?

  @Option("PRIORITY", help: "Only this grave or graver: notice, warning, err, crit.")
  var priority: String?

  /// The priorities of syslog, the gravest first.
  private static let priorities = [
    "emerg", "alert", "crit", "err", "warning", "notice", "info", "debug",
  ]

  func validate() throws {
    if let priority, !Self.priorities.contains(priority) {
      throw UsageError("--priority is one of \(Self.priorities.joined(separator: ", "))")
    }
  }

  @Flag(help: "Go on with what happens from now on, until interrupted.")
  var follow = false

  func run() throws {
    let connection = try common.connect(timeoutSeconds: follow ? 60 : 10)
    if follow { _ = try connection.ask(["HOLDFAST.WATCH"]) }
    let all = try connection.ask(["HOLDFAST.EVENTS", "SINCE", "\(since)"]).elements ?? []
    let past = Array(all.filter { isWanted(Fields($0)) }.suffix(max(0, count)))
    if format.json, !follow { return put(RESPValue.array(past).json() + "\n") }
    for event in past { show(event) }
    if past.isEmpty, count > 0, !follow { put(Self.nothing(among: all.map { Fields($0) })) }
    var last = all.last.map { Fields($0).number("id") } ?? Int64(since)
    while follow {
      guard let push = try next(connection), push.count == 2 else { continue }
      // An event that came while the past ones were asked for is among those too.
      let id = Fields(push[1]).number("id")
      guard id > last else { continue }
      last = id
      if isWanted(Fields(push[1])) { show(push[1]) }
    }
  }

  /// A misspelt kind must not look like a quiet night.
  static func nothing(among events: [Fields]) -> String {
    let kinds = Set(events.map { $0.text("event") }).sorted().joined(separator: ", ")
    return events.isEmpty
      ? "no event since then\n" : "none of \(events.count) events; their kinds are \(kinds)\n"
  }

  private func isWanted(_ event: Fields) -> Bool {
    func place(_ name: String) -> Int { Self.priorities.firstIndex(of: name) ?? 0 }
    return (kind == nil || event.text("event") == kind)
      && (priority.map { place(event.text("priority")) <= place($0) } ?? true)
  }

  private func next(_ connection: DaemonConnection) throws -> [RESPValue]? {
    do { return try connection.nextPush() } catch { throw fail("\(error)", 2) }
  }

  private func show(_ event: RESPValue) {
    if format.json {
      put(event.json() + "\n")
    } else {
      holdfast.show(EventLine(drawing: .forOutput).text(Fields(event)) + "\n")
    }
  }
}

/// One event as a line.
struct EventLine {
  var drawing = Drawing()

  func text(_ event: Fields) -> String {
    let tone: Tone? =
      switch event.text("priority") {
      case "emerg", "alert", "crit", "err": .bad
      case "warning": .warning
      case "notice": .strong
      default: nil
      }
    let time = Self.time(event.number("time-ms"))
    let id = String(repeating: " ", count: max(0, 4 - event.text("id").count)) + event.text("id")
    return "\(drawing.paint("\(id)  \(time)", .dim))  "
      + "\(drawing.paint(drawing.padded(event.text("event"), 24), tone))  \(event.text("message"))"
  }

  /// Local time, to the millisecond.
  static func time(_ milliseconds: Int64) -> String {
    let clock = ClockTime(milliseconds: milliseconds)
    return "\(clock.day) \(clock.time)"
  }
}
