// SPDX-License-Identifier: Apache-2.0

import ProxyTestKit
import Testing

@testable import Failover

/// Nodes 0, 1 and 2 are masters, and nodes 3, 4 and 5 their replicas.
struct ShardReportTests {
  private let cluster = SimulatedCluster()

  private func startedHost(fastFailover: Bool = true) -> SimulatedHost {
    let host = SimulatedHost(cluster) { $0.usesFastFailover = fastFailover }
    cluster.run(for: 100)
    return host
  }

  @Test(arguments: [false, true])
  func aCrashIsReportedForItsShard(fastFailover: Bool) throws {
    let host = startedHost(fastFailover: fastFailover)
    cluster.set(1, .dead)
    cluster.run(for: 4000)
    let timeline = try #require(host.timelines.first)
    #expect(host.timelines.count == 1)
    #expect(timeline.shard == 1 && timeline.kind == .crash && timeline.outcome == .switched)
    #expect(timeline.oldAddress == cluster.address(1))
    #expect(timeline.newAddress == cluster.address(4))
    #expect((timeline.fastFailoverMilliseconds != nil) == fastFailover)
    let numbers: [UInt64] = host.recorder.numbered(host.view).shards.map { $0.failoverNumber }
    #expect(numbers == [0, 1, 0])
  }

  @Test func onlyThisHostsSwitchoverIsKnownToBePlanned() {
    let (asking, other) = (startedHost(), startedHost())
    asking.recorder.switchoverRequested(at: cluster.address(3), nowMilliseconds: cluster.now)
    cluster.promote(3)
    cluster.run(for: 4000)
    #expect(asking.timelines.map { $0.kind.rawValue } == ["planned"])
    #expect(other.timelines.map { $0.kind.rawValue } == ["unknown"])
  }

  @Test func anOutageWithoutAFailoverIsReportedWhenItEnds() throws {
    let host = startedHost()
    cluster.nodes[0].hostFailure = .timedOut
    cluster.run(for: 3000)
    #expect(!host.isServing && host.timelines.isEmpty)
    cluster.nodes[0].hostFailure = nil
    cluster.run(for: 3000)
    let timeline = try #require(host.timelines.first)
    #expect(host.isServing && host.timelines.count == 1)
    #expect(timeline.shard == 0 && timeline.kind == .outage && timeline.outcome == .returned)
    #expect(timeline.evidence.hasSuffix("timed out") && timeline.cutOverMilliseconds == nil)
    let numbers: [UInt64] = host.recorder.numbered(host.view).shards.map { $0.failoverNumber }
    #expect(numbers == [1, 0, 0])
  }

  @Test func aSwitchoverNeedsAMasterAndAMajority() throws {
    let host = startedHost()
    let healthy = try #require(host.tracker.status.cluster)
    let plan = ShardSwitchover(master: cluster.address(0), in: healthy)
    #expect(plan.obstacle == nil)
    #expect(plan.candidates == [cluster.address(3)])
    #expect(ShardSwitchover(master: cluster.address(3), in: healthy).obstacle != nil)

    for node in [1, 2] { cluster.set(node, .dead) }
    cluster.run(for: 3000)
    let degraded = try #require(host.tracker.status.cluster)
    let obstacle = ShardSwitchover(master: cluster.address(0), in: degraded).obstacle
    #expect(obstacle == "only 1 of 3 masters are available, which is no majority")
  }

  @Test func aSwitchoverUsesTheMostAdvancedConnectedReplica() {
    let master = NodeIdentity(role: "master", runID: "m", offset: 100, replicationID: "h")
    func choice(_ offsets: [UInt64], isLinked: Bool = true, allowsLag: Bool = false) -> Int? {
      var replicas: [(address: NodeAddress, identity: NodeIdentity)] = []
      for (index, offset) in offsets.enumerated() {
        let identity = NodeIdentity(
          role: "slave", runID: "r", offset: offset, replicationID: "h", isLinkedToMaster: isLinked)
        replicas.append((address: NodeAddress(host: "r", port: index + 1), identity: identity))
      }
      return ShardSwitchover.choose(among: replicas, master: master, allowsLag: allowsLag)?.port
    }
    #expect(choice([100, 120, 90]) == 2)
    #expect(choice([99]) == nil)
    #expect(choice([90, 99], allowsLag: true) == 2)
    #expect(choice([100], isLinked: false, allowsLag: true) == nil)
  }
}
