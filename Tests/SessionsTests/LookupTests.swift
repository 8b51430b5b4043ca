// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// What `SESSION.GET` tells a driver outside an ordinary request.
@Suite(.needsRedis) struct LookupTests {
  @Test func anyIPSkipsTheBinding() async throws {
    try await withSessions { _, runner in
      let id = text(try runner.create("data", "BIND", "192.0.2.1", "ENFORCE"))
      #expect(try runner.run("GET", id).word == "BINDMISMATCH")
      #expect(try runner.run("GET", id, "ANYIP", "NOTOUCH")["data"] == .text("data"))
      #expect(try runner.run("GET", id, "ANYIP", "IP", "192.0.2.1").word == "ERR")
    }
  }

  @Test func theReasonSaysWhenAnIDWasReplaced() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("data")
      _ = try runner.run("REGENERATE", text(id), "GRACE", "0")
      let key = try runner.sessionKey(id)
      _ = try runner.redis(bytes("HINCRBY"), key, bytes("replaced"), bytes(-1_000_000))
      guard case .error(let reason) = try runner.run("GET", text(id), "REASON") else {
        throw LabError.failed("the old id still works")
      }
      let age = reason.split(separator: "(").last.flatMap { Int($0.prefix(while: \.isNumber)) }
      #expect((1_000_000..<2_000_000).contains(age ?? 0), "\(reason)")
      // A tombstone of an earlier release has no time.
      _ = try runner.redis(bytes("HDEL"), key, bytes("replaced"))
      #expect(try runner.run("GET", text(id), "REASON") == EndReason.regenerated.reply)
    }
  }
}
