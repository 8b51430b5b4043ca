// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The steps that commands take on a cluster, run against a single Redis.
@Suite(.needsRedis) struct ClusterModeTests {
  private static func node(_ id: String, _ flags: String, _ slots: String) -> String {
    "\(id) 127.0.0.1:1@2 \(flags) - 0 0 1 connected \(slots)\n"
  }

  private static let stable = node("a", "myself,master", "0-16383")

  /// Answers each `CLUSTER NODES` with the next text, and then repeats the last one.
  private static func answerNodes(_ texts: [String], on runner: Runner) {
    var rest = texts
    runner.rewrite = { (words: [[UInt8]]) -> [[UInt8]] in
      guard words[0] == bytes("CLUSTER") else { return words }
      let nodes: String = rest.count > 1 ? rest.removeFirst() : rest[0]
      return [bytes("ECHO"), bytes(nodes)]
    }
  }

  private static func store(_ value: String, at key: [UInt8], _ runner: Runner) throws {
    _ = try runner.redis(bytes("SETEX"), key, bytes("600"), bytes(value))
  }

  /// A host that reads the global epoch `old` until it insists on the current one.
  private static func outdatedHost(_ rig: Rig) throws -> Runner {
    let host = try rig.connect()
    let epoch = host.keys.globalEpoch
    let copy = bytes(rig.configuration.prefix + "outdated")
    try store("old", at: copy, host)
    var isOutdated = true
    host.rewrite = { (words: [[UInt8]]) -> [[UInt8]] in
      if words.count == 2, words[1] == epoch { isOutdated = false }
      guard isOutdated else { return words }
      return words.map { $0 == epoch ? copy : $0 }
    }
    return host
  }

  @Test func onlyNamesWithHashTagAreReserved() {
    let keys = SessionKeys(prefix: "", isCluster: true)
    let name = bytes("n")
    let own: [[UInt8]] = [
      keys.session(name), keys.lock(name), keys.index(ofUser: name), keys.epoch(ofUser: name),
      keys.attached(toUser: name), keys.aboutAttached(toUser: name), keys.evicting(ofUser: name),
      keys.once(name, beside: keys.active), keys.active, keys.globalEpoch, keys.crowded,
    ]
    for key in own { #expect(keys.isOwn(key), "\(text(key))") }
    for key in ["session:n", "lock:n", "user:n:sessions", "user:n:keys", "once:n"] {
      #expect(!keys.isOwn(bytes(key)), "\(key)")
      #expect(keys.stored(ofSession: bytes(key)) == nil, "\(key)")
      #expect(!keys.isSessionIndex(bytes(key)), "\(key)")
      #expect(SessionKeys(prefix: "").isOwn(bytes(key)), "\(key)")
    }
  }

  @Test func anAppsSessionKeysAreItsOwn() async throws {
    try await withSessions({ $0.isCluster = true }) { rig, runner in
      Self.answerNodes([Self.stable], on: runner)
      let key = rig.configuration.prefix + "session:flask"
      let lookalike = bytes(rig.configuration.prefix + "session:lookalike")
      try Self.store("raw", at: bytes(key), runner)
      for field in ["absolute", "idle", "seen"] {
        _ = try runner.redis(bytes("HSET"), lookalike, bytes(field), bytes("1"))
      }
      #expect(try runner.run("SWEEP", "REMOVE")["scanned"] == .integer(0))
      #expect(try runner.run("LOGOUTALL", "*")["state"] == .text("confirmed"))
      #expect(try runner.redis(bytes("HGET"), lookalike, bytes("idle")) == .text("1"))
      _ = try runner.redis(bytes("DEL"), lookalike)

      #expect(try runner.run("ATTACH", "u", key).word == "answer")
      let id = try runner.run("IMPORT", key).id
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("raw"))
    }
  }

  @Test func scriptsThatDeleteFirstDeclareAnAbsentKey() async throws {
    try await withSessions({ $0.isCluster = true }) { _, runner in
      var guarded: Set<String> = []
      runner.beforeCall = { (call: RedisCall) in
        guard case .script(let script, let keys, _) = call.body, let last = keys.last else {
          return
        }
        if text(last).hasSuffix(":absent") { guarded.insert(script.name) }
      }
      _ = try runner.create("a", "USER", "u")
      let first = try runner.create("b", "USER", "u", "LIMIT", "1", "EVICT")
      let second = try runner.run([bytes("REGENERATE"), first]).id
      try runner.run("REGENERATE", text(second), "ID", "an-id-that-the-app-chose")
      _ = try runner.create("c", "USER", "u")
      try runner.run("LOGOUTALL", "u")
      let expected: Set<String> = ["enrol", "claim", "copy", "claimid", "drop"]
      #expect(expected.subtracting(guarded).isEmpty, "\(guarded)")
    }
  }

  @Test func aPlacementNeedsEveryOwner() {
    let first = Self.node("a", "myself,master", "0-99") + Self.node("b", "master", "100-16383")
    let second = Self.node("b", "myself,master", "100-16383") + Self.node("c", "slave", "")
    #expect(SlotPlacement(nodes: first + second) != nil)
    #expect(SlotPlacement(nodes: first) == nil)
    #expect(SlotPlacement(nodes: "") == nil)
  }

  @Test(arguments: ["0-16383 [7->-b]", "1-16383"])
  func aLogoutDuringAReshardingStaysPending(slots: String) async throws {
    try await withSessions({ $0.isCluster = true }) { rig, runner in
      let id = try runner.create("a", "USER", "u")
      let nodes: [String] = [Self.stable, Self.node("a", "myself,master", slots)]
      Self.answerNodes(nodes, on: runner)
      #expect(try runner.run("LOGOUTALL", "*")["state"] == .text("pending"))
      let revocation = try #require(runner.last?.pendingRevocations.first)
      #expect(try rig.connect().run([bytes("GET"), id]).word == "nil")

      let retry = SessionOperation.retry(revocation, SessionContext(rig.configuration))
      Self.answerNodes(nodes, on: runner)
      #expect(try runner.run(retry).word == "ERR")
      Self.answerNodes([Self.stable], on: runner)
      #expect(try runner.run(retry)["state"] == .text("confirmed"))
    }
  }

  @Test func anOutdatedEpochRevokesNoNewerSession() async throws {
    try await withSessions({ $0.isCluster = true }) { rig, runner in
      try Self.store("new", at: runner.keys.globalEpoch, runner)
      let id = text(try rig.connect().create("a", "USER", "u"))
      #expect(try Self.outdatedHost(rig).run("GET", id)["data"] == .text("a"))
      #expect(try Self.outdatedHost(rig).run("LIST", "u").rows.count == 1)
      #expect(try Self.outdatedHost(rig).run("DESTROY", id)["count"] == .integer(1))
    }
  }

  /// The logout has changed the epoch, and its scan has yet to reach the session.
  @Test func anOutdatedEpochLetsNoSessionEscapeTheScan() async throws {
    try await withSessions({ $0.isCluster = true }) { rig, runner in
      try Self.store("old", at: runner.keys.globalEpoch, runner)
      let id = text(try rig.connect().create("a", "USER", "u"))
      try Self.store("new", at: runner.keys.globalEpoch, runner)
      #expect(try Self.outdatedHost(rig).run("REGENERATE", id).word == "NOSESSION")
    }
  }

  @Test(arguments: [-60, 60])
  func aSessionMovesBetweenNodesWithDifferentClocks(skewSeconds: Int) async throws {
    try await withSessions({ $0.isCluster = true }) { _, runner in
      let old = "session-on-the-skewed-node"
      let key = try runner.sessionKey(bytes(old))
      runner.clockSkewSeconds[key] = skewSeconds
      _ = try runner.create("a", "ID", old, "USER", "u", "IDLE", "1000")
      let new = text(try runner.run("REGENERATE", old, "GRACE", "30000").id)
      let found = try runner.run("GET", new, "NOTOUCH", "FULL")
      #expect(found["data"] == .text("a"))
      let ttl = try #require(found["ttl"].integerValue)
      #expect(ttl > 900_000 && ttl <= 1_060_000, "the expiry is off by at most the skew")
      #expect(try runner.run("GET", old)["id"] == .text(new), "the grace period is unaffected")
      #expect(try runner.run("SET", new, "b") == .value(.integer(2)))
      #expect(try runner.run("LIST", "u").rows.count == 1)
      #expect(try runner.run("LOGOUTALL", "u")["count"] == .integer(1))
      #expect(try runner.run("GET", new).word == "nil")
    }
  }
}
