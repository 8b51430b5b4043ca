// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("holdfast init against real servers", .faultTest)
struct InitTests {
  private static let file = "holdfastd.yaml"
  /// Long enough that a busy machine causes no failover.
  private static let downAfterMilliseconds = 120_000

  private static func options(_ change: (inout TopologyOptions) -> Void = { _ in })
    -> TopologyOptions
  {
    TopologyOptions {
      $0.replicas = 1
      $0.downAfterMilliseconds = downAfterMilliseconds
      change(&$0)
    }
  }

  /// Runs `holdfast init`, checks its exit status and output, and returns the output.
  @discardableResult
  private static func run(
    _ arguments: [String], in folder: TestDirectory, status: Int32, _ text: String
  ) async throws -> String {
    let before = folder.read(file)
    let run = try await runProgram(
      Program.find("holdfast"),
      ["init", "--safe-restarts", "--output", "\(folder.path)/\(file)"] + arguments,
      in: folder)
    #expect(run.status == .exited(status) && run.output.contains(text), "\(arguments): \(run)")
    if status != 0 { #expect(folder.read(file) == before) }
    return run.output
  }

  /// Starts the daemon with the written file, and checks that a write reaches the master.
  private static func expectWorkingDaemon(
    _ folder: TestDirectory, _ lab: Topology, database: Int = 0
  ) async throws {
    let daemon = try await Daemon.start(arguments: ["--config", "\(folder.path)/\(file)"])
    try await withDaemon(daemon) { daemon in
      try await daemon.waitUntilServing()
      #expect(try await daemon.connect().command("SET", "k", "v") == .simple("OK"))
      #expect(try await lab.initialMaster.info("keyspace")["db\(database)"] != nil)
    }
  }

  @Test("It discovers the master, explains each mistake, and the daemon starts with the result")
  func sentinels() async throws {
    try await Topology.with(Self.options { $0.masterName = "shop" }) { lab in
      let folder = try TestDirectory()
      let (list, first) = (lab.sentinelList, "\(lab.sentinels[0].endpoint)")
      try await Self.run([list, "--master", "x"], in: folder, status: 1, "They monitor: shop.")
      try await Self.run(
        ["--sentinels", "\(lab.initialMaster.endpoint)"], in: folder, status: 1, "not a sentinel")
      try await Self.run(
        [list, "\(lab.initialMaster.endpoint)"], in: folder, status: 1, "not a sentinel")
      try await Self.run(["--redis", first], in: folder, status: 1, "is a sentinel")
      try await Self.run(["\(lab.nodes[1].endpoint)"], in: folder, status: 1, "is not a master")
      try await Self.run(
        ["redis+sentinel://\(list)/shop/99"], in: folder, status: 1, "rejects database 99")

      let socket = "\(folder.path)/s.sock"
      try await Self.run([list, "--listen", socket], in: folder, status: 0, "SOCKET=\(socket)")
      #expect(folder.read(Self.file).contains("master: shop\n"))
      #expect(folder.read(Self.file).contains("path: \(socket)\n"))
      try await Self.expectWorkingDaemon(folder, lab)
      try await Self.run([list], in: folder, status: 1, "--force")
      try await Self.run([first, "--force"], in: folder, status: 0, "You listed 1 of 3 sentinels")
      #expect(folder.read(Self.file).contains("path: \(socket)\n"))

      let monitor = ["SENTINEL", "MONITOR", "cache", "127.0.0.1", "\(lab.initialMaster.port)", "2"]
      try #require(try await lab.sentinels[0].query(monitor) == .simple("OK"))
      try await Self.run([list, "--force"], in: folder, status: 1, "--master:\n  cache\n  shop")
      try await Self.run([list, "shop", "--force"], in: folder, status: 0, "the master 'shop'")
      #expect(!folder.read(Self.file).contains("- shop"))

      await lab.sentinels[2].kill()
      let url = "redis+sentinel://\(list)/shop/2"
      try await Self.run([url, "--force"], in: folder, status: 0, "connection refused")
      try await Self.expectWorkingDaemon(folder, lab, database: 2)
      await lab.initialMaster.kill()
      try await Self.run([url, "--force"], in: folder, status: 1, "Cannot connect to the master")
      for sentinel in lab.sentinels { await sentinel.kill() }
      try await Self.run([url, "--force"], in: folder, status: 1, "No sentinel could be queried")
    }
  }

  @Test("It waits for a replica's full sync, and then promises a short pause")
  func waitsForSync() async throws {
    try await Topology.with(Self.options { $0.replicas = 2 }) { lab in
      let (master, replica) = (lab.initialMaster, lab.nodes[1])
      for (node, command) in [
        (master, "CONFIG SET repl-diskless-sync yes"),
        (master, "CONFIG SET repl-diskless-sync-delay 4"),
        (replica, "REPLICAOF NO ONE"), (replica, "REPLICAOF 127.0.0.1 \(master.port)"),
      ] {
        try #require(
          try await node.query(command.split(separator: " ").map { String($0) }) == .okay)
      }
      try await eventually("a second replica") {
        try await master.info("replication")["connected_slaves"] == "2"
      }
      try await Self.run([lab.sentinelList], in: TestDirectory(), status: 0, "a pause of about")
    }
  }

  /// Checks the advice for a deployment in which these servers are down, including a replica.
  private static func expectAdvice(about down: [Node], seeds: String) async throws {
    let output = try await run([seeds], in: TestDirectory(), status: 0, "on   In-sync")
    for server in down {
      #expect(output.ranges(of: "\(server.endpoint): connection refused").count == 1, "\(output)")
    }
  }

  @Test("It names each server of a lost host once, and keeps durability on")
  func lostHost() async throws {
    try await Topology.with(Self.options { $0.replicas = 2 }) { lab in
      await lab.nodes[2].kill()
      await lab.sentinels[2].kill()
      try await eventually("a sentinel that has noticed the dead replica") {
        try await lab.sentinels[0].query(["SENTINEL", "REPLICAS", lab.options.masterName]).elements?
          .contains { $0.dictionary?["flags"]?.text?.contains("disconnected") == true } == true
      }
      try await Self.expectAdvice(about: [lab.nodes[2], lab.sentinels[2]], seeds: lab.sentinelList)
    }
  }

  @Test("It also names a replica that a cluster has marked as failed")
  func failedClusterReplica() async throws {
    try await RedisCluster.with(RedisCluster.Options { $0.replicasPerMaster = 2 }) { cluster in
      let (seed, replica) = (cluster.nodes[0], cluster.nodes[8])
      await replica.kill()
      try await eventually("a failed replica") {
        try await seed.query(["CLUSTER", "NODES"]).text?.contains("slave,fail ") == true
      }
      try await Self.expectAdvice(about: [replica], seeds: "\(seed.endpoint)")
    }
  }

  @Test("Passwords and TLS work, and no password is written or printed")
  func passwordsAndTLS() async throws {
    let folder = try TestDirectory()
    let files = try await Certificates(in: folder).files
    let options = Self.options {
      $0.password = "redis-hunter2"
      $0.sentinelPassword = "sentinel-hunter2"
      $0.tls = files
    }
    try await Topology.with(options) { lab in
      let redis = try folder.write("redis password", "redis-hunter2\n")
      let sentinel = try folder.write("sentinel password", "sentinel-hunter2\n")
      let client = [
        lab.sentinelList, "--tls-cert-file", files.certificate, "--tls-key-file", files.key,
      ]
      let tls = client + ["--tls-ca-file", files.authority]
      let login = tls + ["--sentinel-password-file", sentinel]
      let attempts: [([String], Int32, String)] = [
        ([lab.sentinelList], 1, "needs --tls"),
        (client + ["--tls-ca-file", "\(folder.path)/other-ca.pem"], 1, "TLS failed"),
        (tls, 1, "pass --sentinel-password-file"),
        (tls + ["--sentinel-password-file", redis], 1, "the password was rejected"),
        (login, 1, "pass --redis-password-file"),
        (login + ["--redis-password-file", redis + "x"], 1, "No such file"),
        (login + ["--redis-password-file", redis], 0, "Next steps"),
      ]
      for (arguments, status, text) in attempts {
        let output = try await Self.run(arguments, in: folder, status: status, text)
        #expect(!output.contains("hunter2"))
      }
      #expect(!folder.read(Self.file).contains("hunter2"))
      try await Self.expectWorkingDaemon(folder, lab)
    }
  }

  @Test("A single Redis is recognized, as an address and as a URL")
  func singleRedis() async throws {
    try await Topology.withSingle { lab in
      for (prefix, suffix, database) in [("", "", 0), ("redis://", "/3", 3)] {
        let folder = try TestDirectory()
        let address = "\(prefix)\(lab.initialMaster.endpoint)\(suffix)"
        try await Self.run([address], in: folder, status: 0, "single Redis without Sentinel")
        try await Self.expectWorkingDaemon(folder, lab, database: database)
      }
    }
  }
}
