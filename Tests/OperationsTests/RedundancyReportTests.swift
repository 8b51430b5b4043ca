// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import NIOCore
import NIOPosix
import Settings
import Testing
import Wording

@testable import Operations

struct RedundancyReportTests {
  @Test(arguments: [(2, true, "protected"), (2, false, "lossy"), (1, true, "at-risk")])
  func theStatusThePageAndTheMetricAgree(replicaCount: Int, isInSync: Bool, state: String) {
    let nodes = ["a", "b", "c"].map { NodeAddress(host: $0, port: 1) }
    let replicas = nodes.suffix(replicaCount).map {
      ServerLayout.Replica(address: $0, priority: 1, isInSync: true)
    }
    var snapshot = Snapshot()
    snapshot.settings.durability.mode = isInSync ? .replicated : .async
    snapshot.settings.durability.minReplicas = 1
    snapshot.monitor.view.state = .serving(isProvisional: false)
    snapshot.monitor.layout = ServerLayout(
      isCluster: false, voters: .init(ready: nodes, knownCount: 3),
      shards: [.init(master: nodes[0], replicas: replicas, minReplicasToWrite: 0)])
    let isAtRisk = state == "at-risk"
    #expect(Fields(Fields(snapshot.status)["redundancy"]).text("state") == state)
    #expect(Health(snapshot).headline == (isAtRisk ? "Serving, at risk" : "Serving"))
    #expect(snapshot.metrics.contains("\nholdfast_redundant \(isAtRisk ? 0 : 1)\n"))
    #expect(snapshot.metrics.contains(#"replicas="in-sync",min_replicas="1""#) == isInSync)
    for name in ["b:1", "redis.tls.caFile", "sentinel.tls.caFile", "metrics.certificateFile"] {
      var later = snapshot
      later.settings.redis.tls.enabled = true
      later.certificateEnds = [name: 100]
      #expect(later.redundancyReport.state == state)
      later.wallMilliseconds = 101_000
      let isNeeded = ["b:1", "redis.tls.caFile"].contains(name)
      #expect(later.redundancyReport.state == (isNeeded ? "at-risk" : state))
    }
    snapshot.monitor.layout?.slowNodes = [nodes[2]]
    #expect(Health(snapshot).headline == "Serving, at risk")
    #expect(snapshot.metrics.contains(#"holdfast_node_slow{node="a:1"} 0"#))
    #expect(snapshot.metrics.contains(#"holdfast_node_slow{node="c:1"} 1"#))
  }

  @Test(arguments: [(86_400, 600), (100, 90), (-100, 10)])
  func aCertificateIsReadAgainBeforeItCountsAsExpired(secondsLeft: Int, seconds: Int) {
    let interval = CertificateWatch.interval(hasAnswered: true, secondsLeft: secondsLeft)
    #expect(interval == .seconds(seconds))
  }

  @Test func aFixedAddressPromisesNothing() {
    #expect(Snapshot().redundancyReport.state == "unknown")
    #expect(!Snapshot().metrics.contains("holdfast_redundant"))
  }

  @Test(arguments: [false, true]) func aDaemonThatHasJustStartedIsAtRisk(unlessFixed isFixed: Bool)
  {
    let address = NodeAddress(host: "s", port: 26379)
    let configuration = MonitorConfiguration(
      mode: isFixed ? .fixed(address) : .sentinels(addresses: [address], masterName: "m"),
      policy: FailoverPolicy())
    let monitor = TopologyMonitor(
      configuration: configuration, group: MultiThreadedEventLoopGroup.singleton, onView: { _ in },
      onNote: { _ in })
    var starting = Snapshot()
    starting.monitor = monitor.status
    #expect(starting.redundancyReport.state == (isFixed ? "unknown" : "at-risk"))
  }
}
