// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// `SESSION.REGENERATE … ID`.
@Suite(.needsRedis) struct GivenIDTests {
  private static let new = "an-id-from-the-framework"

  private struct Killed: Error {}

  /// Runs `body` once for each step of a command, with a new id each time. `body` passes `event`
  /// what should happen before that step.
  private static func atEachStep(
    of runner: Runner,
    _ body: (_ id: String, _ event: (@escaping () throws -> Void) -> Void) throws -> Void
  ) throws {
    for step in 1... {
      var isReached = false
      try body("\(new)-\(step)") { event in
        runner.beforeCall = { _ in
          guard runner.calls.count == step else { return }
          (runner.beforeCall, isReached) = (nil, true)
          try event()
        }
      }
      runner.beforeCall = nil
      guard isReached else { return #expect(step > 3) }
    }
  }

  @Test(arguments: [false, true]) func movesTheSessionAndItsLock(isReplaying: Bool) async throws {
    try await withSessions(replaying: isReplaying) { _, runner in
      let old = try runner.create("a", "USER", "u")
      let lock = runner.keys.lock(try runner.stored(old))
      _ = try runner.redis(bytes("SETEX"), lock, bytes(600), bytes("ab:1"))
      let reply = try runner.run("REGENERATE", text(old), "ID", Self.new, "GRACE", "0")
      #expect(reply["id"] == .text(Self.new) && reply["won"] == .integer(1))
      #expect(try runner.run("GET", text(old)).word == "nil")
      #expect(try runner.run("SET", Self.new, "b", "TOKEN", "ab:1") == .value(.integer(2)))
      #expect(try runner.run("LIST", "u").rows.map { $0["handle"] } == [reply["handle"]])
    }
  }

  @Test(arguments: ["live", "destroyed", "regenerated", "same"])
  func leavesATakenIDUnchanged(state: String) async throws {
    try await withSessions { _, runner in
      try runner.run("CREATE", "theirs", "ID", Self.new, "USER", "u")
      if state == "destroyed" { try runner.run("DESTROY", Self.new) }
      if state == "regenerated" { try runner.run("REGENERATE", Self.new) }
      let old = state == "same" ? Self.new : text(try runner.create("mine", "USER", "u"))
      let key = try runner.sessionKey(bytes(Self.new))
      // Redis changes the order of the fields while it rehashes them.
      func fields() throws -> [[UInt8]: [UInt8]] {
        let all = try #require(try runner.redis(bytes("HGETALL"), key).elements).compactMap(\.bulk)
        let pairs = stride(from: 0, to: all.count, by: 2).map { (all[$0], all[$0 + 1]) }
        return Dictionary(uniqueKeysWithValues: pairs)
      }
      let before = try fields()
      let listed = try runner.run("LIST", "u").rows.count
      // Without a master, the command cannot tell whose session the new id is before its cleanup.
      for losesMaster in [false, true] {
        runner.beforeCall = { runner.hasNoMaster = losesMaster && $0.script?.name == "claimid" }
        let reply = try runner.run("REGENERATE", old, "ID", Self.new)
        #expect(reply.word == (losesMaster ? "NOMASTER" : "IDTAKEN"))
        if losesMaster { try runner.run(try #require(runner.last?.remainder)) }
        #expect(try fields() == before)
        #expect(try runner.run("GET", old, "NOTOUCH").word == "answer")
        #expect(try runner.run("LIST", "u").rows.count == listed)
      }
    }
  }

  @Test func aRefusedLoginLeavesTheIDFree() async throws {
    try await withSessions { _, runner in
      _ = try runner.create("a", "USER", "u")
      let old = text(try runner.create("v"))
      let reply = try runner.run(
        "REGENERATE", old, "ID", Self.new, "USER", "u", "LIMIT", "1", "REJECT")
      #expect(reply.word == "SESSIONLIMIT")
      #expect(try runner.run("GET", old).word == "answer")
      #expect(try runner.run("CREATE", "x", "ID", Self.new).word == "answer")
    }
  }

  @Test func appliesToTheSuccessorWithinTheGracePeriod() async throws {
    try await withSessions({ $0.graceMilliseconds = 600_000 }) { _, runner in
      let old = text(try runner.create("a"))
      let successor = text(try runner.run("REGENERATE", old).id)
      for _ in 0..<2 {
        let reply = try runner.run("REGENERATE", old, "ID", Self.new, "GRACE", "0")
        #expect(reply["id"] == .text(Self.new))
      }
      #expect(try runner.run("GET", successor).word == "nil")
      #expect(try runner.run("GET", Self.new)["data"] == .text("a"))
    }
  }

  /// The client repeats the command on another host while the first run is stalled or dead.
  @Test(arguments: [false, true], ["0", "600000"])
  func aRepeatSucceedsAndIsNotUndone(isKilled: Bool, grace: String) async throws {
    try await withSessions { rig, runner in
      let other = try rig.connect()
      try Self.atEachStep(of: runner) { id, event in
        let user = "user-of-" + id
        let old = text(try grace == "0" ? other.create("a") : other.create("a", "USER", user))
        let command = ["REGENERATE", old, "ID", id, "USER", user, "LOGIN", "GRACE", grace]
          .map { bytes($0) }
        var expected = "a"
        event {
          if !isKilled {
            try other.run("SET", old, "b")
            #expect(try other.run(command)["id"] == .text(id))
            try other.run("SET", id, "c")
            expected = "c"
          }
          if isKilled { throw Killed() }
        }
        do { #expect(try runner.run(command).id == bytes(id)) } catch is Killed {}
        let reply = try other.run(command)
        #expect(reply["id"] == .text(id) && reply["won"] == .integer(1))
        #expect(try other.run("GET", id)["data"] == .text(expected))
        #expect(try other.run("LIST", user).rows.map { $0["handle"] } == [reply["handle"]])
        #expect(try other.run("STATS", "USER", user)["logins_ok_today"] == .integer(1))
      }
    }
  }

  @Test func aDifferentCommandIsNotARepeat() async throws {
    try await withSessions { _, runner in
      let old = text(try runner.create("a"))
      try runner.run("REGENERATE", old, "ID", Self.new, "GRACE", "0")
      for options in [["USER", "u"], ["DATA", "b"], ["CLEAR"]] {
        let command = (["REGENERATE", old, "ID", Self.new] + options).map { bytes($0) }
        #expect(try runner.run(command).word == "NOSESSION")
      }
    }
  }

  @Test(arguments: [false, true])
  func aPendingRevocationOfTheOldIDAllowsOnlyARepeat(isRepeat: Bool) async throws {
    try await withSessions { _, runner in
      let command = ["REGENERATE", text(try runner.create("a")), "ID", Self.new, "GRACE", "0"]
      if isRepeat { try runner.run(command.map { bytes($0) }) }
      let parsed = SessionOperation.parse(
        (["SESSION.REGENERATE"] + command.dropFirst()).map { bytes($0) },
        SessionContext(runner.configuration), random: &runner.random)
      guard case .operation(var operation) = parsed else { throw LabError.failed("refused") }
      #expect(operation.markRevoked() == nil)
      #expect(try runner.run(operation).word == (isRepeat ? "answer" : "NOSESSION"))
    }
  }

  @Test func neverUndoesALogout() async throws {
    try await withSessions { rig, runner in
      let other = try rig.connect()
      try Self.atEachStep(of: runner) { id, event in
        let old = text(try other.create("a", "USER", "u"))
        var isLoggedOut = false
        event { isLoggedOut = try other.run("LOGOUTALL", "u").word == "answer" }
        try runner.run("REGENERATE", old, "ID", id)
        guard isLoggedOut else { return }
        #expect(try other.run("REGENERATE", old, "ID", id).word == "NOSESSION")
        for id in [old, id] { #expect(try other.run("GET", id).word == "nil") }
      }
    }
  }

  @Test func keepsAConcurrentWrite() async throws {
    try await withSessions({ $0.graceMilliseconds = 600_000 }) { rig, runner in
      let other = try rig.connect()
      try Self.atEachStep(of: runner) { id, event in
        let old = text(try other.create("a", "USER", "u"))
        var expected = "a"
        event {
          try other.run("SET", old, "b")
          expected = "b"
        }
        #expect(try runner.run("REGENERATE", old, "ID", id)["id"] == .text(id))
        #expect(try other.run("GET", id)["data"] == .text(expected))
      }
    }
  }

  @Test func cleansUpTheCopyOfAnAnonymousSession() async throws {
    try await withSessions { _, runner in
      let old = text(try runner.create("a"))
      runner.beforeCall = { runner.hasNoMaster = $0.script?.name == "commit" }
      try runner.run("REGENERATE", old, "ID", Self.new)
      try runner.run(try #require(runner.last?.remainder))
      #expect(try runner.run("GET", Self.new).word == "nil")
      #expect(try runner.run("GET", old)["data"] == .text("a"))
    }
  }

  @Test(arguments: [["DESTROY"], ["REGENERATE", "GRACE", "0"]])
  func aRepeatRemovesTheCopyOfARevokedSession(revocation: [String]) async throws {
    try await withSessions { _, runner in
      let old = text(try runner.create("a", "USER", "u"))
      runner.beforeCall = { if $0.script?.name == "commit" { throw Killed() } }
      #expect(throws: Killed.self) { try runner.run("REGENERATE", old, "ID", Self.new) }
      runner.beforeCall = nil
      try runner.run(([revocation[0], old] + revocation.dropFirst()).map { bytes($0) })
      #expect(try runner.run("REGENERATE", old, "ID", Self.new).word == "NOSESSION")
      #expect(try runner.run("GET", Self.new).word == "nil")
      #expect(try !Self.isIndexed(for: "u", runner))
    }
  }

  @Test func aRepeatAfterTheGracePeriodKeepsTheSession() async throws {
    try await withSessions({ $0.graceMilliseconds = 600_000 }) { _, runner in
      let old = try runner.create("a")
      try runner.run("REGENERATE", text(old))
      try runner.run("REGENERATE", text(old), "ID", Self.new)
      _ = try runner.redis(bytes("HSET"), runner.sessionKey(old), bytes("until"), bytes(1))
      #expect(try runner.run("REGENERATE", text(old), "ID", Self.new).word == "NOSESSION")
      #expect(try runner.run("GET", Self.new)["data"] == .text("a"))
    }
  }

  @Test(arguments: ["CREATE", "REGENERATE"], ["u", "other"])
  func aTakenIDStaysOnlyInItsOwnersIndex(command: String, owner: String) async throws {
    try await withSessions { _, runner in
      try runner.run("CREATE", "theirs", "ID", Self.new, "USER", owner)
      let first = command == "CREATE" ? "mine" : text(try runner.create("mine"))
      #expect(try runner.run(command, first, "ID", Self.new, "USER", "u").word == "IDTAKEN")
      #expect(try Self.isIndexed(for: owner, runner))
      #expect(try Self.isIndexed(for: "u", runner) == (owner == "u"))
    }
  }

  private static func isIndexed(for user: String, _ runner: Runner) throws -> Bool {
    let member = IndexMember.session(try runner.stored(bytes(new)))
    return try runner.redis(bytes("ZSCORE"), runner.keys.index(ofUser: bytes(user)), member)
      != .null
  }
}
