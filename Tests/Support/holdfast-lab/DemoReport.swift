// SPDX-License-Identifier: Apache-2.0

/// The demo's results.
struct DemoReport {
  let totals: Traffic.Totals
  let missing: [Traffic.Write]
  /// The final value of the page view counter.
  let counter: Int
  /// The time of the kill, in milliseconds since the traffic started.
  let killedAt: Double
  let milestones: [Milestone]

  var passed: Bool {
    totals.errorCount == 0 && totals.wrongReads == 0 && missing.isEmpty && !totals.writes.isEmpty
      && counter == totals.increments
  }

  func print(on terminal: Terminal) {
    terminal.line("\nTimeline, in seconds after the kill:")
    for (time, text) in timeline.sorted(by: { $0.0 < $1.0 }) {
      terminal.line("  \(padded(seconds(time), 8))  \(text)")
    }
    terminal.line()
    let rows: [(String, String, Bool)] = [
      ("requests", "\(totals.requests)", totals.requests > 0),
      ("slowest request", "\(seconds(totals.longestWait)) s", true),
      ("errors", "\(totals.errorCount)", totals.errorCount == 0),
      ("wrong or missing reads", "\(totals.wrongReads)", totals.wrongReads == 0),
      ("acknowledged writes", "\(totals.writes.count)", !totals.writes.isEmpty),
      ("acknowledged writes lost", "\(missing.count)", missing.isEmpty),
      (
        "page views counted with INCR", "\(counter) of \(totals.increments)",
        counter == totals.increments
      ),
    ]
    for (name, value, isGood) in rows {
      terminal.line("  \(padded(name, 28))  \(terminal.paint(value, isGood ? .good : .bad))")
    }
    for error in totals.errors { terminal.line("  error: \(error)") }
    for write in missing.prefix(5) {
      let time = seconds(write.acknowledged - killedAt)
      let name = write.isSession ? "a session" : write.key
      terminal.line("  missing: \(name), acknowledged \(time) s after the kill")
    }
    terminal.line()
    if passed {
      terminal.say(
        "The clients saw only a pause: no errors and no lost writes.", .good)
    } else {
      terminal.say("Requests failed, or writes were lost or repeated. See the results above.", .bad)
    }
  }

  private var timeline: [(Double, String)] {
    var lines = [(0.0, "the master is killed")]
    lines += milestones.map { ($0.milliseconds, $0.text) }
    if let first = firstWriteAfter {
      lines.append((first - killedAt, "writes through Holdfast resume"))
    }
    return lines
  }

  /// The time of the write that ended the longest pause after the kill.
  private var firstWriteAfter: Double? {
    let times = [killedAt] + totals.writes.map(\.acknowledged).filter { $0 >= killedAt }.sorted()
    return zip(times, times.dropFirst()).max { $0.1 - $0.0 < $1.1 - $1.0 }?.1
  }
}
