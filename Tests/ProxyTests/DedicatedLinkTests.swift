// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

private func words(_ replies: [String]) -> [String] {
  replies.map { $0.hasPrefix("-") ? String($0.split(separator: " ")[0]) : $0 }
}

@Suite struct Transactions {
  /// As Redis, which counts arguments before it looks at them; either error ends the transaction.
  @Test(arguments: ["CLIENT", "CONFIG", "FUNCTION", "SCRIPT", "SLOWLOG", "MEMORY"])
  func missingOrUnknownSubcommandAbortsTransaction(name: String) {
    let rig = Rig.serving()
    let client = rig.connect()
    let short = "-ERR wrong number of arguments for '\(name.lowercased())' command"
    #expect(rig.send(client, name) == [short])
    #expect(rig.send(client, "MULTI", name) == ["+OK", short])
    #expect(rig.send(client, "EXEC").first?.hasPrefix("-EXECABORT") == true)
    let unknown = "-ERR unknown subcommand 'NONSENSE'. Try \(name) HELP."
    #expect(rig.send(client, "MULTI", "\(name) NONSENSE") == ["+OK", unknown])
    #expect(rig.send(client, "EXEC").first?.hasPrefix("-EXECABORT") == true)
  }

  @Test func transactionRunsOnDedicatedConnection() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let other = rig.connect()
    let replies = rig.send(client, "SET a 1", "MULTI", "INCR a", "GET a", "EXEC", "GET a")
    #expect(replies == ["+OK", "+OK", "+QUEUED", "+QUEUED", "[:2 2]", "2"])
    rig.send(client, "MULTI", "INCR a")
    #expect(rig.send(other, "GET a") == ["2"])
    #expect(rig.send(client, "PING", "EXEC") == ["+QUEUED", "[:3 +PONG]"])
    #expect(rig.send(client, "MULTI", "INCR a", "DISCARD", "GET a").last == "3")
    rig.expectNothingHeld()
    #expect(rig.upstream.pool.spares.count == 1, "given back")
  }

  @Test func refusedCommandAbortsTransaction() {
    let rig = Rig.serving()
    let client = rig.connect()
    let replies = rig.send(client, "MULTI", "SET a 1", "FLUSHALL", "SET b 1", "EXEC", "GET a")
    #expect(words(replies) == ["+OK", "+QUEUED", "-DENIED", "+QUEUED", "-EXECABORT", "nil"])
    let nested = rig.send(client, "MULTI", "SUBSCRIBE x", "EXEC", "MULTI", "GET a", "EXEC")
    #expect(words(nested) == ["+OK", "-DENIED", "-EXECABORT", "+OK", "+QUEUED", "[nil]"])
    rig.expectNothingHeld()
  }

  @Test func waitDoesNotBlockInsideTransaction() {
    let rig = Rig.serving()
    let client = rig.connect()
    #expect(
      rig.send(client, "MULTI", "SET a 1", "WAIT 9 0", "EXEC") == [
        "+OK", "+QUEUED", "+QUEUED", "[+OK :2]",
      ])
    rig.expectNothingHeld()
  }

  @Test func execWithArgumentsEndsTheTransaction() {
    let rig = Rig.serving()
    let client = rig.connect()
    let replies = rig.send(client, "MULTI", "SET a 1", "EXEC now", "SET a 2", "EXEC", "GET a")
    #expect(words(replies) == ["+OK", "+QUEUED", "-EXECABORT", "+OK", "-ERR", "2"])
  }

  @Test func survivesConnectionLossBeforeExec() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    #expect(rig.send(client, "MULTI", "SET a 1") == ["+OK", "+QUEUED"])
    rig.cut(master)
    rig.advance(200)
    #expect(
      words(rig.send(client, "SET b 1", "EXEC", "GET a", "GET b")) == [
        "+QUEUED", "[+OK +OK]", "1", "1",
      ])
    #expect(rig.send(client, "MULTI", "SET a 2", "EXEC") == ["+OK", "+QUEUED", "[+OK]"])
    rig.expectNothingHeld()
  }

  @Test func survivesConnectionLossBeforeMultiReply() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isFrozen = true
    rig.push(client, "MULTI", "SET a 1")
    rig.pump()
    rig.cut(master)
    master.isFrozen = false
    rig.advance(200)
    #expect(client.replies() == ["+OK", "+QUEUED"])
    #expect(rig.send(client, "EXEC") == ["[+OK]"])
  }

  @Test(arguments: [false, true])
  func connectionLossAfterExecIsUncertain(_ wasExecuted: Bool) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "MULTI", "INCR a")
    master.fault = { line, _ in
      line == "EXEC" ? (wasExecuted ? .dropAfter : .dropBefore) : nil
    }
    #expect(words(rig.send(client, "EXEC")) == ["-UNCERTAIN"])
    master.fault = nil
    rig.advance(200)
    #expect(rig.send(client, "GET a") == [wasExecuted ? "1" : "nil"], "nothing is replayed")
    rig.expectNothingHeld()
  }

  @Test func discardSucceedsDespiteConnectionLoss() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "MULTI", "INCR a")
    master.fault = { line, _ in line == "DISCARD" ? .dropBefore : nil }
    #expect(rig.send(client, "DISCARD") == ["+OK"])
  }

  @Test func anUnsentExecRestartsItsTransaction() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "MULTI", "INCR a")
    rig.push(client, "EXEC")
    rig.cut(master)
    rig.advance(200)
    #expect(client.replies() == ["[:1]"])
  }

  @Test func watchSeesChanges() {
    let rig = Rig.serving()
    let client = rig.connect()
    let other = rig.connect()
    #expect(rig.send(client, "WATCH a", "GET a") == ["+OK", "nil"])
    rig.send(other, "SET a 1")
    #expect(rig.send(client, "MULTI", "SET a 2", "EXEC") == ["+OK", "+QUEUED", "nil"])
    #expect(rig.send(client, "WATCH a", "UNWATCH", "GET a") == ["+OK", "+OK", "1"])
    rig.expectNothingHeld()
    #expect(rig.upstream.pool.spares.count == 1)
  }

  @Test func lostWatchMakesExecNull() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "WATCH a")
    rig.cut(master)
    rig.advance(200)
    #expect(
      rig.send(client, "GET a", "MULTI", "SET a 1", "EXEC", "GET a") == [
        "nil", "+OK", "+QUEUED", "nil", "nil",
      ])
    rig.send(client, "WATCH a", "MULTI")
    rig.cut(master)
    rig.advance(200)
    #expect(rig.send(client, "EXEC", "GET a") == ["nil", "nil"])
    rig.send(client, "WATCH a")
    rig.cut(master)
    rig.advance(200)
    #expect(rig.send(client, "UNWATCH", "MULTI", "SET a 1", "EXEC").last == "[+OK]")
  }

  @Test func readAfterWatchIsRetriedOnConnectionLoss() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SET a 1", "WATCH a")
    master.isFrozen = true
    rig.push(client, "GET a")
    rig.pump()
    rig.cut(master)
    master.isFrozen = false
    rig.advance(200)
    #expect(client.replies() == ["1"])
    rig.expectNothingHeld()
  }

  @Test func commandsBeforeMultiNeverReplyQueued() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SET a 1")
    master.isFrozen = true
    rig.push(client, "WATCH a", "GET a", "MULTI", "SET a 2")
    rig.pump()
    rig.cut(master)
    master.isFrozen = false
    rig.advance(200)
    let replies = client.replies()
    #expect(replies.count == 4)
    #expect(replies.first == "+OK")
    #expect(replies.dropFirst().first?.hasPrefix("-UNCERTAIN") == true || replies[1] == "1")
    #expect(replies.suffix(2) == ["+OK", "+QUEUED"])
    #expect(rig.send(client, "EXEC") == ["nil"])
  }

  @Test func silentExecOnADeadConnectionTimesOut() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.commandTimeoutMilliseconds = 1_000 }
    let client = rig.connect()
    rig.send(client, "MULTI", "INCR a")
    master.isHoldingReplies = true
    rig.push(client, "EXEC", "GET a")
    rig.pump()
    rig.advance(1_100)
    master.isHoldingReplies = false
    rig.advance(1_000)
    #expect(words(client.replies()) == ["-UNCERTAIN", "1"])
  }
}

@Suite struct Blocking {
  @Test func blockedClientDoesNotDelayOthers() {
    let rig = Rig.serving()
    let client = rig.connect()
    let other = rig.connect()
    #expect(rig.send(client, "BLPOP q 0", "PING").isEmpty)
    rig.advance(60_000)
    #expect(client.replies().isEmpty, "no timeout but its own")
    #expect(rig.send(other, "RPUSH q x") == [":1"])
    #expect(client.replies() == ["[q x]", "+PONG"])
    rig.expectNothingHeld()
  }

  @Test func popRejectedByReplicaIsRetriedWithBackoff() {
    let store = FakeStore()
    let old = FakeMaster(store: store)
    let rig = Rig.serving(old)
    let client = rig.connect()
    rig.send(client, "RPUSH q x")
    old.role = "slave"
    #expect(rig.send(client, "BLPOP q 0").isEmpty)
    rig.advance(500)
    #expect(old.log.filter { $0 == "BLPOP q 0" }.count < 10)
    rig.serve(FakeMaster(port: 6380, runID: "run-b", store: store))
    rig.advance(200)
    #expect(client.replies() == ["[q x]"])
    rig.expectNothingHeld()
  }

  @Test func disconnectReleasesDedicatedConnection() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    rig.send(rig.connect(), "MULTI", "SET warm 1", "EXEC")
    let ready = rig.worker.statistics.linksReady
    for _ in 0..<3 {
      let client = rig.connect()
      rig.send(client, "BLPOP q 0")
      rig.leave(client)
      rig.pump()
      rig.advance(100)
    }
    rig.expectNothingHeld()
    #expect(rig.worker.statistics.linksReady == ready)
  }
}

@Suite struct DedicatedPoolTests {
  @Test func exhaustedPoolWaitsThenReturnsOverloaded() {
    let rig = Rig.serving {
      $0.dedicatedMax = 1
      $0.waitMilliseconds = 1_000
    }
    let holder = rig.connect()
    let waiter = rig.connect()
    let late = rig.connect()
    #expect(rig.send(holder, "MULTI", "SET a 1") == ["+OK", "+QUEUED"])
    #expect(rig.send(waiter, "MULTI").isEmpty)
    rig.advance(500)
    #expect(rig.send(late, "MULTI").isEmpty)
    #expect(rig.send(holder, "EXEC") == ["[+OK]"])
    #expect(waiter.replies() == ["+OK"])
    rig.advance(500)
    #expect(late.replies().isEmpty)
    rig.advance(500)
    #expect(words(late.replies()) == ["-OVERLOADED"])
    #expect(rig.worker.statistics.overloaded == 1)
    #expect(rig.send(waiter, "GET a", "EXEC") == ["+QUEUED", "[1]"])
    rig.expectNothingHeld()
  }

  @Test func keepDatabaseAndProtocolOfTheirClient() {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.send(client, "SELECT 2", "HELLO 3")
    #expect(rig.send(client, "MULTI", "SET a two", "GET b", "EXEC").last == "[+OK nil]")
    #expect(rig.send(client, "GET a") == ["two"])
    #expect(client.received.suffix(9).elementsEqual("$3\r\ntwo\r\n".utf8))
    let other = rig.connect()
    #expect(rig.send(other, "MULTI", "GET a", "EXEC").last == "[nil]", "reset for the next")
  }

  @Test func timedOutDedicatedWriteNeverOverwritesLaterWrite() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.commandTimeoutMilliseconds = 1_000 }
    let client = rig.connect()
    rig.send(client, "WATCH w")
    master.isFrozen = true
    rig.push(client, "SET a 1")
    rig.endIteration()
    let zombie = master.readyConnections.first { !$0.inbox.isEmpty }
    let held = zombie?.inbox ?? []
    zombie?.inbox = []
    master.isFrozen = false
    rig.advance(1_100)
    let first = client.replies()
    #expect(words(first) == ["-UNCERTAIN"] || first == ["+OK"])
    #expect(rig.send(client, "SET a 2") == ["+OK"])
    // The old connection's bytes are read at last.
    if zombie?.isGone == false { zombie?.inbox = held }
    rig.pump()
    #expect(rig.send(client, "GET a") == ["2"])
  }

  @Test func staleConnectionKillIsNotSentToAnotherServer() {
    let store = FakeStore()
    let old = FakeMaster(store: store)
    let rig = Rig.serving(old) { $0.durability = .async }
    let client = rig.connect()
    rig.send(client, "WATCH w")
    old.isFrozen = true
    rig.push(client, "SET a 1")
    rig.endIteration()
    for connection in old.readyConnections where !connection.inbox.isEmpty { rig.drop(connection) }
    // The order to end it has not left yet.
    let next = FakeMaster(port: 6380, runID: "run-b", store: store)
    rig.serve(next)
    rig.advance(200)
    #expect(client.replies() == ["+OK"])
    #expect(!next.log.contains { $0.hasPrefix("CLIENT KILL") })
    rig.expectNothingHeld()
  }
}
