// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// Session commands on a cluster in which a shard or its replica is down.
@Suite struct ShardedSessionTests {
  private let cluster = FakeCluster {
    $0.ignoreReplicas()
    $0.sessions.idStorage = .plain
  }
  private var rig: Rig { cluster.rig }

  init() {
    for master in cluster.masters {
      master.digest = { Script("test", $0).digest }
      master.scriptAnswer = { _ in SessionCommandTests.answer([.integer(1)]) }
    }
  }

  @Test func aRevocationIsPendingUntilItsOwnShardConfirms() throws {
    let lagging = try cluster.sessionID()
    let master = cluster.masters[cluster.owner(of: lagging)]
    master.replicaCount = 0
    master.isHoldingWaits = true
    let client = rig.connect()
    rig.push(client, "SESSION.DESTROY \(lagging)")
    rig.advance(15_000)
    #expect(client.replies() == ["[:1 pending]"])
    #expect(rig.denied.count == 1)
    master.replicaCount = 2
    master.isHoldingWaits = false
    rig.advance(15_000)
    #expect(rig.denied.isEmpty)
  }

  @Test(arguments: 0..<3) func aLockWaitsForTheFirstMasterOfItsOwnShard(late: Int) throws {
    let cluster = FakeCluster(isPublished: false) { $0.sessions.idStorage = .plain }
    cluster.unverified = [late]
    cluster.publish()
    let ids = (0..<100).map { "the-session-with-number-\($0)" }
    let delayed = try #require(ids.first { cluster.owner(of: $0) == late })
    let served = try #require(ids.first { cluster.owner(of: $0) != late })
    for id in [delayed, served] { cluster.rig.push(cluster.rig.connect(), "SESSION.LOCK \(id)") }
    cluster.rig.advance(100)
    #expect(cluster.rig.asks.map { $0.arguments[1] } == [Array(served.utf8)])
    cluster.unverified = []
    cluster.publish()
    cluster.rig.advance(100)
    #expect(cluster.rig.asks.map { $0.arguments[1] } == [served, delayed].map { Array($0.utf8) })
  }

  @Test func onlyAProbeConfirmsRevocationsOnOtherShards() throws {
    var pending = RevocationRetries()
    let applied = PendingRevocation(members: [Array("s:a".utf8)])
    let retried = PendingRevocation(members: [Array("s:b".utf8)])
    _ = pending.add(applied, isApplied: true, countMax: 10, at: 0)
    _ = pending.add(retried, countMax: 10, at: 0)
    for expected in [retried, applied] {
      let taken = pending.take(at: 5_000)
      let attempt = try #require(taken)
      let confirmed = pending.confirmed(attempt, isSharded: true)
      #expect(confirmed == [expected])
    }
  }

  @Test func onlyAMismatchWaitsForTheGlobalEpoch() throws {
    let id = try cluster.sessionID()
    let touch = "SESSION.TOUCH \(id)"
    let shard = cluster.owner(of: "sessions:epoch")
    let client = rig.connect()
    rig.send(client, "SET sessions:epoch first")
    #expect(rig.send(client, touch) == [":1"])
    cluster.kill(shard)
    rig.advance(300)
    #expect(rig.send(client, touch) == [":1"])
    for master in cluster.masters {
      master.scriptAnswer = { _ in Array("*1\r\n$5\r\nEPOCH\r\n".utf8) }
    }
    #expect(rig.send(client, touch) == [])
    rig.advance(100)
    #expect(client.replies() == [])
    cluster.promote(shard)
    cluster.publish()
    #expect(client.replies() == ["nil"])
  }

  @Test func aFrozenEpochShardDelaysOtherSessionsOnlyBriefly() throws {
    let touch = "SESSION.TOUCH \(try cluster.sessionID())"
    let master = cluster.masters[cluster.owner(of: "sessions:epoch")]
    let client = rig.connect()
    rig.send(client, "SET sessions:epoch first")
    #expect(rig.send(client, touch) == [":1"])
    rig.advance(300)
    master.isFrozen = true
    #expect(rig.send(client, touch) == [])
    rig.advance(300, step: 100)
    #expect(client.replies() == [":1"])
    rig.advance(300, step: 100)
    #expect(rig.send(client, touch) == [":1"], "later commands do not wait")

    master.isFrozen = false
    rig.advance(300, step: 100)
    master.log = []
    #expect(rig.send(client, touch) == [":1"])
    #expect(master.log.contains("MGET sessions:epoch"))
    rig.expectNothingHeld()
  }

  @Test func aLoginThatMayHaveBeenCountedIsUncertain() {
    // The day of the fake masters' clock.
    let key = "stats:logins:2027-01-15"
    let shard = cluster.owner(of: key)
    let master = cluster.masters[shard]
    master.scriptAnswer = { [unowned master] command in
      if command.contains(key) { master.isHoldingReplies = true }
      return SessionCommandTests.answer([.integer(1)])
    }
    let client = rig.connect()
    #expect(rig.send(client, "SESSION.LOGIN ann OK") == [])
    rig.advance(100)
    #expect(client.replies() == [])
    #expect(master.isHoldingReplies)
    cluster.unavailable.insert(shard)
    cluster.publish()
    let reply = client.replies().first
    #expect(reply?.hasPrefix("-UNCERTAIN") == true)
  }
}
