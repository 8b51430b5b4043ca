// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

struct Status: Command {
  static let manual = Manual(
    abstract: "One screen: the master and how it is known, who waits, the last failovers.",
    discussion: """
      Exit status 0 where a verified master is used, 1 where requests wait or fail, where nobody could replace the \
      master, or where Redis refuses a database that the settings name.

        holdfast status
        holdfast status --json | jq .master
      """)

  let common = Common()
  let format = JSONFlag()

  @Flag(help: "One line, for prompts and messages of the day.")
  var brief = false

  func run() throws {
    let answer = try common.ask(["HOLDFAST.STATUS"])
    let status = Fields(answer)
    let screen = StatusScreen(drawing: .forOutput)
    if format.json {
      put(answer.json() + "\n")
    } else if brief {
      show(screen.line(status))
    } else {
      let text = screen.text(status)
      put(Terminal.output?.ending(text, with: screen.line(status)) ?? text)
    }
    if !StatusScreen.isWell(status) { throw ExitCode(1) }
  }
}

/// The screen of `holdfast status`.
struct StatusScreen {
  var drawing = Drawing()

  func text(_ status: Fields) -> String {
    [head(status), sentinels(status), replicas(status), traffic(status), failovers(status)]
      .filter { !$0.isEmpty }.joined(separator: "\n")
  }

  /// The state in one line: the master, the waiting requests and the sentinels that answer.
  func line(_ status: Fields) -> String {
    let (word, tone) = state(status)
    let isServing = Self.isServing(status)
    let risk = isServing && !status.isNull("risk") ? ", AT RISK: \(status.text("risk"))" : ""
    let master =
      status.isNull("master")
      ? "no master yet" : "\(isServing ? "" : "last ")master \(status.text("master"))"
    let sentinels =
      status.text("mode") == "fixed"
      ? "no Sentinel"
      : "\(status.text("sentinels-reachable")) of \(status.text("sentinels-known")) sentinels answer"
    let strangers = status.list("sentinels").filter { $0.isTrue("stranger") }
      .map { "; \($0.text("address")) watches another deployment" }.joined()
    let isFenced = isServing && status.isNull("refuses") && !status.isNull("fence")
    let fence = isFenced ? "\(since(status, "fenced-ms")): \(status.text("fence"))" : ""
    return drawing.paint(word + fence + risk, risk.isEmpty ? tone : .bad)
      + "; \(master), \(status.text("waiting")) waiting, \(sentinels)\(strangers)\n"
  }

  static func isServing(_ status: Fields) -> Bool {
    ["serving", "provisional"].contains(status.text("state"))
  }

  /// Whether requests are served, and would be after the master's death.
  static func isWell(_ status: Fields) -> Bool {
    isServing(status) && ["fence", "refuses", "risk"].allSatisfy { status.isNull($0) }
      && status.list("refused-databases").isEmpty
  }

  /// Whether requests get through, and if not, since when and why.
  func state(_ status: Fields) -> (String, Tone) {
    switch status.text("state") {
    case "waiting":
      return (
        "WAITING\(since(status, "state-ms")) for a master: \(status.text("reason"))", .warning
      )
    case "serving", "provisional": break
    default: return ("NO MASTER\(since(status, "state-ms")): \(status.text("reason"))", .bad)
    }
    if !status.isNull("refuses") {
      let since = since(status, "refuses-ms")
      return ("SERVING, but Redis refuses\(since): \(status.text("refuses"))", .bad)
    }
    if !status.isNull("fence") { return ("SERVING, writes wait", .warning) }
    if status.isRedisSilent {
      return (
        "SERVING, but Redis has not answered for \(status.duration("unanswered-ms"))", .warning
      )
    }
    return status.text("state") == "serving"
      ? ("SERVING", .good) : ("SERVING, provisional: no sentinel majority follows yet", .warning)
  }

  private func head(_ status: Fields) -> String {
    let (word, tone) = state(status)
    let uptime = duration(milliseconds: status.number("uptime-seconds") * 1000)
    let isServing = Self.isServing(status)
    var text = drawing.paint(word, tone) + "\n"
    if !isServing { text += "  requests    \(patience(status))\n" }
    if !status.isNull("awaited") { text += "  waits for   \(status.text("awaited"))\n" }
    text += master(status)
    if isServing, !status.isNull("risk") {
      text += drawing.paint(
        "  AT RISK     \(status.text("risk")); nobody is known who would replace a dead master\n",
        .bad)
    }
    if isServing, let fence = Self.fence(status) {
      text += drawing.paint("  FENCED      \(fence)", .warning) + "\n"
      text += "  writes      \(patience(status))\n"
    }
    if status.isTrue("maintenance") {
      text += drawing.paint(
        "  MAINTENANCE a master that is stopped now is not replaced early\n", .warning)
    }
    for trouble in status["troubles"].elements ?? [] {
      text += drawing.paint("  TROUBLE     \(clean(trouble.text ?? ""))", .warning) + "\n"
    }
    for database in status.list("refused-databases") {
      text += drawing.paint(
        "  REFUSED     database \(database.text("database")): \(database.text("reason"))", .bad)
      text += "\n"
    }
    return text
      + "  daemon      holdfastd \(status.text("version")), pid \(status.text("pid")), up \(uptime)\n"
  }

  /// For how long writes wait, and why. Without a master all requests do.
  static func fence(_ status: Fields) -> String? {
    status.isNull("fence")
      ? nil : "writes wait since \(status.duration("fenced-ms")): \(status.text("fence"))"
  }

  private func master(_ status: Fields) -> String {
    let isFixed = status.text("mode") == "fixed"
    guard !status.isNull("master") else {
      let name = isFixed ? "redis.address" : "'\(status.text("master-name"))'"
      return "  master      \(name): none was used yet by this daemon\n"
    }
    let isServing = Self.isServing(status)
    var text = "  \(isServing ? "master     " : "last master") "
    text += "\(drawing.paint(status.text("master"), .strong)), generation "
    text += status.text("generation")
    if isServing, !status.isNull("master-ms") {
      text += ", used for \(status.duration("master-ms"))"
    }
    guard !isFixed else { return text + "; fixed by redis.address, no Sentinel\n" }
    // Until a sentinel names a promoted node, the epoch is still that of the master before.
    let isProvisional = status.text("state") == "provisional"
    text += "; '\(status.text("master-name"))'"
    text += isProvisional ? ", not confirmed yet" : " by epoch \(status.text("epoch"))"
    if isServing {
      text += ", verified at the node"
      if !status.isNull("verified-ms") { text += " \(status.duration("verified-ms")) ago" }
    }
    return text + "\n"
  }

  private func since(_ status: Fields, _ name: String) -> String {
    status.isNull(name) ? "" : " since \(status.duration(name))"
  }

  /// How long requests have waited, and when the first of them fails.
  func patience(_ status: Fields) -> String {
    guard status.text("state") == "waiting" || Self.isServing(status) else {
      return "fail at once with NOMASTER"
    }
    let limit = status.duration("wait-limit-ms")
    let failed = Self.underway(status)?.number("nomaster") ?? 0
    let past = failed > 0 ? "; \(failed) \(failed == 1 ? "has" : "have") failed" : ""
    guard status.number("waiting") > 0, !status.isNull("fails-in-ms") else {
      // They were sent before the master was missed, and are sent again or told UNCERTAIN.
      let sent = status.number("in-flight")
      let open = sent > 0 ? "\(sent) sent and not answered, " : ""
      return "\(open)none waits now; each may wait \(limit), then fails with NOMASTER\(past)"
    }
    let verb = status.number("waiting") == 1 ? "waits" : "wait"
    return
      "\(status.text("waiting")) \(verb), the longest for \(status.duration("oldest-wait-ms")); "
      + "the next fails with NOMASTER in \(status.duration("fails-in-ms"))\(past)"
  }

  /// The failover or outage that is under way.
  private static func underway(_ status: Fields) -> Fields? {
    status.list("failovers").first { $0.text("outcome") == "underway" }
  }

  private func sentinels(_ status: Fields) -> String {
    let rows = status.list("sentinels")
    guard !rows.isEmpty else { return "" }
    let reachable = status.number("sentinels-reachable")
    let known = status.number("sentinels-known")
    let tone: Tone = reachable == known ? .good : reachable * 2 > known ? .warning : .bad
    let count = drawing.paint("\(reachable) of \(known) answer", tone)
    return "Sentinels: \(count)\n"
      + drawing.table(
        [["address", "names", "epoch", "sees it", "id"]]
          + rows.map {
            $0.isNull("failure")
              ? [
                $0.text("address"), $0.text("master"), $0.text("epoch"),
                $0.isTrue("stranger") ? "another deployment" : $0.text("sees-it"),
                String($0.text("id").prefix(8)),
              ] : [$0.text("address"), $0.text("failure")]
          })
  }

  private func replicas(_ status: Fields) -> String {
    let rows = status.list("replicas")
    guard status.text("mode") != "fixed" else { return "" }
    guard !rows.isEmpty else {
      let isUnheard = status.list("sentinels").allSatisfy { !$0.isNull("failure") }
      return isUnheard || status.isNull("replicas")
        ? drawing.paint("Replicas: unknown, no sentinel lists those of this master\n", .warning)
        : drawing.paint("Replicas: none: a failover is impossible\n", .bad)
    }
    let usable = rows.filter { $0.isTrue("promotable") }.count
    // Sentinel may promote a replica that gets no writes.
    let unlinked = rows.count { $0.isTrue("promotable") && !$0.isTrue("linked") }
    let tone: Tone = usable == 0 ? .bad : usable - unlinked < rows.count ? .warning : .good
    let count =
      "\(usable) of \(rows.count) can be promoted"
      + (unlinked > 0 ? ", \(unlinked) of them not linked to the master" : "")
    return "Replicas: \(drawing.paint(count, tone))\n"
      + drawing.table(
        [["address", "promotable", "linked", "behind", "priority"]]
          + rows.map {
            [
              $0.text("address"), $0.text("promotable"), $0.text("linked"),
              $0.isNull("behind-bytes") ? "?" : size(bytes: $0.number("behind-bytes")),
              $0.text("priority"),
            ]
          })
  }

  private func traffic(_ status: Fields) -> String {
    let counters = Fields(status["counters"])
    let locks = Fields(status["locks"])
    let links = status.list("links")
    let ready = links.filter { $0.text("state") == "ready" }.count
    let waiting = status.number("waiting")
    var text = "Clients: \(status.text("clients")) connected, "
    text += drawing.paint("\(waiting) waiting", waiting > 0 ? .warning : nil)
    text += ", \(status.counted("in-flight", "request")) in flight\n"
    text += "Links:   \(ready) of \(links.count) ready"
    let uses = Dictionary(grouping: links) { $0.text("use") }.sorted { $0.key < $1.key }
    text +=
      uses.isEmpty
      ? "\n" : " (" + uses.map { "\($0.value.count) \($0.key)" }.joined(separator: ", ") + ")\n"
    text +=
      "Since the start: \(counters.counted("commands", "command")), \(counters.text("resent")) sent "
    text +=
      "again, \(counters.text("uncertain")) uncertain, \(counters.text("nomaster")) without a "
    text += "master, \(counters.text("overloaded")) overloaded, \(counters.text("denied")) denied, "
    if counters.number("unreplicated") > 0 {
      text += "\(counters.text("unreplicated")) unreplicated, "
    }
    text += "\(counters.counted("refused-clients", "client")) refused by limits; "
    text += "longest wait \(duration(milliseconds: counters.number("longest-wait-ms")))\n"
    text += "Locks:   \(locks.text("granted")) granted (\(locks.text("handed-over")) handed over), "
    text +=
      "\(locks.text("busy")) busy, \(locks.text("nomaster")) without a master, "
      + "\(locks.text("freed-by-death")) freed after their holder died\n"
    if status.number("events-dropped") > 0 {
      text += drawing.paint("Journal: \(status.text("events-dropped")) events dropped\n", .warning)
    }
    return text
  }

  /// The number of acknowledged writes that are missing, or what is known instead of it.
  private static func loss(_ failover: Fields) -> String {
    let count = failover.number("possibly-lost-writes")
    return switch failover.text("history") {
    // A crashed master may have acknowledged writes that no replica had.
    case "continued": failover.text("kind") == "crash" ? "\(count) known" : "\(count)"
    case "broken": "all"
    case "behind": "some"
    case "restarted": "unsaved"
    default: count > 0 ? "\(count)+" : "?"
    }
  }

  private func failovers(_ status: Fields) -> String {
    let rows = status.list("failovers")
    guard !rows.isEmpty else { return "Failovers and outages: none is known\n" }
    // The report of a failover counts waits that are over; the status has those that go on.
    func waits(_ row: Fields) -> (count: Int64, longest: Int64) {
      let isUnderway = row.text("outcome") == "underway"
      return (
        row.number("waited") + (isUnderway ? status.number("waiting") : 0),
        max(row.number("wait-max-ms"), isUnderway ? status.number("oldest-wait-ms") : 0)
      )
    }
    return "Failovers and outages, the last first:\n"
      + drawing.table(
        [["no", "began", "kind", "to", "outcome", "waited", "longest", "lost"]]
          + rows.map {
            [
              $0.text("number"),
              String(EventLine.time($0.number("time-ms")).dropFirst(5).dropLast(4)),
              $0.text("kind"), $0.text("new"), $0.text("outcome"), "\(waits($0).count)",
              duration(milliseconds: waits($0).longest), Self.loss($0),
            ]
          })
  }
}
