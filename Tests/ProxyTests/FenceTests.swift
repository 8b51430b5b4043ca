// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// While a failover may be replacing the master, writes wait and reads go on.
@Suite struct WriteFence {
  @Test(arguments: ["SET a 1", "INCR a", "EVALSHA x 0", "PUBLISH c x", "SOMETHING a", "MULTI"])
  func fenceDelaysWritesButNotOtherClientsReads(_ command: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let reader = rig.connect()
    rig.send(client, "PING")
    rig.fence()
    master.log = []
    #expect(rig.send(client, command, "GET b").isEmpty, "what follows waits too")
    #expect(!master.log.contains(command))
    #expect(rig.send(reader, "GET b") == ["nil"])
    #expect(rig.worker.statistics.waiting == 1)
    rig.liftFence()
    #expect(client.replies().count == 2)
    rig.expectNothingHeld()
  }

  @Test func waitingWritesGoToTheNextMaster() {
    let old = FakeMaster()
    let rig = Rig.serving(old)
    let client = rig.connect()
    rig.send(client, "PING")
    rig.fence()
    rig.push(client, "SET a 1", "INCR n", "GET a")
    rig.pump()
    let next = FakeMaster(port: 6380, runID: "run-b")
    rig.serve(next)
    #expect(client.replies() == ["+OK", ":1", "1"])
    #expect(old.store.executed.isEmpty)
    rig.expectNothingHeld()
  }

  @Test func writesAreNotReleasedAtTheDeadline() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 500 }
    let client = rig.connect()
    rig.send(client, "PING")
    rig.fence()
    rig.push(client, "SET a 1", "GET a")
    rig.advance(700)
    let replies = client.replies()
    #expect(replies.count == 2 && replies[0].hasPrefix("-NOMASTER") && replies[1] == "nil")
    #expect(replies[0].contains("a failover"))
    rig.expectNothingHeld()
  }

  @Test func repliesInFlightAreHeldUntilTheReplicaHasThem() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let reader = rig.connect()
    rig.send(client, "PING")
    master.isHoldingReplies = true
    rig.push(client, "SET a 1", "GET a")
    rig.push(reader, "GET a")
    rig.pump()
    rig.fence()
    master.isHoldingReplies = false
    rig.pump()
    #expect(client.replies().isEmpty, "its replies keep their order")
    #expect(reader.replies() == ["1"])
    rig.fence(coveredMilliseconds: rig.now)
    #expect(client.replies().isEmpty, "asked in the same millisecond: not certain")
    rig.fence(coveredMilliseconds: rig.now + 1)
    #expect(client.replies() == ["+OK", "1"])
    rig.expectNothingHeld()
  }

  /// A client whose command the master has executed, and answers once the event has happened.
  private func connectAnswered(
    _ rig: Rig, _ master: FakeMaster, _ command: String, after event: () -> Void
  ) -> FakeClient {
    let client = rig.connect()
    rig.send(client, "PING")
    master.isHoldingReplies = true
    rig.push(client, command)
    rig.pump()
    event()
    master.isHoldingReplies = false
    rig.pump()
    return client
  }

  /// The master answers while this process gets no time, and may have been replaced before that.
  @Test(arguments: [true, false])
  func replyReceivedDuringStallIsHeldUntilMasterIsVerified(isUsed: Bool) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.ignoreReplicas() }
    let client = connectAnswered(rig, master, "SET a 1") {
      if !isUsed { rig.announce(.waiting(reason: "no answer")) }
      rig.now += 3000
      rig.worker.stalled(nowMilliseconds: rig.now)
    }
    #expect(client.replies().isEmpty)
    rig.announce(.waiting(reason: "it is asked"))
    rig.pump()
    #expect(client.replies().isEmpty)
    if isUsed {
      rig.announce(.serving(isProvisional: false))
      rig.pump()
    } else {
      let next = FakeMaster(port: 6380, runID: "run-b")
      rig.serve(next)
      #expect(next.store.executed == ["SET a 1"])
    }
    #expect(client.replies() == ["+OK"])
    rig.expectNothingHeld()
  }

  /// The view was on its way when this thread got no time: the node may be replaced since then.
  @Test func viewFromBeforeStallDoesNotResumeWrites() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.now += 3000
    rig.worker.stalled(nowMilliseconds: rig.now)
    rig.send(client, "SET a 1")
    rig.announce(
      .serving(isProvisional: false), replicaCount: 1, heardMilliseconds: rig.now - 3000)
    rig.pump()
    #expect(master.store.executed == [])
    rig.announce(.serving(isProvisional: false), replicaCount: 1)
    rig.pump()
    #expect(master.store.executed == ["SET a 1"])
    #expect(client.replies() == ["+OK"])
  }

  /// The thread is held up between taking a write and sending it.
  @Test func writeInFlightDuringIdleGapIsHeldForFreshView() {
    let rig = Rig.serving(FakeMaster())
    let writer = rig.connect()
    rig.send(writer, "GET a")
    rig.push(writer, "SET a 1")
    rig.now += 300
    rig.worker.wasQuiet(nowMilliseconds: rig.now)
    rig.pump()
    #expect(writer.replies() == [])
    rig.announce(.serving(isProvisional: false))
    rig.pump()
    #expect(writer.replies() == ["+OK"])
    rig.expectNothingHeld()
  }

  /// Nothing happened, or this process stood still for a moment, and missed how a failover began.
  @Test(arguments: [true, false]) func firstWriteAfterIdleGapIsHeldForFreshView(isReplaced: Bool) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.ignoreReplicas() }
    let (writer, reader) = (rig.connect(), rig.connect())
    rig.send(writer, "PING")
    rig.now += 300
    rig.worker.wasQuiet(nowMilliseconds: rig.now)
    #expect(rig.send(reader, "GET a") == ["nil"])
    #expect(rig.send(writer, "SET a 1") == [], "its reply waits")
    #expect(master.store.executed == ["GET a", "SET a 1"])
    if isReplaced {
      rig.announce(.serving(isProvisional: false), replicaCount: 1, heardMilliseconds: rig.now - 1)
      rig.pump()
      #expect(writer.replies() == [], "these news are older")
      let next = FakeMaster(port: 6380, runID: "run-b")
      rig.serve(next)
      #expect(next.store.executed == ["SET a 1"])
    } else {
      rig.announce(.serving(isProvisional: false))
      rig.pump()
    }
    #expect(writer.replies() == ["+OK"])
    #expect(rig.send(writer, "SET a 2") == ["+OK"], "it is asked once")
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    ("SET a 1", "+OK", 1), ("INCR a", "-UNCERTAIN", 0), ("DEL a", ":0", 1),
  ])
  func heldWritesAreRetriedOrUncertainAfterSwitch(
    _ command: String, _ reply: String, _ executedThere: Int
  ) {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.ignoreReplicas()
      $0.replay = .standard
    }
    let client = connectAnswered(rig, master, command) { rig.fence() }
    let next = FakeMaster(port: 6380, runID: "run-b")
    rig.serve(next)
    #expect(client.replies().map { String($0.prefix(reply.count)) } == [reply])
    #expect(next.store.executed.filter { $0 == command }.count == executedThere)
    rig.expectNothingHeld()
  }

  @Test(arguments: ["SET a 1", "INCR a"])
  func heldReplyBecomesUncertainAtDeadline(_ command: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.ignoreReplicas()
      $0.waitMilliseconds = 500
    }
    let client = connectAnswered(rig, master, command) { rig.fence() }
    #expect(client.replies().isEmpty)
    rig.advance(700)
    let replies = client.replies()
    #expect(replies.count == 1 && replies[0].hasPrefix("-UNCERTAIN the master executed this"))
    rig.liftFence()
    #expect(rig.send(client, "GET a") == ["1"])
    rig.expectNothingHeld()
  }

  @Test func heldRepliesAreReleasedIfOldMasterStays() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "MULTI", "INCR a")
    master.isHoldingReplies = true
    rig.push(client, "EXEC")
    rig.pump()
    rig.fence()
    master.isHoldingReplies = false
    rig.pump()
    #expect(client.replies().isEmpty)
    rig.liftFence()
    #expect(client.replies() == ["[:1]"])
    #expect(rig.send(client, "GET a") == ["1"])
    rig.expectNothingHeld()
  }

  @Test func execOfAnOpenTransactionWaitsAndReadOnlyOnesGoOn() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.sparesMax = 3 }
    let writer = rig.connect()
    let reader = rig.connect()
    rig.send(writer, "MULTI", "SET a 1")
    rig.send(reader, "MULTI", "GET a")
    rig.fence()
    #expect(rig.send(writer, "EXEC").isEmpty)
    #expect(rig.send(reader, "EXEC") == ["[nil]"])
    rig.liftFence()
    #expect(writer.replies() == ["[+OK]"])
    rig.expectNothingHeld()
  }

  @Test func clientThatLeavesIsForgotten() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = connectAnswered(rig, master, "SET a 1") { rig.fence() }
    rig.leave(client)
    rig.liftFence()
    rig.expectNothingHeld()
  }

  @Test func writesToAbandonedMasterCountAsPossiblyLost() {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.announce(.serving(isProvisional: true))
    rig.send(client, "SET session:0123456789 x", "GET a", "SET b 2", "SET sess:0123:cart x")
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    #expect(rig.upstream.meter.failover.possiblyLost.count == 3)
    #expect(
      rig.upstream.meter.failover.possiblyLost.list == ["SET session:*", "SET *", "SET sess:*"])
  }

  @Test func writesToConfirmedMasterDoNotCountAsLost() {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.announce(.serving(isProvisional: true))
    rig.send(client, "SET a 1")
    rig.announce(.serving(isProvisional: false))
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    #expect(rig.upstream.meter.failover.possiblyLost.count == 0)
  }
}
