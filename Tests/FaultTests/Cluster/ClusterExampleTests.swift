// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("The example configuration for a cluster", .faultTest)
struct ClusterExampleTests {
  private static func lines(of example: String) throws -> [String] {
    try Project.text("config/\(example).conf.example").split(separator: "\n").map(String.init)
  }

  /// The example without its network settings and directory, which the lab chooses.
  private static func nodeSettings() throws -> [String] {
    try lines(of: "redis-cluster").filter { line in
      !["port ", "bind ", "dir "].contains { line.hasPrefix($0) }
    }
  }

  /// The examples' ACL user `holdfast`, whose password is `CHANGE-ME`.
  static func userDirective() throws -> String {
    let user = try #require(Self.lines(of: "redis").first { $0.hasPrefix("#user holdfast ") })
    let added = try #require(Self.lines(of: "redis-cluster").first { $0.contains("+asking") })
    return "\(user.dropFirst()) \(added.drop { $0 != "+" })"
  }

  @Test("Nodes with the example form a cluster, keep their data and fail over in time")
  func nodeConfiguration() async throws {
    var options = RedisCluster.Options()
    // The example's settings must replace these.
    options.nodeTimeoutMilliseconds = 120_000
    options.extraConfiguration = try ["cluster-require-full-coverage yes"] + Self.nodeSettings()
    try await RedisCluster.with(options) { cluster in
      let shard = try #require(try await cluster.shards().first)
      let config = try await shard.master.query(["CONFIG", "GET", "cluster-*"]).dictionary ?? [:]
      #expect(config["cluster-require-full-coverage"] == .text("no"))
      let timeout = try #require(config["cluster-node-timeout"]?.integerValue)
      #expect(2 * timeout < ProxyConfiguration().waitMilliseconds)

      let key = try shard.key("k")
      #expect(try await shard.master.query(["SET", key, "v"]) == .okay)
      await shard.master.terminate()
      try await shard.master.restart()
      try await cluster.waitUntilConverged()
      #expect(try await cluster.owner(of: shard.slot()).query(["GET", key]) == .text("v"))
    }
  }

  @Test("The example's ACL rules suffice for routing, redirects, durability and fast failover")
  func aclUser() async throws {
    var options = RedisCluster.Options.slowToFailOverWithTwoReplicas
    options.password = "lab-secret"
    options.extraConfiguration += try [Self.userDirective()]
    try await withDirectory { [options] folder in
      let file = try folder.write("password", "CHANGE-ME\n")
      let arguments = setting(
        "redis.username=holdfast", "redis.passwordFile=\(file)")
      try await ClusterRig.with(options, arguments: arguments) { rig in
        let app = try await rig.connect()
        let keys = try rig.keys("k")
        _ = try await rig.cluster.openSlots([rig.shards[1].slot()], to: rig.shards[2].master)
        for key in keys { try await app.expect("SET \(key) v", .okay) }
        try await app.expect("WAIT 2 10000", .integer(2))
        await rig.shards[0].master.kill()
        for key in keys { try await app.expect("GET \(key)", .text("v")) }
        #expect(!rig.daemon.log.contains("NOPERM"))
      }
    }
  }
}
