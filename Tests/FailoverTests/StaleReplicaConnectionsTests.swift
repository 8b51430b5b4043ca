// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import TestSupport
import Testing

/// The rule: a connection is omitted only if it cannot belong to the process at its address.
struct StaleReplicaConnectionsTests {
  private static let address = TrackerDriver.b

  private static func line(lagSeconds: Int64, offset: Int = 1, at address: NodeAddress = address)
    throws -> ConnectedReplica
  {
    let line =
      "ip=\(address.host),port=\(address.port),state=online,offset=\(offset),lag=\(lagSeconds)"
    return try #require(
      ConnectedReplica(name: ArraySlice("slave0".utf8), value: ArraySlice(line.utf8)))
  }

  private static func master(listing replicas: [ConnectedReplica]) -> NodeIdentity {
    var identity = NodeIdentity(role: "master", runID: "run-a", replicaCount: replicas.count)
    identity.replicas = replicas
    return identity
  }

  private static func replica(uptimeSeconds: Int64, at now: Int64, isLinked: Bool = true)
    -> NodeIdentity
  {
    var identity = NodeIdentity(role: "slave", runID: "run-b", isLinkedToMaster: isLinked)
    identity.uptimeMilliseconds = uptimeSeconds * 1000
    identity.dateStart(dialedAt: now)
    return identity
  }

  /// The connections are the replica's old one, its new one, and that of a replica that shares its
  /// address. The last two stall at random times.
  @Test(arguments: UInt64(1)...20) func omitsOnlyConnectionsOlderThanTheProcess(seed: UInt64) throws
  {
    var random = SeededGenerator(seed: seed)
    func time(in range: ClosedRange<Int64>) -> Int64 { .random(in: range, using: &random) }
    for _ in 0..<500 {
      // Each server rounds its clock down to whole seconds.
      let (masterClock, replicaClock) = (time(in: 0...999), time(in: 0...999))
      let cutAt = time(in: 0...999)
      let startedAt = cutAt + time(in: 0...8000)
      let probedAt = startedAt + time(in: 0...3000)
      let now = probedAt + time(in: 0...8000)
      let listed = try [cutAt, time(in: startedAt...now), time(in: startedAt...now)].enumerated()
        .map { index, acknowledgedAt in
          let lag = (now + masterClock) / 1000 - (acknowledgedAt + masterClock) / 1000
          return try Self.line(lagSeconds: lag, offset: index + 1)
        }
      let uptime = (probedAt + replicaClock) / 1000 - (startedAt + replicaClock) / 1000
      let stale = StaleReplicaConnections(of: Self.master(listing: listed)) { _ in
        Self.replica(uptimeSeconds: uptime, at: probedAt)
      }
      let kept = stale.removed(from: listed, at: now)
      try #require(kept.suffix(2) == listed.suffix(2))
      if startedAt - cutAt >= 4000 { try #require(kept.count == 2) }
    }
  }

  @Test func keepsTheConnectionsOfAReplicaThatDoesNotAnswer() throws {
    let listed = try [Self.line(lagSeconds: 30), Self.line(lagSeconds: 0)]
    let stale = StaleReplicaConnections(of: Self.master(listing: listed)) { _ in nil }
    #expect(stale.removed(from: listed, at: 0) == listed)
  }

  @Test func anotherReplicaDoesNotStandInForOneWithoutALink() throws {
    let (old, loading, other) = try (
      Self.line(lagSeconds: 30), Self.line(lagSeconds: 0, offset: 0), Self.line(lagSeconds: 0)
    )
    let stale = StaleReplicaConnections(of: Self.master(listing: [old, loading])) { _ in
      Self.replica(uptimeSeconds: 1, at: 0, isLinked: false)
    }
    #expect(stale.removed(from: [old, loading], at: 0) == [loading])
    #expect(stale.removed(from: [old, other], at: 0) == [old, other])
  }

  @Test(arguments: [true, false])
  func anotherReplicaDoesNotStandInForOneWithAnotherSource(isChained: Bool) throws {
    let listed = try [
      Self.line(lagSeconds: 30), Self.line(lagSeconds: 0),
      Self.line(lagSeconds: 0, at: TrackerDriver.c),
    ]
    var replica = Self.replica(uptimeSeconds: 1, at: 0)
    if isChained { replica.master = TrackerDriver.c } else { replica.replicationID = "foreign" }
    let stale = StaleReplicaConnections(of: Self.master(listing: listed)) { _ in replica }
    #expect(stale.removed(from: listed, at: 0) == listed)
  }

  @Test func theSentinelTrackerProbesARepeatedAddress() throws {
    let listed = try [Self.line(lagSeconds: 30), Self.line(lagSeconds: 0)]
    var driver = TrackerDriver()
    driver.nodes[TrackerDriver.a] = .says(Self.master(listing: listed))
    driver.nodes[Self.address] = .says(Self.replica(uptimeSeconds: 1, at: driver.now))
    for sentinel in 1...3 {
      driver.poll(sentinel, names: TrackerDriver.a, replicas: [.init(address: Self.address)])
    }
    for _ in 0..<5 {
      let kept = driver.view.staleReplicaConnections.removed(from: listed, at: driver.now)
      #expect(kept == [listed[1]])
      driver.now += 500
      driver.send(.tick)
    }
  }

  @Test func theClusterTrackerUsesItsProbesOfTheReplica() throws {
    let cluster = SimulatedCluster()
    let listed = try [30, 0].map { try Self.line(lagSeconds: $0, at: cluster.address(3)) }
    let host = SimulatedHost(cluster)
    host.outside = { probe, address in
      guard case .answered(_, var reply)? = cluster.answer(probe, at: address) else { return nil }
      if address == cluster.address(0) { reply.identity.replicas = listed }
      reply.identity.dateStart(dialedAt: 0)
      return .answered(address, reply)
    }
    cluster.run(for: 2000)
    let stale = host.view.shards[0].staleReplicaConnections
    #expect(stale.removed(from: listed, at: cluster.now) == [listed[1]])
  }
}
