// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP
import RedisLab
import Testing

@testable import Sessions

@Suite(.needsRedis) struct RegenerateTests {
  @Test(arguments: [false, true])
  func oldIDLeadsToTheSuccessorWithinTheGrace(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let old = try runner.create("1", "USER", "u")
      let reply = try runner.run([bytes("REGENERATE"), old])
      #expect(reply["won"] == .integer(1))
      #expect(reply["state"] == .text("confirmed"))
      #expect(runner.confirmations == 1)
      let new = try reply.id
      #expect(new != old)

      let got = try runner.run([bytes("GET"), old])
      #expect(got["data"] == .text("1"))
      #expect(got["id"] == .bulk(new))
      #expect(try runner.run([bytes("SET"), old, bytes("2")]) == .value(.integer(2)))
      #expect(try runner.run([bytes("TOUCH"), old]).value?.integerValue ?? 0 > 0)
      #expect(try runner.run([bytes("BIND"), old, bytes("NONE")]).word == "answer")
      #expect(try runner.run([bytes("GET"), new])["data"] == .text("2"))
      #expect(try runner.run([bytes("GET"), new])["id"] == .null)
      #expect(try runner.run("LIST", "u").rows.count == 1)

      // A later caller gets the winner's id; chains are followed.
      let late = try runner.run([bytes("REGENERATE"), old])
      #expect(try late.id == new)
      #expect(late["won"] == .integer(0))
      let third = try runner.run([bytes("REGENERATE"), new]).id
      #expect(try runner.run([bytes("GET"), old])["id"] == .bulk(third))
      #expect(try runner.run([bytes("REGENERATE"), old]).id == third)
      // Whoever logs out with the old cookie means the session, whatever its id is by now.
      #expect(try runner.run([bytes("DESTROY"), old])["count"] == .integer(1))
      for id in [old, new, third] { #expect(try runner.run([bytes("GET"), id]).word == "nil") }
      #expect(try runner.run([bytes("SET"), third, bytes("3")]).word == "NOSESSION")
      #expect(try runner.run([bytes("REGENERATE"), old]).word == "NOSESSION")
    }
  }

  @Test(arguments: [false, true])
  func graceEnds(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let old = try runner.create("1")
      let new = try runner.run([bytes("REGENERATE"), old, bytes("GRACE"), bytes("60")]).id
      try runner.eventually("the grace ends") { try runner.run([bytes("GET"), old]).word == "nil" }
      #expect(try runner.run([bytes("REGENERATE"), old]).word == "NOSESSION")
      #expect(try runner.run([bytes("SET"), old, bytes("2")]).word == "NOSESSION")
      #expect(try runner.run([bytes("GET"), new])["data"] == .text("1"))

      let last = try runner.run([bytes("REGENERATE"), new, bytes("GRACE"), bytes("0")]).id
      #expect(try runner.run([bytes("GET"), new]).word == "nil")
      #expect(try runner.run([bytes("GET"), last])["data"] == .text("1"))
      #expect(try !runner.dump().contains("sealed="))
    }
  }

  /// As after a failover to a node whose clock is an hour behind.
  @Test func backwardClockDoesNotExtendGracePeriod() async throws {
    try await withSessions { _, runner in
      let old = try runner.create("1")
      let new = try runner.run([bytes("REGENERATE"), old]).id
      #expect(try runner.run([bytes("GET"), old])["id"] == .bulk(new))
      _ = try runner.redis(
        bytes("HINCRBY"), try runner.sessionKey(old), bytes("until"), bytes("3600000"))
      #expect(try runner.run([bytes("GET"), old]).word == "nil")
    }
  }

  @Test(arguments: [false, true])
  func aLoginNeverRevealsTheSuccessor(replaying: Bool) async throws {
    try await withSessions(replaying: replaying) { _, runner in
      let planted = try runner.create("cart", "USER", "guest", "ABSOLUTE", "50")
      let key = try runner.sessionKey(planted)
      // An attacker moves on from the planted id, and so knows two.
      let moved = try runner.run([bytes("REGENERATE"), planted]).id
      _ = try runner.redis(
        bytes("HINCRBY"), try runner.sessionKey(moved), bytes("created"), bytes("-20000"))
      _ = try runner.redis(
        bytes("HINCRBY"), try runner.sessionKey(moved), bytes("absolute"), bytes("-20000"))
      let reply = try runner.run(
        [bytes("REGENERATE"), planted, bytes("USER"), bytes("u"), bytes("GRACE"), bytes("9000")])
      #expect(reply["won"] == .integer(1))
      let own = try reply.id
      #expect(own != moved)
      for id in [planted, moved] { #expect(try runner.run([bytes("GET"), id]).word == "nil") }
      #expect(try runner.redis(bytes("HGET"), key, bytes("sealed")) != .bulk(own))
      let got = try runner.run([bytes("GET"), own])
      #expect(got["user"] == .text("u"))
      #expect(got["data"] == .text("cart"))
      // The absolute lifetime begins anew.
      #expect(got["ttl"].integerValue ?? 0 > 45_000)
      #expect(try runner.run("LIST", "guest").rows.isEmpty)
      #expect(try runner.run("LIST", "u").rows.count == 1)

      // The same user again is no change: an explicit grace holds, and the default is none.
      let again = try runner.run(
        [bytes("REGENERATE"), own, bytes("USER"), bytes("u"), bytes("GRACE"), bytes("9000")]).id
      #expect(try runner.run([bytes("GET"), own])["id"] == .bulk(again))
      let last = try runner.run([bytes("REGENERATE"), again, bytes("USER"), bytes("u")]).id
      #expect(try runner.run([bytes("GET"), again]).word == "nil")
      #expect(try runner.run([bytes("GET"), last]).word == "answer")
    }
  }

  @Test func tombstoneCoversGracePeriodAndNewBindingApplies() async throws {
    try await withSessions({ $0.tombstoneSeconds = 10 }) { _, runner in
      let old = try runner.create("1", "BIND", "::1")
      let new = try runner.run(
        [
          bytes("REGENERATE"), old, bytes("GRACE"), bytes("60000"), bytes("BIND"),
          bytes("10.0.0.0/8"),
        ]).id
      let ttl = try runner.redis(bytes("PTTL"), try runner.sessionKey(old)).integerValue
      #expect(ttl ?? 0 > 50_000)
      #expect(
        try runner.run([bytes("GET"), new, bytes("IP"), bytes("::1")]).word == "BINDMISMATCH")
      #expect(try runner.run([bytes("GET"), new, bytes("IP"), bytes("10.9.9.9")]).word == "answer")
    }
  }

  /// A lock's command at a host of its own, whose calls the real Redis answers.
  private func lock(_ runner: Runner, _ words: String...) throws -> SessionReply {
    var table = LockTable(LockConfiguration(), sessions: runner.configuration)
    let client = LockClient(connection: 1, position: 0, process: 1, pid: 7, uid: 8)
    table.masterVerified(true, nowMilliseconds: 0, random: &runner.random)
    table.execute(
      [bytes("SESSION." + words[0])] + words.dropFirst().map { bytes($0) }, of: client,
      nowMilliseconds: 0, random: &runner.random)
    while let action = table.takeActions().first {
      if case .answer(_, _, let reply) = action { return reply }
      guard case .call(let ticket, let call) = action else { break }
      table.answered(ticket, try runner.send(call), nowMilliseconds: 0, random: &runner.random)
    }
    throw LabError.failed("no answer")
  }

  /// Two requests, one with the old id and one with the new one: the lock is held once.
  @Test(arguments: [false, true])
  func theLockMovesWithTheSession(isHeldBefore: Bool) async throws {
    try await withSessions { _, runner in
      let old = text(try runner.create("1"))
      var token = isHeldBefore ? try lock(runner, "LOCK", old)["token"].text : nil
      let new = text(try runner.run("REGENERATE", old).id)
      if !isHeldBefore { token = try lock(runner, "LOCK", old)["token"].text }
      let held = try #require(token)
      for id in [new, old] { #expect(try lock(runner, "LOCK", id).word == "LOCKBUSY") }
      #expect(try runner.run("SET", new, "2", "TOKEN", held) == .value(.integer(2)))
      #expect(try lock(runner, "EXTEND", old, held, "400000") == .value(.integer(1)))
      // The way from the old id lasts as long as the lock, however short the grace is.
      let pointer = runner.keys.lock(try runner.stored(bytes(old)))
      #expect(try runner.redis(bytes("PTTL"), pointer).integerValue ?? 0 > 390_000)
      #expect(try lock(runner, "UNLOCK", old, held) == .value(.integer(1)))
      #expect(try lock(runner, "LOCK", new).word == "answer")
    }
  }

  @Test func theFirstIDStillWorksAfterManyRegenerations() async throws {
    try await withSessions { _, runner in
      let first = text(try runner.create("1"))
      let token = try #require(try lock(runner, "LOCK", first, "TTL", "600000")["token"].text)
      var last = first
      for _ in 0..<12 { last = text(try runner.run("REGENERATE", last, "GRACE", "600000").id) }
      #expect(try lock(runner, "UNLOCK", first, token) == .value(.integer(1)))
      #expect(try runner.run("GET", first)["id"] == .text(last))
      #expect(try runner.run("DESTROY", first)["count"] == .integer(1))
      #expect(try runner.run("GET", last).word == "nil")
    }
  }

  /// Whoever has planted an id must not lock out the user who logged in with it.
  @Test func afterALoginTheOldIDTakesNoLock() async throws {
    try await withSessions { _, runner in
      let old = text(try runner.create("1"))
      let held = try #require(try lock(runner, "LOCK", old)["token"].text)
      let new = text(try runner.run("REGENERATE", old, "USER", "u").id)
      // Its holder may know no other id.
      #expect(try lock(runner, "UNLOCK", old, held) == .value(.integer(1)))
      #expect(try lock(runner, "LOCK", old).word == "NOSESSION")
      #expect(try lock(runner, "LOCK", new).word == "answer")
      #expect(try lock(runner, "LOCK", old).word == "NOSESSION")
    }
  }

  @Test func afterALoginTheOldIDTakesNoLockThoughNoneWasHeld() async throws {
    try await withSessions { _, runner in
      let old = text(try runner.create("1"))
      let new = text(try runner.run("REGENERATE", old, "USER", "u").id)
      // A later id within its grace does not open the way again.
      try runner.run("REGENERATE", new)
      #expect(try lock(runner, "LOCK", old).word == "NOSESSION")
    }
  }

  @Test func aLockThatLeadsToItselfIsAnError() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("1")
      let stored = try runner.stored(id)
      let way = bytes("moved:") + runner.keys.legacyLock(stored)
      _ = try runner.redis(bytes("SETEX"), runner.keys.lock(stored), bytes(60), way)
      #expect(try lock(runner, "LOCK", text(id)).word == "ERR")
    }
  }

  @Test func tamperedSuccessorIDDoesNotResolve() async throws {
    try await withSessions { _, runner in
      let old = try runner.create("1")
      try runner.run([bytes("REGENERATE"), old])
      let key = try runner.sessionKey(old)
      _ = try runner.redis(bytes("HSET"), key, bytes("sealed"), bytes("x"))
      #expect(try runner.run([bytes("GET"), old]).word == "nil")
      #expect(try runner.run([bytes("SET"), old, bytes("2")]).word == "NOSESSION")
      #expect(try runner.run([bytes("REGENERATE"), old]).word == "NOSESSION")
      #expect(try runner.run([bytes("DESTROY"), old])["count"] == .integer(0))
    }
  }

  @Test func unconfirmedRegenerationCreatesPendingRevocation() async throws {
    try await withSessions { _, runner in
      runner.isConfirming = false
      let old = try runner.create("1")
      let reply = try runner.run([bytes("REGENERATE"), old])
      #expect(reply["state"] == .text("pending"))
      let revocation = try #require(runner.last?.pendingRevocations.first)
      #expect(revocation.delayMilliseconds == 5000)
      #expect(
        revocation.handles == [IndexMember.handle(of: IndexMember.session(try runner.stored(old)))])
      let new = try reply.id
      // A login's old id is denied at once, whatever grace was asked for.
      let login = try runner.run(
        [bytes("REGENERATE"), new, bytes("USER"), bytes("u"), bytes("GRACE"), bytes("9000")])
      #expect(runner.last?.pendingRevocations.first?.delayMilliseconds == 0)
      #expect(try runner.run([bytes("DESTROY"), login.id])["state"] == .text("pending"))
      #expect(runner.last?.pendingRevocations.first?.handles == [login["handle"].text ?? ""])
    }
  }
  @Test func revokedSessionIsTreatedAsMissing() throws {
    var random = SeededGenerator(seed: 4)
    let id = SessionID(random: &random)
    let handle = IndexMember.handle(of: IndexMember.session(id.stored(as: .hashed)))
    let table = [
      ("GET", "nil"), ("TOUCH", "nil"), ("REGENERATE", "NOSESSION"), ("DESTROY", "answer"),
      ("SET", "NOSESSION"), ("BIND", "NOSESSION"),
    ]
    for (command, word) in table {
      let more = command == "SET" ? [bytes("x")] : command == "BIND" ? [bytes("NONE")] : []
      guard
        case .operation(let operation) = SessionOperation.parse(
          [bytes("SESSION." + command), id.text] + more, SessionContext(SessionConfiguration()),
          random: &random)
      else {
        Issue.record("refused")
        return
      }
      #expect(operation.sessionHandle == handle)
      #expect(operation.revokedReply.word == word)
      var dumped = "\(operation)"
      dump(operation, to: &dumped)
      #expect(!dumped.contains(text(id.text)) && !dumped.contains("sha"))
    }
  }
}
