// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Wording

/// Formats the reply to `HOLDFAST.STATUS`.
struct StatusScreen {
  var drawing = Drawing()

  func text(_ status: Fields) -> String {
    let parts: [String] =
      ShardScreen(status, drawing).map {
        [head(status), $0.table, traffic(status), failovers(status)]
      }
      ?? [head(status), sentinels(status), replicas(status), traffic(status), failovers(status)]
    return parts.filter { !$0.isEmpty }.joined(separator: "\n")
  }

  /// The one-line summary: state, master, waiting requests and reachable sentinels.
  func line(_ status: Fields) -> String {
    let (word, tone) = state(status)
    let isServing = Self.isServing(status)
    let risk = Self.risk(status).map { ", AT RISK: \($0)" } ?? ""
    if let cluster = ShardScreen(status, drawing) {
      return drawing.paint(word + risk, risk.isEmpty ? tone : .bad)
        + "; \(cluster.shardSummary), \(status.text("waiting")) waiting, \(cluster.nodeSummary)\n"
    }
    let master =
      status.isNull("master")
      ? "no master yet" : "\(isServing ? "" : "last ")master \(status.text("master"))"
    let sentinels =
      status.text("mode") == "fixed"
      ? "no Sentinel"
      : "\(status.text("sentinels-reachable")) of \(status.text("sentinels-known")) sentinels reachable"
    let foreign = status.list("sentinels").filter { $0.isTrue("stranger") }
      .map { "; \($0.text("address")) monitors another deployment" }.joined()
    return drawing.paint(word + risk, risk.isEmpty ? tone : .bad)
      + "; \(master), \(status.text("waiting")) waiting, \(sentinels)\(foreign)\n"
  }

  /// Why the next fault could stop a service that works now.
  static func risk(_ status: Fields) -> String? {
    guard isServing(status) else { return nil }
    guard status.isNull("risk") else { return status.text("risk") }
    let redundancy = Fields(status["redundancy"])
    return redundancy.text("state") == "at-risk" ? redundancy.text("reason") : nil
  }

  static func isServing(_ status: Fields) -> Bool {
    ["serving", "provisional"].contains(status.text("state"))
  }

  /// Whether requests are being served and the master could be replaced if it failed.
  static func isHealthy(_ status: Fields) -> Bool {
    isServing(status) && ["fence", "refuses", "risk"].allSatisfy { status.isNull($0) }
      && ["failing", "refused-databases"].allSatisfy { status.list($0).isEmpty }
      && !status.isRedisSilent && !hasLongWait(status)
  }

  /// Whether a request has waited for much longer than a slot's migration or replication takes.
  private static func hasLongWait(_ status: Fields) -> Bool {
    status.number("oldest-wait-ms") >= 2_000
  }

  /// Whether requests get through and, if they do not, why and for how long.
  func state(_ status: Fields) -> (String, Tone) {
    func cause(_ reason: String, _ age: String) -> String {
      (status.isNull(age) ? "" : " (\(status.duration(age)) so far)") + ": \(status.text(reason))"
    }
    if status.text("state") == "waiting" {
      return ("WAITING for a master" + cause("reason", "state-ms"), .warning)
    }
    guard Self.isServing(status) else { return ("NO MASTER" + cause("reason", "state-ms"), .bad) }
    if !status.isNull("refuses") {
      let node = status.isNull("refuses-node") ? "" : " (at \(status.text("refuses-node")))"
      return (
        "SERVING, but Redis is rejecting commands" + cause("refuses", "refuses-ms") + node, .bad
      )
    }
    if let failing = status.list("failing").first {
      return (
        "SERVING, but \(failing.text("scope")) are failing "
          + "(\(failing.duration("failing-ms")) so far): \(failing.text("text"))", .bad
      )
    }
    if let database = status.list("refused-databases").first {
      return ("SERVING, but Redis rejects database \(database.text("database"))", .bad)
    }
    if !status.isNull("fence") {
      return ("SERVING, but writes are paused" + cause("fence", "fenced-ms"), .warning)
    }
    if status.isRedisSilent {
      return (
        "SERVING, but Redis has not replied for \(status.duration("unanswered-ms"))", .warning
      )
    }
    if Self.hasLongWait(status) {
      return (
        "SERVING, but requests have waited for \(status.duration("oldest-wait-ms")); run holdfast "
          + "doctor to find the cause", .warning
      )
    }
    return status.text("state") == "serving"
      ? ("SERVING", .good)
      : ("SERVING, but most sentinels have not confirmed the new master yet", .warning)
  }

  /// How long requests have been waiting, and when they start to fail. Nil if none has to wait.
  func waits(_ status: Fields) -> String? {
    if Self.isServing(status) {
      guard !status.isNull("fence") else { return nil }
    } else if status.text("state") != "waiting" {
      let scope = status.text("mode") == "cluster" ? " on the shards without a master" : ""
      return "fail immediately with NOMASTER\(scope)"
    }
    let underway = status.list("failovers").first { $0.text("outcome") == "underway" }
    let failed = underway?.number("nomaster") ?? 0
    let past = failed > 0 ? "; \(failed) failed so far" : ""
    guard status.number("waiting") > 0, !status.isNull("fails-in-ms") else {
      // Requests sent before the master failed are later retried or answered with UNCERTAIN.
      let sent = status.number("in-flight")
      return (sent > 0 ? "\(sent) sent without a reply yet, " : "")
        + "none waiting; a new one waits up to \(status.duration("wait-limit-ms")), "
        + "then fails with NOMASTER\(past)"
    }
    return
      "\(status.text("waiting")) waiting, the oldest for \(status.duration("oldest-wait-ms")); "
      + "it fails with NOMASTER in \(status.duration("fails-in-ms"))\(past)"
  }

  /// Each reason why requests are failing or being rejected, and its fix, as labeled lines.
  func failures(_ status: Fields) -> [(label: String, text: String)] {
    let headline = state(status).0
    var lines = status.isNull("refuses-advice") ? [] : [("Fix", status.text("refuses-advice"))]
    for failing in status.list("failing") {
      if !headline.hasSuffix(failing.text("text")) {
        lines.append(("FAILING", failing.text("text")))
      }
      lines.append(("Fix", failing.text("advice")))
    }
    return lines
  }

  private func head(_ status: Fields) -> String {
    let (word, tone) = state(status)
    let isServing = Self.isServing(status)
    var text = drawing.paint(word, tone) + "\n"
    for (label, line) in failures(status) { text += drawing.field(label, line) }
    if let waits = waits(status) { text += drawing.field(isServing ? "Writes" : "Requests", waits) }
    if !status.isNull("awaited") { text += drawing.field("Waiting for", status.text("awaited")) }
    if !status.isNull("outage-advice") {
      text += drawing.field("Fix", status.text("outage-advice"))
    }
    text += ShardScreen(status, drawing)?.head ?? master(status)
    if isServing { text += redundancy(status) }
    if !status.isNull("durability") {
      text += drawing.field("Durability", status.text("durability"))
    }
    let unguarded: [String] = (status["unguarded"].elements ?? []).compactMap(\.text)
    if !unguarded.isEmpty {
      text += drawing.field("Unguarded", clean(unguarded.joined(separator: ", ")))
    }
    if status.isTrue("maintenance") {
      text += drawing.field("MAINTENANCE", "fast failover is suspended", .warning)
    }
    for problem in status["troubles"].elements ?? [] {
      text += drawing.field("PROBLEM", clean(problem.text ?? ""), .warning)
    }
    for warning in status["warnings"].elements ?? [] {
      text += drawing.field("WARNING", clean(warning.text ?? ""), .warning)
    }
    for database in status.list("refused-databases") {
      text += drawing.field(
        "PROBLEM",
        "Redis rejects database \(database.text("database")): \(database.text("reason"))", .bad)
    }
    let uptime = duration(milliseconds: status.number("uptime-seconds") * 1000)
    let build = "\(status.text("version")) (commit \(status.text("commit")))"
    return text
      + drawing.field("Daemon", "holdfastd \(build), pid \(status.text("pid")), up \(uptime)")
  }

  static func fixForRisk(_ status: Fields) -> String? {
    let report = Fields(status["redundancy"])
    return report.text("state") == "at-risk" ? report.text("advice") : nil
  }

  private func redundancy(_ status: Fields) -> String {
    let report = Fields(status["redundancy"])
    let fix = Self.fixForRisk(status).map { drawing.field("Fix", $0) } ?? ""
    guard let risk = Self.risk(status) else {
      return drawing.field("Redundancy", "\(report.text("state")): \(report.text("reason"))")
    }
    guard !status.isNull("risk") else { return drawing.field("AT RISK", risk, .bad) + fix }
    let unassigned: Int64 = ShardScreen(status, drawing)?.unassignedSlotCount ?? 0
    let effect: String = RiskKind(unassignedSlotCount: Int(clamping: unassigned)).effect
    // The text about unassigned slots has its own fix.
    return drawing.field("AT RISK", "\(effect): \(risk)", .bad) + (unassigned > 0 ? "" : fix)
  }

  private func master(_ status: Fields) -> String {
    let isFixed = status.text("mode") == "fixed"
    let name = isFixed ? "redis.address" : "'\(status.text("master-name"))'"
    guard !status.isNull("master") else {
      return drawing.field("Master", "none found yet for \(name)")
    }
    // Until a sentinel reports the promoted node, the epoch is still the previous master's.
    let epoch =
      status.text("state") == "provisional" ? "not confirmed yet" : "epoch \(status.text("epoch"))"
    let master =
      drawing.paint(status.text("master"), .strong)
      + (isFixed ? " (\(name), no Sentinel)" : " (\(name), \(epoch))")
    guard Self.isServing(status) else { return drawing.field("Last master", master) }
    var ages: [String] = []
    if !status.isNull("master-ms") { ages.append("in use for \(status.duration("master-ms"))") }
    if !status.isNull("verified-ms") {
      ages.append("last verified \(status.duration("verified-ms")) ago")
    }
    return drawing.field("Master", master)
      + (ages.isEmpty ? "" : drawing.field("", ages.joined(separator: ", ")))
  }

  /// Display names for the values of `sees-it`, which are part of the JSON interface.
  private static let masterStates = [
    "silent, not down yet": "master is silent", "down": "down (s_down)",
    "down for a quorum": "down (o_down)", "leads a failover": "failing over",
    "nothing, in TILT": "unknown (TILT)",
  ]

  private func sentinels(_ status: Fields) -> String {
    let sentinels = status.list("sentinels")
    guard !sentinels.isEmpty else { return "" }
    let reachable = status.number("sentinels-reachable")
    let known = status.number("sentinels-known")
    let tone: Tone = reachable == known ? .good : reachable * 2 > known ? .warning : .bad
    let rows = sentinels.map { row -> [String] in
      guard row.isNull("failure") else { return [row.text("address"), row.text("failure")] }
      let state = Self.masterStates[row.text("sees-it")] ?? row.text("sees-it")
      return [
        row.text("address"), row.text("master"), row.text("epoch"),
        row.isTrue("stranger") ? "another deployment" : state, String(row.text("id").prefix(8)),
      ]
    }
    let heading = ["ADDRESS", "REPORTED MASTER", "EPOCH", "MASTER STATE", "ID"]
    return "Sentinels: \(drawing.paint("\(reachable) of \(known) reachable", tone))\n"
      + drawing.table([heading] + rows, indent: "  ")
  }

  private func replicas(_ status: Fields) -> String {
    guard status.text("mode") != "fixed" else { return "" }
    let replicas = status.list("replicas")
    guard !replicas.isEmpty else {
      let isUnknown =
        status.isNull("replicas") || status.list("sentinels").allSatisfy { !$0.isNull("failure") }
      return isUnknown
        ? drawing.paint("Replicas: unknown, because no sentinel has reported them", .warning) + "\n"
        : drawing.paint("Replicas: none, so a failover is impossible", .bad) + "\n"
    }
    let usable = replicas.count { $0.isTrue("promotable") }
    // Sentinel may promote a replica that is not receiving writes.
    let detached = replicas.count { $0.isTrue("promotable") && !$0.isTrue("linked") }
    let tone: Tone = usable == 0 ? .bad : usable - detached < replicas.count ? .warning : .good
    let summary =
      "\(usable) of \(replicas.count) can be promoted"
      + (detached > 0 ? " (\(detached) not replicating)" : "")
    let rows = replicas.map { row -> [String] in
      [
        row.text("address"), row.text("promotable"), row.text("linked"),
        row.isNull("behind-bytes") ? "unknown" : size(bytes: row.number("behind-bytes")),
        row.text("priority"),
      ]
    }
    let heading = ["ADDRESS", "PROMOTABLE", "REPLICATING", "LAG", "PRIORITY"]
    let table: String = drawing.table([heading] + rows, indent: "  ")
    let isStale = usable - detached < replicas.count && Self.isMasterNew(status)
    let note = "Sentinel's report can be outdated just after a failover."
    return "Replicas: \(drawing.paint(summary, tone))\n" + table
      + (isStale ? drawing.field("  Note", note) : "")
  }

  /// After a failover, the sentinels list every replica as disconnected at first. They refresh a
  /// replica's state every ten seconds, and the daemon reads their lists about as often.
  private static func isMasterNew(_ status: Fields) -> Bool {
    guard status.number("generation") > 1, !status.isNull("master-ms") else { return false }
    return status.number("master-ms") < 30_000
  }

  private func traffic(_ status: Fields) -> String {
    let counters = Fields(status["counters"])
    let connections = status.list("links")
    let ready = connections.count { $0.text("state") == "ready" }
    let waiting = status.number("waiting")
    var errors = OwnErrors.received(status, own: counters).map { "\($0.count) \($0.code)" }
    if counters.number("refused-clients") > 0 {
      errors.append("\(counters.counted("refused-clients", "client")) rejected by a limit")
    }
    var text = drawing.field(
      "Clients",
      "\(status.text("clients")) connected, \(status.counted("in-flight", "request")) in flight, "
        + drawing.paint("\(waiting) waiting", waiting > 0 ? .warning : nil))
    text += drawing.field("Pool", "\(ready) of \(connections.count) connections to Redis ready")
    text += drawing.field(
      "Since start",
      "\(counters.counted("commands", "command")), \(counters.text("resent")) retried, "
        + "longest wait \(counters.duration("longest-wait-ms"))")
    text += drawing.field("Errors", errors.isEmpty ? "none" : errors.joined(separator: ", "))
    text += locks(Fields(status["locks"]))
    if status.number("events-dropped") > 0 {
      text += drawing.field("Log", "\(status.counted("events-dropped", "event")) dropped", .warning)
    }
    return text
  }

  private func locks(_ locks: Fields) -> String {
    let counts = [
      ("granted", "granted"), ("handed-over", "passed to a waiter"), ("busy", "refused as busy"),
      ("nomaster", "failed with NOMASTER"), ("freed-by-death", "released after the holder exited"),
    ].filter { locks.number($0.0) > 0 }.map { "\(locks.text($0.0)) \($0.1)" }
    return counts.isEmpty ? "" : drawing.field("Locks", counts.joined(separator: ", "))
  }

  /// The number of acknowledged writes that were lost, or what is known about it.
  private static func loss(_ failover: Fields) -> String {
    let count = failover.number("possibly-lost-writes")
    if !failover.isNull("unchecked-writes") {
      let unchecked: Int64 = count + failover.number("unchecked-writes")
      return unchecked == 0 ? "0 known" : "up to \(unchecked)"
    }
    return switch failover.text("history") {
    // A crashed master may have acknowledged writes that no replica had.
    case "continued": failover.text("kind") == "crash" ? "\(count) known" : "\(count)"
    // A node that has loaded an append-only file keeps its data, but not its history.
    case "broken": "up to all"
    case "behind": "some"
    case "restarted": "unsaved"
    default: count > 0 ? "\(count)+" : "unknown"
    }
  }

  private func failovers(_ status: Fields) -> String {
    let failovers = status.list("failovers")
    guard !failovers.isEmpty else { return "Failovers and outages: none recorded\n" }
    let isCluster = status.text("mode") == "cluster"
    let rows = failovers.map { row -> [String] in
      // A report counts only finished waits, so the current ones are added.
      let isUnderway = row.text("outcome") == "underway"
      let waited = row.number("waited") + (isUnderway ? status.number("waiting") : 0)
      let longest = max(row.number("wait-max-ms"), isUnderway ? status.number("oldest-wait-ms") : 0)
      var cells: [String] = [
        row.text("number"), timestamp(row.number("time-ms")), row.text("kind"),
        row.text("outcome"), "\(waited)", duration(milliseconds: longest), Self.loss(row),
      ]
      if isCluster { cells.insert(row.text("shard"), at: 2) }
      return cells
    }
    var heading = ["#", "STARTED", "KIND", "OUTCOME", "WAITED", "MAX WAIT", "LOST WRITES"]
    if isCluster { heading.insert("SHARD", at: 2) }
    return "Failovers and outages, newest first:\n" + drawing.table([heading] + rows, indent: "  ")
  }
}
