// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Glibc
import Proxy
import RESP
import Monitor
import Sessions
import Settings
import Systemd

extension Snapshot {
  /// The reply to `HOLDFAST.STATUS`.
  var status: RESPValue {
    let fields: [(String, RESPValue)] =
      [
        ("version", .text(version)), ("commit", .text(commit)),
        ("pid", .integer(Int64(getpid()))),
        ("uptime-seconds", .integer(uptimeSeconds)),
      ] + master + [
        ("sentinels-reachable", .count(monitor.sentinelsReachable)),
        ("sentinels-known", .count(monitor.sentinelsKnown)),
        ("sentinels", .array(monitor.sentinels.map(Self.row))),
        ("replicas", monitor.areReplicasKnown ? .array(monitor.replicas.map(row)) : .null),
        ("links", .array(links.map(Self.row))),
        ("clients", .count(counts.clients)), ("waiting", .count(counts.waiting)),
        ("in-flight", .count(counts.inFlight)),
        ("counters", .fields(Self.counters(counts))),
        ("refused-databases", .array(refusedDatabases.map(Self.row))),
        ("locks", lockCounts),
        ("events-dropped", .count(droppedEvents)),
        ("troubles", .array(troubles.map { .text($0.text) })),
        ("warnings", .array(warnings.map { .text($0) })),
        ("failovers", .array(failovers.values(last: 5))),
        ("outage-advice", monitor.outageAdvice.map { .text($0) } ?? .null),
        ("needs-restart", .array(unappliedSettings.needRestart.map { .text($0) })),
      ]
    return .fields(fields + protection)
  }

  /// Conditions that are harmless now, but matter in the next failover or restart.
  private var warnings: [String] {
    let warning = serverTimeout?.warning(
      waitMilliseconds: settings.gateway.proxy.waitMilliseconds,
      masterName: settings.cluster.isEnabled ? nil : settings.sentinel.master)
    let margin = SentinelMargin(
      reachableCount: monitor.sentinelsReachable, knownCount: monitor.sentinelsKnown)
    let advice = SentinelMargin.advice(masterName: settings.sentinel.master)
    let replay = TransactionReplay.warning(about: restartFacts)
    return [warning, margin.problem.map { "\($0). \(advice)" }, replay, restarts.restartWarning]
      .compactMap { $0 }
      + unappliedSettings.warnings
  }

  /// The fields about the master and waiting requests, which `status` and `top` share.
  var master: [(String, RESPValue)] {
    let view = monitor.view
    let (state, reason) =
      switch view.state {
      case .serving(let isProvisional): (isProvisional ? "provisional" : "serving", "")
      case .waiting(let reason): ("waiting", reason)
      case .failoverImpossible(let reason): ("no-master", reason)
      }
    let facts: [(String, RESPValue)] = [
      ("state", .text(state)), ("reason", .text(reason)),
      ("mode", .text(mode)),
      ("master-name", .text(settings.sentinel.master)),
      ("master", view.address.map { .text("\($0)") } ?? .null),
      ("run-id", view.runID.map { .text($0) } ?? .null),
      ("generation", .integer(Int64(view.generation))),
      ("epoch", .integer(Int64(monitor.configEpoch))),
      ("maintenance", .boolean(monitor.isMaintained)),
      ("fence", (view.fence?.reason ?? replicaPause).map { .text($0) } ?? .null),
      ("state-ms", age(sinceMilliseconds)), ("master-ms", age(monitor.masterSinceMilliseconds)),
      ("verified-ms", age(monitor.verifiedMilliseconds)),
      ("fenced-ms", age(view.fence?.sinceMilliseconds)),
      ("awaited", monitor.awaited.map { .text($0) } ?? .null),
      ("risk", monitor.risk.map { .text($0) } ?? .null),
    ]
    return facts + waits + failures
      + (monitor.cluster?.fields(nowMilliseconds: nowMilliseconds) ?? [])
  }

  private var mode: String {
    settings.cluster.isEnabled ? "cluster" : settings.redis.address == nil ? "sentinel" : "fixed"
  }

  /// Milliseconds elapsed since the given time.
  private func age(_ milliseconds: Int64?) -> RESPValue {
    milliseconds.map { .integer(max(0, nowMilliseconds - $0)) } ?? .null
  }

  /// When the first waiting request fails, and what Redis leaves unanswered or refuses.
  private var waits: [(String, RESPValue)] {
    let limit = Int64(settings.gateway.proxy.waitMilliseconds)
    let deadline = counts.firstDeadlineMilliseconds
    let giveUp = monitor.view.isServing ? nil : monitor.givesUpMilliseconds
    let end = [deadline, giveUp].compactMap { $0 }.min()
    return [
      ("wait-limit-ms", .integer(limit)),
      ("oldest-wait-ms", age(deadline.map { $0 - limit })),
      ("fails-in-ms", end.map { .integer(max(0, $0 - nowMilliseconds)) } ?? .null),
      ("unanswered-ms", age(counts.oldestSentMilliseconds)),
      ("refuses", trouble.map { .text($0.text) } ?? .null),
      ("refuses-ms", age(trouble?.sinceMilliseconds)),
      ("refusals", trouble.map { .count($0.count) } ?? .null),
    ]
  }

  /// Why requests are failing now, and how many have failed since startup.
  private var failures: [(String, RESPValue)] {
    let totals = FailureCause.allCases.map { cause -> (String, RESPValue) in
      (cause.rawValue.lowercased(), .integer(Int64(clamping: counts.failed[cause] ?? 0)))
    }
    return [
      ("refuses-node", trouble?.node.map { .text($0) } ?? .null),
      ("refuses-advice", troubleAdvice.map { .text($0) } ?? .null),
      ("failing", .array(failingRequests.map { $0.value(nowMilliseconds: nowMilliseconds) })),
      ("failed-requests", .fields(totals)),
    ]
  }

  /// When the present state, with a master or without one, began.
  private var sinceMilliseconds: Int64? { monitor.availability.sinceMilliseconds }

  private static func row(_ sentinel: TrackerStatus.Sentinel) -> RESPValue {
    .fields([
      ("address", .text("\(sentinel.address)")), ("id", sentinel.id.map { .text($0) } ?? .null),
      ("reachable", .boolean(sentinel.isReachable)),
      ("master", sentinel.master.map { .text("\($0)") } ?? .null),
      ("epoch", sentinel.configEpoch.map { .integer(Int64($0)) } ?? .null),
      ("sees-it", sentinel.opinion.map { .text($0.rawValue) } ?? .null),
      ("stranger", .boolean(sentinel.isForeign)),
      ("failure", sentinel.failure.map { .text($0) } ?? .null),
    ])
  }

  private func row(_ replica: ReplicaRecord) -> RESPValue {
    .fields([
      ("address", .text("\(replica.address)")), ("promotable", .boolean(replica.isPromotable)),
      ("linked", .boolean(replica.isFollowing)), ("priority", .count(replica.priority)),
      ("offset", .integer(Int64(clamping: replica.offset))),
      ("behind-bytes", behindBytes(replica).map { .integer($0) } ?? .null),
    ])
  }

  private static func row(_ link: UpstreamView) -> RESPValue {
    .fields([
      ("use", .text(link.fullUse)),
      ("state", .text(link.state)),
      ("generation", .integer(Int64(link.generation))), ("in-flight", .count(link.inFlight)),
      ("deferred", .count(link.deferred)),
    ])
  }

  private static func row(_ database: (number: Int, reason: String)) -> RESPValue {
    .fields([("database", .count(database.number)), ("reason", .text(database.reason))])
  }

  static func counters(_ counts: WorkerStatistics) -> [(String, RESPValue)] {
    [
      ("commands", counts.commands), ("resent", counts.resent), ("uncertain", counts.uncertain),
      ("nomaster", counts.noMaster), ("overloaded", counts.overloaded),
      ("unreplicated", counts.unreplicated), ("closed-blocked", counts.closedBlocked),
      // Access rules and unsupported commands both produce DENIED.
      ("denied", counts.denied + counts.refusedCommands),
      ("refused-clients", counts.refusedClients),
      ("longest-wait-ms", UInt64(max(0, counts.longestWaitMilliseconds))),
    ].map { ($0.0, .integer(Int64(clamping: $0.1))) }
  }

  private var lockCounts: RESPValue {
    .fields(
      [
        ("granted", locks.granted), ("handed-over", locks.handedOver), ("busy", counts.busyLocks),
        ("nomaster", counts.locksWithoutMaster), ("freed-by-death", locks.freedByDeath),
      ].map { ($0.0, .integer(Int64(clamping: $0.1))) })
  }
}

extension UpstreamView {
  /// The link's use with its database and protocol, such as `shared db 0 RESP2`.
  var fullUse: String {
    [use, database.map { "db \($0)" }, version.map { "RESP\($0.rawValue)" }]
      .compactMap { $0 }.joined(separator: " ")
  }
}
