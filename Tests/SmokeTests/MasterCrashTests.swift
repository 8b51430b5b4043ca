// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// Real servers and two daemons with the recommended setup. Nothing here depends on how long the
/// failover takes, or on whether a daemon or the servers start it.
@Suite("Sessions, locks and logouts survive a master's crash", .realTime)
struct MasterCrashTests {
  private static let arguments = ["--set", "failover.waitMilliseconds=90000"]

  @Test func stateSurvivesWithSentinel() async throws {
    try await Topology.with(.recommended()) { lab in
      await withTwoApps(start: { try await .start(for: lab, arguments: Self.arguments) }) {
        try await crash(lab.currentMaster(), storing: { _ in true }, holder: $0, rival: $1)
      }
    }
  }

  @Test func stateSurvivesOnACluster() async throws {
    try await RedisCluster.with(.recommended()) { lab in
      await withTwoApps(start: { try await .start(for: lab, arguments: Self.arguments) }) {
        let shard = try #require(try await lab.shards().first)
        try await crash(shard.master, storing: shard.owns, holder: $0, rival: $1)
      }
    }
  }

  private func crash(
    _ master: Node, storing ownsSlot: (HashSlot) -> Bool, holder: App, rival: App
  ) async throws {
    let ids = (0..<100).map { "smoke-test-session-\($0)" }.filter {
      ownsSlot(HashSlot(key: $0.utf8))
    }
    let (id, revoked) = (try #require(ids.first), try #require(ids.last))
    #expect(try await holder.fields("SESSION.CREATE before ID \(id)").first?.text == id)
    #expect(try await holder.fields("SESSION.CREATE x ID \(revoked)").first?.text == revoked)
    #expect(try await holder.fields("SESSION.DESTROY \(revoked)").first == .integer(1))
    let lock = try await holder.lock(id)
    #expect(try await rival.lockError(id) == "LOCKBUSY")

    await master.kill()

    #expect(try await rival.fields("SESSION.GET \(id)").first?.text == "before")
    #expect(try await rival.ask("SESSION.GET \(revoked)") == .null)
    #expect(try await rival.lockError(id) == "LOCKBUSY")
    let version = try await holder.ask("SESSION.SET \(id) after TOKEN \(lock.token)")
    #expect(version.integerValue != nil, "\(version)")
    #expect(try await holder.ask("SESSION.UNLOCK \(id) \(lock.token)") == .integer(1))

    #expect(try await rival.lock(id).fencing > lock.fencing)
    #expect(try await holder.errorCode("SESSION.SET \(id) late TOKEN \(lock.token)") == "LOCKLOST")
    #expect(try await rival.fields("SESSION.GET \(id)").first?.text == "after")
  }

  /// Each app has its own daemon, so only Redis can tell one about the other's lock.
  private func withTwoApps(
    start: () async throws -> Daemon, _ body: (App, App) async throws -> Void
  ) async {
    var daemons: [Daemon] = []
    do {
      for _ in 0..<2 { daemons.append(try await start()) }
      try await body(App(client: daemons[0].connect()), App(client: daemons[1].connect()))
    } catch {
      Issue.record(error, "\(daemons.map { $0.log.suffix(4000) }.joined(separator: "\n"))")
    }
    for daemon in daemons { await daemon.stop() }
  }
}

/// An app's connection to its daemon. A command is a line of space-separated arguments.
private struct App {
  let client: LabClient

  func ask(_ line: String) async throws -> RESPValue {
    try await client.command(
      line.split(separator: " ").map(String.init), timeoutMilliseconds: 120_000)
  }

  func fields(_ line: String) async throws -> [RESPValue] {
    let reply = try await ask(line)
    return try #require(reply.elements, "\(line): \(reply)")
  }

  func errorCode(_ line: String) async throws -> String {
    let reply = try await ask(line)
    guard case .error(let text) = reply else { return "no error: \(reply)" }
    return String(text.prefix { $0 != " " })
  }

  /// Without `WAIT`, a lock request fails with `NOMASTER` until a failover has ended.
  func lockError(_ id: String) async throws -> String {
    try await eventually("a master for locks") { () -> String? in
      let code = try await errorCode("SESSION.LOCK \(id)")
      return code == "NOMASTER" ? nil : code
    }
  }

  func lock(_ id: String) async throws -> (token: String, fencing: Int64) {
    let grant = try await fields("SESSION.LOCK \(id) TTL 600000 WAIT 30000")
    return (try #require(grant.first?.text), try #require(grant.last?.integerValue))
  }
}
