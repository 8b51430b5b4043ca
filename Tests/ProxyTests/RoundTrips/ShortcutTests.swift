// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import TestSupport
import Testing

/// Each way of saving a round trip would lose a write or revive a logout if it went further.
@Suite(.needsRedis) struct ShortcutTests {
  private static let id = "the-visitors-session"

  /// Each command with the data of the sessions `A` and `N` afterward. `A` belongs to `U`.
  private static let commands: [(line: String, old: String?, new: String?)] = [
    ("SET A b", "b", nil), ("SET A b TOKEN T UNLOCK", "b", nil), ("DESTROY A", nil, nil),
    ("KILL U H", nil, nil), ("LOGOUTALL U", nil, nil), ("CREATE n ID N USER U LOGIN", "a", "n"),
    ("REGENERATE A ID N GRACE 0", nil, "a"), ("REGENERATE A ID N USER V LOGIN DATA n", nil, "n"),
    ("CREATE n ID N USER U LOGIN LIMIT 1 EVICT", nil, "n"),
  ]

  /// A master fails after each round trip in turn, and all of them right after the reply.
  @Test(arguments: SteppedHost.Mode.allCases, commands.indices)
  func anAcknowledgedCommandSurvivesFailovers(mode: SteppedHost.Mode, index: Int) async throws {
    try await SteppedHost.with(mode) { host in
      for shard in host.shards.indices {
        var steps = 0
        while try Self.survives(Self.commands[index], on: host, failing: shard, after: steps) {
          steps += 1
        }
        #expect(steps >= 2)
      }
    }
  }

  /// Returns false if the reply came before the first failover.
  private static func survives(
    _ command: (line: String, old: String?, new: String?), on host: SteppedHost, failing shard: Int,
    after steps: Int
  ) throws -> Bool {
    let name = "shard-\(shard)-fails-after-\(steps)"
    let (old, new) = ("\(name)-old", "\(name)-new")
    var words = ["A": old, "N": new, "U": "\(name)-u", "V": "\(name)-v"]
    words["H"] = host.call("SESSION.CREATE a ID \(old) USER \(name)-u").reply.elements?.last?.text
    try #require(host.data(of: old) == "a")
    if command.line.hasSuffix("UNLOCK") { words["T"] = try host.lock(old) }
    host.settle()
    let client = host.rig.connect()
    let line = command.line.split(separator: " ").map { words[String($0)] ?? String($0) }
    host.rig.push(client, "SESSION." + line.joined(separator: " "))
    for _ in 0..<steps where client.received.isEmpty { host.step() }
    let isInterrupted = client.received.isEmpty
    if isInterrupted { host.failOver([shard]) }
    let reply = FakeClient.text(host.reply(to: client).reply)
    // A pending revocation is not yet safe, and the daemon repeats it.
    if reply.contains("pending") { host.pass(milliseconds: 3000) }
    host.failOver()
    // The daemon's memory would hide a revocation that Redis has lost.
    #expect(!reply.hasPrefix("-") && host.rig.denied.isEmpty, "\(name): \(reply)")
    #expect([host.data(of: old), host.data(of: new)] == [command.old, command.new], "\(name)")
    if command.new != nil, let user = words[command.line.contains(" V ") ? "V" : "U"] {
      let rows = host.call("SESSION.LIST \(user)").reply.elements?.last?.elements
      #expect(rows?.count == (command.old == nil ? 1 : 2), "\(name): the device list")
    }
    if words["T"] != nil { _ = try host.lock(old) }
    return isInterrupted
  }

  enum Interference: CaseIterable { case none, save, logout, slowGrant, failover }

  @Test(arguments: SteppedHost.Mode.allCases, Interference.allCases)
  func aGrantOmitsAnOutdatedRead(mode: SteppedHost.Mode, between: Interference) async throws {
    try await SteppedHost.with(mode) { host in
      host.call("SESSION.CREATE a ID \(Self.id) USER ann")
      // No replica has this write, so the next master reuses its version.
      if between == .failover {
        _ = try host.redis.command(["HSET", "session:{\(Self.id)}", "data", "x", "version", "2"])
      }
      let client = host.rig.connect()
      host.isLockTablePaused = true
      host.rig.push(client, "SESSION.LOCK \(Self.id) GET")
      host.settle()
      switch between {
      case .none: break
      case .save: host.call("SESSION.SET \(Self.id) b")
      case .logout: host.call("SESSION.DESTROY \(Self.id)")
      case .slowGrant:
        host.call("SESSION.LOGOUTALL ann")
        host.pass(milliseconds: 300)
      case .failover:
        host.failOver()
        #expect(host.call("SESSION.SET \(Self.id) b").reply == .integer(2))
      }
      host.isLockTablePaused = false
      let grant = try #require(host.reply(to: client).reply.elements)
      #expect(
        grant.dropFirst(2).map { $0.elements?.first?.text } == (between == .none ? ["a"] : []))
    }
  }

  @Test func refusedLocksDoNotPileUpReads() async throws {
    try await SteppedHost.with(.sentinel) { host in
      host.call("SESSION.CREATE a ID \(Self.id)")
      _ = try host.lock(Self.id)
      func commandCount(refusals: Int) throws -> Int {
        host.settle()
        _ = try host.redis.command(["CONFIG", "RESETSTAT"])
        let client = host.rig.connect()
        for _ in 0..<refusals {
          host.rig.push(client, "SESSION.LOCK \(Self.id) GET")
          let (reply, roundTrips) = host.reply(to: client)
          #expect(FakeClient.text(reply).hasPrefix("-LOCKBUSY") && roundTrips == 0)
        }
        host.settle()
        let stats = try #require(try host.redis.command(["INFO", "stats"]).text)
        let match = try #require(stats.firstMatch(of: /total_commands_processed:(\d+)/))
        return try #require(Int(match.1))
      }
      #expect(try commandCount(refusals: 50) <= commandCount(refusals: 1))
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases)
  func aRouteThatOnlyReadsTakesOneRoundTrip(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      host.call("SESSION.CREATE a ID \(Self.id)")
      let read = "SESSION.GET \(Self.id) TURN /page"
      for _ in 0..<5 {
        let token = try #require(host.call(read).reply.elements?[6].text)
        host.call("SESSION.UNLOCK \(Self.id) \(token)")
        host.settle()
      }
      // The record of the last turn would otherwise remain for two seconds.
      #expect(try host.redis.command(["DEL", "lock:session:{\(Self.id)}:turn"]) == .integer(1))
      let (reply, roundTrips) = host.call(read)
      host.settle()
      #expect(reply.elements?.first?.text == "a" && roundTrips == 1)
      #expect(try host.redis.command(["KEYS", "lock:*"]).elements == [])
    }
  }

  @Test func aReadIsValidatedBeforeTheLockAndSkippedWithWait() async throws {
    try await SteppedHost.with(.sentinel) { host in
      host.call("SESSION.CREATE a ID \(Self.id) BIND 10.0.0.1")
      let error = FakeClient.text(host.call("SESSION.LOCK \(Self.id) GET TTL 5").reply)
      #expect(error.hasPrefix("-ERR") && error.contains("GET and its options come last"))
      for options in ["WAIT 5 GET IP 10.0.0.1", "GET IP 10.0.0.2"] {
        let grant = try #require(host.call("SESSION.LOCK \(Self.id) \(options)").reply.elements)
        #expect(grant.count == 2)
        host.call("SESSION.UNLOCK \(Self.id) \(grant[0].text ?? "")")
      }
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases)
  func aSaveUnlocksOnlyIfItSucceeds(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      host.call("SESSION.CREATE a ID \(Self.id)")
      let token = try host.lock(Self.id)
      func outcome(_ command: String) -> String {
        String(FakeClient.text(host.call("SESSION.\(command)").reply).prefix { $0 != " " })
      }
      #expect(outcome("SET \(Self.id) b VERSION 7 TOKEN \(token) UNLOCK") == "-CONFLICT")
      #expect(outcome("SET \(Self.id) b TOKEN other:1 UNLOCK") == "-LOCKLOST")
      #expect(outcome("LOCK \(Self.id)") == "-LOCKBUSY")
      let save = "SET \(Self.id) b VERSION 1 TOKEN \(token) UNLOCK"
      #expect(outcome(save) == ":2")
      #expect(outcome("SET \(Self.id) c TOKEN \(try host.lock(Self.id))") == ":3")
      #expect(outcome(save) == ":2", "a client's retry after a lost reply")
      #expect(outcome("SET \(Self.id) d TOKEN \(token) UNLOCK") == "-LOCKLOST")
      #expect(outcome("LOCK \(Self.id)") == "-LOCKBUSY" && host.data(of: Self.id) == "c")
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases)
  func anAsynchronousSaveStillReleasesItsLockDurably(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      host.call("SESSION.CREATE a ID \(Self.id)")
      let (token, client) = (try host.lock(Self.id), host.rig.connect())
      host.rig.push(client, "HOLDFAST.DURABILITY ASYNC")
      #expect(host.reply(to: client).reply.text == "ASYNC")
      host.rig.push(client, "SESSION.SET \(Self.id) b TOKEN \(token) UNLOCK")
      #expect(host.reply(to: client).reply == .integer(2))
      host.failOver()
      _ = try host.lock(Self.id)
    }
  }

  /// An evicted index hides the user's attached keys, so the logout must not be confirmed.
  @Test(arguments: SteppedHost.Mode.allCases, ["a", "b", "c"])
  func aLogoutWithoutWaitNoticesAnEvictedIndex(mode: SteppedHost.Mode, user: String) async throws {
    try await SteppedHost.with(mode) { host in
      host.call("SESSION.CREATE a ID \(Self.id) USER \(user)")
      host.settle()
      try #require(try host.redis.command(["DEL", "user:{\(user)}:sessions"]) == .integer(1))
      var stats: [UInt8] = []
      stats.writeBulk("evicted_keys:1\r\n")
      let server = host.shard(of: user).server
      server.fault = { [stats, usual = server.fault] line, connection in
        line == "INFO stats" ? .bytes(stats, isLast: false) : usual?(line, connection)
      }
      let reply = FakeClient.text(host.call("SESSION.LOGOUTALL \(user) NOWAIT").reply)
      #expect(reply.contains("pending"), "\(reply)")
    }
  }

  /// The spared session gets its new epoch in an optional call.
  @Test(arguments: SteppedHost.Mode.allCases)
  func aConfirmationCoversOptionalWrites(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      for user in 0..<9 {
        let spared = "\(Self.id)-\(user)"
        host.call("SESSION.CREATE a ID \(spared) USER \(user)")
        let epoch = { try host.redis.command(["HGET", "session:{\(spared)}", "epoch"]) }
        host.call("SESSION.LOGOUTALL \(user) EXCEPT \(spared)")
        let settled = try epoch()
        let isOnUsersShard = host.areOnOneShard(spared, "\(user)")
        host.failOver()
        #expect(try !isOnUsersShard || epoch() == settled)
        #expect(host.data(of: spared) == "a")
      }
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases)
  func aReleaseWithoutWaitIsRepeatedAfterAFailover(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      let token = try host.lock(Self.id)
      let stored = { try host.redis.command(["GET", "lock:session:{\(Self.id)}"]).text }
      #expect(host.call("SESSION.UNLOCK \(Self.id) \(token) NOWAIT").reply == .integer(1))
      host.failOver()
      #expect(try stored() == token)
      host.pass(milliseconds: 1000)
      host.failOver()
      #expect(try stored() == "freed:\(token)")
    }
  }
}
