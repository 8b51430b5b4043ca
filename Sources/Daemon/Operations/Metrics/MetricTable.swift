// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import RESP
import Monitor
import Sessions
import Settings
import Systemd

extension Snapshot {
  /// All metrics in the Prometheus text format.
  var metrics: String { Metric.all.map { $0.text(self) }.joined() }
}

/// The name, help text and value of every metric.
extension Metric {
  static let all = groups.flatMap(\.metrics)

  /// The metrics under their headings in the manual.
  static let groups: [(title: String, metrics: [Metric])] = [
    ("Daemon", daemon), ("Process", process), ("Requests", requests),
    ("Connections and limits", clients), ("Retries, errors and waits", failures),
    ("Master, sentinels and replicas", master), ("Cluster", cluster),
    ("Failovers", failovers),
    ("Sessions and locks", sessions),
  ]

  /// The standard process metrics, named as in every exporter.
  private static let process: [Metric] = [
    Metric(
      name: "process_start_time_seconds", kind: .gauge,
      help: "Start time of the process, in Unix time."
    ) { _ in [Sample(ProcessFacts.startSeconds)] },
    Metric(
      name: "process_cpu_seconds_total", kind: .counter, help: "User and system CPU time used."
    ) { _ in
      let facts = ProcessFacts.now
      return [Sample(facts.userSeconds + facts.systemSeconds)]
    },
    .gauge("process_resident_memory_bytes", "Resident memory size.") { _ in
      Int(clamping: ProcessFacts.now.residentBytes)
    },
    .gauge("process_open_fds", "Open file descriptors.") { _ in OpenFiles.count },
    .gauge("process_max_fds", "Maximum number of open file descriptors.") { _ in OpenFiles.countMax
    },
  ]

  private static let daemon: [Metric] = [
    Metric(
      name: "holdfast_build_info", kind: .gauge,
      help: "Always 1; the label holds the holdfastd version."
    ) {
      [Sample(1, ("version", $0.version))]
    },
    Metric(
      name: "holdfast_commit_info", kind: .gauge,
      help: "Always 1; the label holds the commit that holdfastd was built from."
    ) { [Sample(1, ("commit", $0.commit))] },
    Metric(
      name: "holdfast_durability_info", kind: .gauge,
      help: "Always 1; the labels hold the durability settings that are in effect."
    ) { snapshot in
      let settings = snapshot.settings
      let durability = settings.durability
      return [
        Sample(
          1, ("name", settings.sentinel.master), ("mode", durability.mode.rawValue),
          ("replicas", durability.mode == .replicated ? "\(durability.replicas)" : ""),
          ("min_replicas", durability.isInSync ? durability.minReplicasText : ""),
          ("exactly_once", "\(durability.exactlyOnce)"))
      ]
    },
    Metric(
      name: "holdfast_trouble", kind: .gauge,
      help: "1 for each degraded component, such as an unreadable certificate."
    ) { $0.troubles.map { Sample(1, ("part", $0.part)) } },
    Metric(
      name: "holdfast_certificate_expiry_timestamp_seconds", kind: .gauge,
      help: "Expiry of each certificate file and of each server's certificate, in Unix time."
    ) { snapshot in
      snapshot.certificateEnds.sorted { $0.key < $1.key }.map { Sample($1, ("certificate", $0)) }
    },
    Metric(
      name: "holdfast_events_total", kind: .counter, help: "Log events, including suppressed ones."
    ) { snapshot in
      // Zeros are exported too, because Prometheus sees no increase in a series that starts at 1.
      Event.allCases.map { Sample(snapshot.eventCounts[$0] ?? 0, ("event", $0.name)) }
    },
    .gauge(
      "holdfast_settings_taken", "1 if the last configuration load succeeded, otherwise 0."
    ) { $0.areSettingsTaken ? 1 : 0 },
    .counter("holdfast_journal_dropped_total", "Log events dropped because the log queue was full.")
    {
      UInt64(clamping: $0.droppedEvents)
    },
    .counter(
      "holdfast_events_left_out_total",
      "Log events suppressed by rate limiting."
    ) { UInt64(clamping: $0.leftOutEvents) },
  ]

  private static let requests: [Metric] = [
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
  private static let clients: [Metric] = [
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

  private static let failures: [Metric] = [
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

  private static func waits(_ waits: WaitHistogram, _ label: (String, String)) -> [Sample] {
    Sample.histogram(
      label, WaitHistogram.boundsMilliseconds.map { Double($0) / 1e3 }, waits.cumulative,
      count: waits.count, sum: Double(waits.sumMilliseconds) / 1e3)
  }

  private static let master: [Metric] = [
    Metric(
      name: "holdfast_master_info", kind: .gauge,
      help: "1 for the master that this host uses; absent while there is none."
    ) { snapshot in
      guard snapshot.monitor.view.isServing, let address = snapshot.monitor.view.address else {
        return nil
      }
      return [Sample(1, ("name", snapshot.settings.sentinel.master), ("master", "\(address)"))]
    },
    Metric(
      name: "holdfast_redundant", kind: .gauge,
      help: "1 if service would resume after the loss of any one host; absent with redis.address."
    ) { $0.redundancy.map { [Sample($0.isAtRisk ? 0 : 1)] } },
    Metric(
      name: "holdfast_node_slow", kind: .gauge,
      help: "1 while the node is much slower than the others of its shard."
    ) { snapshot in
      snapshot.monitor.layout.map { layout in
        layout.nodes.map { Sample(layout.slowNodes.contains($0) ? 1 : 0, ("node", "\($0)")) }
      }
    },
    .gauge("holdfast_master_serving", "1 while this host has a verified master.") {
      $0.monitor.view.isServing ? 1 : 0
    },
    .gauge(
      "holdfast_master_provisional",
      "1 while a new master is in use but not yet confirmed by a majority of sentinels."
    ) {
      $0.monitor.view.isProvisional ? 1 : 0
    },
    .gauge("holdfast_writes_fenced", "1 while writes are paused for a failover.") {
      $0.monitor.view.isFenced ? 1 : 0
    },
    .gauge("holdfast_generation", "Increases each time this host adopts a new or restarted master.")
    {
      Int(clamping: $0.monitor.view.generation)
    },
    .gauge("holdfast_config_epoch", "Sentinel configuration epoch of the current master.") {
      Int(clamping: $0.monitor.configEpoch)
    },
    .gauge("holdfast_sentinels_known", "Sentinels that are configured or discovered.") {
      $0.monitor.sentinelsKnown
    },
    .gauge(
      "holdfast_sentinels_needed",
      "Sentinels needed for a failover: the quorum or a majority, whichever is larger."
    ) { $0.monitor.sentinelsNeeded },
    .gauge("holdfast_sentinels_reachable", "Sentinels reachable from this host.") {
      $0.monitor.sentinelsReachable
    },
    Metric(
      name: "holdfast_replicas_promotable", kind: .gauge,
      help: "Replicas eligible for promotion; in a cluster, the lowest number of any shard."
    ) {
      if let cluster = $0.monitor.cluster {
        return cluster.owners.map(\.promotableCount).min().map { [Sample($0)] }
      }
      guard $0.settings.redis.address == nil else { return [Sample($0.monitor.view.replicaCount)] }
      guard $0.monitor.areReplicasKnown else { return nil }
      return [Sample($0.monitor.replicas.count { $0.isPromotable })]
    },
    Metric(
      name: "holdfast_sentinel_up", kind: .gauge,
      help: "1 if the sentinel is reachable from this host."
    ) {
      $0.monitor.sentinels.map { Sample($0.isReachable ? 1 : 0, ("sentinel", "\($0.address)")) }
    },
    Metric(
      name: "holdfast_replica_linked", kind: .gauge,
      help: "1 if the replica is up and connected to the master."
    ) { snapshot in
      if let cluster = snapshot.monitor.cluster {
        return cluster.replicaSamples { $0.isLinked ? 1 : 0 }
      }
      return snapshot.monitor.replicas.map {
        Sample($0.isFollowing ? 1 : 0, ("replica", "\($0.address)"))
      }
    },
    Metric(
      name: "holdfast_replica_behind_bytes", kind: .gauge,
      help:
        "Replication lag behind the master; with Sentinel, behind the most advanced replica "
        + "while connected."
    ) { snapshot in
      if let cluster = snapshot.monitor.cluster { return cluster.replicaSamples { $0.lagBytes } }
      return snapshot.monitor.replicas.compactMap { replica in
        snapshot.behindBytes(replica).map { Sample($0, ("replica", "\(replica.address)")) }
      }
    },
  ]

  private static let failovers: [Metric] = [
    .counter("holdfast_failovers_total", "Master changes, including restarts of the master.") {
      UInt64($0.failovers.failoverCount)
    },
    Metric(
      name: "holdfast_last_failover_timestamp_seconds", kind: .gauge,
      help: "Start of the last failover, in Unix time."
    ) { $0.failovers.lastFailoverMilliseconds.map { [Sample(Double($0) / 1e3)] } },
    .counter(
      "holdfast_outages_total", "Periods without a usable master that ended without a failover."
    ) { UInt64($0.failovers.outageCount) },
    .seconds(
      "holdfast_unavailable_seconds_total", "Time spent without a usable master."
    ) { $0.monitor.availability.withoutMaster(at: $0.nowMilliseconds) },
    .seconds(
      "holdfast_fenced_seconds_total", "Time during which writes were paused while reads continued."
    ) { $0.monitor.availability.fenced(at: $0.nowMilliseconds) },
    .counter(
      "holdfast_failovers_hastened_total",
      "Fast failovers that this host requested."
    ) { UInt64($0.monitor.fastFailoverCount) },
    .counter(
      "holdfast_possibly_lost_writes_total",
      "Acknowledged writes that failovers may have lost."
    ) { UInt64($0.failovers.possiblyLostCount) },
    .counter(
      "holdfast_failovers_lossy_total",
      "Failovers to a master that is, or may be, missing data."
    ) { UInt64($0.failovers.lossyCount) },
  ]

  private static func samples(_ counts: IncidentCounts, ofRefusals: Bool) -> [Sample] {
    let kinds = SessionIncident.Kind.allCases.filter { $0.isRefusal == ofRefusals }
    return counts.namespaces.flatMap { name in
      kinds.map { Sample(counts[name, $0], ("namespace", name), ("reason", $0.rawValue)) }
    }
  }

  private static let sessions: [Metric] = [
    Metric(
      name: "holdfast_sessions_created_total", kind: .counter,
      help: "Sessions created through this host."
    ) { $0.traffic.map { [Sample($0.sessionsCreated)] } },
    Metric(
      name: "holdfast_sessions_destroyed_total", kind: .counter,
      help: "Sessions destroyed or revoked through this host."
    ) { $0.traffic.map { [Sample($0.sessionsDestroyed)] } },
    Metric(
      name: "holdfast_logins_total", kind: .counter,
      help: "Login attempts recorded with SESSION.LOGIN through this host."
    ) {
      $0.traffic.map {
        [
          Sample($0.logins.good, ("outcome", "ok")), Sample($0.logins.failed, ("outcome", "fail")),
        ]
      }
    },
    Metric(
      name: "holdfast_locks_total", kind: .counter, help: "Lock requests by outcome."
    ) { snapshot in
      let (granted, counts) = (snapshot.locks.granted, snapshot.counts)
      return [
        ("granted", granted), ("busy", counts.busyLocks), ("nomaster", counts.locksWithoutMaster),
      ].map { Sample($1, ("outcome", $0)) }
    },
    Metric(
      name: "holdfast_sessions_busy_total", kind: .counter,
      help: "Requests refused because of another request: an expired wait for the lock, a "
        + "conflicting change, or a new ID."
    ) { samples($0.counts.incidents, ofRefusals: true) },
    Metric(
      name: "holdfast_sessions_ended_total", kind: .counter,
      help: "Sessions that a command through this host has ended. Expiry is not counted."
    ) { samples($0.counts.incidents, ofRefusals: false) },
    .counter(
      "holdfast_locks_handed_over_total",
      "Locks passed directly to a waiting client on this host when released."
    ) { $0.locks.handedOver },
    .counter(
      "holdfast_locks_freed_by_death_total", "Locks released because the holder's process exited."
    ) { $0.locks.freedByDeath },
    Metric(
      name: "holdfast_lock_wait_duration_seconds", kind: .histogram,
      help: "Time that successful lock requests waited."
    ) { waits($0.locks.waits, ("", "")) },
    Metric(
      name: "holdfast_sessions_active", kind: .gauge, help: "Live sessions across all hosts."
    ) { $0.activeSessions.map { [Sample($0)] } },
    Metric(
      name: "holdfast_largest_user_sessions", kind: .gauge,
      help: "Largest session count of any user; 0 if all have fewer than 100."
    ) { $0.largestUserSessions.map { [Sample($0)] } },
    Metric(
      name: "holdfast_keys_without_ttl", kind: .gauge,
      help: "Session keys without a TTL, as of the last hourly scan."
    ) { $0.keysWithoutTTL.map { [Sample($0)] } },
  ]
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
