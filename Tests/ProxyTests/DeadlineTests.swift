// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// One deadline a command, however it spends it; and an end to every wait.
@Suite struct Deadlines {
  @Test func masterWaitAndRetryShareOneDeadline() {
    let old = FakeMaster()
    let rig = Rig {
      $0.durability = .async
      $0.waitMilliseconds = 1_000
    }
    let client = rig.connect()
    rig.push(client, "SET a 1")
    rig.advance(800)
    old.fault = { [unowned old] line, _ in
      guard line == "SET a 1" else { return nil }
      old.isFrozen = true
      return .dropBefore
    }
    rig.serve(old)
    rig.announce(.waiting(reason: "failover"))
    rig.advance(150)
    #expect(client.replies().isEmpty)
    rig.advance(100)
    #expect(client.replies().map { $0.prefix(10) } == ["-UNCERTAIN"])
    old.fault = nil
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    #expect(rig.send(client, "SET a 2") == ["+OK"], "the next one has a deadline of its own")
    rig.expectNothingHeld()
  }

  @Test func timeOnUnresponsiveMasterCountsTowardDeadline() {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.waitMilliseconds = 3_000
      $0.commandTimeoutMilliseconds = 1_500
    }
    let client = rig.connect()
    rig.send(client, "PING")
    master.isFrozen = true
    rig.push(client, "GET a")
    rig.advance(2_800)
    #expect(client.replies().isEmpty)
    rig.advance(300)
    #expect(client.replies().map { $0.prefix(9) } == ["-NOMASTER"])
  }

  @Test func eachSubscribeGetsNewDeadline() {
    let rig = Rig.serving {
      $0.sparesMax = 1
      ($0.dedicatedMax, $0.blockingMax) = (1, 0)
      $0.waitMilliseconds = 1_000
    }
    let holder = rig.connect()
    let subscriber = rig.connect()
    for round in 1...3 {
      rig.send(holder, "MULTI")
      #expect(rig.send(subscriber, "SUBSCRIBE x").isEmpty)
      rig.advance(500)
      #expect(rig.send(holder, "EXEC") == ["[]"])
      #expect(subscriber.replies() == ["[subscribe x :1]"], "round \(round)")
      #expect(rig.send(subscriber, "UNSUBSCRIBE x") == ["[unsubscribe x :0]"])
      rig.advance(2_000)
    }
    #expect(rig.worker.statistics.longestWaitMilliseconds <= 500)
    rig.expectNothingHeld()
  }

  @Test func returnsRedisErrorAtDeadline() {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.blockingMax = 0
      $0.waitMilliseconds = 500
    }
    let client = rig.connect()
    let words = "MISCONF Redis is configured to save RDB snapshots"
    master.fault = { line, _ in line.hasPrefix("SET") ? .error(words) : nil }
    rig.push(client, "SET a 1")
    rig.advance(700)
    #expect(client.replies() == ["-\(words)"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    ("BLPOP a 2", 2_000), ("BLMPOP 1.5 1 a LEFT", 1_500), ("XREAD BLOCK 700 STREAMS a $", 700),
  ])
  func blockingCommandTimesOutOnUnresponsiveMaster(_ command: String, _ milliseconds: Int64) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.commandTimeoutMilliseconds = 500 }
    let client = rig.connect()
    rig.send(client, "PING")
    master.isFrozen = true
    rig.push(client, command)
    rig.advance(milliseconds + 400)
    #expect(client.replies().isEmpty)
    #expect(rig.worker.clients[client.id]?.dedicatedLink != nil)
    rig.advance(300)
    #expect(rig.worker.clients[client.id]?.dedicatedLink == nil)
    master.isFrozen = false
    rig.advance(100)
    // A pop may have taken what nobody will ever see.
    let isRead = command.hasPrefix("XREAD")
    #expect(client.replies().count == (isRead ? 1 : 0))
    #expect(client.isClosed != isRead)
    rig.expectNothingHeld()
  }

  @Test func blockingCommandWithZeroTimeoutHasNoDeadline() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.commandTimeoutMilliseconds = 500 }
    let client = rig.connect()
    rig.push(client, "BLPOP a 0")
    rig.advance(60_000, step: 500)
    #expect(rig.send(rig.connect(), "RPUSH a x") == [":1"])
    #expect(client.replies() == ["[a x]"])
  }
}

@Suite struct LeasePreparation {
  /// What is refused while a connection is brought to its client's database.
  private func rig(_ error: String, times: Int) -> (Rig, FakeMaster) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 1_000 }
    var count = 0
    master.fault = { line, connection in
      guard line == "SELECT 1", connection.database == 0,
        master.log.suffix(2).first?.hasPrefix("HELLO") != true, count < times
      else { return nil }
      count += 1
      return .error(error)
    }
    return (rig, master)
  }

  @Test func connectionSetupIsRetriedAfterBusy() {
    let (rig, master) = rig("BUSY Redis is busy running a script.", times: 3)
    let client = rig.connect()
    rig.push(client, "SELECT 1", "MULTI", "SET a 1", "EXEC")
    rig.advance(900)
    #expect(client.replies() == ["+OK", "+OK", "+QUEUED", "[+OK]"])
    #expect(!client.isClosed)
    #expect(master.store.appValues == [1: ["a": "1"]])
    rig.expectNothingHeld()
  }

  @Test func returnsBusyErrorAtDeadline() {
    let (rig, master) = rig("BUSY Redis is busy running a script.", times: .max)
    let client = rig.connect()
    rig.push(client, "SELECT 1", "MULTI")
    rig.advance(1_500)
    #expect(client.replies() == ["+OK", "-BUSY Redis is busy running a script."])
    #expect(!client.isClosed)
    #expect(master.store.executed.isEmpty)
    rig.expectNothingHeld()
  }

  @Test func forbiddenDatabaseReturnsRedisError() {
    let (rig, _) = rig("NOPERM this user has no permissions", times: .max)
    let client = rig.connect()
    rig.push(client, "SELECT 1", "MULTI")
    rig.advance(300)
    #expect(client.replies() == ["+OK", "-NOPERM this user has no permissions"])
    #expect(!client.isClosed)
  }

  @Test func connectionOfTheSameDatabaseIsUsedAgain() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.sparesMax = 2 }
    let client = rig.connect()
    rig.send(client, "SELECT 1", "MULTI", "SET a 1", "EXEC")
    master.log = []
    #expect(
      rig.send(client, "MULTI", "SET a 2", "EXEC") == ["+OK", "+QUEUED", "[+OK]"])
    #expect(
      !master.log.prefix { $0 != "MULTI" }.contains("SELECT 1"), "nothing to prepare: \(master.log)"
    )
    #expect(rig.send(rig.connect(), "MULTI", "SET b 1", "EXEC").last == "[+OK]")
    #expect(master.store.appValues == [1: ["a": "2"], 0: ["b": "1"]])
  }

  @Test func rejectedMultiStartsNoTransaction() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    var count = 0
    master.fault = { line, _ in
      guard line == "MULTI" else { return nil }
      count += 1
      return .error(count == 1 ? "NOPERM no MULTI for you" : "LOADING Redis is loading")
    }
    #expect(rig.send(client, "MULTI") == ["-NOPERM no MULTI for you"])
    #expect(rig.send(client, "GET a") == ["nil"], "on the shared link again")
    rig.push(client, "MULTI")
    rig.advance(300)
    #expect(client.replies().isEmpty && count > 2)
    master.fault = nil
    rig.advance(300)
    #expect(client.replies() == ["+OK"])
    #expect(rig.send(client, "SET a 1", "EXEC") == ["+QUEUED", "[+OK]"])
    rig.expectNothingHeld()
  }
}

@Suite struct SilentClients {
  @Test func replyOffCoversKeysAndUnwatch() {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.send(client, "SET a 1", "CLIENT REPLY OFF", "KEYS *", "WATCH a", "UNWATCH")
    rig.advance(100)
    #expect(rig.worker.clients[client.id]?.dedicatedLink == nil, "the watch has ended")
    #expect(rig.send(client, "CLIENT REPLY ON", "GET a") == ["+OK", "1"])
    rig.expectNothingHeld()
  }
}

@Suite struct UnreadReplies {
  @Test func totalOutputLimitClosesClientWithLargestBacklog() {
    let rig = Rig.serving {
      $0.outputBytesMax = 10_000
      $0.outputBytesPerClientMax = 8_000
    }
    let value = String(repeating: "x", count: 1_000)
    let readers = (0..<3).map { _ in rig.connect() }
    rig.send(readers[0], "SET a \(value)")
    for client in readers { rig.worker.clientWritable(client.id, false, nowMilliseconds: rig.now) }
    // Each within its own limit: the one that holds most must go.
    for (client, count) in zip(readers, [3, 2, 6]) {
      rig.worker.clientWritable(client.id, true, nowMilliseconds: rig.now)
      rig.push(client, Rig.bytes(Array(repeating: "GET a", count: count)))
      rig.worker.clientWritable(client.id, false, nowMilliseconds: rig.now)
      rig.pump()
    }
    #expect(readers.map(\.wasAborted) == [false, false, true])
    for client in readers where !client.isClosed {
      rig.worker.clientWritable(client.id, true, nowMilliseconds: rig.now)
    }
    rig.pump()
    #expect(readers[0].replies().count == 3 && readers[1].replies().count == 2)
    #expect(rig.worker.context.budget.outputBytes == 0)
  }
}

@Suite struct RememberedScripts {
  @Test func scriptsArePreloadedOnNewMaster() {
    let rig = Rig.serving()
    let client = rig.connect()
    let digest = FakeConnection.digest(of: "abc")
    rig.send(client, "SCRIPT LOAD abc")
    let next = FakeMaster(port: 6380, runID: "run-b")
    rig.serve(next)
    #expect(next.log.contains("SCRIPT LOAD abc"), "ahead of any use")
    let replies = rig.send(client, "MULTI", "EVALSHA \(digest) 0", "EXEC")
    #expect(replies == ["+OK", "+QUEUED", "[ran]"])
  }

  /// The app has sent no script, so it cannot recover from `NOSCRIPT`.
  @Test(arguments: ["SESSION.CREATE", "SESSION.DESTROY"], [0, 1_000] as [Int64])
  func sessionCommandNeverReturnsNoScript(command: String, wait: Int64) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = wait }
    let client = rig.connect()
    master.scripts = []
    master.fault = { line, _ in line.hasPrefix("SCRIPT") ? .error("NOPERM no scripts") : nil }
    rig.push(client, "\(command) \(String(repeating: "a", count: 64))")
    rig.advance(3_000)
    #expect(client.replies().map { String($0.prefix(9)) } == ["-NOMASTER"])
  }

  @Test func rejectedScriptLoadCausesNoBusyLoop() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 1_000 }
    let client = rig.connect()
    let digest = FakeConnection.digest(of: "abc")
    rig.send(client, "SCRIPT LOAD abc")
    master.scripts = []
    master.fault = { line, _ in line.hasPrefix("SCRIPT") ? .error("NOPERM no scripts") : nil }
    master.log = []
    rig.push(client, "EVALSHA \(digest) 0")
    rig.advance(1_300)
    #expect(client.replies().map { String($0.prefix(9)) } == ["-NOSCRIPT"])
    #expect(master.log.filter { $0.hasPrefix("EVALSHA") }.count < 20)
    rig.expectNothingHeld()
  }
}
