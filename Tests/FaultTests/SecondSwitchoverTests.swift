// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("A switchover soon after another", .faultTest)
struct SecondSwitchoverTests {
  @Test("It waits until every sentinel has seen the previous master as a replica")
  func waitsForEverySentinel() async throws {
    let options = TopologyOptions { ($0.replicas, $0.downAfterMilliseconds) = (1, 30_000) }
    try await withLab(options) { lab, daemon in
      let (first, slow) = (lab.initialMaster, lab.sentinels[2])
      try await lab.commandFailoverWhenAllowed(by: lab.sentinels[0])
      let second = try await lab.waitForPromotion(insteadOf: first)
      try await eventually("the first master in the sentinel's list of replicas") {
        let list = try await slow.query(["SENTINEL", "REPLICAS", lab.options.masterName])
        return list.elements?.first?.dictionary?["role-reported"]?.text == "master"
      }
      // From now on, this sentinel reads no roles.
      try await lab.rename("INFO", to: "PING", at: [slow])
      try #require(
        try await first.query(["REPLICAOF", "127.0.0.1", "\(second.port)"]).text == "OK")
      try await daemon.waitUntilServing(second)
      try await lab.shortenSentinelTimers()

      let client = try await daemon.connect()
      try await eventually("a refusal that names the slow sentinel") {
        let reply = try await client.command("HOLDFAST.DRILL", "PLANNED")
        if reply == .simple("OK") { Issue.record("the second switchover has started") }
        return reply == .simple("OK") || "\(reply)".contains("sentinel \(slow.endpoint) has not")
      }
      try await eventually("the first master's link to the second") {
        try await first.info("replication")["master_link_status"] == "up"
      }

      try #require(try await second.query(["CONFIG", "RESETSTAT"]).text == "OK")
      let words = ["switchover", "--yes", "--force", "--socket", daemon.socketPath]
      async let command = runProgram(Program.find("holdfast"), words, in: TestDirectory())
      // Each check of the master's permissions ends with DISCARD.
      try await eventually("the command's second request") {
        let calls = try await second.info("commandstats")["cmdstat_discard"] ?? ""
        return Int(calls.dropFirst("calls=".count).prefix(while: \.isNumber)) ?? 0 >= 3
      }
      try await lab.rename("INFO", to: "INFO", at: [slow])
      let run = try await command
      #expect(run.status == .exited(0), "\(run.output)")
      #expect(try await lab.masterAgreed(with: daemon) === first)
    }
  }
}
