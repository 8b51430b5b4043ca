// SPDX-License-Identifier: Apache-2.0
import Failover
import Foundation
import RESP
import Systemd
import TestSupport
import Sessions
import Testing

@testable import Operations
@testable import Proxy

/// The manual's pages on metrics, events and alerts match the code and the shipped files.
struct ReferenceTests {
  /// A snapshot in which every metric has a sample, so that its labels can be read.
  private static var complete: Snapshot {
    let node = NodeAddress(host: "10.0.0.1", port: 6379)
    var snapshot = Snapshot()
    snapshot.monitor.view = MasterView(
      generation: 1, address: node, runID: "r", state: .serving(isProvisional: false))
    snapshot.monitor.replicas = [ReplicaRecord(address: node, offset: 1)]
    snapshot.monitor.sentinels = [
      .init(address: node, id: nil, isReachable: true, master: node, configEpoch: 1)
    ]
    snapshot.monitor.cluster = .sample
    snapshot.monitor.layout = ServerLayout(
      isCluster: true, voters: .init(ready: [], knownCount: 0),
      shards: [.init(master: node, replicas: [], minReplicasToWrite: 0)])
    snapshot.traffic = Traffic(commandCount: 0)
    snapshot.links = [
      UpstreamView(
        use: "shared", database: 0, version: .two, state: "ready", generation: 1, inFlight: 0,
        deferred: 0)
    ]
    snapshot.counts.crossSlot = [CrossSlotUse(command: "MGET", keys: "*", remedy: .nothing): 1]
    snapshot.counts.incidents.add(SessionIncident(.lock, in: .unnamed))
    snapshot.certificateEnds = ["redis.tls.caFile": 0]
    snapshot.troubles = [.init(part: "part", text: "", advice: "")]
    var timeline = FailoverTimeline(number: 1, kind: .crash, oldAddress: node, oldGeneration: 1)
    timeline.cutOverMilliseconds = 1
    snapshot.failovers.record(timeline)
    (snapshot.activeSessions, snapshot.largestUserSessions, snapshot.keysWithoutTTL) = (0, 0, 0)
    return snapshot
  }

  @Test func theMetricsReferenceIsCurrent() throws {
    let snapshot = Self.complete
    var text = ""
    for group in Metric.groups {
      text += "## \(group.title)\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n"
      for metric in group.metrics {
        let sample = try #require(metric.samples(snapshot)?.first, "\(metric.name)")
        let labels = sample.labels.map(\.name).filter { !$0.isEmpty && $0 != "le" }
          .map { "`\($0)`" }.joined(separator: ", ")
        text += "| `\(metric.name)` | \(metric.kind.rawValue) | \(labels) | \(metric.help) |\n"
      }
      text += "\n"
    }
    #expect(try GeneratedSection("metrics", of: "reference/metrics.md").matches(text))
  }

  @Test func theEventsReferenceIsCurrent() throws {
    var text = ""
    var table = "| Name | Priority | Meaning |\n|---|---|---|\n"
    for entry in try Project.text("systemd/holdfast.catalog").split(separator: "\n-- ").dropFirst()
    {
      let lines = entry.split(separator: "\n").map(String.init)
      let event = try #require(Event(rawValue: lines[0]))
      let subject = lines[1].dropFirst("Subject: ".count)
      let body = lines.dropFirst(2)
        .filter { !$0.hasPrefix("Defined-By: ") && !$0.hasPrefix("Documentation: ") }
      // The journal replaces @FIELD@ with the field's value. The man page shows the field's name.
      let explanation = "\(subject). \(body.joined(separator: " "))".replacing("@", with: "")
      text += ".TP\n\\fB\(event.name)\\fR (\(event.priority.name), \(event.rawValue))\n"
      text += "\(explanation)\n"
      let meaning = subject.replacing("@", with: "`")
      table += "| `\(event.name)` | \(event.priority.name) | \(meaning) |\n"
    }
    #expect(try GeneratedSection("events", of: "reference/events.md").matches(table))
    let path = "systemd/man/holdfast-events.7"
    let heading = ".SH EVENTS\n"
    let introduction: String = try Project.text(path).components(separatedBy: heading)[0]
    let entries: String = text.replacing("`", with: "").replacing("-", with: "\\-")
    let page = introduction + heading + entries
    if ProcessInfo.processInfo.environment["HOLDFAST_UPDATE_DOCS"] == "1" {
      try page.write(toFile: Project.path(path), atomically: true, encoding: .utf8)
    }
    let isCurrent = try Project.text(path) == page
    #expect(isCurrent, "run this test with HOLDFAST_UPDATE_DOCS=1 to regenerate \(path)")
  }

  @Test func everyAlertHasFirstStepsAndATroubleshootingSection() throws {
    let rules = try Project.text("config/monitoring/prometheus-alerts.yml")
    var names: [Substring] = []
    for rule in rules.split(separator: "- alert: ").dropFirst() {
      let name = rule.prefix { $0 != "\n" }
      names.append(name)
      #expect(rule.contains("  description: "), "\(name)")
      #expect(rule.contains("runbook: \"troubleshooting.md in the manual, section \(name)\""))
    }
    #expect(!rules.contains("://"))
    let headings = try Project.text("Sources/Documentation/troubleshooting.md")
      .split(separator: "\n").filter { $0.hasPrefix("### Holdfast") }.map { $0.dropFirst(4) }
    #expect(!names.isEmpty && headings == names)
  }
}
