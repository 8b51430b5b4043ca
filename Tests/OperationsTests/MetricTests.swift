// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import RESP
import Monitor
import Systemd
import TestSupport
import Testing

@testable import Operations
@testable import Proxy

struct MetricTests {
  @Test func metricNamesAreUniqueAndFollowConventions() {
    let names = Metric.all.map(\.name)
    #expect(Set(names).count == names.count)
    for metric in Metric.all {
      let isOurs = metric.name.hasPrefix("holdfast_") || metric.name.hasPrefix("process_")
      #expect(isOurs && !metric.help.isEmpty)
      #expect(metric.name.hasSuffix("_total") == (metric.kind == .counter), "\(metric.name)")
    }
  }

  /// An alert about a figure that is not there never comes, and its panel stays empty.
  @Test(arguments: [
    "config/monitoring/prometheus-alerts.yml", "config/monitoring/grafana-dashboard.json",
  ])
  func alertsAndDashboardsUseOnlyExistingMetrics(file: String) throws {
    let names = Set(Metric.all.map(\.name))
    let words = try Project.text(file)
      .split { !$0.isLetter && !$0.isNumber && $0 != "_" }
      .filter { $0.hasPrefix("holdfast_") || $0.hasPrefix("process_") }
    #expect(words.count > 10)
    for word in words {
      let suffix = ["_bucket", "_count"].first { word.hasSuffix($0) } ?? ""
      #expect(names.contains(String(word.dropLast(suffix.count))), "\(word)")
    }
  }

  @Test func omitsUnknownValues() {
    var snapshot = Snapshot()
    #expect(!snapshot.metrics.contains("holdfast_sessions_active"))
    #expect(!snapshot.metrics.contains("holdfast_requests_total"))
    #expect(!snapshot.metrics.contains("holdfast_last_failover_timestamp_seconds"))
    snapshot.monitor.areReplicasKnown = false
    #expect(!snapshot.metrics.contains("holdfast_replicas_promotable"), "none is an alarm")
    snapshot.activeSessions = 0
    snapshot.traffic = Traffic(commandCount: 0)
    #expect(snapshot.metrics.contains("\nholdfast_sessions_active 0\n"))
    #expect(snapshot.metrics.contains("\nholdfast_requests_total{class=\"read\"} 0\n"))
  }

  /// Prometheus sees the rise of a counter, and not its appearance.
  @Test func eventCountersStartAtZero() {
    let metrics = Snapshot().metrics
    for event in Event.allCases {
      #expect(metrics.contains("\nholdfast_events_total{event=\"\(event.name)\"} 0\n"))
    }
  }

  @Test func readsProcessResourceUsage() {
    let facts = ProcessFacts.now
    #expect(facts.residentBytes > 1 << 20 && facts.userSeconds + facts.systemSeconds > 0)
    #expect((3...OpenFiles.countMax).contains(OpenFiles.count))
    #expect((1_500_000_000...4_000_000_000).contains(ProcessFacts.startSeconds))
  }

  @Test func waitsAreLabeledByReason() {
    var snapshot = Snapshot()
    for wait: Int64 in [1, 10, 11, 1_350, 40_000, -5] { snapshot.counts.waits.add(wait, .master) }
    snapshot.counts.waits.add(150, .fence)
    var sum = WorkerStatistics()
    for _ in 1...2 { sum += snapshot.counts }
    snapshot.counts = sum
    for line in [
      "_bucket{reason=\"master\",le=\"0.01\"} 6", "_bucket{reason=\"master\",le=\"0.05\"} 8",
      "_bucket{reason=\"master\",le=\"1.5\"} 10", "_bucket{reason=\"master\",le=\"+Inf\"} 12",
      "_count{reason=\"fence\"} 2", "_sum{reason=\"fence\"} 0.3",
      "_count{reason=\"connection\"} 0",
    ] {
      #expect(snapshot.metrics.contains("\nholdfast_wait_duration_seconds\(line)\n"), "\(line)")
    }
  }

  @Test func theSentinelsNeededForAFailoverAreExported() {
    var snapshot = Snapshot()
    snapshot.monitor.sentinelsNeeded = 3
    #expect(snapshot.metrics.contains("\nholdfast_sentinels_needed 3\n"))
  }

  @Test func labelsAreQuotedAsPrometheusReadsThem() {
    var snapshot = Snapshot()
    snapshot.troubles = [.init(part: "a\"b\\c\nd", text: "", advice: "")]
    #expect(snapshot.metrics.contains("\nholdfast_trouble{part=\"a\\\"b\\\\c\\nd\"} 1\n"))
  }

  /// Sentinel keeps telling the link that a replica had when it died.
  @Test func aDeadReplicaIsNotLinked() {
    var snapshot = Snapshot()
    snapshot.monitor.replicas = [(1, []), (2, .subjectivelyDown)].map {
      ReplicaRecord(address: NodeAddress(host: "10.0.0.\($0)", port: 6379), flags: $1)
    }
    #expect(
      snapshot.metrics.contains(
        "\nholdfast_replica_linked{replica=\"10.0.0.1:6379\"} 1\n"
          + "holdfast_replica_linked{replica=\"10.0.0.2:6379\"} 0\n"))
  }

  @Test func linksAreCountedByUseAndState() {
    var snapshot = Snapshot()
    snapshot.links = [("shared", 3), ("spare", nil), ("shared", 3)].map {
      UpstreamView(
        use: $0, database: $1, version: $1.map { _ in .two }, state: "ready", generation: 1,
        inFlight: 0, deferred: 0)
    }
    #expect(
      snapshot.metrics.contains(
        "\nholdfast_links{use=\"shared\",db=\"3\",protocol=\"2\",state=\"ready\"} 2\n"
          + "holdfast_links{use=\"spare\",state=\"ready\"} 1\n"))
  }

  @Test func lostLinksAreLabeledByReason() {
    var snapshot = Snapshot()
    let events: [LinkEvent] = [
      .closed, .closed, .connectFailed, .notMaster(role: "slave"), .ready,
      .stalled(isRepeated: false),
    ]
    for event in events { snapshot.counts.linkLosses.add(event) }
    for (reason, count) in [("closed", 2), ("unreachable", 1), ("demoted", 1), ("tls", 0)] {
      #expect(
        snapshot.metrics.contains("\nholdfast_links_lost_total{reason=\"\(reason)\"} \(count)\n"))
    }
  }
}
