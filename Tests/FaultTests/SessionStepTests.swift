// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("Session commands with lost replies, rejected writes and idle timeouts", .faultTest)
struct SessionStepTests {
  @Test("A retried SESSION.SET that the write history no longer covers is UNCERTAIN")
  func forgottenWrite() async throws {
    try await withFixed { lab, direct in
      let relay = try Relay(to: lab.initialMaster.endpoint)
      defer { relay.stop() }
      let relayed = try await Daemon.start(arguments: ["--redis", "\(relay.endpoint)"])
      try await withDaemon(relayed) { daemon in
        let (client, other) = (try await daemon.connect(), try await direct.connect())
        for condition in [["VERSION", "2"], []] {
          let id = try #require(try await other.command("SESSION.CREATE", "a").elements?[0].text)
          try await other.command("SESSION.SET", id, "b")
          // This conflict loads the script, so that the write below runs at the first attempt.
          try await client.command("SESSION.SET", id, "c", "VERSION", "1")
          let data = "lost-reply-\(condition.count)"
          relay.beforeCut = {
            let writer = try? BlockingClient(direct.endpoint)
            for number in 1...8 { _ = try? writer?.command(["SESSION.SET", id, "\(number)"]) }
          }
          relay.mode = .cutReply(containing: data)
          let reply = try await client.command(["SESSION.SET", id, data] + condition)
          #expect(reply.errorWord == "UNCERTAIN")
          #expect(try await other.command("SESSION.GET", id).elements?[0] == .text("8"))
        }
      }
    }
  }

  @Test("A rewritten command passes at maxmemory exactly if the original does")
  func rewrites() async throws {
    let rewrites = setting("rewrites.tombstonePrefixes=php:", "rewrites.ttlPrefixes=php:")
    try await withFixed(arguments: rewrites) { lab, daemon in
      let client = try await daemon.connect()
      for key in ["php:a", "php:b"] { try await client.command("SET", key, "x") }
      try await lab.initialMaster.query(["CONFIG", "SET", "maxmemory", "1"])
      for words in [
        ["SET", "php:a", "y"], ["SETEX", "php:a", "9", "y"], ["HSET", "php:c", "f", "y"],
      ] {
        let reply = try await client.command(words)
        #expect("\(reply)".contains("OOM"))
      }
      #expect(try await client.command("DEL", "php:a") == .integer(1))
      #expect(try await client.command("UNLINK", "php:b") == .integer(1))
      #expect(try await client.command("EXISTS", "holdfast:deleted:php:a") == .integer(1))
    }
  }

  @Test("The idle timeout spares a connection while it holds a lock")
  func lockHolder() async throws {
    try await withFixed(arguments: setting("limits.idleClientSeconds=2")) { _, daemon in
      let holder = try await daemon.connect()
      let id = String(repeating: "ab", count: 32)
      let lock = try await holder.command(
        "SESSION.LOCK", id, "TTL", "600000", "SCOPE", "CONNECTION")
      let token = try #require(lock.elements?[0].text)
      // This client becomes idle after the holder does.
      #expect(try await daemon.connect().isClosed(within: 60_000))
      #expect(try await holder.command("SESSION.UNLOCK", id, token) == .integer(1))
      #expect(try await holder.isClosed(within: 60_000))
    }
  }
}
