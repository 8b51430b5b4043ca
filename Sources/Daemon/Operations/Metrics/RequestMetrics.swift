// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import RESP
import Sessions
import Settings

extension Metric {
  static let requests: [Metric] = [
    Metric(
      name: "holdfast_requests_total", kind: .counter, help: "Commands that Redis replied to."
    ) { $0.byClass { [Sample($1.count, ("class", $0))] } },
    Metric(
      name: "holdfast_request_errors_total", kind: .counter,
      help: "Commands that Redis replied to with an error."
    ) { $0.byClass { [Sample($1.errors, ("class", $0))] } },
    Metric(
      name: "holdfast_request_duration_seconds", kind: .histogram,
      help: "Time from sending a command to Redis until its reply is released, including the "
        + "wait for replicas but not waits for a master."
    ) { $0.byClass(durations) },
    Metric(
      name: "holdfast_cross_slot_commands_total", kind: .counter,
      help: "Commands and transactions with keys in several hash slots (commands.countCrossSlot)."
    ) { snapshot in
      snapshot.counts.crossSlot.map { use, count in
        Sample(count, ("command", use.command), ("keys", use.keys), ("remedy", use.remedy.rawValue))
      }.sorted { "\($0.labels)" < "\($1.labels)" }
    },
  ]

  private static func durations(_ name: String, _ one: Traffic.Class) -> [Sample] {
    Sample.histogram(
      ("class", name), Traffic.boundsMicroseconds.map { Double($0) / 1e6 }, one.cumulative,
      count: one.count, sum: Double(one.sumMicroseconds) / 1e6)
  }

  /// Current usage, each followed by its limit.
  static let clients: [Metric] = [
    .gauge("holdfast_clients", "Open client connections.") { $0.counts.clients },
    .gauge("holdfast_clients_limit", "The value of limits.clients.") { $0.limits.clientsMax },
    .gauge("holdfast_in_flight", "Commands waiting for a reply.") { $0.counts.inFlight },
    .gauge("holdfast_in_flight_limit", "The value of limits.inFlightTotal.") {
      $0.limits.inFlightMax
    },
    .gauge("holdfast_in_flight_bytes", "Size of in-flight and partially received commands.") {
      $0.counts.inFlightBytes
    },
    .gauge("holdfast_in_flight_bytes_limit", "The value of limits.inFlightBytesTotal.") {
      $0.limits.inFlightBytesMax
    },
    .gauge("holdfast_unread_bytes", "Size of replies that clients have not read yet.") {
      $0.counts.unreadBytes
    },
    .gauge("holdfast_unread_bytes_limit", "The value of limits.outputBytesTotal.") {
      $0.limits.outputBytesMax
    },
    .gauge("holdfast_waiting_clients", "Clients waiting for a master or a Redis connection.") {
      $0.counts.waiting
    },
    .gauge("holdfast_links_ready", "Redis connections that are ready for commands.") {
      $0.counts.linksReady
    },
    Metric(
      name: "holdfast_links", kind: .gauge, help: "Redis connections by purpose and state."
    ) { snapshot in
      Dictionary(grouping: snapshot.links) { link -> [String] in
        [
          link.use, link.database.map { "\($0)" } ?? "",
          link.version.map { "\($0.rawValue)" } ?? "", link.state,
        ]
      }
      .sorted { $0.key.lexicographicallyPrecedes($1.key) }
      .map {
        Sample($1.count, ("use", $0[0]), ("db", $0[1]), ("protocol", $0[2]), ("state", $0[3]))
      }
    },
    Metric(
      name: "holdfast_links_lost_total", kind: .counter,
      help: "Redis connections that were lost or could not be established."
    ) { snapshot in
      LinkLosses.Reason.allCases.map {
        Sample(snapshot.counts.linkLosses[$0], ("reason", "\($0)"))
      }
    },
    .gauge("holdfast_databases_refused", "Configured databases that Redis rejects.") {
      $0.refusedDatabases.count
    },
    .gauge(
      "holdfast_master_refuses",
      "1 if the master rejected commands in the last minute, such as with OOM, MISCONF or BUSY."
    ) { snapshot in
      snapshot.counts.trouble?.isRecent(atMilliseconds: snapshot.nowMilliseconds) == true ? 1 : 0
    },
  ]

  static let failures: [Metric] = [
    Metric(
      name: "holdfast_failed_requests_total", kind: .counter,
      help: "Errors that apps received from Holdfast or Redis, excluding the apps' own mistakes."
    ) { snapshot in
      FailureCause.allCases.map { Sample(snapshot.counts.failed[$0] ?? 0, ("code", $0.rawValue)) }
    },
    Metric(
      name: "holdfast_requests_failing", kind: .gauge,
      help: "1 while a noticeable share of requests fails with this error code."
    ) { snapshot in
      let causes = snapshot.failingRequests.map(\.failing.cause)
      return FailureCause.allCases.map {
        Sample(causes.contains($0) ? 1 : 0, ("code", $0.rawValue))
      }
    },
    .counter("holdfast_commands_total", "Commands received from clients.") { $0.counts.commands },
    .counter("holdfast_replayed_total", "Commands retried after a Redis connection was lost.") {
      $0.counts.resent
    },
    .counter("holdfast_uncertain_total", "Commands that failed with UNCERTAIN.") {
      $0.counts.uncertain
    },
    .counter(
      "holdfast_writes_resolved_total",
      "Writes in doubt that durability.exactlyOnce retried or kept."
    ) { $0.counts.resolved },
    .counter(
      "holdfast_writes_unresolved_total",
      "Writes that stayed in doubt after their stamp was looked up."
    ) { $0.counts.unresolved },
    .counter("holdfast_nomaster_total", "Commands that failed with NOMASTER.") {
      $0.counts.noMaster
    },
    .counter("holdfast_overloaded_total", "Commands that failed with OVERLOADED.") {
      $0.counts.overloaded
    },
    .counter("holdfast_unreplicated_total", "Writes that replicas did not confirm in time.") {
      $0.counts.unreplicated
    },
    .counter(
      "holdfast_blocked_closed_total",
      "Client connections closed because the reply to a blocking command was lost."
    ) { $0.counts.closedBlocked },
    .counter("holdfast_denied_total", "Commands denied by access.rules or access.adminGroup.") {
      $0.counts.denied
    },
    .counter(
      "holdfast_refused_commands_total",
      "Commands rejected because they are blocked by default and not in commands.allow."
    ) { $0.counts.refusedCommands },
    .counter("holdfast_refused_clients_total", "Clients rejected or disconnected by a limit.") {
      $0.counts.refusedClients
    },
    .counter(
      "holdfast_binding_mismatches_total", "Uses of a session from outside its bound address range."
    ) { $0.counts.bindingMismatches },
    .counter("holdfast_wrong_passwords_total", "Failed client authentication attempts.") {
      $0.counts.wrongPasswords
    },
    .counter(
      "holdfast_tls_handshakes_unfinished_total",
      "Client TLS handshakes on tcp.address that did not complete."
    ) { UInt64(clamping: $0.unfinishedHandshakes) },
    Metric(
      name: "holdfast_wait_duration_seconds", kind: .histogram,
      help: "Time that delayed requests waited before being sent to Redis."
    ) { snapshot in
      WaitTimes.Reason.allCases.flatMap { waits(snapshot.counts.waits[$0], ("reason", "\($0)")) }
    },
    Metric(
      name: "holdfast_longest_wait_seconds", kind: .gauge,
      help: "Longest time that a request has waited since startup."
    ) { [Sample(Double($0.counts.longestWaitMilliseconds) / 1000)] },
  ]

  static func waits(_ waits: WaitHistogram, _ label: (String, String)) -> [Sample] {
    Sample.histogram(
      label, WaitHistogram.boundsMilliseconds.map { Double($0) / 1e3 }, waits.cumulative,
      count: waits.count, sum: Double(waits.sumMilliseconds) / 1e3)
  }
}

extension Snapshot {
  fileprivate var limits: ProxyConfiguration { settings.gateway.proxy }

  /// The samples of every command class, or nil if there are no traffic statistics.
  fileprivate func byClass(
    _ samples: (_ name: String, Traffic.Class) -> [Metric.Sample]
  ) -> [Metric.Sample]? {
    traffic.map { traffic in
      TrafficClass.allCases.flatMap { samples($0.name, traffic.classes[Int($0.rawValue)]) }
    }
  }
}
