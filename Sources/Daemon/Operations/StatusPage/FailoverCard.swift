// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

/// One failover or outage: a summary, and its steps as a waterfall on a time axis.
///
/// It reads the report's fields, because reports from before a restart exist only in that form.
struct FailoverCard {
  private typealias Step = (label: String, milliseconds: Int64)

  private static let stepLabels = [
    ("odown", "Quorum: master down"), ("hastened", "Fast failover requested"),
    ("fenced", "Writes paused"), ("selected", "Replica selected"),
    ("promotion-seen", "Replica promoted"), ("cut-over", "Traffic switched"),
    ("doubted", "Writes paused again"), ("confirmed", "Sentinels confirmed"), ("ended", "Finished"),
  ]

  let report: Fields
  let wallMilliseconds: Int64

  var html: HTML {
    let began = ClockTime(milliseconds: report.number("time-ms"), isUTC: true)
    let time = "\(began.day) \(began.time.prefix(8)) UTC"
    let (tone, outcome) = self.outcome
    return """
      <article class="card failover"><div><h3>\(title) \
      <span class="badge \(tone.rawValue)">\(tone.symbol) \(outcome)</span></h3>
      <p class="dim">#\(report.text("number")) · \(time)</p><dl>\(facts)</dl></div>
      \(waterfall)</article>
      """
  }

  private var kind: String { report.text("kind") }
  private var isUnderway: Bool { report.text("outcome") == "underway" }

  private var title: String {
    switch kind {
    case "crash": "Unplanned failover"
    case "planned": "Switchover"
    case "restart": "Master restart"
    case "outage": "Outage"
    case "move": report.isNull("shard") ? "Address change" : "Switch to another cluster"
    default: "Failover"
    }
  }

  private var outcome: (Tone, String) {
    let after = Self.time(Double(report.number("duration-ms")))
    let served: Tone = failures.isEmpty ? .good : .warning
    return switch report.text("outcome") {
    case "underway": (.warning, "In progress")
    case "switched": (mayHaveLostWrites ? .warning : served, "Completed in \(after)")
    case "returned": (served, "Recovered after \(after)")
    case "aborted": (.warning, "Aborted after \(after)")
    case "abandoned": (.bad, "Promotion abandoned")
    case "unfinished": (.warning, "holdfastd stopped first")
    case let other: (.warning, other)
    }
  }

  private var mayHaveLostWrites: Bool {
    report.text("history") != "continued" || report.number("possibly-lost-writes") > 0
  }

  private var facts: [HTML] {
    let old = report["old"].text ?? "none since startup"
    let new = report["new"].text.flatMap { $0 == old ? nil : " → \($0)" } ?? ""
    var facts = [("Master", old + new), ("Requests", requests)]
    if !report.isNull("shard") { facts.insert(("Shard", report.text("shard")), at: 0) }
    if kind == "outage" || report.text("outcome") == "aborted" {
      facts.append(("Cause", report.text("evidence")))
    }
    if kind != "outage", !isUnderway { facts.append(("Data", report.text("loss"))) }
    return facts.map { name, value -> HTML in "<dt>\(name)</dt><dd>\(value)</dd>" }
  }

  /// The errors that apps received, such as `3 UNCERTAIN`.
  private var failures: [String] {
    let errors = ["nomaster", "uncertain", "overloaded", "unreplicated"]
      .filter { report.number($0) > 0 }.map { "\(report.text($0)) \($0.uppercased())" }
    guard report.number("closed") > 0 else { return errors }
    return errors + ["\(report.counted("closed", "blocked connection")) closed"]
  }

  private var requests: String {
    let longest = report.number("waited") > 0 ? " (longest \(report.duration("wait-max-ms")))" : ""
    return "\(report.text("waited")) waited\(longest), \(report.text("resent")) retried, "
      + (failures.isEmpty ? "0 failed" : failures.joined(separator: ", "))
  }

  private var steps: [Step] {
    var steps: [Step] = [(kind == "planned" ? "Switchover detected" : "Failure detected", 0)]
    for (name, label) in Self.stepLabels {
      guard let time = report["\(name)-ms"].integerValue else { continue }
      steps.append((kind == "outage" && name == "ended" ? "Master available" : label, max(0, time)))
    }
    steps.sort { $0.milliseconds < $1.milliseconds }
    if isUnderway {
      let elapsed = wallMilliseconds - report.number("time-ms")
      steps.append(("Now", max(elapsed, steps.last?.milliseconds ?? 0)))
    }
    return steps
  }

  /// The list holds all the information, so the drawing next to it is hidden from screen readers.
  private var waterfall: HTML {
    let steps = self.steps
    let axis = Axis(covering: Double(steps.last?.milliseconds ?? 0), divisions: 4)
    let labels = steps.map { step -> HTML in
      "<li>\(step.label) <b>\(Self.time(Double(step.milliseconds)))</b></li>"
    }
    let ticks = axis.ticks.enumerated().map { index, tick -> HTML in
      let x = axis.percent(tick)
      return """
        <line class="grid" x1="\(x)%" x2="\(x)%" y2="100%"/><text class="tick\(index)" x="\(x)%" \
        y="100%" dy="1.3em" text-anchor="middle">\(Self.time(tick))</text>
        """
    }
    let positions = steps.map { axis.percent(Double($0.milliseconds)) }
    let bars = positions.enumerated().map { index, x -> HTML in
      let y = 100 * (Double(index) + 0.5) / Double(positions.count)
      return """
        <line class="bar" x1="\(positions[max(0, index - 1)])%" x2="\(x)%" y1="\(y)%" y2="\(y)%"/>\
        <circle cx="\(x)%" cy="\(y)%" r="5"/>
        """
    }
    return """
      <div class="waterfall"><ol>\(labels)</ol><div><svg aria-hidden="true">\(ticks)\(bars)</svg>\
      </div></div>
      """
  }

  private static func time(_ milliseconds: Double) -> String {
    guard milliseconds >= 120_000 else { return Format.time(microseconds: milliseconds * 1000) }
    let minutes = milliseconds / 60_000
    return minutes < 120 ? "\(Format.count(minutes)) min" : "\(Format.count(minutes / 60)) h"
  }
}
