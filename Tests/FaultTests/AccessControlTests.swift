// SPDX-License-Identifier: Apache-2.0
import Foundation
import RESP
import RedisLab
import TestSupport
import Testing

/// The user that `config/redis.conf.example` proposes: enough for all that Holdfast does, too
/// little to forge a sentinel.
@Suite("The proposed ACL user", .faultTest)
struct AccessControlTests {
  private static let hello = "__sentinel__:hello"
  private static let forged =
    "10.6.6.6,26379,\(String(repeating: "f", count: 40)),99,mymaster,10.6.6.6,6379,99"

  /// The example's own line.
  private static func userLine(password: String) throws -> String {
    let example = try Project.text("config/redis.conf.example")
    let line = example.split(separator: "\n").first { $0.hasPrefix("#user holdfast ") }
    return try #require(line).dropFirst().replacingOccurrences(
      of: ">CHANGE-ME", with: ">\(password)")
  }

  private static func withUser(
    _ body: @Sendable (Topology, Daemon) async throws -> Void
  ) async throws {
    let line = try userLine(password: "acl-secret")
    try await Topology.with(TopologyOptions.recommended { _ in }) { lab in
      // The example says to remove the selector for Redis 6.2.
      let isOld = try await lab.initialMaster.info("server")["redis_version"]?.first == "6"
      let rules = line.prefix { !isOld || $0 != "(" }.split(separator: " ").map { String($0) }
      for node in lab.nodes {
        #expect(try await node.query(["ACL", "SETUSER"] + Array(rules.dropFirst())) == .okay)
      }
      try await withDirectory { folder in
        let file = try folder.write("password", "acl-secret\n")
        let daemon = try await Daemon.start(
          for: lab, arguments: setting("redis.username=holdfast", "redis.passwordFile=\(file)"))
        try await withDaemon(daemon) { try await body(lab, $0) }
      }
    }
  }

  @Test("is enough: commands, sessions, locks, barriers, subscriptions, and a planned failover")
  func isEnough() async throws {
    try await Self.withUser { lab, daemon in
      let old = lab.initialMaster
      try await Self.useEverything(daemon)
      try await lab.commandFailoverWhenAllowed()
      try await daemon.waitUntilServing(insteadOf: old)
      try await lab.waitUntilAgreed()
      try await Self.useEverything(daemon)
      let codes = try await Self.findings(daemon)
      #expect(!codes.contains("acl-too-narrow") && !codes.contains("sentinel-channel-open"))
      #expect(!daemon.log.contains("NOPERM") && !daemon.log.contains("no permissions"))
    }
  }

  private static func useEverything(_ daemon: Daemon) async throws {
    let client = try await daemon.connect()
    func expect(_ words: String..., is expected: RESPValue) async throws {
      let reply = try await client.command(words)
      #expect(reply == expected, "\(words)")
    }
    try await expect("SET", "k", "1", "EX", "60", is: .simple("OK"))
    try await expect("INCR", "k", is: .integer(2))
    try await expect("SELECT", "3", is: .simple("OK"))
    try await expect("GET", "k", is: .null)
    try await expect("EVAL", "return redis.call('SET', KEYS[1], 'x')", "1", "e", is: .simple("OK"))
    let digest = try await client.command("SCRIPT", "LOAD", "return 7").text ?? ""
    try await expect("EVALSHA", digest, "0", is: .integer(7))
    try await expect("MULTI", is: .simple("OK"))
    try await expect("SET", "m", "1", is: .simple("QUEUED"))
    try await expect("EXEC", is: .array([.simple("OK")]))
    try await expect("KEYS", "m", is: .array([.bulk(Array("m".utf8))]))
    #expect(try await client.command("WAIT", "1", "5000").integerValue ?? 0 >= 1)
    try await expect("SELECT", "0", is: .simple("OK"))
    _ = try await client.command("HOLDFAST.DURABILITY", "REPLICATED", "REPLICAS", "1")
    try await expect("SET", "d", "1", is: .simple("OK"))
    _ = try await client.command("HOLDFAST.DURABILITY", "ASYNC")
    try await expect("BLPOP", "nothing", "0.01", is: .null)

    let created = try await client.command("SESSION.CREATE", "data", "USER", "u")
    let id = try #require(created.elements?.first?.text)
    #expect(try await client.command("SESSION.GET", id).elements?.first?.text == "data")
    let lock = try await client.command("SESSION.LOCK", id)
    let token = try #require(lock.elements?.first?.text, "\(lock)")
    #expect(try await client.command("SESSION.SET", id, "more", "TOKEN", token).errorWord == nil)
    #expect(try await client.command("SESSION.UNLOCK", id, token).errorWord == nil)
    #expect(try await client.command("SESSION.LIST", "u").errorWord == nil)
    #expect(try await client.command("SESSION.LOGIN", "u", "OK").errorWord == nil)
    #expect(try await client.command("SESSION.STATS", "USER", "u").errorWord == nil)
    #expect(try await client.command("SESSION.SWEEP", "DRYRUN").errorWord == nil)
    let ended = try await client.command("SESSION.LOGOUTALL", "u")
    #expect(ended.elements?.last?.text == "confirmed", "\(ended)")

    let subscriber = try await daemon.connect()
    for channel in ["__holdfast__:gap", "__keyspace@0__:k", "news"] {
      let reply = try await subscriber.command("SUBSCRIBE", channel)
      #expect(reply.errorWord == nil, "\(reply)")
    }
  }

  /// Pieces of the name are the one thing that Holdfast cannot see.
  @Test("prevents scripts from publishing on Sentinel's channel or flushing databases")
  func isNarrow() async throws {
    try await Self.withUser { lab, daemon in
      let client = try await daemon.connect()
      for body in [
        "return redis.call('PUBLISH', '__sentinel__' .. ':hello', ARGV[1])",
        "return redis.call('FLUSHALL')", "return redis.call('FLUSHDB')",
        "return redis.call('SWAPDB', 0, 1)", "return redis.call('SLOWLOG', 'RESET')",
      ] {
        let reply = try await client.command("EVAL", body, "0", Self.forged)
        guard case .error(let text) = reply else {
          Issue.record("\(body): \(reply)")
          continue
        }
        #expect(!text.hasPrefix("DENIED"), "Redis' own: \(text)")
      }
      try await Self.expectUnmoved(lab, daemon)
    }
  }

  @Test("A script that names Sentinel's channel is refused regardless of the daemon's ACL user")
  func forgery() async throws {
    try await withLab { lab, daemon in
      let client = try await daemon.connect()
      let publish = "return redis.call('PUBLISH',ARGV[1],ARGV[2])"
      let digest = try await client.command("SCRIPT", "LOAD", publish).text ?? ""
      for words in [
        ["EVAL", publish, "0", Self.hello, Self.forged],
        ["EVALSHA", digest, "0", Self.hello, Self.forged],
        ["EVAL", "return redis.call('PUBLISH','\(Self.hello)',ARGV[1])", "0", Self.forged],
        ["SCRIPT", "LOAD", "return redis.call('PUBLISH','\(Self.hello)',ARGV[1])"],
        ["PUBLISH", Self.hello, Self.forged],
      ] {
        let reply = try await client.command(words)
        guard case .error(let text) = reply else {
          Issue.record("\(words): \(reply)")
          continue
        }
        #expect(text.hasPrefix("DENIED") && text.contains("reserved for Sentinel"))
      }
      #expect(try await client.command("MULTI") == .simple("OK"))
      let queued = try await client.command("EVAL", publish, "0", Self.hello, Self.forged)
      #expect(queued.errorWord == "DENIED")
      #expect(try await client.command("EXEC").errorWord == "EXECABORT")
      try await Self.expectUnmoved(lab, daemon)
      // Redis 6.2 cannot be asked.
      let dryRun = try await lab.initialMaster.query(["ACL", "DRYRUN", "default", "PING"])
      let isFound = try await Self.findings(daemon).contains("sentinel-channel-open")
      #expect(isFound == (dryRun.text == "OK"))
    }
  }

  /// All still name the first master, a moment later too: a forged word is followed at once.
  private static func expectUnmoved(_ lab: Topology, _ daemon: Daemon) async throws {
    let first = lab.initialMaster
    for sentinel in lab.sentinels {
      let address = try await sentinel.query(["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"])
      #expect(address.elements?.last?.text == "\(first.port)")
    }
    #expect(try await daemon.info()["holdfast_master"] == "\(first.endpoint)")
  }

  private static func findings(_ daemon: Daemon) async throws -> Set<String> {
    let client = try await daemon.connect()
    let reply = try await client.command(["HOLDFAST.DOCTOR"], timeoutMilliseconds: 20_000)
    return Set(
      (reply.elements ?? []).compactMap { finding in
        // A map is a flat array in RESP2.
        let fields = finding.elements ?? []
        let place = fields.firstIndex { $0.text == "code" }
        return place.flatMap { fields[$0 + 1].text }
      })
  }
}
