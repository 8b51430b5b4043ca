// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// Runs every session command with each auxiliary key evicted in turn. No command may fail, no
/// revoked session may return, and a revocation that replies `confirmed` must have taken effect.
@Suite("Eviction of auxiliary keys", .faultTest)
struct EvictionTests {
  /// Key patterns. `session:*` selects the tombstones.
  private static let victims = [
    "sessions:epoch", "sessions:layout", "sessions:active", "user:*:epoch", "user:*:sessions",
    "user:*:keys", "user:*:about", "once:*", "stats:*", "lock:*", "session:*",
  ]

  @Test(arguments: victims)
  func revokedSessionsStayRevoked(victim: String) async throws {
    try await withFixed { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      var revoked = try await Self.revokeInEveryWay(rig)
      let (ann, bob) = (try await rig.create("USER ann"), try await rig.create("USER bob"))
      let (visitor, last) = (try await rig.create(), try await rig.create("USER cy"))
      try await rig.attach("framework:ann", to: "ann")
      try await rig.attach("framework:cy", to: "cy")
      try await rig.direct("SETEX imported 600 data")
      try await rig.ask("SESSION.LOGIN ann FAIL")
      try await Self.evict(victim, rig)

      // Workers cache the global epoch for 200 ms, so keep reading beyond that.
      let deadline = ContinuousClock.now + .milliseconds(300)
      var returned: Set<String> = []
      repeat {
        for id in revoked where try await rig.isLive(id) { returned.insert(id) }
      } while ContinuousClock.now < deadline
      for id in revoked {
        for command in ["SET \(id) x", "REGENERATE \(id)", "BIND \(id) NONE", "TOUCH \(id)"] {
          let reply = try await rig.ask("SESSION.\(command)")
          if reply != .null, reply.errorWord != "NOSESSION" { returned.insert(id) }
        }
      }
      #expect(returned.isEmpty)

      let lock = try await rig.ask("SESSION.LOCK \(visitor.id)")
      let token = try #require(lock.elements?.first?.text)
      for command in [
        "GET \(visitor.id) FULL", "SET \(visitor.id) x", "TOUCH \(visitor.id)",
        "EXTEND \(visitor.id) \(token) 60000", "UNLOCK \(visitor.id) \(token)",
        "BIND \(visitor.id) NONE", "REGENERATE \(visitor.id) USER dee LOGIN", "IMPORT imported",
        "CREATE x USER dee LIMIT 1 EVICT", "ATTACH dee framework:ann", "LIST ann", "LOGIN ann OK",
        "STATS ACTIVE", "STATS DURATION", "STATS USER ann", "SWEEP", "SWEEP REKEY PLAIN",
        "SWEEP UPGRADE",
      ] {
        #expect(try await rig.ask("SESSION.\(command)").errorWord == nil, "\(command)")
      }

      let killed = try await rig.revoke("SESSION.KILL bob \(bob.handle)")
      if killed != "pending" { revoked.append(bob.id) }
      for (user, name, id) in [("ann", "ann", ann.id), ("*", "cy", last.id)] {
        let state = try await rig.revoke("SESSION.LOGOUTALL \(user)")
        let isLeft = try await rig.exists("framework:\(name)")
        #expect(state == "pending" || state == "confirmed" && !isLeft, "LOGOUTALL \(user)")
        revoked.append(id)
        for id in revoked { #expect(try await !rig.isLive(id)) }
      }
    }
  }

  private static func revokeInEveryWay(_ rig: RevocationRig) async throws -> [String] {
    var ids = [try await rig.create().id, try await rig.create("USER ann").id]
    #expect(try await rig.revoke("SESSION.LOGOUTALL *") == "confirmed")
    for command in ["DESTROY ID", "KILL ann HANDLE", "LOGOUTALL ann", "REGENERATE ID GRACE 0"] {
      let session = try await rig.create("USER ann")
      let line = command.replacing("ID", with: session.id).replacing("HANDLE", with: session.handle)
      #expect(try await rig.ask("SESSION.\(line)").elements?.contains(.text("confirmed")) == true)
      ids.append(session.id)
    }
    return ids
  }

  /// Makes Redis really evict the matching keys: only they keep a TTL under `volatile-random`.
  private static func evict(_ pattern: String, _ rig: RevocationRig) async throws {
    let script = """
      local victims, count = {}, 0
      for _, key in ipairs(redis.call('KEYS', ARGV[1])) do
        victims[key] = ARGV[1] ~= 'session:*' or redis.call('HEXISTS', key, 'gone') == 1
      end
      for _, key in ipairs(redis.call('KEYS', '*')) do
        if victims[key] then count = count + 1 else redis.call('PERSIST', key) end
      end
      return count
      """
    let count = try await rig.redis.command(["EVAL", script, "0", pattern]).integerValue ?? 0
    try #require(count > 0)
    try await rig.direct("CONFIG SET maxmemory-policy volatile-random")
    try await rig.direct("CONFIG SET maxmemory 1")
    try await eventually("the keys are evicted") {
      try await rig.direct("INFO keyspace").text?.contains("expires=0,") == true
    }
    try await rig.direct("CONFIG SET maxmemory 0")
  }
}
