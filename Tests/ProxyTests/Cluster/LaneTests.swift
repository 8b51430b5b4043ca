// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Proxy

/// What a client's lanes cost. `{b}`, `{c}` and `{a}` are on the shards 0, 1 and 2.
@Suite struct LaneTests {
  @Test func aTransactionGetsAConnectionDuringAShutdown() {
    let cluster = FakeCluster()
    let (rig, client) = (cluster.rig, cluster.rig.connect())
    #expect(rig.send(client, "MULTI", "INCR {a}") == ["+OK", "+QUEUED"])
    rig.worker.drain(handOversMax: 10, nowMilliseconds: rig.now)
    #expect(rig.send(client, "EXEC") == ["[:1]"])
  }

  @Test func unusedLanesAreReleased() {
    let cluster = FakeCluster()
    let (rig, client) = (cluster.rig, cluster.rig.connect())
    rig.send(client, "SET {a} 1", "SET {b} 1", "SET {c} 1")
    #expect(rig.worker.cluster?.laneCount == 3)
    for _ in 0..<11 {
      rig.advance(1_000, step: 100)
      rig.send(client, "GET {b}")
    }
    #expect(rig.worker.cluster?.laneCount == 1)
    cluster.masters[2].replicaCount = 1
    rig.push(client, "WAIT 2 100")
    rig.advance(300)
    #expect(client.replies() == [":1"], "the released lane's write still counts")
    #expect(rig.send(client, "GET {a}") == ["1"])
    #expect(rig.worker.miscounts == [])
  }

  /// The command's deadline and the check for unused lanes fall in the same tick.
  @Test func aLaneIsKeptUntilItsLastReplyIsDelivered() {
    let cluster = FakeCluster()
    let (rig, client) = (cluster.rig, cluster.rig.connect())
    rig.send(client, "GET {a}")
    cluster.masters[2].isFrozen = true
    #expect(rig.send(client, "GET {a}") == [])
    cluster.kill(2)
    rig.advance(20_000, step: 5_000)
    #expect(client.replies().first?.hasPrefix("-NOMASTER") == true)
    rig.expectNothingHeld()
  }

  @Test func commandsThatWaitForTheirSlotCountTowardTheTotalLimit() {
    let cluster = FakeCluster { $0.inFlightMax = 3 }
    let clients = (0..<5).map { _ in cluster.rig.connect() }
    cluster.isDown = true
    let replies = clients.flatMap { cluster.rig.send($0, "INCR {a}") }
    #expect(replies == Array(repeating: "-\(ErrorReply.overloaded)", count: 2))
    #expect(cluster.rig.worker.statistics.inFlight == 3)
    cluster.isDown = false
    cluster.rig.advance(100)
    #expect(cluster.value(of: "{a}") == "3")
    cluster.rig.expectNothingHeld()
  }
}
