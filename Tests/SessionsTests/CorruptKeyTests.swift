// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport
import Testing

@testable import Sessions

/// An app has written to keys of Holdfast's own. No key is left without TTL (`withSessions` looks),
/// and nobody is let in.
@Suite(.needsRedis) struct CorruptKeyTests {
  @Test(arguments: ["0", "-1", "1.5", "0.1", "inf", "nan", "text", ""])
  func sessionWithInvalidLifetimeIsTreatedAsMissing(idle: String) async throws {
    try await withSessions { _, runner in
      let id = try runner.create("a")
      _ = try runner.redis(bytes("HSET"), try runner.sessionKey(id), bytes("idle"), bytes(idle))
      for command in ["GET", "TOUCH"] {
        #expect(try runner.run(command, text(id), "IP", "10.0.0.1").word == "nil")
      }
    }
  }

  @Test func aUserWithoutAnyEpochIsLoggedOut() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("a", "USER", "u")
      #expect(try runner.run([bytes("GET"), id]).word == "answer")
      _ = try runner.redis(bytes("HDEL"), try runner.sessionKey(id), bytes("epoch"))
      _ = try runner.redis(bytes("DEL"), runner.keys.epoch(ofUser: bytes("u")))
      #expect(try runner.run([bytes("GET"), id]).word == "nil")
      #expect(try runner.run([bytes("SET"), id, bytes("b")]).word == "NOSESSION")
    }
  }

  @Test func corruptLockFailsRegenerationAndKeepsID() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("a")
      let lock = runner.keys.lock(try runner.stored(id))
      _ = try runner.redis(bytes("LPUSH"), lock, bytes("x"))
      _ = try runner.redis(bytes("PEXPIRE"), lock, bytes("60000"))
      #expect(try runner.run([bytes("REGENERATE"), id]).word != "answer")
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("a"))
    }
  }
}
