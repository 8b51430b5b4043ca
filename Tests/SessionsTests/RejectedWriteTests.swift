// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Runs the session commands on a Redis that starts to reject writes before each step in turn.
@Suite(.needsRedis) struct RejectedWriteTests {
  private static let reads = [
    "GET A", "GET A FULL", "GET A NOTOUCH", "GET OLD", "SET A a", "SET A a VERSION 1", "LIST U",
    "STATS USER U", "STATS ACTIVE", "STATS DURATION", "STATS LOGINS 2026-01-01 2026-01-02",
    "STATS FAILURES 2026-01-01", "SWEEP DRYRUN", "GET A SLIDE 1", "SET A a VERSION 9 MERGE a",
  ]
  /// Writes that logged-in users need, which must pass at `maxmemory`.
  private static let essential = [
    "TOUCH A", "TOUCH A IDLE 7200", "TOUCH A ABSOLUTE 90000", "REGENERATE A", "DESTROY A",
    "KILL U HANDLE", "LOGOUTALL U", "LOGOUTALL U EXCEPT A", "LOCK A", "LOCK unknown-session-id",
    "REGENERATE A ID a-given-session-id",
  ]
  private static let writes = [
    "CREATE x", "CREATE x USER U", "CREATE x USER U ID a-given-session-id", "SET A x",
    "BIND A ::1", "TOUCH A META x", "LOGIN U OK", "ATTACH U RAW", "IMPORT RAW",
    "SET A x VERSION 9 MERGE a", "CREATE x USER U LOGIN", "IMPORT RAW USER U DATA x IFNOTREVOKED",
  ]

  @Test(arguments: ["OOM", "NOREPLICAS", "READONLY"])
  func readsWorkAndWritesReportTheRejection(code: String) async throws {
    try await Topology.withSingle { lab in
      let node = lab.initialMaster
      let rig = Rig(node: node, configuration: SessionConfiguration(), isReplaying: false)
      let (on, off) =
        switch code {
        case "OOM": ("CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0")
        case "NOREPLICAS":
          ("CONFIG SET min-replicas-to-write 1", "CONFIG SET min-replicas-to-write 0")
        default: ("REPLICAOF 127.0.0.1 \(node.serverPort)", "REPLICAOF NO ONE")
        }
      let passing = Self.reads + (code == "OOM" ? Self.essential : [])
      for line in Self.reads + Self.essential + Self.writes {
        for step in 1...(passing.contains(line) ? 40 : 1) {
          let runner = try rig.connect()
          _ = try runner.client.command(off.split(separator: " ").map { String($0) })
          let words = try Self.populate(runner, for: line)
          var count = 0
          runner.beforeCall = { call in
            count += 1
            if count == step {
              _ = try runner.client.command(on.split(separator: " ").map { String($0) })
            }
            // The daemon would wait for this rejection to end, even for an optional call.
            guard code != "OOM", passing.contains(line) else { return }
            for case .error(let text) in try runner.execute(call) where text.contains(code) {
              Issue.record("\(line), step \(step): \(text)")
            }
          }
          let reply = try line.hasPrefix("LOCK") ? Self.lock(runner, words) : runner.run(words)
          #expect(reply.word == (passing.contains(line) ? "answer" : code), "\(line), step \(step)")
          if count <= step { break }
        }
      }
    }
  }

  /// Creates a session that is due to slide and has just been regenerated from `OLD`.
  private static func populate(_ runner: Runner, for line: String) throws -> [[UInt8]] {
    _ = try runner.redis(bytes("FLUSHDB"))
    try runner.warmUp()
    let old = text(try runner.create("a", "USER", "U"))
    let made = try runner.run("REGENERATE", old, "GRACE", "600000")
    let key = try runner.sessionKey(made.id)
    _ = try runner.redis(bytes("HINCRBY"), key, bytes("seen"), bytes(-3_600_000))
    _ = try runner.redis(bytes("PEXPIRE"), key, bytes(3_600_000))
    _ = try runner.redis(bytes("SETEX"), bytes("RAW"), bytes(600), bytes("raw"))
    let names = ["A": text(try made.id), "OLD": old, "HANDLE": made["handle"].text ?? ""]
    return line.split(separator: " ").map { bytes(names[String($0)] ?? String($0)) }
  }

  private static func lock(_ runner: Runner, _ words: [[UInt8]]) throws -> SessionReply {
    var table = LockTable(LockConfiguration(), sessions: runner.configuration)
    table.masterVerified(true, nowMilliseconds: 0, random: &runner.random)
    table.execute(
      [bytes("SESSION.LOCK"), words[1]], of: LockClient(connection: 1, position: 0, process: 1),
      nowMilliseconds: 0, random: &runner.random)
    while let action = table.takeActions().first {
      if case .answer(_, _, let reply) = action { return reply }
      guard case .call(let ticket, let call) = action else { break }
      try runner.beforeCall?(call)
      table.answered(ticket, try runner.send(call), nowMilliseconds: 0, random: &runner.random)
    }
    throw LabError.failed("no answer")
  }
}
