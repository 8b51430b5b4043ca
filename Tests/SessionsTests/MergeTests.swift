// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// `SESSION.SET … MERGE`.
@Suite(.needsRedis) struct MergeTests {
  /// Returns a session at version 2, so that a write with `VERSION 1` conflicts.
  private static func session(_ data: String, _ runner: Runner) throws -> String {
    let id = text(try runner.create("{ }", "USER", "u"))
    try runner.run("SET", id, data)
    return id
  }

  private static func merge(
    _ runner: Runner, _ id: String, _ data: String, base: String = "{}", _ options: String...
  ) throws -> SessionReply {
    try runner.run((["SET", id, data, "VERSION", "1", "MERGE", base] + options).map { bytes($0) })
  }

  @Test(arguments: [false, true]) func appliesOnlyTheDifference(isReplaying: Bool) async throws {
    try await withSessions(replaying: isReplaying) { _, runner in
      let id = try Self.session(#"{"z" : [ 1 ],"kept":2,"changed":1,"removed":1}"#, runner)
      try runner.run("BIND", id, "10.0.0.1")
      let reply = try Self.merge(
        runner, id, #"{"added":1,"changed":3,"kept":1}"#,
        base: #"{"kept":1,"changed":1,"removed":1}"#)
      #expect(reply == .value(.integer(3)))
      let data = try runner.run("GET", id, "IP", "10.0.0.1")["data"]
      #expect(data == .text(#"{"z" : [ 1 ],"kept":2,"changed":3,"added":1}"#))
    }
  }

  @Test func costsNoExtraCallWithoutAConflict() async throws {
    try await withSessions { _, runner in
      let id = text(try runner.create("not JSON"))
      try runner.run("GET", id)
      #expect(try Self.merge(runner, id, "x", base: "y") == .value(.integer(2)))
      #expect(runner.scripts == ["write"])
    }
  }

  @Test(arguments: [false, true], [10, 3000, 40_000])
  func worksWithCompressionAndEncryption(isEncrypted: Bool, size: Int) async throws {
    let key = try #require(EncryptionKeys.Key(hexadecimal: String(repeating: "1", count: 64)))
    try await withSessions({ $0.encryptionKeys = EncryptionKeys(isEncrypted ? [key] : []) }) {
      _, runner in
      let member = "\"a\":\"\(String(repeating: "x", count: size))\""
      let id = try Self.session("{\(member)}", runner)
      #expect(try Self.merge(runner, id, #"{"b":1}"#) == .value(.integer(3)))
      #expect(try runner.run("GET", id)["data"] == .text("{\(member),\"b\":1}"))
      let stored = try runner.redis(bytes("HGET"), runner.sessionKey(bytes(id)), bytes("data"))
      #expect(stored.bulk?.starts(with: EncryptionKeys.mark) == isEncrypted)
      if size == 3000 { #expect(stored.bulk?.count ?? .max < 200) }
    }
  }

  @Test func anUnchangedResultKeepsTheVersionAndTheBytes() async throws {
    try await withSessions { _, runner in
      let data = "{ \"a\": \"\(String(repeating: "x", count: 3000))\", \"b\": 1 }"
      let id = try Self.session(data, runner)
      runner.configuration.compressionBytesMin = .max
      #expect(try Self.merge(runner, id, #"{"b":1}"#, base: #"{"c":1}"#) == .value(.integer(2)))
      #expect(try runner.run("GET", id)["data"] == .text(data))
    }
  }

  @Test func otherFormatsConflictUnlessTheStoredDataIsTheBase() async throws {
    try await withSessions { _, runner in
      let (json, other) = (try Self.session("{}", runner), try Self.session("a", runner))
      #expect(try Self.merge(runner, other, "{}") == .conflict(2))
      #expect(try Self.merge(runner, json, "[]", base: #"{"a":1}"#) == .conflict(2))
      #expect(try Self.merge(runner, json, "{}", base: "[]") == .conflict(2))
      #expect(try Self.merge(runner, other, "b", base: "a") == .value(.integer(3)))
      #expect(try runner.run("GET", other)["data"] == .text("b"))
    }
  }

  @Test func aLargeFormFitsAndMergesByDefault() async throws {
    try await withSessions { _, runner in
      let id = try Self.session(#"{"a":1}"#, runner)
      let form = #""form":"\#(String(repeating: "x", count: 2_621_440))""#
      #expect(try Self.merge(runner, id, "{\(form)}") == .value(.integer(3)))
      #expect(try runner.run("GET", id)["data"].text?.utf8.count == form.utf8.count + 8)
    }
  }

  @Test func theResultMustFitTheSizeLimit() async throws {
    try await withSessions({ $0.dataBytesMax = 13 }) { _, runner in
      let id = try Self.session(#"{"a":1}"#, runner)
      #expect(try Self.merge(runner, id, #"{"b":10}"#).word == "TOOBIG")
      #expect(try Self.merge(runner, id, #"{"b":1}"#) == .value(.integer(3)))
    }
  }

  @Test(arguments: ["REGENERATE", "DESTROY", "LOGOUTALL", "unlock"], ["current", "set"])
  func seesWhatHappensBetweenItsSteps(event: String, script: String) async throws {
    try await withSessions({ $0.graceMilliseconds = 600_000 }) { rig, runner in
      let other = try rig.connect()
      let id = try Self.session(#"{"a":1}"#, other)
      let lock = other.keys.lock(try other.stored(bytes(id)))
      _ = try other.redis(bytes("SETEX"), lock, bytes(600), bytes("ab:1"))
      runner.beforeCall = { call in
        guard runner.scripts.contains("current"), call.script?.name == script else { return }
        runner.beforeCall = nil
        if event == "unlock" {
          _ = try other.redis(bytes("DEL"), lock)
        } else {
          try other.run(event, event == "LOGOUTALL" ? "u" : id)
        }
      }
      let reply = try Self.merge(runner, id, #"{"b":1}"#, "TOKEN", "ab:1")
      #expect(reply.word == ["REGENERATE": "answer", "unlock": "LOCKLOST"][event] ?? "NOSESSION")
      let data = try other.run("GET", id)["data"].text
      #expect(data == ["REGENERATE": #"{"a":1,"b":1}"#, "unlock": #"{"a":1}"#][event])
    }
  }

  @Test func concurrentMergesLoseNothing() async throws {
    try await withSessions { rig, runner in
      let id = try Self.session("{}", runner)
      // Each runner has its own cache and connection, like a host.
      let versions = try await rig.parallel(64) { index, host in
        try Self.merge(host, id, "{\"k\(index)\":\(index)}")
      }
      for version in Int64(3)...66 { #expect(versions.contains(.value(.integer(version)))) }
      let members = try JSONMembers.split(runner.run("GET", id)["data"].bulk ?? []) ?? []
      #expect(Set(members.map { text(Array($0.text)) }) == Set((0..<64).map { "\"k\($0)\":\($0)" }))
    }
  }

  @Test func givesUpAfterABoundedNumberOfConflicts() async throws {
    try await withSessions { rig, runner in
      let other = try rig.connect()
      let id = try Self.session("{}", other)
      runner.beforeCall = { call in
        if call.isWrite { try other.run("SET", id, "{\"n\":\(runner.calls.count)}") }
      }
      #expect(try Self.merge(runner, id, #"{"mine":1}"#).word == "CONFLICT")
      #expect(runner.scripts.count { $0 == "current" } == SessionMerge.attemptsMax)
      #expect(try other.run("GET", id)["data"].text?.contains("mine") == false)
    }
  }

  /// A second merge would overwrite the later writes of the same member.
  @Test(arguments: [7, 8]) func aLostReplyDoesNotMergeTwice(laterWrites: Int) async throws {
    try await withSessions { rig, runner in
      let other = try rig.connect()
      let id = try Self.session(#"{"b":1}"#, other)
      runner.beforeCall = { call in
        guard call.isWrite, runner.scripts.contains("current") else { return }
        runner.beforeCall = nil
        _ = try runner.execute(call)
        for number in 1...laterWrites { try other.run("SET", id, "{\"a\":\(number)}") }
        runner.hasLostConnection = true
      }
      let reply = try Self.merge(runner, id, #"{"a":0}"#)
      #expect(laterWrites == 7 ? reply == .value(.integer(3)) : reply.word == "UNCERTAIN")
      #expect(try other.run("GET", id)["data"] == .text("{\"a\":\(laterWrites)}"))
    }
  }

  @Test(arguments: ["stored", "base", "data"]) func limitsTheMembers(part: String) async throws {
    try await withSessions { _, runner in
      for count in [JSONMembers.countMax, JSONMembers.countMax + 1] {
        let large = "{" + (0..<count).map { "\"k\($0)\":1" }.joined(separator: ",") + "}"
        let id = try Self.session(part == "stored" ? large : #"{"a":1}"#, runner)
        let reply = try Self.merge(
          runner, id, part == "data" ? large : #"{"b":1}"#, base: part == "base" ? large : "{}")
        if count == JSONMembers.countMax {
          #expect(reply == .value(.integer(3)))
        } else if case .error(let message) = reply {
          #expect(message.hasPrefix("CONFLICT 2 ") && message.contains("4096 top-level members"))
        } else {
          Issue.record("merged \(count) members")
        }
      }
    }
  }

  @Test func givesUpAfterABoundedNumberOfBytes() async throws {
    try await withSessions { rig, runner in
      let other = try rig.connect()
      let id = try Self.session("{}", other)
      let padding = String(repeating: "x", count: SessionMerge.processedBytesMax / 16)
      runner.beforeCall = { call in
        if call.isWrite { try other.run("SET", id, "{\"\(runner.calls.count)\":\"\(padding)\"}") }
      }
      #expect(try Self.merge(runner, id, #"{"mine":1}"#).word == "CONFLICT")
      #expect(runner.scripts.count { $0 == "current" } == 16)
    }
  }
}
