// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP
import Settings
import Testing
import Wording

@testable import Failover
@testable import Operations

extension ClusterStatus {
  /// Shard 0 is healthy. Shard 1 has lost its master and has no replica.
  static var sample: ClusterStatus {
    func view(_ host: String, _ state: MasterView.State) -> MasterView {
      MasterView(generation: 1, address: NodeAddress(host: host, port: 1), runID: "r", state: state)
    }
    let replica = Replica(
      address: .init(host: "c", port: 1), isLinked: true, isPromotable: true, lagBytes: 2048)
    let shards = [
      Shard(
        index: 0, view: view("a", .serving(isProvisional: false)), epoch: 1,
        slots: SlotSet(0..<100), replicas: [replica]),
      Shard(
        index: 1, view: view("b", .waiting(reason: "b:1: timed out")), epoch: 2,
        slots: SlotSet(100..<16_384), replicas: []),
    ]
    return ClusterStatus(shards: shards, nodesReachable: 2, nodesKnown: 3)
  }
}

struct ClusterStatusTests {
  @Test func halfOpenSlotsAreNamed() {
    var status = ClusterStatus.sample
    #expect(status.halfOpenTrouble?.text == nil)
    status.halfOpenSlots = SlotSet(7..<9)
    #expect(status.halfOpenTrouble?.text.hasSuffix(": 7-8") == true)
  }

  private var snapshot: Snapshot {
    var snapshot = Snapshot()
    snapshot.settings.cluster.addresses = [NodeAddress(host: "a", port: 1)]
    snapshot.monitor.cluster = .sample
    return snapshot
  }

  @Test func theStatusListsShards() {
    let status = Fields(snapshot.status)
    let shards = status.list("shards")
    #expect(status.text("mode") == "cluster" && status.number("slots-assigned") == 16_384)
    #expect(shards.map { $0.text("slots") } == ["0-99", "100-16383"])
    #expect(shards.map { $0.text("state") } == ["serving", "waiting"])
    #expect(shards.map { $0.list("replicas").map { $0.text("address") } } == [["c:1"], []])
    #expect(shards.first?.list("replicas").first?.number("behind-bytes") == 2048)
  }

  @Test func metricsArePerShardAndOnlyForClusters() {
    let lines = snapshot.metrics.split(separator: "\n")
    #expect(lines.contains(#"holdfast_shard_serving{shard="1"} 0"#))
    #expect(lines.contains(#"holdfast_shard_slots{shard="0"} 100"#))
    #expect(lines.contains(#"holdfast_shard_generation{shard="0"} 1"#))
    #expect(lines.contains(#"holdfast_replica_linked{replica="c:1"} 1"#))
    #expect(lines.contains(#"holdfast_replica_behind_bytes{replica="c:1"} 2048"#))
    #expect(lines.contains("holdfast_replicas_promotable 0"))
    #expect(!Snapshot().metrics.contains("holdfast_shard_"))
  }

  @Test func theFailoverCounterCoversAllShards() {
    var changed = snapshot
    for shard in 0..<2 {
      var timeline = FailoverTimeline(
        number: UInt64(shard + 1), kind: .crash, oldAddress: nil, oldGeneration: 1)
      timeline.shard = shard
      timeline.cutOverMilliseconds = 1
      changed.failovers.record(timeline)
    }
    let lines = changed.metrics.split(separator: "\n")
    #expect(lines.contains("holdfast_failovers_total 2"))
  }

  @Test func unassignedSlotsAreNotCalledAFailoverRisk() {
    var changed = snapshot
    changed.monitor.view.state = .serving(isProvisional: false)
    changed.monitor.risk = "the cause"
    #expect(Health(changed).warnings == ["Automatic failover may not be possible: the cause."])
    changed.monitor.cluster?.shards[0].slots = SlotSet(4..<100)
    #expect(Health(changed).warnings == ["Some keys are unavailable: the cause."])
  }

  @Test func thePageAndTheStatusLineDoNotMentionSentinels() {
    let page = StatusPage(snapshot, isPaused: false).html.markup
    let body = page.split(separator: "<body>").last ?? ""
    let line = StatusService.line(
      snapshot.monitor, waiting: 0, refusedDatabases: [], isFixed: false)
    #expect(body.contains("1 of 2 shards serving"))
    #expect(body.contains(#"<p>b:1</p><p class="dim">timed out</p>"#))
    #expect(line.contains("2 of 3 cluster nodes reachable"))
    #expect(!(body + line).lowercased().contains("sentinel"))
  }

  @Test func thePageShowsProblemsFirstAndPastFailoversLast() {
    let page = StatusPage(snapshot, isPaused: false).html.markup
    let parts = [
      "Shards with problems", "100-16383", "Requests per second", "Healthy shards", "0-99",
      "lag 2.0 KiB", "Recent failovers",
    ]
    let positions = parts.compactMap { page.firstRange(of: $0)?.lowerBound }
    #expect(positions.count == parts.count && positions == positions.sorted())
  }

  @Test func fragmentedSlotsAreSummarized() {
    var changed = snapshot
    var slots = SlotSet()
    for index in 0..<50 { slots.insert(contentsOf: 2 * index..<2 * index + 1) }
    changed.monitor.cluster?.shards[0].slots = slots
    let page = StatusPage(changed, isPaused: false).html.markup
    #expect(page.contains("50 in 50 ranges") && !page.contains("<span>6</span>"))
  }

  @Test func aHostIsReadyWhileOneShardServes() {
    var changed = snapshot
    changed.monitor.view.state = .waiting(reason: "shard 1: b:1: timed out")
    #expect(Page.ready.answer(changed).code == 503, "no data connection works")
    changed.counts.linksReady = 2
    #expect(Page.ready.answer(changed).code == 200)
    #expect(Page.ready.answer(changed).text.hasSuffix("shard 1: b:1: timed out\n"))
    changed.monitor.cluster?.shards[0].view.state = .waiting(reason: "a:1: timed out")
    #expect(Page.ready.answer(changed).code == 503)
  }
}
