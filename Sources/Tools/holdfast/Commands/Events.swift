// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

struct Events: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Show the daemon's recent events, oldest first.",
    discussion: """
      The journal keeps events for longer: use 'journalctl -u holdfastd'. To find all events of one \
      kind there, use 'journalctl MESSAGE_ID=<id>' with the id that --json prints.
      """)

  /// Syslog priorities, most severe first.
  private static let priorities = [
    "emerg", "alert", "crit", "err", "warning", "notice", "info", "debug",
  ]

  @Flag(help: "Keep printing new events until interrupted.") var follow = false
  @Option(help: ArgumentHelp("Show only events after this event number.", valueName: "number"))
  var since = 0
  @Option(help: "Show at most this many of the newest events.") var count = 50
  @Option(help: "Show only events of this kind, such as master-switched.") var kind: String?
  @Option(
    help: "Show only events at least this severe: notice, warning, err or crit.",
    completion: .list(Events.priorities))
  var priority: String?
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func validate() throws {
    if let priority, !Self.priorities.contains(priority) {
      throw ValidationError("--priority must be one of \(Self.priorities.joined(separator: ", ")).")
    }
  }

  func run() throws {
    let connection = try common.connect(timeoutSeconds: follow ? 60 : 10)
    if follow { _ = try connection.ask(["HOLDFAST.WATCH"]) }
    let all = try connection.ask(["HOLDFAST.EVENTS", "SINCE", "\(since)"]).elements ?? []
    let past = Array(all.filter { isWanted(Fields($0)) }.suffix(max(0, count)))
    if format.json, !follow { return put(RESPValue.array(past).json() + "\n") }
    for event in past { show(event) }
    if past.isEmpty, count > 0, !follow {
      holdfast.show(Self.nothing(among: all.map { Fields($0) }))
    }
    var last = all.last.map { Fields($0).number("id") } ?? Int64(since)
    while follow {
      guard let push = try connection.nextPush(), push.count == 2 else { continue }
      // An event that arrived between the two commands is also in the list above.
      let id = Fields(push[1]).number("id")
      guard id > last else { continue }
      last = id
      if isWanted(Fields(push[1])) { show(push[1]) }
    }
  }

  /// Lists the kinds that exist, so that a misspelled `--kind` does not look like an empty log.
  static func nothing(among events: [Fields]) -> String {
    let kinds = Set(events.map { $0.text("event") }).sorted().joined(separator: ", ")
    return events.isEmpty
      ? "No events.\n" : "No matching events. The recorded kinds are: \(kinds).\n"
  }

  private func isWanted(_ event: Fields) -> Bool {
    func place(_ name: String) -> Int { Self.priorities.firstIndex(of: name) ?? 0 }
    return (kind == nil || event.text("event") == kind)
      && (priority.map { place(event.text("priority")) <= place($0) } ?? true)
  }

  private func show(_ event: RESPValue) {
    if format.json {
      put(event.json() + "\n")
    } else {
      holdfast.show(EventLine(drawing: .forOutput).text(Fields(event)) + "\n")
    }
  }
}

/// Formats one event. On a narrow terminal the message gets its own line.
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
    let time = timestamp(event.number("time-ms"), isPrecise: true)
    let id = leftPadded(event.text("id"), to: 4)
    let head = drawing.paint("\(id)  \(time)", .dim) + "  "
    guard let columns = drawing.columns, columns < 160 else {
      return head + drawing.paint(drawing.padded(event.text("event"), 24), tone)
        + "  \(event.text("message"))"
    }
    let message = "      " + event.text("message")
    return head + drawing.paint(event.text("event"), tone) + "\n"
      + Terminal.wrap(message[...], columns: columns, indent: 6)
  }
}
