// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Monitor
import Settings
import Systemd

extension Snapshot {
  /// All metrics in the Prometheus text format.
  var metrics: String { Metric.all.map { $0.text(self) }.joined() }
}

/// The metrics' groups, and the metrics of the daemon itself.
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
}
