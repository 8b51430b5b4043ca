// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// `failover.repointReplicas` with `min-replicas-to-write 1`. The leader is kept from seeing its
/// promotion, so it cannot reconfigure the replica first on a slow machine.
@Suite("Replicas are repointed before Sentinel reconfigures them", .faultTest)
struct RepointTests {
  private static let options = TopologyOptions.slowToFailOver {
    $0.extraRedis = ["min-replicas-to-write 1"]
  }
  private static let arguments = setting(
    "failover.repointReplicas=true", "failover.fastFailover=true",
    "failover.provisionalMilliseconds=60000")

  @Test("After kill -9, writes resume before +slave-reconf-sent")
  func kill() async throws {
    try await withLab(Self.options, setup: .optedOut, arguments: Self.arguments) {
      lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let client = try await daemon.connect()
      try await Self.prepare(lab, daemon)
      await old.kill()
      try await daemon.waitForLog("repointed replica")
      #expect(try await client.command("INCR", "n") == .integer(2))
      #expect(recorder.first("+slave-reconf-sent") == nil)

      try await lab.rename("PUBLISH", to: "PUBLISH", at: lab.sentinels)
      try await lab.rename("INFO", to: "INFO", at: lab.sentinels)
      try await recorder.wait(for: "+failover-end")
      try await old.restart()
      try await lab.waitUntilAgreed()
      let master = try await lab.masterAgreed(with: daemon)
      #expect(try await master.query(["GET", "n"]).text == "2")
    }
  }

  @Test("Control: without repointing, the same write is rejected")
  func killWithoutRepointing() async throws {
    let arguments =
      Self.arguments + setting("failover.repointReplicas=false", "failover.waitMilliseconds=3000")
    try await withLab(Self.options, setup: .optedOut, arguments: arguments) { lab, daemon in
      try await Self.prepare(lab, daemon)
      await lab.initialMaster.kill()
      try await daemon.waitUntilServing(insteadOf: lab.initialMaster)
      let reply = try await daemon.connect().command("INCR", "n")
      #expect("\(reply)".contains("NOREPLICAS"), "\(reply)")
    }
  }

  @Test("If the leader of a switchover dies, the replica returns to the old master")
  func abandonedSwitchover() async throws {
    try await withLab(Self.options, setup: .optedOut, arguments: Self.arguments) {
      lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let client = try await daemon.connect()
      try await Self.prepare(lab, daemon)
      // Otherwise the old master is demoted immediately, and there is nothing to return to.
      let commands = ["id", "kill", "list", "pause", "reply", "setname"].map { "+client|\($0)" }
      try #require(
        try await old.query(["ACL", "SETUSER", "default", "-client"] + commands) == .simple("OK"))
      #expect(try await client.command("HOLDFAST.DRILL", "PLANNED") == .simple("OK"))
      try await daemon.waitForLog("repointed replica")
      #expect(try await client.command("SET", "provisional", "1") == .simple("OK"))
      #expect(recorder.first("+slave-reconf-sent") == nil)

      let leader = try await recorder.wait(for: "+try-failover").sentinel
      await lab.sentinels[leader].kill()
      try await daemon.waitForLog("back to master \(old.endpoint)")
      // The sentinels cannot see the nodes' roles, so they have not repaired anything.
      #expect(try await client.command("INCR", "n") == .integer(2))
      #expect(try await lab.masterAgreed(with: daemon) === old)
    }
  }

  /// Blinds the sentinels, and writes a counter to all replicas. The sentinels' hello messages and
  /// the master's pings are replicated, so they are stopped: one could put a replica ahead.
  private static func prepare(_ lab: Topology, _ daemon: Daemon) async throws {
    try await lab.rename("PUBLISH", to: "PING", at: lab.sentinels)
    try await lab.rename("INFO", to: "PING", at: lab.sentinels)
    let reply = try await lab.initialMaster.query([
      "CONFIG", "SET", "repl-ping-replica-period", "3600",
    ])
    try #require(reply == .simple("OK"))
    let client = try await daemon.connect()
    try await client.command(
      "HOLDFAST.DURABILITY", "REPLICATED", "REPLICAS", "ALL", "TIMEOUT", "10000")
    try #require(try await client.command("INCR", "n") == .integer(1))
  }
}
