// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Only replicas that Sentinel can promote count", .faultTest)
struct PromotableReplicaTests {
  /// No node is marked down, however busy the machine is.
  private static let patient = TopologyOptions {
    $0.sentinels = 1
    $0.quorum = 1
    $0.downAfterMilliseconds = 120_000
  }

  @Test(
    "A logout is pending while a promotable replica lacks it, whatever the other replica is",
    arguments: [
      ["replica-priority", "0", "100"], ["replica-priority", "100", "10"],
      ["replica-announced", "yes", "no"],
    ])
  func cutOffReplica(_ row: [String]) async throws {
    try await Topology.with(Self.patient) { lab in
      let (other, heir) = (lab.nodes[1], lab.nodes[2])
      try await other.query(["CONFIG", "SET", row[0], row[1]])
      try await heir.query(["CONFIG", "SET", row[0], row[2]])
      try await lab.sentinels[0].restart()
      try await Self.waitForInfo(lab, listed: row[2] == "no" ? 1 : 2)
      try await withDaemon(try await Daemon.start(for: lab, setup: .withoutDurability)) { daemon in
        try await daemon.waitUntilServing()
        let client = try await daemon.connect()
        try await eventually("a confirmed logout") { try await Self.logOut(client) == "confirmed" }
        try await Self.cutOff(heir)
        #expect(try await Self.logOut(client) == "pending")
        try await client.command("HOLDFAST.DURABILITY", "REPLICATED", "TIMEOUT", "200")
        #expect(try await client.command("SET", "k", "v").errorWord == "UNREPLICATED")
        try await heir.query(["CONFIG", "SET", "masterauth", ""])
        try await eventually("a confirmed logout") { try await Self.logOut(client) == "confirmed" }
      }
    }
  }

  @Test("holdfast failover names a lagging replica, and ignores it once it is dead")
  func plannedFailover() async throws {
    try await withLab(Self.patient, setup: .withoutDurability) { lab, daemon in
      try await daemon.waitUntilServing()
      let lagging = lab.nodes[2]
      let command = ["failover", "--yes", "--socket", daemon.socketPath]
      try await Self.cutOff(lagging)
      let refused = try await runProgram(try Program.find("holdfast"), command, in: TestDirectory())
      #expect(refused.status == .exited(1))
      #expect(refused.output.contains("\(lagging.endpoint)"), "\(refused.output)")
      await lagging.kill()
      try await eventually("a failover past the dead replica", within: 90_000) {
        if try await lab.nodes[1].info("replication")["role"] == "master" { return true }
        _ = try await runProgram(try Program.find("holdfast"), command, in: TestDirectory())
        return false
      }
    }
  }

  private static func logOut(_ client: LabClient) async throws -> String? {
    let id = try await client.command("SESSION.CREATE", "x").elements?.first?.text ?? ""
    return try await client.command("SESSION.DESTROY", id).elements?.last?.text
  }

  /// The replica stays promotable, but cannot reconnect to the master.
  private static func cutOff(_ replica: Node) async throws {
    try await replica.query(["CONFIG", "SET", "masterauth", "wrong"])
    try await replica.query(["CLIENT", "KILL", "TYPE", "master"])
  }

  /// Waits until the sentinel has read the replicas' `INFO`.
  private static func waitForInfo(_ lab: Topology, listed: Int) async throws {
    try await eventually("the sentinel's list of replicas") {
      let list = try await lab.sentinels[0].query(["SENTINEL", "REPLICAS", "mymaster"]).elements
      return list?.count == listed
        && list?.allSatisfy { $0.dictionary?["master-link-status"]?.text == "ok" } == true
    }
  }
}
