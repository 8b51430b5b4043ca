// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import RESP
import SentinelMonitor
import Sessions
import Settings
import Systemd

extension Snapshot {
  /// The page of all figures, in Prometheus' text format.
  var metrics: String { Metric.all.map { $0.text(self) }.joined() }
}

/// All figures: the name, the help and the value of each.
extension Metric {
  static let all =
    daemon + process + requests + clients + failures + master + failovers + sessions

  /// The figures of a process, with the names that all exporters use.
  private static let process: [Metric] = [
    Metric(
      name: "process_start_time_seconds", kind: .gauge, help: "When it started, since 1970."
    ) { _ in [Sample(ProcessFacts.startSeconds)] },
    Metric(
      name: "process_cpu_seconds_total", kind: .counter, help: "CPU time that it has taken."
    ) { _ in
      let facts = ProcessFacts.now
      return [Sample(facts.userSeconds + facts.systemSeconds)]
    },
    .gauge("process_resident_memory_bytes", "Memory that it holds.") { _ in
      Int(clamping: ProcessFacts.now.residentBytes)
    },
    .gauge("process_open_fds", "Open files and connections.") { _ in OpenFiles.count },
    .gauge("process_max_fds", "The most there may be.") { _ in OpenFiles.countMax },
  ]

  private static let daemon: [Metric] = [
    Metric(name: "holdfast_build_info", kind: .gauge, help: "The daemon's version.") {
      [Sample(1, ("version", $0.version))]
    },
    Metric(
      name: "holdfast_trouble", kind: .gauge,
      help: "1 for each part that does not work as it was set."
    ) { $0.troubles.map { Sample(1, ("part", $0.part)) } },
    Metric(
      name: "holdfast_events_total", kind: .counter, help: "What happened, as the log names it."
    ) { snapshot in
      // Also those that have not happened: Prometheus sees no rise in a counter that begins with 1.
      Event.allCases.map { Sample(snapshot.eventCounts[$0] ?? 0, ("event", $0.name)) }
    },
    .gauge(
      "holdfast_settings_taken", "0 where the settings were refused when they were read last."
    ) { $0.areSettingsTaken ? 1 : 0 },
    .counter("holdfast_journal_dropped_total", "Log events lost because too many waited.") {
      UInt64(clamping: $0.droppedEvents)
    },
    .counter(
      "holdfast_events_left_out_total",
      "Log events left out because there were too many of their kind."
    ) { UInt64(clamping: $0.leftOutEvents) },
  ]

  private static let requests: [Metric] = [
    Metric(
      name: "holdfast_requests_total", kind: .counter, help: "Commands that Redis answered."
    ) { $0.byClass { [Sample($1.count, ("class", $0))] } },
    Metric(
      name: "holdfast_request_errors_total", kind: .counter,
      help: "Of these, those answered by an error."
    ) { $0.byClass { [Sample($1.errors, ("class", $0))] } },
    Metric(
      name: "holdfast_request_duration_seconds", kind: .histogram,
      help: "From handing a command on to Redis' reply."
    ) { $0.byClass(durations) },
  ]

  private static func durations(_ name: String, _ one: Traffic.Class) -> [Sample] {
    Sample.histogram(
      ("class", name), Traffic.boundsMicroseconds.map { Double($0) / 1e6 }, one.cumulative,
      count: one.count, sum: Double(one.sumMicroseconds) / 1e6)
  }

  /// Current numbers, each beside its limit.
  private static let clients: [Metric] = [
    .gauge("holdfast_clients", "App connections.") { $0.counts.clients },
    .gauge("holdfast_clients_limit", "The most there may be.") { $0.limits.clientsMax },
    .gauge("holdfast_in_flight", "Commands without a reply.") { $0.counts.inFlight },
    .gauge("holdfast_in_flight_limit", "The most there may be.") { $0.limits.inFlightMax },
    .gauge("holdfast_in_flight_bytes", "Bytes of these, and of unfinished ones.") {
      $0.counts.inFlightBytes
    },
    .gauge("holdfast_in_flight_bytes_limit", "The most there may be.") {
      $0.limits.inFlightBytesMax
    },
    .gauge("holdfast_unread_bytes", "Bytes of replies that clients have not read.") {
      $0.counts.unreadBytes
    },
    .gauge("holdfast_unread_bytes_limit", "The most there may be.") { $0.limits.outputBytesMax },
    .gauge("holdfast_waiting_clients", "Clients that wait for a master or a connection.") {
      $0.counts.waiting
    },
    .gauge("holdfast_links_ready", "Connections to Redis that can be used.") {
      $0.counts.linksReady
    },
    Metric(
      name: "holdfast_links", kind: .gauge, help: "Connections to Redis by use and state."
    ) { snapshot in
      Dictionary(grouping: snapshot.links) { link -> [String] in
        // Each link is in exactly one series, so that sums are right with either set of labels.
        if snapshot.settings.metrics.hasLegacyLabels { return [link.fullUse, "", "", link.state] }
        return [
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
      help: "Connections to Redis that were lost or could not be made."
    ) { snapshot in
      LinkLosses.Reason.allCases.map {
        Sample(snapshot.counts.linkLosses[$0], ("reason", "\($0)"))
      }
    },
    .gauge("holdfast_databases_refused", "Databases that settings name and Redis refuses.") {
      $0.refusedDatabases.count
    },
    .gauge(
      "holdfast_master_refuses",
      "1 where Redis has refused requests in the last minute: a full memory or disk, or a script."
    ) { snapshot in
      snapshot.counts.trouble?.isRecent(atMilliseconds: snapshot.nowMilliseconds) == true ? 1 : 0
    },
  ]

  private static let failures: [Metric] = [
    .counter("holdfast_commands_total", "Commands taken from clients.") { $0.counts.commands },
    .counter("holdfast_replayed_total", "Commands sent again after a lost link.") {
      $0.counts.resent
    },
    .counter("holdfast_uncertain_total", "Commands answered UNCERTAIN.") { $0.counts.uncertain },
    .counter("holdfast_nomaster_total", "Commands answered NOMASTER.") { $0.counts.noMaster },
    .counter("holdfast_overloaded_total", "Commands answered OVERLOADED.") {
      $0.counts.overloaded
    },
    .counter("holdfast_unreplicated_total", "Writes answered UNREPLICATED.") {
      $0.counts.unreplicated
    },
    .counter(
      "holdfast_blocked_closed_total",
      "Connections of queue workers closed because a reply of theirs is lost."
    ) { $0.counts.closedBlocked },
    .counter("holdfast_denied_total", "Commands refused by rules of access.") {
      $0.counts.denied
    },
    .counter(
      "holdfast_refused_commands_total", "Commands that nobody may send, as commands.open has it."
    ) { $0.counts.refusedCommands },
    .counter("holdfast_refused_clients_total", "Clients refused or cut off.") {
      $0.counts.refusedClients
    },
    .counter(
      "holdfast_binding_mismatches_total", "Uses of sessions from where they are not bound to."
    ) { $0.counts.bindingMismatches },
    .counter("holdfast_wrong_passwords_total", "Wrong passwords given.") {
      $0.counts.wrongPasswords
    },
    .counter(
      "holdfast_tls_handshakes_unfinished_total",
      "Clients that connected to the TLS entrance and did not agree."
    ) { UInt64(clamping: $0.unfinishedHandshakes) },
    Metric(
      name: "holdfast_wait_duration_seconds", kind: .histogram,
      help: "Waits before a request was sent, by what it waited for."
    ) { snapshot in
      WaitTimes.Reason.allCases.flatMap { waits(snapshot.counts.waits[$0], ("reason", "\($0)")) }
    },
    Metric(
      name: "holdfast_longest_wait_seconds", kind: .gauge,
      help: "Longest wait of a request since the start."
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
      help: "1 for the master that this host uses; hosts must agree."
    ) { snapshot in
      guard snapshot.monitor.view.isServing, let address = snapshot.monitor.view.address else {
        return nil
      }
      return [Sample(1, ("name", snapshot.settings.sentinel.master), ("master", "\(address)"))]
    },
    .gauge("holdfast_master_serving", "1 while a verified master is used.") {
      $0.monitor.view.isServing ? 1 : 0
    },
    .gauge("holdfast_master_provisional", "1 while no majority of sentinels follows it yet.") {
      $0.monitor.view.isProvisional ? 1 : 0
    },
    .gauge("holdfast_writes_fenced", "1 while writes wait for a failover.") {
      $0.monitor.view.isFenced ? 1 : 0
    },
    .gauge("holdfast_generation", "Rises with each master.") {
      Int(clamping: $0.monitor.view.generation)
    },
    .gauge("holdfast_config_epoch", "The epoch by which it is named.") {
      Int(clamping: $0.monitor.configEpoch)
    },
    .gauge("holdfast_sentinels_known", "Sentinels known.") { $0.monitor.sentinelsKnown },
    .gauge("holdfast_sentinels_reachable", "Sentinels that answer.") {
      $0.monitor.sentinelsReachable
    },
    Metric(
      name: "holdfast_replicas_promotable", kind: .gauge, help: "Replicas that can be promoted now."
    ) {
      guard $0.settings.redis.address == nil else { return [Sample($0.monitor.view.replicaCount)] }
      guard $0.monitor.areReplicasKnown else { return nil }
      return [Sample($0.monitor.replicas.count { $0.isPromotable })]
    },
    Metric(name: "holdfast_sentinel_up", kind: .gauge, help: "1 where a sentinel answers.") {
      $0.monitor.sentinels.map { Sample($0.isReachable ? 1 : 0, ("sentinel", "\($0.address)")) }
    },
    Metric(
      name: "holdfast_replica_linked", kind: .gauge,
      help: "1 where a replica is linked to the master."
    ) {
      $0.monitor.replicas.map {
        Sample($0.isFollowing ? 1 : 0, ("replica", "\($0.address)"))
      }
    },
    Metric(
      name: "holdfast_replica_behind_bytes", kind: .gauge,
      help: "How far a replica is behind, as sentinels say every ten seconds."
    ) { snapshot in
      snapshot.monitor.replicas.compactMap { replica in
        snapshot.behindBytes(replica).map { Sample($0, ("replica", "\(replica.address)")) }
      }
    },
  ]

  private static let failovers: [Metric] = [
    .counter("holdfast_failovers_total", "How often the master has changed.") {
      UInt64($0.failovers.failoverCount)
    },
    Metric(
      name: "holdfast_last_failover_timestamp_seconds", kind: .gauge,
      help: "When the last failover began, since 1970."
    ) { $0.failovers.lastFailoverMilliseconds.map { [Sample(Double($0) / 1e3)] } },
    .counter(
      "holdfast_outages_total", "Times without a master to use that no failover explains."
    ) { UInt64($0.failovers.outageCount) },
    .seconds(
      "holdfast_unavailable_seconds_total", "Time without a master to use, since the start."
    ) { $0.monitor.availability.withoutMaster(at: $0.nowMilliseconds) },
    .seconds(
      "holdfast_fenced_seconds_total", "Time in which writes waited and reads did not."
    ) { $0.monitor.availability.fenced(at: $0.nowMilliseconds) },
    .counter(
      "holdfast_failovers_hastened_total",
      "Failovers that this host asked a sentinel for, as the master was dead."
    ) { UInt64($0.monitor.failoversHastened) },
    .counter(
      "holdfast_possibly_lost_writes_total",
      "Acknowledged writes that failovers may have lost."
    ) { UInt64($0.failovers.possiblyLostCount) },
    .gauge(
      "holdfast_possibly_lost_writes",
      "Acknowledged writes that the failovers still on record may have lost. "
        + "Deprecated: use holdfast_possibly_lost_writes_total."
    ) { $0.failovers.all.reduce(0) { $0 + $1.figures.possiblyLost.count } },
    .counter(
      "holdfast_failovers_lossy_total",
      "How often the master has changed to one that lacks writes, or may."
    ) { UInt64($0.failovers.lossyCount) },
  ]

  private static let sessions: [Metric] = [
    Metric(
      name: "holdfast_sessions_created_total", kind: .counter, help: "Sessions made here."
    ) { $0.traffic.map { [Sample($0.sessionsCreated)] } },
    Metric(
      name: "holdfast_sessions_destroyed_total", kind: .counter,
      help: "Sessions ended by command here."
    ) { $0.traffic.map { [Sample($0.sessionsDestroyed)] } },
    Metric(
      name: "holdfast_logins_total", kind: .counter, help: "Logins told here by SESSION.LOGIN."
    ) {
      $0.traffic.map {
        [
          Sample($0.logins.good, ("outcome", "ok")), Sample($0.logins.failed, ("outcome", "fail")),
        ]
      }
    },
    Metric(
      name: "holdfast_locks_total", kind: .counter, help: "Locks asked for, by the answer."
    ) { snapshot in
      let locks = snapshot.locks
      var outcomes = [
        ("granted", locks.granted), ("busy", locks.busy), ("nomaster", locks.noMaster),
      ]
      // Opt-in: these locks were also granted, so a sum over all outcomes counts them twice.
      if snapshot.settings.metrics.hasLegacyLabels {
        outcomes += [("handed_over", locks.handedOver), ("freed_by_death", locks.freedByDeath)]
      }
      return outcomes.map { Sample($1, ("outcome", $0)) }
    },
    .counter(
      "holdfast_locks_handed_over_total",
      "Locks granted in the step that released them, from one client of this host to the next."
    ) { $0.locks.handedOver },
    .counter(
      "holdfast_locks_freed_by_death_total", "Locks freed because their holder's process was gone."
    ) { $0.locks.freedByDeath },
    Metric(
      name: "holdfast_lock_wait_duration_seconds", kind: .histogram,
      help: "Waits for locks of those who were given one."
    ) { waits($0.locks.waits, ("", "")) },
    Metric(
      name: "holdfast_sessions_active", kind: .gauge, help: "Living sessions, of all hosts."
    ) { $0.activeSessions.map { [Sample($0)] } },
    Metric(
      name: "holdfast_largest_user_sessions", kind: .gauge,
      help: "Sessions of the user who has most; 0 while nobody has 100."
    ) { $0.largestUserSessions.map { [Sample($0)] } },
    Metric(
      name: "holdfast_keys_without_ttl", kind: .gauge,
      help: "Session keys without a time to live, at the last look."
    ) { $0.keysWithoutTTL.map { [Sample($0)] } },
  ]
}

extension Snapshot {
  fileprivate var limits: ProxyConfiguration { settings.gateway.proxy }

  /// Samples of each class of commands; nil where nothing is known of any.
  fileprivate func byClass(
    _ samples: (_ name: String, Traffic.Class) -> [Metric.Sample]
  ) -> [Metric.Sample]? {
    traffic.map { traffic in
      TrafficClass.allCases.flatMap { samples($0.name, traffic.classes[Int($0.rawValue)]) }
    }
  }
}
