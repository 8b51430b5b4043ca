// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The options `DATA` and `IFNOTREVOKED` of `SESSION.IMPORT`.
@Suite(.needsRedis) struct ImportTests {
  private static func frameworkKey(_ runner: Runner) throws -> String {
    let key = runner.configuration.prefix + "framework"
    _ = try runner.redis(bytes("SETEX"), bytes(key), bytes(100_000), bytes("raw"))
    return key
  }

  private static func adopt(_ runner: Runner, as user: String = "u") throws -> SessionReply {
    let key = try frameworkKey(runner)
    let reply = try runner.run("IMPORT", key, "USER", user, "IFNOTREVOKED")
    #expect(try runner.redis(bytes("EXISTS"), bytes(key)) == .integer(0))
    return reply
  }

  private static func marker(_ user: String, _ runner: Runner) -> [UInt8] {
    runner.keys.logoutMarker(ofUser: user == "*" ? [] : bytes(user))
  }

  @Test func dataReplacesTheValueOfAnExistingKey() async throws {
    let secret = try #require(EncryptionKeys.Key(hexadecimal: String(repeating: "1", count: 64)))
    try await withSessions({
      $0.encryptionKeys = EncryptionKeys([secret])
      $0.dataBytesMax = 2
    }) { _, runner in
      let key = try Self.frameworkKey(runner)
      #expect(try runner.run("IMPORT", key, "DATA", "{ }").word == "TOOBIG")
      let id = try runner.run("IMPORT", key, "DATA", "{}").id
      let session = try runner.run("GET", text(id))
      #expect(session["data"] == .text("{}") && session["ttl"].integerValue ?? 0 > 90_000_000)
      let stored = try runner.redis(bytes("HGET"), runner.sessionKey(id), bytes("data"))
      #expect(stored.bulk?.starts(with: EncryptionKeys.mark) == true)
      #expect(try runner.run("IMPORT", key, "DATA", "{}").word == "NOKEY")
      #expect(try runner.run("IMPORT", key, "DATA", "{}", "ID", text(id)).word == "IDTAKEN")
    }
  }

  @Test(arguments: ["u", "*"])
  func aLogoutRefusesImportsFor30Days(user: String) async throws {
    try await withSessions { _, runner in
      try runner.run("LOGOUTALL", user)
      let ttl = try runner.redis(bytes("TTL"), Self.marker(user, runner)).integerValue ?? 0
      #expect((29 * 86_400...30 * 86_400).contains(ttl))
      #expect(try Self.adopt(runner).word == "NOKEY")
      #expect(try runner.run("LIST", "u").rows.isEmpty)
      let expected = user == "*" ? "NOKEY" : "answer"
      #expect(try Self.adopt(runner, as: "v").word == expected)
      #expect(try runner.run("IMPORT", Self.frameworkKey(runner), "IFNOTREVOKED").word == expected)
      #expect(try runner.run("IMPORT", Self.frameworkKey(runner), "USER", "u").word == "answer")
      _ = try runner.redis(bytes("DEL"), Self.marker(user, runner))
      #expect(try Self.adopt(runner).word == "answer")
    }
  }

  @Test(arguments: ["u", "*"]) func aConcurrentLogoutAlwaysWins(user: String) async throws {
    for step in 1... {
      var isReached = false
      var configuration = SessionConfiguration()
      configuration.prefix = SharedRedis.prefix()
      let rig = Rig(
        node: try await SharedRedis.node(), configuration: configuration, isReplaying: false)
      let (runner, other) = (try rig.connect(), try rig.connect())
      try runner.warmUp()
      runner.beforeCall = { _ in
        guard runner.calls.count == step else { return }
        isReached = true
        try other.run("LOGOUTALL", user)
      }
      let reply = try Self.adopt(runner)
      guard isReached else { return #expect(step > 4) }
      if reply.word != "NOKEY" { #expect(try other.run("GET", text(reply.id)).word == "nil") }
    }
  }

  @Test(arguments: ["u", "*"], [false, true])
  func aPendingLogoutSurvivesAFailover(user: String, hasSession: Bool) async throws {
    try await withSessions { rig, runner in
      if hasSession { _ = try runner.create("a", "USER", "u") }
      let epoch = user == "*" ? runner.keys.globalEpoch : runner.keys.epoch(ofUser: bytes(user))
      let before = try runner.redis(bytes("GET"), epoch).bulk
      runner.isConfirming = false
      try runner.run("LOGOUTALL", user)
      runner.isConfirming = true
      let revocation = try #require(runner.last?.pendingRevocations.first)
      var pending = PendingEpochs()
      pending.add(try #require(revocation.epoch))
      let context = SessionContext(runner.configuration, pendingEpochs: pending)

      // The new master has none of the logout.
      _ = try runner.redis(bytes("DEL"), epoch, Self.marker(user, runner))
      for key in try runner.allKeys() where text(key).hasSuffix(":done") {
        _ = try runner.redis(bytes("DEL"), key)
      }
      if let before { _ = try runner.redis(bytes("SETEX"), epoch, bytes(600), before) }
      let command = ["SESSION.IMPORT", try Self.frameworkKey(runner), "USER", "u", "IFNOTREVOKED"]
      let parsed = SessionOperation.parse(
        command.map { bytes($0) }, context, random: &runner.random)
      guard case .operation(let operation) = parsed else { throw LabError.failed("refused") }
      #expect(try runner.run(operation).word == "NOKEY")

      // Another host knows nothing of the logout until the retry, which revokes its import.
      let other = try rig.connect()
      let imported = text(try Self.adopt(other).id)
      try runner.run(.retry(revocation, context))
      #expect(try other.run("GET", imported).word == "nil")
      #expect(try Self.adopt(other).word == "NOKEY")
      let login = text(try other.create("b", "USER", "u"))
      try runner.run(.retry(revocation, context))
      #expect(try other.run("GET", login).word == "answer")
    }
  }

  @Test(arguments: ["u", "*"]) func theMarkerIsWrittenAtMaxmemory(user: String) async throws {
    try await Topology.withSingle { lab in
      let runner = try Rig(
        node: lab.initialMaster, configuration: SessionConfiguration(), isReplaying: false
      ).connect()
      _ = try runner.client.command(["CONFIG", "SET", "maxmemory", "1"])
      runner.isConfirming = false
      try runner.run("LOGOUTALL", user)
      let revocation = try #require(runner.last?.pendingRevocations.first)
      #expect(try runner.redis(bytes("DEL"), Self.marker(user, runner)) == .integer(1))
      try runner.run(.retry(revocation, SessionContext(runner.configuration)))
      #expect(try runner.redis(bytes("EXISTS"), Self.marker(user, runner)) == .integer(1))
    }
  }

  @Test(arguments: [[], ["DATA", "x"]]) func requiresAString(options: [String]) async throws {
    try await withSessions { _, runner in
      let key = runner.configuration.prefix + "list"
      _ = try runner.client.command(["RPUSH", key, "a"])
      let reply = try runner.run((["IMPORT", key] + options).map { bytes($0) })
      #expect(reply.word == "WRONGTYPE")
      #expect(try runner.client.command(["DEL", key]) == .integer(1))
    }
  }
}
