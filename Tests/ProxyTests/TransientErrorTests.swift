// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// Redis says that it did not execute a command, and may later.
@Suite struct TransientErrorTests {
  private static let readOnly = "READONLY You can't write against a read only replica."

  @Test func readOnlyMidPipelineIsSentToTheNextMaster() {
    let store = FakeStore()
    let old = FakeMaster(store: store)
    let rig = Rig.serving(old)
    let client = rig.connect()
    rig.send(client, "SET a 1")
    old.role = "slave"
    #expect(rig.send(client, "GET b", "SET a 2", "GET a", "PING", "INCR c") == ["nil"])
    #expect(rig.reports.contains(.readOnly))
    rig.announce(.waiting(reason: "failover"))
    rig.advance(1_000)
    #expect(client.replies().isEmpty)
    rig.serve(FakeMaster(port: 6380, runID: "run-b", store: store))
    #expect(client.replies() == ["+OK", "2", "+PONG", ":1"], "the read is done again too")
    #expect(store.executed.filter { $0 == "INCR c" }.count == 1)
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    "LOADING Redis is loading the dataset in memory", "BUSY Redis is busy running a script.",
    "NOREPLICAS Not enough good replicas to write.", "MISCONF Redis is configured to save",
    "MASTERDOWN Link with MASTER is down", "UNBLOCKED force unblock from blocking operation",
    "READONLY You can't write against a read only replica.",
  ])
  func isTriedAgainUntilItWorks(_ error: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.durability = .async }
    let client = rig.connect()
    var count = 0
    master.fault = { line, _ in
      guard line == "INCR a" else { return nil }
      count += 1
      return count <= 5 ? .error(error) : nil
    }
    rig.push(client, "INCR a", "GET a")
    rig.pump()
    #expect(count == 1, "not at once")
    rig.advance(1_000)
    #expect(client.replies() == [":1", "1"])
    #expect(count == 6)
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    ("LOADING Redis is loading", "-LOADING "), (Self.readOnly, "-NOMASTER"),
  ])
  func isAnsweredAtTheDeadline(_ error: String, _ answer: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 1_000 }
    let client = rig.connect()
    master.fault = { line, _ in line.hasPrefix("SET") ? .error(error) : nil }
    rig.push(client, "SET a 1", "SET b 1", "PING")
    rig.advance(1_300)
    let replies = client.replies()
    #expect(replies.map { String($0.prefix(9)) } == [answer, answer, "+PONG"])
    master.fault = nil
    #expect(rig.send(client, "SET a 1") == ["+OK"])
    rig.expectNothingHeld()
  }

  @Test func aCommandInFlightAtItsPipelinesDeadlineDoesNotWaitAgain() throws {
    let error = "NOREPLICAS Not enough good replicas to write."
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.durability = .async
      $0.waitMilliseconds = 5_000
    }
    let client = rig.connect()
    master.fault = { line, _ in line.hasPrefix("SET") ? .error(error) : nil }
    rig.push(client, "SET a 1", "SET b 1")
    rig.advance(4_800)
    master.isHoldingReplies = true
    rig.advance(300)
    let (id, connection) = try #require(
      rig.sortedConnections.first { $0.1.outbox.starts(with: "-NOREPLICAS".utf8) })
    rig.deliver(id, connection, limit: error.utf8.count + 3)
    rig.advance(20)
    #expect(client.replies() == ["-\(error)"])
    master.isHoldingReplies = false
    rig.advance(300)
    #expect(client.replies() == ["-\(error)"])
    // The next command starts a new wait.
    rig.push(client, "SET c 1")
    rig.advance(4_000)
    master.fault = nil
    rig.advance(300)
    #expect(client.replies() == ["+OK"])
    rig.expectNothingHeld()
  }

  /// A script may return Redis' own words after it has written.
  @Test(arguments: [
    "LOADING Redis is loading the dataset in memory",
    "NOREPLICAS Not enough good replicas to write.",
    "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
  ])
  func aScriptThatImitatesARejectionRunsOnce(_ error: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 60_000 }
    let client = rig.connect()
    master.scriptAnswer = { _ in Array("-\(error)\r\n".utf8) }
    rig.send(client, "SCRIPT LOAD error_reply")
    rig.push(client, "EVALSHA \(FakeConnection.digest(of: "error_reply")) 0")
    rig.advance(30_000)
    #expect(client.replies() == ["-\(error)"])
    #expect(master.store.executed.count { $0.hasPrefix("EVALSHA") } == 1)
    rig.expectNothingHeld()
  }

  /// Redis refuses a script's first write, or none.
  @Test(arguments: [
    "NOREPLICAS Not enough good replicas to write. script: 2a, on @user_script:1.",
    "MISCONF Redis is configured to save RDB snapshots script: 2a, on @user_script:1.",
    "READONLY You can't write against a read only replica. script: 2a, on @user_script:1.",
    "ERR Error running script (call to f_2a): @user_script:1: -NOREPLICAS Not enough good replicas",
    "ERR Error running script (call to f_2a): @user_script:1: -READONLY You can't write against a read only replica.",
  ])
  func aWriteThatIsRefusedInAScriptIsTriedUntilItWorks(_ error: String) {
    let master = SessionCommandTests.master([.integer(1)])
    let rig = Rig.serving(master)
    let (client, other) = (rig.connect(), rig.connect())
    let usual = master.scriptAnswer
    master.scriptAnswer = { _ in Array("-\(error)\r\n".utf8) }
    let rejection = error.split(separator: ": -").last.map(String.init) ?? error
    master.fault = { line, _ in line.hasPrefix("EXPIRE") ? .error(rejection) : nil }
    rig.send(client, "SCRIPT LOAD x")
    rig.push(client, "EVALSHA \(master.digest("x")) 0")
    rig.push(other, "SESSION.DESTROY \(SessionCommandTests.id)")
    rig.advance(8_000)
    #expect(client.replies().isEmpty && other.replies().isEmpty)
    master.scriptAnswer = usual
    master.fault = nil
    rig.advance(1_000)
    #expect(client.replies().count == 1 && other.replies() == ["[:1 confirmed]"])
    rig.expectNothingHeld()
  }

  /// Before its first write it may have published something, or it has raised the error itself.
  @Test(arguments: ["redis.call('publish','c','m')", "return_error({err='noreplicas'})"])
  func scriptWithPossibleSideEffectsIsNotRetried(_ script: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let error = "NOREPLICAS Not enough good replicas to write. script: 2a, on @user_script:1."
    master.scriptAnswer = { _ in Array("-\(error)\r\n".utf8) }
    rig.send(client, "SCRIPT LOAD \(script)")
    #expect(rig.send(client, "EVALSHA \(master.digest(script)) 0") == ["-\(error)"])
    #expect(master.store.executed.count { $0.hasPrefix("EVALSHA") } == 1)
  }

  @Test func readOnlyErrorRaisedByScriptPassesThrough() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.scriptAnswer = { _ in Array("-\(Self.readOnly)\r\n".utf8) }
    rig.send(client, "SCRIPT LOAD error_reply")
    #expect(
      rig.send(client, "EVALSHA \(FakeConnection.digest(of: "error_reply")) 0") == [
        "-\(Self.readOnly)"
      ])
    #expect(master.log.filter { $0.hasPrefix("EVALSHA") }.count == 1)
  }

  /// No script waits for data.
  @Test(arguments: [
    "UNBLOCKED force unblock from blocking operation", "UNBLOCKED client unblocked via CLIENT",
  ])
  func aScriptIsNeverUnblocked(_ text: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.scriptAnswer = { _ in Array("-\(text)\r\n".utf8) }
    rig.send(client, "SCRIPT LOAD x")
    #expect(rig.send(client, "EVALSHA \(FakeConnection.digest(of: "x")) 0") == ["-\(text)"])
    #expect(master.log.filter { $0.hasPrefix("EVALSHA") }.count == 1)
  }

  /// What a rule refuses does not come in by its digest.
  @Test func aRefusedScriptIsNotRemembered() {
    let master = FakeMaster()
    master.digest = { Script("test", $0).digest }
    var rule = AccessPolicy.Rule(text: "uid=33")
    rule.uids = [33]
    rule.commands = ["EVALSHA"]
    let rig = Rig.serving(master) {
      $0.access = AccessPolicy()
      $0.access?.rules = [rule]
    }
    let client = rig.connect(Peer(pid: 1, uid: 33, gid: 33))
    let replies = rig.send(client, "EVAL abc 0", "EVALSHA \(Script("test", "abc").digest) 0")
    #expect(replies.map { String($0.prefix(9)) } == ["-DENIED E", "-NOSCRIPT"], "\(replies)")
    rig.expectNothingHeld()
  }

  /// On a connection of its own too, and what it watches stays watched.
  @Test func reloadsMissingScriptWithoutLosingWatch() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let digest = FakeConnection.digest(of: "abc")
    rig.send(client, "SCRIPT LOAD abc", "WATCH a")
    master.scripts = []
    #expect(rig.send(client, "EVALSHA \(digest) 0") == ["ran"])
    #expect(rig.send(client, "MULTI", "SET a 1", "EXEC") == ["+OK", "+QUEUED", "[+OK]"])
    rig.expectNothingHeld()
  }

  @Test func scriptReloadsAreBounded() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SCRIPT LOAD x")
    master.scriptAnswer = { _ in Array("-NOSCRIPT No matching script. Please use EVAL.\r\n".utf8) }
    rig.push(client, "EVALSHA \(FakeConnection.digest(of: "x")) 0")
    rig.advance(10_000)
    #expect(client.replies() == ["-NOSCRIPT No matching script. Please use EVAL."])
    #expect(master.log.filter { $0.hasPrefix("EVALSHA") }.count <= 5)
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    "WRONGTYPE Operation against a key", "OOM command not allowed", "NOPERM no permissions",
    "ERR something", "READONLYISH",
  ])
  func permanentErrorsPassThrough(_ error: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    master.fault = { line, _ in line == "INCR a" ? .error(error) : nil }
    #expect(rig.send(rig.connect(), "INCR a", "GET b") == ["-\(error)", "nil"])
  }

  @Test func otherClientsAreNotHeldUp() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let unlucky = rig.connect()
    let other = rig.connect()
    master.fault = { line, _ in line.hasPrefix("SET") ? .error(Self.readOnly) : nil }
    rig.push(unlucky, "SET a 1")
    rig.push(other, "GET a")
    rig.pump()
    #expect(other.replies() == ["nil"])
    #expect(unlucky.replies().isEmpty)
  }

  @Test func writesOfOneClientKeepTheirOrder() {
    // The node takes writes again between two of a pipeline: the first must not come last.
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    var count = 0
    master.fault = { line, _ in
      guard line == "SET a 1" else { return nil }
      count += 1
      return count == 1 ? .error("BUSY Redis is busy running a script.") : nil
    }
    rig.push(client, "SET a 1", "SET a 2", "GET a")
    rig.advance(1_000)
    let replies = client.replies()
    #expect(replies.last == "2", "\(replies)")
    #expect(rig.send(client, "GET a") == ["2"])
    rig.expectNothingHeld()
  }

  @Test func forgottenScriptIsLoadedAgain() {
    let store = FakeStore()
    let old = FakeMaster(store: store)
    let rig = Rig.serving(old)
    let client = rig.connect()
    let digest = FakeConnection.digest(of: "abc")
    #expect(rig.send(client, "SCRIPT LOAD abc", "EVALSHA \(digest) 0") == [digest, "ran"])
    let next = FakeMaster(port: 6380, runID: "run-b", store: store)
    rig.serve(next)
    #expect(rig.send(client, "EVALSHA \(digest.uppercased()) 0")[0].hasPrefix("-NOSCRIPT") == false)
    #expect(next.scripts.contains(digest))
    let stranger = "EVALSHA \(String(repeating: "f", count: 40)) 0"
    #expect(rig.send(client, stranger)[0].hasPrefix("-NOSCRIPT"))
    rig.expectNothingHeld()
  }

  /// Redis remembers a script that it has run, and so do its clients.
  @Test func aScriptThatWasRunByItsTextIsLoadedOnTheNextMaster() {
    let old = FakeMaster()
    let next = FakeMaster(port: 6380, runID: "run-b")
    for master in [old, next] { master.digest = { Script("test", $0).digest } }
    let rig = Rig.serving(old)
    let client = rig.connect()
    let digest = Script("test", "abc").digest
    #expect(rig.send(client, "EVAL abc 0", "EVALSHA \(digest) 0") == ["+OK", "ran"])
    rig.serve(next)
    #expect(next.scripts.contains(digest), "a transaction cannot be asked again")
    #expect(
      rig.send(client, "MULTI", "EVALSHA \(digest) 0", "EXEC") == ["+OK", "+QUEUED", "[ran]"])
    #expect(rig.send(client, "EVALSHA \(digest) 0") == ["ran"])
    rig.expectNothingHeld()
  }

  @Test func readAfterReloadedScriptSeesItsWrite() {
    let old = FakeMaster()
    let rig = Rig.serving(old)
    let client = rig.connect()
    let digest = FakeConnection.digest(of: "abc")
    rig.send(client, "SCRIPT LOAD abc")
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    let replies = rig.send(client, "EVALSHA \(digest) 1 k", "GET k")
    #expect(replies == ["ran", "scripted"])
    rig.expectNothingHeld()
  }
}

@Suite struct HandshakeErrorTests {
  @Test func credentials() {
    let master = FakeMaster()
    master.password = "secret"
    let rig = Rig()
    rig.credentials = Credentials(username: nil, password: "secret")
    rig.serve(master)
    let client = rig.connect()
    #expect(rig.send(client, "GET a") == ["nil"])
    #expect(rig.send(client, "HELLO 3", "GET a").last == "nil")
    #expect(rig.send(client, "MULTI", "SET a 1", "EXEC") == ["+OK", "+QUEUED", "[+OK]"])
    #expect(rig.send(client, "MULTI", "GET a", "EXEC") == ["+OK", "+QUEUED", "[1]"])
  }

  @Test func wrongPasswordIsReported() {
    let master = FakeMaster()
    master.password = "secret"
    let rig = Rig()
    rig.credentials = Credentials(username: nil, password: "wrong")
    rig.serve(master)
    rig.advance(1_000)
    let failures = rig.reports.filter { if case .authenticationFailed = $0 { true } else { false } }
    #expect(!failures.isEmpty)
    #expect(failures.count <= 20, "\(failures.count) attempts in a second")
    #expect("\(failures)".contains("WRONGPASS"))
    #expect(!"\(failures)".contains("wrong\""))
  }

  @Test func replicaIsNotUsed() {
    let replica = FakeMaster()
    replica.role = "slave"
    let rig = Rig.serving(replica)
    let client = rig.connect()
    #expect(rig.send(client, "GET a").isEmpty)
    #expect(rig.reports.contains(.notMaster(role: "replica")))
    #expect(!rig.reports.contains(.ready))
    #expect(replica.store.executed.isEmpty)
  }
}
