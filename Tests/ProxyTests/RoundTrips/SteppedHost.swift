// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import RedisLab
import Sessions
import TestSupport
import Testing

@testable import Proxy
@testable import Simulators

/// A worker and its lock table with in-sync durability, on a network that moves one round trip at a
/// time. The clock does not advance, so no background traffic disturbs the count.
final class SteppedHost {
  enum Mode: CaseIterable { case sentinel, cluster }

  let rig: Rig
  let redis: BlockingClient
  /// While this is true, lock commands wait in the host's queue.
  var isLockTablePaused = false
  private let mode: Mode
  private let locks: SimulatedLocks
  private let slots: SlotMap
  private(set) var shards: [SteppedShard] = []

  static func with(
    _ mode: Mode, sessionLeaseMilliseconds: Int64 = 0,
    _ body: @Sendable (SteppedHost) throws -> Void
  ) async throws {
    try await Topology.withSingle { topology in
      let host = SteppedHost(
        mode, sessionLeaseMilliseconds, try topology.initialMaster.connectBlocking())
      try body(host)
    }
  }

  private init(_ mode: Mode, _ sessionLeaseMilliseconds: Int64, _ redis: BlockingClient) {
    (self.mode, self.redis) = (mode, redis)
    rig = Rig {
      if mode == .cluster { $0.cluster = ClusterOptions(foldsDatabases: false) }
      $0.durability = .replicated(.inSync, timeoutMilliseconds: 1000)
      ($0.isExactlyOnce, $0.sessions.idStorage) = (true, .plain)
      $0.sessionLeaseMilliseconds = sessionLeaseMilliseconds
    }
    locks = SimulatedLocks(rig, seed: 1)
    let count = mode == .cluster ? 3 : 1
    let slots = (0..<HashSlot.count).reduce(into: SlotMap()) {
      $0[$1] = $1 * count / HashSlot.count
    }
    self.slots = slots
    shards = (0..<count).map { index in
      SteppedShard(port: 7000 + index, redis) { slots[HashSlot(key: $0).index] == index }
    }
    announce()
    // The first commands connect, load scripts and find the in-sync set.
    for index in 0..<3 {
      _ = call("SESSION.CREATE {} ID warm-up-the-session-\(index) USER \(index)")
    }
  }

  // MARK: Commands

  /// Runs a command on a new connection. Returns its reply and the round trips until then.
  @discardableResult func call(_ line: String) -> (reply: RESPValue, roundTrips: Int) {
    let client = rig.connect()
    rig.push(client, line)
    return reply(to: client)
  }

  func reply(to client: FakeClient) -> (reply: RESPValue, roundTrips: Int) {
    runLocally()
    for count in 0..<2000 {
      if let reply = client.values().first { return (reply, count) }
      // Only a command that waits for a timer gets this far.
      if count >= 40 { pass(milliseconds: 10) } else { step() }
    }
    Issue.record("no reply")
    return (.null, .max)
  }

  /// The session's data, or nil if it does not exist.
  func data(of id: String) -> String? {
    call("SESSION.GET \(id) NOTOUCH").reply.elements?.first?.text
  }

  func shard(of tag: String) -> SteppedShard { shards[slots[HashSlot(key: tag.utf8).index] ?? 0] }

  func areOnOneShard(_ tags: String...) -> Bool {
    Set(tags.map { slots[HashSlot(key: $0.utf8).index] }).count == 1
  }

  /// Returns the token.
  func lock(_ id: String) throws -> String {
    try #require(call("SESSION.LOCK \(id) TTL 60000").reply.elements?.first?.text)
  }

  // MARK: The network

  /// One round trip: each master gets the pending requests, and its replicas what they were sent.
  func step() {
    runLocally()
    for shard in shards { shard.acknowledge(at: rig.now) }
    for (_, connection) in rig.sortedConnections { connection.run() }
    for (id, connection) in rig.sortedConnections where !connection.outbox.isEmpty {
      rig.deliver(id, connection)
    }
    runLocally()
  }

  func pass(milliseconds: Int64) {
    for _ in 0..<milliseconds / 10 {
      rig.now += 10
      rig.worker.tick(nowMilliseconds: rig.now)
      step()
    }
  }

  /// Finishes the work that follows a reply.
  func settle() { for _ in 0..<8 { step() } }

  /// Replaces these masters, by default all, with replicas that have only the confirmed writes.
  func failOver(_ indexes: [Int]? = nil) {
    for index in indexes ?? Array(shards.indices) {
      rig.masters[shards[index].server.port] = nil
      rig.cut(shards[index].server)
      shards[index].promoteReplica()
    }
    announce()
  }

  /// Cuts off these masters, by default all. Requests then wait for ``failOver(_:)``.
  func loseMasters(_ indexes: [Int]? = nil) {
    let lost = indexes ?? Array(shards.indices)
    for index in lost {
      rig.masters[shards[index].server.port] = nil
      rig.cut(shards[index].server)
    }
    announce(lost: lost)
  }

  private func runLocally() {
    for _ in 0..<4 {
      rig.endIteration()
      if !isLockTablePaused { locks.step() }
    }
  }

  private func announce(lost: [Int] = []) {
    for shard in shards where lost.isEmpty { rig.masters[shard.server.port] = shard.server }
    let views = shards.enumerated().map { index, shard in
      var view = shard.view(isCluster: mode == .cluster, at: rig.now)
      if lost.contains(index) { view.state = .waiting(reason: "the master is down") }
      return view
    }
    if mode == .cluster {
      let view = ClusterView(shards: views, slots: slots)
      rig.worker.clusterChanged(view, nowMilliseconds: rig.now)
      locks.clusterChanged(view)
    } else {
      rig.worker.masterChanged(views[0], nowMilliseconds: rig.now)
      locks.masterChanged(views[0])
    }
  }
}
