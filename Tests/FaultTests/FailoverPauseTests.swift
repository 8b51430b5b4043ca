// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("The pauses that shorten a fast failover", .faultTest)
struct FailoverPauseTests {
  @Test(
    "The replicas are paused only if writes are replicated", arguments: ["async", "replicated"])
  func afterACrash(mode: String) async throws {
    let options = TopologyOptions.slowToFailOver {
      $0.extraRedis = ["slowlog-log-slower-than 0", "slowlog-max-len 10000"]
    }
    try await withLab(options, arguments: setting("durability.mode=\(mode)")) { lab, daemon in
      let (old, client) = (lab.initialMaster, try await daemon.connect())
      #expect(try await client.command("INCR", "n") == .integer(1))
      #expect(try await client.command("WAIT", "2", "20000") == .integer(2))
      await old.killWithEqualReplicas()
      try await daemon.waitForLog("for a fast failover")
      #expect(try await client.command("INCR", "n") == .integer(2))
      for replica in lab.nodes where replica !== old {
        let entries = try await replica.query(["SLOWLOG", "GET", "10000"]).elements ?? []
        let commands = entries.compactMap { $0.elements?[3].elements?.compactMap(\.text) }
        #expect(
          commands.count { $0.starts(with: ["CLIENT", "PAUSE"]) } == (mode == "async" ? 0 : 1))
      }
    }
  }

  @Test("No replica needs a full resync after a master with a full disk is replaced")
  func afterADiskError() async throws {
    try await withLab(.slowToFailOver()) { lab, daemon in
      let (old, client) = (lab.initialMaster, try await daemon.connect())
      #expect(try await client.command("INCR", "n") == .integer(1))
      // These stand for the sentinels' messages, which hit the promotion only now and then.
      let publisher = Task {
        for _ in 0..<20_000 where !Task.isCancelled {
          try await old.query(["PUBLISH", "channel", "message"], timeoutMilliseconds: 30_000)
        }
      }
      defer { publisher.cancel() }
      try await old.failSnapshots()
      try await daemon.waitUntilServing(insteadOf: old)
      let calls = try await old.info("commandstats")
      #expect(calls["cmdstat_client|pause"]?.hasPrefix("calls=1,") == true)
      #expect(try await client.command("INCR", "n") == .integer(2))
      let new = try await lab.masterAgreed(with: daemon)
      #expect(try await new.info("stats")["sync_full"] == "0")
    }
  }
}
