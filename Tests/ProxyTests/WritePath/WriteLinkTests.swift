// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Testing

@testable import Proxy

/// Rounds that follow their writes on the same connection.
@Suite struct WriteLinkTests {
  private let master = FakeMaster()
  private let rig: Rig
  private let client: FakeClient
  private let connection: FakeConnection

  init() throws {
    rig = Rig.serving(master) {
      $0.isExactlyOnce = false
      $0.durability = .replicated(.all, timeoutMilliseconds: 300)
    }
    client = rig.connect()
    for _ in 0..<3 { rig.send(client, "SET a 0") }
    let id = try #require(rig.upstream.pool.writeLink?.id)
    connection = try #require(rig.connections[id])
  }

  @Test func writesAndTheirRoundShareOneFlush() {
    rig.push(client, "SET a 1", "INCR n")
    rig.endIteration()
    #expect(
      connection.inbox
        == Rig.bytes([
          "SET a 1", "INCR n", "PUBLISH holdfast:barrier ''", "WAIT 2 50", "INFO replication",
        ]))
    master.log = []
    rig.pump()
    #expect(client.replies() == ["+OK", ":1"] && master.log.count == 5)
  }

  @Test func aRoundDelaysNoReadAndNoAsynchronousWrite() {
    master.isHoldingWaits = true
    #expect(rig.send(rig.connect(), "SET b 1").isEmpty)
    #expect(rig.send(client, "GET a") == ["0"])
    #expect(rig.send(client, "HOLDFAST.DURABILITY ASYNC", "SET a 1").last == "+OK")
  }

  @Test func aRoundDoesNotCoverALaterWriteOnAnotherConnection() {
    let other = rig.connect()
    master.isHoldingWaits = true
    rig.send(client, "SET a 1")
    #expect(rig.send(other, "GET a", "SET b 1") == ["1"])
    master.isHoldingWaits = false
    master.isHoldingWaits = true
    rig.pump()
    #expect(client.replies() == ["+OK"] && other.replies().isEmpty)
    master.isHoldingWaits = false
    rig.pump()
    #expect(other.replies() == ["+OK"])
  }

  @Test(arguments: [false, true]) func aWriteThatWaitsForTheNextRoundSurvivesAFailover(
    isPlanned: Bool
  ) {
    master.isHoldingWaits = true
    rig.send(rig.connect(), "SET b 1")
    rig.send(client, "INCR n")
    if isPlanned {
      rig.fence()
      master.isHoldingWaits = false
      rig.pump()
    }
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    rig.advance(100)
    #expect(client.replies() == [":1"])
    rig.expectNothingHeld()
  }

  @Test func aFailedRoundReopensTheLinkOnlyOnce() {
    master.fault = { command, _ in command.hasPrefix("PUBLISH") ? .error("NOREPLICAS") : nil }
    rig.push(rig.connect(), "SET b 1")
    rig.endIteration()
    rig.push(client, "INCR n")
    let connectCount = rig.connectCount
    rig.pump()
    #expect(rig.connectCount == connectCount + 1)
    master.fault = nil
    rig.advance(100)
    #expect(client.replies() == [":1"])
  }

  @Test func aClientLeavesOnlyAfterItsLostConnectionIsKilled() {
    rig.push(client, "INCR n")
    rig.endIteration()
    rig.isRefusing = true
    rig.drop(connection)
    #expect(rig.send(client, "GET n").map { $0.prefix(10) } == ["-UNCERTAIN"])
    rig.isRefusing = false
    rig.advance(200)
    #expect(client.replies() == ["nil"] && connection.isGone)
  }
}
