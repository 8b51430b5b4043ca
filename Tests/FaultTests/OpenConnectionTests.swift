// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("A master that refuses new connections is served over the open ones", .faultTest)
struct OpenConnectionTests {
  enum Refusal: CaseIterable { case clientLimit, rejectedToken }

  @Test("After a stall", arguments: ["address", "sentinel", "cluster"], Refusal.allCases)
  func stall(mode: String, refusal: Refusal) async throws {
    let folder = try TestDirectory()
    try await Self.withMaster(mode, folder) { master, daemon, key in
      let (client, admin) = (try await daemon.connect(), try await Self.connect(master))
      try await Self.refuseConnections(refusal, admin, daemon, client, key, folder)
      master.freeze()
      try await eventually("a probe's timeout", every: 50) {
        try await client.command("HOLDFAST.PING") == .simple("WAITING")
      }
      master.thaw()
      #expect(try await client.command("INCR", key) == .integer(2))
    }
  }

  @Test func newDataConnectionsUseTheLastAcceptedToken() async throws {
    let folder = try TestDirectory()
    try await Self.withMaster("address", folder) { master, daemon, key in
      let (client, admin) = (try await daemon.connect(), try await Self.connect(master))
      try await Self.refuseConnections(.rejectedToken, admin, daemon, client, key, folder)
      let links = (try await admin.command("CLIENT", "LIST").text ?? "").split(separator: "\n")
        .filter { $0.contains(":link ") }
      try #require(!links.isEmpty)
      for link in links {
        let id = link.dropFirst("id=".count).prefix { $0 != " " }
        try await admin.command("CLIENT", "KILL", "ID", String(id))
      }
      #expect(try await client.command("GET", key) == .text("1"))
    }
  }

  @Test("After a long script", arguments: ["address", "sentinel", "cluster"])
  func busyScript(mode: String) async throws {
    let folder = try TestDirectory()
    try await Self.withMaster(mode, folder) { master, daemon, key in
      let (client, admin) = (try await daemon.connect(), try await Self.connect(master))
      try await Self.refuseConnections(.rejectedToken, admin, daemon, client, key, folder)
      try await admin.command("CONFIG", "SET", "lua-time-limit", "10")
      let script = """
        local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
        local start = now()
        while now() - start < 2.5 do end
        """
      try await admin.command("EVAL", script, "0")
      #expect(try await client.command("INCR", key) == .integer(2))
      #expect(try await admin.command("CLIENT", "LIST").text?.contains(":monitor ") == true)
    }
  }

  private static func connect(_ master: Node) async throws -> LabClient {
    let admin = try await LabClient.connect(master.endpoint)
    try await admin.command("AUTH", "token-one")
    return admin
  }

  private static func refuseConnections(
    _ refusal: Refusal, _ admin: LabClient, _ daemon: Daemon, _ client: LabClient, _ key: String,
    _ folder: TestDirectory
  ) async throws {
    try #require(try await client.command("INCR", key) == .integer(1))
    switch refusal {
    case .clientLimit: try await admin.command("CONFIG", "SET", "maxclients", "1")
    case .rejectedToken:
      try folder.write("token", "mistyped")
      try await eventually("the rejected token", within: 30_000, every: 100) {
        try await daemon.troubles().contains("Redis rejects the new password")
      }
    }
  }

  /// A master that nothing replaces, a daemon that reads its password from a file, and a key.
  private static func withMaster(
    _ mode: String, _ folder: TestDirectory,
    _ body: @Sendable (Node, Daemon, _ key: String) async throws -> Void
  ) async throws {
    let arguments = setting("redis.passwordFile=\(try folder.write("token", "token-one"))")
    if mode == "cluster" {
      var options = RedisCluster.Options.slowToFailOver
      (options.replicasPerMaster, options.password) = (0, "token-one")
      return try await ClusterRig.with(options, arguments: arguments) { rig in
        try await body(rig.shards[0].master, rig.daemon, try rig.shards[0].key("n"))
      }
    }
    let options = TopologyOptions {
      ($0.replicas, $0.sentinels, $0.quorum) = (0, mode == "sentinel" ? 1 : 0, 1)
      ($0.password, $0.downAfterMilliseconds) = ("token-one", 120_000)
    }
    try await Topology.with(options) { lab in
      let address = mode == "address" ? ["--redis", "\(lab.initialMaster.endpoint)"] : []
      try await withDaemon(try await Daemon.start(for: lab, arguments: arguments + address)) {
        try await body(lab.initialMaster, $0, "n")
      }
    }
  }
}
