// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Acknowledgements that wait for replicas.
@Suite struct ReplicatedWrites {
  /// No replica has anything.
  private static func lonelyMaster() -> FakeMaster {
    let master = FakeMaster()
    master.replicaCount = 0
    master.isHoldingWaits = true
    return master
  }

  private func rig(_ master: FakeMaster) -> Rig {
    Rig.serving(master) { $0.durability = .replicated(.all, timeoutMilliseconds: 300) }
  }

  @Test func writesAreAcknowledgedAfterReplication() {
    let master = FakeMaster()
    let rig = rig(master)
    let client = rig.connect()
    #expect(rig.send(client, "SET a 1", "INCR n", "GET a") == ["+OK", ":1", "1"])
    #expect(master.log.contains("WAIT 2 50"))
    #expect(master.log.filter { $0.hasPrefix("WAIT") }.count <= 2, "one question for many writes")
    rig.expectNothingHeld()
  }

  @Test func latencyIncludesTheWaitForReplicas() {
    let rig = rig(Self.lonelyMaster())
    let client = rig.connect()
    rig.push(client, "SET a 1")
    rig.pump()
    rig.advance(1_000)
    let writes = rig.worker.traffic.classes[Int(TrafficClass.write.rawValue)]
    #expect(writes.count == 1 && writes.sumMicroseconds >= 300_000)
  }

  /// What a client reads first, it takes for older.
  @Test func messageDoesNotOvertakeHeldReply() {
    let master = Self.lonelyMaster()
    let rig = rig(master)
    let client = rig.connect()
    rig.send(client, "HELLO 3", "SUBSCRIBE x")
    rig.push(client, "SET a 1")
    rig.pump()
    master.publish("x", "m")
    rig.pump()
    #expect(client.replies().isEmpty)
    rig.advance(1_000)
    #expect(client.replies().map { String($0.prefix(13)) } == ["-UNREPLICATED", ">[message x m"])
  }

  @Test func returnsUnreplicatedAtTimeout() {
    let master = FakeMaster()
    master.replicaCount = 1
    let rig = rig(master)
    let client = rig.connect()
    rig.push(client, "SET a 1")
    master.fault = { line, _ in line.hasPrefix("WAIT") ? .error("UNBLOCKED x") : nil }
    rig.advance(200)
    master.fault = nil
    #expect(client.replies().isEmpty)
    rig.endIteration()
    master.isHoldingReplies = true
    rig.advance(200)
    master.isHoldingReplies = false
    #expect(client.replies().map { String($0.prefix(13)) } == ["-UNREPLICATED"])
    rig.advance(100)
    rig.expectNothingHeld()
  }

  /// An idle worker's empty polls are no errors, and a lock that is not free is not "executed".
  @Test func noOpWriteIsAnsweredImmediately() {
    let master = Self.lonelyMaster()
    let rig = rig(master)
    let client = rig.connect()
    let other = rig.connect()
    rig.push(client, "SET a 1")
    rig.push(other, "SET a 2 NX")
    rig.advance(50)
    #expect(client.replies().isEmpty && other.replies() == ["nil"])
    rig.advance(1_000)
    #expect(client.replies().map { $0.prefix(13) } == ["-UNREPLICATED"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    ("SET a 1 NX", true), ("BLPOP q 0", true), ("EXEC", true), ("SET a 1 GET", false),
    ("GETSET a 1", false), ("EVAL x 0", false), ("NOBODY-KNOWS-IT a", false),
  ])
  func nullOldValueDoesNotImplyNoOp(command: String, isNothing: Bool) {
    #expect(CommandReader().writesNothingWhereNull(Rig.bytes([command])) == isNothing)
  }

  /// A cache that hears of a change before the old value keeps that value.
  @Test func messagesDoNotOvertakeRepliesThatWait() {
    let master = Self.lonelyMaster()
    let rig = rig(master)
    let client = rig.connect()
    rig.send(client, "HELLO 3", "SUBSCRIBE x")
    rig.push(client, "SET a 1", "GET a")
    rig.advance(50)
    master.publish("x", "late")
    rig.advance(50)
    #expect(client.replies().isEmpty)
    rig.advance(1_000)
    let replies = client.replies()
    #expect(replies.count == 3 && replies[1] == "1" && replies[2].contains("late"), "\(replies)")
  }

  /// After a planned failover replicas follow some seconds later: a pause, no error.
  @Test func replicationTimeoutStartsOnceReplicasReconnect() {
    let master = FakeMaster()
    let rig = rig(master)
    let client = rig.connect()
    rig.announce(.serving(isProvisional: false), replicaCount: 1, areReplicasAwaited: true)
    master.replicaCount = 0
    rig.push(client, "SET a 1")
    rig.advance(2_000)
    #expect(client.replies().isEmpty)
    master.replicaCount = 1
    rig.advance(100)
    #expect(client.replies() == ["+OK"])

    master.replicaCount = 0
    rig.push(client, "SET a 2")
    rig.advance(1_000)
    rig.announce(.serving(isProvisional: false))
    rig.advance(200)
    #expect(client.replies().isEmpty)
    rig.advance(200)
    #expect(client.replies().map { String($0.prefix(13)) } == ["-UNREPLICATED"])
    rig.advance(100)
    rig.expectNothingHeld()
  }

  /// Repointed replicas follow a promotion that can still be abandoned, along with their data.
  @Test func replicasOfAProvisionalMasterConfirmNothing() {
    let rig = rig(FakeMaster())
    let client = rig.connect()
    rig.announce(.serving(isProvisional: true))
    rig.push(client, "SET a 1")
    rig.advance(1_000)
    #expect(client.replies().isEmpty)
    rig.announce(.serving(isProvisional: false))
    rig.advance(100)
    #expect(client.replies() == ["+OK"])
    rig.expectNothingHeld()
  }

  /// Replicas that never follow are waited for as long as a master is; an app's own `WAIT` as long
  /// as it says.
  @Test(arguments: [
    ("SET a 1", 900, 1_100, "-UNREPLICATED"), ("WAIT 1 200", 100, 300, ":0"),
  ])
  func waitForReconnectingReplicasIsBounded(
    _ command: String, _ waiting: Int64, _ over: Int64, _ reply: String
  ) {
    let master = FakeMaster()
    master.replicaCount = 0
    let rig = Rig.serving(master) {
      $0.durability = .replicated(.all, timeoutMilliseconds: 300)
      $0.waitMilliseconds = 1_000
    }
    let client = rig.connect()
    rig.announce(.serving(isProvisional: false), replicaCount: 1, areReplicasAwaited: true)
    rig.push(client, command)
    rig.advance(waiting)
    #expect(client.replies().isEmpty)
    rig.advance(over - waiting)
    #expect(client.replies().map { String($0.prefix(reply.count)) } == [reply])
    rig.advance(100)
    rig.expectNothingHeld()
  }

  @Test func forbiddenBarrierNeverConfirmsWrite() {
    let master = FakeMaster()
    master.fault = { line, _ in
      line.hasPrefix("PUBLISH") || line.hasPrefix("EVAL") ? .error("NOPERM denied") : nil
    }
    let rig = rig(master)
    let client = rig.connect()
    rig.push(client, "SET a 1")
    rig.advance(500)
    #expect(client.replies().map { String($0.prefix(13)) } == ["-UNREPLICATED"])
  }

  @Test func durabilityIsPerConnection() {
    let master = FakeMaster()
    let rig = rig(master)
    let client = rig.connect()
    #expect(rig.send(client, "HOLDFAST.DURABILITY") == ["REPLICATED REPLICAS ALL TIMEOUT 300"])
    #expect(rig.send(client, "HOLDFAST.DURABILITY ASYNC") == ["ASYNC"])
    master.log = []
    #expect(rig.send(client, "SET a 1") == ["+OK"])
    #expect(!master.log.contains { $0.hasPrefix("WAIT") })
    let chosen = "HOLDFAST.DURABILITY REPLICATED REPLICAS 1 TIMEOUT 70"
    #expect(rig.send(client, chosen) == ["REPLICATED REPLICAS 1 TIMEOUT 70"])
    rig.send(client, "SET a 1")
    #expect(master.log.contains("WAIT 1 50"))
    #expect(rig.send(client, "RESET", "HOLDFAST.DURABILITY").last?.contains("300") == true)
    rig.leave(client)
    #expect(rig.upstream.held.replicatedClients == 0)
  }

  @Test(arguments: [("SET a 1", "+OK"), ("INCR a", ":1")])
  func unconfirmedWriteIsRetriedAfterFailover(_ command: String, _ reply: String) {
    let master = FakeMaster()
    let rig = rig(master)
    let client = rig.connect()
    rig.send(client, "PING")
    master.fault = { line, _ in line.hasPrefix("WAIT") ? .dropBefore : nil }
    rig.push(client, command)
    rig.endIteration()
    rig.pump()
    #expect(client.replies().isEmpty)
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    rig.advance(100)
    #expect(client.replies().map { String($0.prefix(reply.count)) } == [reply])
    rig.expectNothingHeld()
  }

  @Test func waitThatReturnsEarlyCausesNoBusyLoop() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.push(client, "WAIT 3 1000")
    rig.advance(900)
    #expect(client.replies().isEmpty)
    #expect((5...20).contains(master.log.filter { $0.hasPrefix("WAIT") }.count))
    rig.advance(200)
    #expect(client.replies() == [":2"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    "WAIT 9 31536000000000", "HOLDFAST.DURABILITY REPLICATED REPLICAS 9 TIMEOUT 600000",
  ])
  func disconnectDropsHeldReplies(_ command: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.push(client, command, "SET a 1")
    rig.advance(200)
    #expect(rig.upstream.held.items.count == 1)
    rig.leave(client)
    rig.advance(100)
    rig.expectNothingHeld()
    let count = master.log.count
    rig.advance(300)
    #expect(master.log.count == count, "nothing is asked for the sake of who is gone")
  }

  @Test func clientWaitReturnsReplicaCount() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    #expect(rig.send(client, "SET a 1", "WAIT 2 1000") == ["+OK", ":2"])
    #expect(rig.send(client, "WAIT 0 0") == [":2"])
    master.replicaCount = 1
    rig.push(client, "WAIT 1 100")
    rig.pump()
    #expect(client.replies() == [":1"])
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    #expect(rig.send(client, "WAIT 1 100") == [":0"], "another master's replicas say nothing")
    #expect(rig.send(client, "SET a 2", "WAIT 1 100") == ["+OK", ":2"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [["MULTI", "SET a 2", "EXEC"], ["WATCH a", "SET a 2"]])
  func waitCoversWritesOnDedicatedConnection(_ commands: [String]) {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.send(client, "SET a 1")
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    rig.push(client, Rig.bytes(commands))
    rig.pump()
    _ = client.replies()
    #expect(rig.send(client, "WAIT 1 100") == [":2"])
  }
}
