// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Finding the cluster and its nodes", .faultTest)
struct ClusterDiscoveryTests {
  /// Each check changes the nodes in a way that the later ones tolerate.
  @Test("Identity, mapped addresses, replaced nodes and limited servers")
  func discovery() async throws {
    try await ClusterRig.with(.slowToFailOver) { rig in
      await rig.run(
        Self.identityIsRemembered, Self.addressesAreMapped, Self.replacedNodeIsNamed,
        Self.limitedServersAreUsed)
    }
  }

  @Test("The address map applies with Sentinel")
  func sentinelAddressMap() async throws {
    try await Topology.with(TopologyOptions()) { lab in
      let sentinels = ["--sentinels", lab.sentinelList, "--master", lab.options.masterName]
      try await Self.checkAddressMap(of: lab.nodes, arguments: sentinels, keys: ["k"])
    }
  }

  private static func write(_ keys: [String], through daemon: Daemon) async throws {
    let app = try await daemon.connect()
    for key in keys { #expect(try await app.command("SET", key, "1") == .okay) }
  }

  private static func waitForStatus(_ text: String, of daemon: Daemon) async throws {
    try await eventually("'\(text)' in the status", every: 50) {
      try await daemon.connect().command("HOLDFAST.STATUS").json().contains(text)
    }
  }

  private static func identityIsRemembered(_ rig: ClusterRig) async throws {
    let (folder, keys) = (try TestDirectory(), try rig.keys("identity"))
    let closed = "127.0.0.1:\(try Listener.freePort())"
    func run(seeds: String, _ body: @Sendable (Daemon) async throws -> Void) async throws {
      let daemon = try await Daemon.start(
        arguments: ["--cluster", seeds], environment: ["STATE_DIRECTORY": folder.path])
      try await withDaemon(daemon) { daemon in
        try await body(daemon)
        daemon.terminate()
        _ = try await daemon.wait()
      }
    }
    let former = "master \(String(repeating: "a", count: 40)) \(closed)"
    _ = try folder.write("cluster-identity", "holdfast-cluster 1\n\(former)\nend\n")
    // This seed belongs to the cluster at first, and is gone after the restart.
    let relay = try Relay(to: rig.shards[0].master.endpoint)
    let removed = "\(relay.endpoint)"
    try await run(seeds: "\(rig.cluster.addressList),\(removed)") { daemon in
      defer { relay.stop() }
      try await waitForStatus("run holdfast cluster accept", of: daemon)
      #expect(try await daemon.troubles().contains("to a different cluster"))
      let refusal = try await daemon.connect().command("HOLDFAST.CLUSTER", "ACCEPT", "unknown")
      #expect(refusal.errorWord == "ERR")
      let accept = ["cluster", "accept", "--yes", "--socket", daemon.socketPath]
      let output = try await runProgram(Program.find("holdfast"), accept, in: TestDirectory())
        .output
      #expect(output.contains("Accepted.") && output.contains(String(repeating: "a", count: 40)))
      try await write(keys, through: daemon)
      try await eventually("the saved seed") {
        folder.read("cluster-identity").contains("seed \(removed)\n")
      }
    }
    try await run(seeds: removed) { try await write(keys, through: $0) }

    _ = try folder.write("cluster-identity", "holdfast-cluster 2\n")
    try await run(seeds: rig.cluster.addressList) { daemon in
      try await daemon.waitForLog("written by a newer version")
      try await write(keys, through: daemon)
    }
  }

  private static func addressesAreMapped(_ rig: ClusterRig) async throws {
    let seed = try Relay(to: rig.shards[0].master.endpoint)
    defer { seed.stop() }
    try await checkAddressMap(
      of: rig.cluster.nodes, arguments: ["--cluster", "\(seed.endpoint)"],
      keys: try rig.keys("mapped"))
  }

  private static func checkAddressMap(
    of nodes: [Node], arguments: [String], keys: [String]
  ) async throws {
    func start(_ targets: [String]) async throws -> Daemon {
      let map = zip(nodes, targets).map { "\($0.endpoint)=\($1)" }.joined(separator: ",")
      return try await Daemon.start(arguments: arguments + setting("redis.addressMap=\(map)"))
    }
    let closed = "127.0.0.1:\(try Listener.freePort())"
    try await withDaemon(try await start(nodes.map { _ in closed })) { daemon in
      try await waitForStatus("set redis.addressMap", of: daemon)
    }
    let relays = try nodes.map { try Relay(to: $0.endpoint) }
    defer { for relay in relays { relay.stop() } }
    try await withDaemon(try await start(relays.map { "\($0.endpoint)" })) { daemon in
      try await write(keys, through: daemon)
      // The monitor has one connection to a master, and the worker has the others.
      try await eventually("data connections through the relays") {
        relays.count { $0.openConnections > 1 } >= keys.count
      }
    }
  }

  private static func replacedNodeIsNamed(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let replica = try rig.shards[0].replica
    let id = try #require(try await replica.query(["CLUSTER", "MYID"]).text)
    try await replica.restart(empty: true)
    try await eventually("doctor's advice to forget the replaced node", every: 200) {
      try await app.ask("HOLDFAST.DOCTOR").json().contains("CLUSTER FORGET \(id)")
    }
  }

  /// The seed's name stands for a load balancer.
  private static func limitedServersAreUsed(_ rig: ClusterRig) async throws {
    for node in rig.cluster.nodes {
      try await node.query(["ACL", "SETUSER", "default", "-cluster|myid"])
      try await node.query(["CONFIG", "SET", "cluster-preferred-endpoint-type", "unknown-endpoint"])
    }
    let seed = "localhost:\(rig.shards[0].master.port)"
    let (keys, last) = (try rig.keys("limited"), "localhost:\(rig.shards[2].master.port)")
    try await withDaemon(try await Daemon.start(arguments: ["--cluster", seed])) { daemon in
      try await write(keys, through: daemon)
      try await waitForStatus(last, of: daemon)
    }
  }
}
