// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// A command has several steps. Before each of them in turn another host's command comes in, the
/// daemon ends, or the master is lost with its last writes.
@Suite(.needsRedis) struct StepTests {
  private struct Ended: Error {}

  /// Runs a story once for each step of its command, until the command has no such step. The story
  /// is given the step and two hosts, and tells whether the command has come to that step.
  private func atEachStep(
    _ story: @escaping @Sendable (_ step: Int, _ own: Runner, _ other: Runner) throws -> Bool
  ) async throws {
    for step in 1...40 {
      let isLast = Held(false)
      try await withSessions { rig, runner in
        isLast.value = try !story(step, runner, rig.connect())
      }
      guard !isLast.value else { return #expect(step > 2) }
    }
    Issue.record("a command without an end")
  }

  /// Runs a command with `between` before a step. Nil: it has no such step.
  private static func run(
    _ runner: Runner, _ words: [String], before step: Int, _ between: @escaping () throws -> Void
  ) throws -> SessionReply? {
    var hasCome = false
    runner.beforeCall = { _ in
      guard runner.calls.count == step else { return }
      hasCome = true
      try between()
    }
    defer { runner.beforeCall = nil }
    let reply = try runner.run(words.map { bytes($0) })
    return hasCome ? reply : nil
  }

  private static func lives(_ runner: Runner, _ id: String) throws -> Bool {
    try runner.run("GET", id).word == "answer"
  }

  // MARK: Another host's command

  @Test(arguments: [[], ["USER", "u", "LIMIT", "1", "REJECT"], ["USER", "v", "LOGIN"]])
  func aWriteDuringARegenerationIsKeptOrRefused(options: [String]) async throws {
    try await atEachStep { step, own, other in
      let id = text(try own.create("old", "USER", "u"))
      var isWritten = false
      let reply = try Self.run(own, ["REGENERATE", id] + options, before: step) {
        isWritten = try other.run("SET", id, "new").word == "answer"
      }
      guard let reply else { return false }
      #expect(try other.run("GET", text(reply.id))["data"] == .text(isWritten ? "new" : "old"))
      #expect(try ["u", "v"].flatMap { try other.run("LIST", $0).rows }.count == 1)
      #expect(try other.run("STATS", "ACTIVE")["active"] == .integer(1))
      return true
    }
  }

  @Test(arguments: ["DESTROY", "LOGOUTALL"], [[], ["USER", "u"]])
  func aNewIDUndoesNoLogout(logout: String, options: [String]) async throws {
    try await atEachStep { step, own, other in
      let id = text(try own.create("a", "USER", "u"))
      let reply = try Self.run(own, ["REGENERATE", id, "GRACE", "60000"] + options, before: step) {
        try other.run(logout, logout == "DESTROY" ? id : "u")
      }
      guard let reply else { return false }
      #expect(try !Self.lives(other, id))
      #expect(try reply.word == "NOSESSION" || !Self.lives(other, text(reply.id)))
      #expect(try other.run("LIST", "u").rows.isEmpty)
      return true
    }
  }

  @Test func aLockTakenDuringARegenerationMovesWithIt() async throws {
    try await atEachStep { step, own, other in
      let id = try own.create("a")
      var isTaken = false
      let reply = try Self.run(own, ["REGENERATE", text(id)], before: step) {
        let words = [
          other.keys.lock(try other.stored(id)), bytes("ab:1"), bytes("NX"), bytes("EX"),
        ]
        isTaken = try other.client.command([bytes("SET")] + words + [bytes(60)]) != .null
      }
      guard let reply else { return false }
      let lock = try other.redis(bytes("GET"), other.keys.lock(other.stored(reply.id)))
      #expect(lock == (isTaken ? .text("ab:1") : .null))
      return true
    }
  }

  @Test(arguments: ["GET", "SET", "REGENERATE", "LOGOUTALL", "LIST"])
  func aSparedSessionLivesAtEveryMoment(command: String) async throws {
    try await atEachStep { step, own, other in
      var id = text(try own.create("a", "USER", "u"))
      let ended = text(try own.create("b", "USER", "u"))
      let logout = ["LOGOUTALL", "u", "EXCEPT", id]
      let reply = try Self.run(own, logout, before: step) {
        let words = ["SET": ["SET", id, "c"], "LOGOUTALL": logout, "LIST": ["LIST", "u"]]
        let reply = try other.run((words[command] ?? [command, id]).map { bytes($0) })
        #expect(reply.word == "answer" && (command != "LIST" || !reply.rows.isEmpty))
        if command == "REGENERATE" { id = text(try reply.id) }
      }
      guard reply != nil else { return false }
      #expect(try Self.lives(other, id) && !Self.lives(other, ended))
      #expect(try other.run("LIST", "u").rows.count == 1)
      return true
    }
  }

  @Test(arguments: [["GET", "FULL"], ["SET", "b"], ["TOUCH", "ABSOLUTE", "99"]])
  func aLogoutThatSparesASessionFailsNoneOfItsCommands(words: [String]) async throws {
    try await atEachStep { step, own, other in
      let id = text(try other.create("a", "USER", "u"))
      let reply = try Self.run(own, [words[0], id] + words.dropFirst(), before: step) {
        try other.run("LOGOUTALL", "u", "EXCEPT", id)
      }
      #expect(reply?.word ?? "answer" == "answer")
      return reply != nil
    }
  }

  @Test func aSparedSessionDoesNotOutliveAnotherLogout() async throws {
    try await atEachStep { step, own, other in
      let id = try own.create("a", "USER", "u")
      // Only the epoch can end it.
      _ = try own.redis(bytes("DEL"), own.keys.index(ofUser: bytes("u")))
      let reply = try Self.run(own, ["LOGOUTALL", "u", "EXCEPT", text(id)], before: step) {
        try other.run("LOGOUTALL", "u")
      }
      #expect(try reply == nil || !Self.lives(other, text(id)))
      return reply != nil
    }
  }

  @Test func aLoginDuringALogoutIsEndedOrListed() async throws {
    try await atEachStep { step, own, other in
      _ = try own.create("a", "USER", "u")
      var id = ""
      let reply = try Self.run(own, ["LOGOUTALL", "u"], before: step) {
        id = text(try other.create("b", "USER", "u"))
      }
      guard reply != nil else { return false }
      #expect(try Self.lives(other, id) == (step > 1))
      #expect(try other.run("LIST", "u").rows.count == (step > 1 ? 1 : 0))
      return true
    }
  }

  @Test(arguments: ["EVICT", "REJECT"], [false, true])
  func ofTwoLoginsALimitOfOneLeavesOne(policy: String, isRegenerating: Bool) async throws {
    try await atEachStep { step, own, other in
      let options = ["USER", "u", "LIMIT", "1", policy]
      let first = isRegenerating ? ["REGENERATE", text(try own.create("a"))] : ["CREATE", "a"]
      var second: SessionReply?
      let reply = try Self.run(own, first + options, before: step) {
        second = try other.run((["CREATE", "b"] + options).map { bytes($0) })
      }
      guard let reply, let second else { return false }
      let made = [reply, second].filter { $0.word == "answer" }
      #expect(made.count == (policy == "EVICT" ? 2 : 1))
      #expect(try made.count { try Self.lives(other, text($0.id)) } == 1)
      #expect(try other.run("LIST", "u").rows.count == 1)
      return true
    }
  }

  /// Both have seen each other, as after a second look.
  @Test func twoLoginsNeverEndEachOther() async throws {
    try await atEachStep { step, own, other in
      let first = try other.create("a", "USER", "u")
      let words = ["CREATE", "b", "USER", "u", "LIMIT", "1", "EVICT"]
      var isClaimed = false
      let reply = try Self.run(own, words, before: step) {
        let index = other.keys.index(ofUser: bytes("u"))
        let members = try other.redis(bytes("ZRANGE"), index, bytes(0), bytes(-1)).elements ?? []
        let member = IndexMember.session(try other.stored(first))
        guard let rival = members.compactMap(\.bulk).first(where: { $0 != member }) else { return }
        let names = [index, other.keys.evicting(ofUser: bytes("u"))]
        let answer = try other.send(RedisCall(UserScript.claim, names, [member, rival]))
        isClaimed = ScriptAnswer(answer)?.word == .ok
      }
      #expect(try reply == nil || Self.lives(other, text(first)) == isClaimed)
      return reply != nil
    }
  }

  @Test(arguments: ["EVICT", "REJECT"])
  func aSessionThatGetsAnotherIDCountsForALimit(policy: String) async throws {
    try await atEachStep { step, own, other in
      let id = text(try own.create("a", "USER", "u"))
      let reply = try Self.run(
        own, ["CREATE", "b", "USER", "u", "LIMIT", "1", policy], before: step
      ) {
        try other.run("REGENERATE", id)
      }
      #expect(try other.run("LIST", "u").rows.count == 1)
      return reply != nil
    }
  }

  @Test func loginThatFailsWithoutMasterDoesNotCountTowardLimit() async throws {
    try await atEachStep { step, own, other in
      let login = ["REGENERATE", text(try own.create("a")), "USER", "u", "LIMIT", "1", "REJECT"]
      guard let reply = try Self.run(own, login, before: step, { own.hasNoMaster = true }) else {
        return false
      }
      if let remainder = own.last?.remainder { try other.run(remainder) }
      #expect(try other.run("LIST", "u").rows.count == (reply.word == "NOMASTER" ? 0 : 1))
      return true
    }
  }

  @Test func sessionSparedUnderOldAndNewIDSurvivesConcurrentLogouts() async throws {
    try await atEachStep { step, own, other in
      var id = text(try own.create("a", "USER", "u"))
      let reply = try Self.run(own, ["LOGOUTALL", "u", "EXCEPT", id], before: step) {
        id = text(try other.run("REGENERATE", id).id)
        // The other logout is cut short before it changes the epoch.
        other.beforeCall = { if $0.script?.name == "logoutall" { throw Ended() } }
        _ = try? other.run("LOGOUTALL", "u", "EXCEPT", id)
      }
      #expect(try Self.lives(other, id))
      return reply != nil
    }
  }

  /// Earlier versions, and reads without a script, know only the field `epoch`.
  @Test func retriedLogoutKeepsSparedSessionEpoch() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("a", "USER", "u")
      runner.isConfirming = false
      try runner.run("LOGOUTALL", "u", "EXCEPT", text(id))
      let revocation = try #require(runner.last?.pendingRevocations.first)
      try runner.run(.retry(revocation, SessionContext(runner.configuration)))
      let own = try runner.redis(bytes("HGET"), runner.sessionKey(id), bytes("epoch"))
      #expect(try own == runner.redis(bytes("GET"), runner.keys.epoch(ofUser: bytes("u"))))
    }
  }

  @Test func ofTwoImportsOneWins() async throws {
    try await atEachStep { step, own, other in
      let key = own.configuration.prefix + "framework"
      _ = try own.redis(bytes("SETEX"), bytes(key), bytes(60), bytes("a"))
      var second: SessionReply?
      let reply = try Self.run(own, ["IMPORT", key, "USER", "u"], before: step) {
        second = try other.run("IMPORT", key, "USER", "u")
      }
      guard let reply, let second else { return false }
      #expect([reply.word, second.word].sorted() == ["NOKEY", "answer"])
      #expect(try other.run("LIST", "u").rows.count == 1)
      return true
    }
  }

  @Test func continuousWritesDoNotStarveRegeneration() async throws {
    try await withSessions { rig, runner in
      let id = try runner.create("0")
      let new = Held<[UInt8]?>(nil)
      let counts = try await rig.parallel(5) { index, runner in
        var count = 0
        guard index > 0 else {
          try runner.eventually("writes") {
            try runner.run([bytes("GET"), id])["version"] != .integer(1)
          }
          new.value = try runner.run("REGENERATE", text(id), "GRACE", "60000")["id"].bulk ?? []
          return 0
        }
        while new.value == nil {
          count += 1
          #expect(try runner.run("SET", text(id), "\(index) \(count)").word == "answer")
        }
        return count
      }
      let version = try runner.run([bytes("GET"), new.value ?? []])["version"]
      #expect(version == .integer(Int64(counts.reduce(1, +))))
    }
  }

  // MARK: The daemon ends

  @Test(arguments: [[], ["USER", "v", "LIMIT", "1", "EVICT"]])
  func interruptedRegenerationLosesNoReachableSession(options: [String]) async throws {
    try await atEachStep { step, own, other in
      let id = text(try own.create("a", "USER", "u"))
      do {
        _ = try Self.run(own, ["REGENERATE", id] + options, before: step) { throw Ended() }
        return false
      } catch is Ended {
        let hasCommitted = own.calls.dropLast().contains { $0.script?.name == "commit" }
        #expect(try Self.lives(other, id) == (options.isEmpty || !hasCommitted))
        try other.run("LOGOUTALL", "u")
        #expect(try !Self.lives(other, id))
        return true
      }
    }
  }

  /// Whoever is told that nothing was executed relies on it.
  @Test(arguments: [
    "DESTROY ID", "LOGOUTALL u", "LOGOUTALL *", "KILL u HANDLE", "REGENERATE ID USER v LOGIN",
    "CREATE x USER u LIMIT 1 EVICT",
  ])
  func neverReturnsNoMasterAfterRevokingSession(line: String) async throws {
    try await atEachStep { step, own, other in
      let made = try own.run("CREATE", "a", "USER", "u")
      let names = ["ID": text(try made.id), "HANDLE": made["handle"].text ?? ""]
      let words = line.split(separator: " ").map { names[String($0)] ?? String($0) }
      guard let reply = try Self.run(own, words, before: step, { own.hasNoMaster = true }) else {
        return false
      }
      let lives = try Self.lives(other, text(made.id))
      #expect(lives || reply.word != "NOMASTER")
      if words[0] == "REGENERATE", !lives {
        #expect(reply["state"] == .text("pending") && own.last?.pendingRevocations.count == 1)
        if let remainder = own.last?.remainder { try other.run(remainder) }
        #expect(try other.run("LIST", "v").rows.map { $0["handle"] } == [reply["handle"]])
      }
      return true
    }
  }

  // MARK: The master is lost

  /// The next master lacks the last `lost` steps.
  private static func run(
    _ runner: Runner, _ words: [String], losing lost: Int, before step: Int
  ) throws -> SessionReply? {
    var states: [[[[UInt8]]]] = []
    runner.beforeCall = { _ in
      guard runner.calls.count <= step else { return }
      states.append(
        try runner.allKeys().map { key in
          [bytes("RESTORE"), key, bytes(600_000), try runner.redis(bytes("DUMP"), key).bulk ?? []]
        })
      guard runner.calls.count == step else { return }
      for key in try runner.allKeys() { _ = try runner.redis(bytes("DEL"), key) }
      for restore in states[max(0, step - 1 - lost)] { _ = try runner.client.command(restore) }
      runner.hasMasterChanged = true
    }
    defer { runner.beforeCall = nil }
    let reply = try runner.run(words.map { bytes($0) })
    return states.count == step ? reply : nil
  }

  @Test(arguments: [0, 1, 2, 40], ["CREATE a", "REGENERATE ID LOGIN", "IMPORT KEY"])
  func loginCompletesAcrossFailoverAtAnyStep(lost: Int, line: String) async throws {
    for policy in [["1", "EVICT"], ["2", "REJECT"]] {
      try await atEachStep { step, own, other in
        let former = try own.run("CREATE", "b", "USER", "u")
        let names = [
          "ID": text(try own.create("a")), "KEY": own.configuration.prefix + "framework",
        ]
        _ = try own.redis(bytes("SETEX"), bytes(names["KEY"] ?? ""), bytes(60), bytes("a"))
        let words = line.split(separator: " ").map { names[String($0)] ?? String($0) }
        guard
          let reply = try Self.run(
            own, words + ["USER", "u", "LIMIT"] + policy, losing: lost, before: step)
        else { return false }
        let isEvicting = policy[1] == "EVICT"
        #expect(try other.run("GET", text(reply.id))["data"] == .text("a"))
        #expect(reply["evicted"] == .array(isEvicting ? [former["handle"]] : []))
        #expect(try Self.lives(other, text(former.id)) != isEvicting)
        #expect(try other.run("LIST", "u").rows.count == (isEvicting ? 1 : 2))
        guard words[0] == "REGENERATE" else { return true }
        #expect(try !Self.lives(other, words[1]))
        #expect(try other.run("STATS", "USER", "u")["logins_ok_today"] == .integer(1))
        return true
      }
    }
  }

  @Test(arguments: [0, 1, 2, 40], ["LOGOUTALL u EXCEPT KEPT", "KILL u HANDLE", "DESTROY ID"])
  func logoutCompletesAcrossFailoverAtAnyStep(lost: Int, line: String) async throws {
    try await atEachStep { step, own, other in
      let (ended, kept) = (
        try own.run("CREATE", "a", "USER", "u"), try own.create("b", "USER", "u")
      )
      let key = own.configuration.prefix + "framework"
      _ = try own.redis(bytes("SETEX"), bytes(key), bytes(60), bytes("a"))
      try own.run("ATTACH", "u", key)
      let names = [
        "ID": text(try ended.id), "HANDLE": ended["handle"].text ?? "", "KEPT": text(kept),
      ]
      let words = line.split(separator: " ").map { names[String($0)] ?? String($0) }
      guard let reply = try Self.run(own, words, losing: lost, before: step) else { return false }
      let isAll = words[0] == "LOGOUTALL"
      #expect(reply["count"] == .integer(isAll ? 2 : 1))
      #expect(try !Self.lives(other, text(ended.id)) && Self.lives(other, text(kept)))
      #expect(try other.redis(bytes("EXISTS"), bytes(key)) == .integer(isAll ? 0 : 1))
      return true
    }
  }
}
