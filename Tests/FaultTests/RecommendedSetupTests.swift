// SPDX-License-Identifier: Apache-2.0
import Foundation
import RESP
import RedisLab
import TestSupport
import Testing

/// Starts from servers with a long timeout and narrow ACL users, and follows `holdfast init`.
@Suite("The setup that holdfast init writes", .faultTest)
struct RecommendedSetupTests {
  private struct Operator {
    let folder: TestDirectory
    let servers: [Node]
    var file: String { "\(folder.path)/holdfastd.yaml" }

    /// Runs `holdfast`, and returns its output.
    func run(_ arguments: [String], status: Int32? = nil) async throws -> String {
      let run = try await runProgram(Program.find("holdfast"), arguments, in: folder)
      if let status { #expect(run.status == .exited(status), "\(run)") }
      return run.output
    }

    /// Asks the daemon, and returns the output as one line.
    func ask(_ command: String, _ daemon: Daemon) async throws -> String {
      try await run([command, "--socket", daemon.socketPath])
        .split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    func initialize(_ arguments: [String], status: Int32 = 0) async throws -> String {
      try await run(["init", "--force", "--output", file] + arguments, status: status)
    }

    /// Sends the printed `redis-cli -h HOST -p PORT` commands.
    func follow(_ output: String) async throws {
      for line in output.split(separator: "\n") where line.contains("  redis-cli -h ") {
        let words = line.split(separator: " ").map { $0.replacing("'", with: "") }.map {
          String($0)
        }
        let server = try #require(servers.first { "\($0.port)" == words[4] })
        #expect(try await server.query(Array(words.dropFirst(5))) == .okay, "\(line)")
      }
    }
  }

  /// The example's ACL user without these rules.
  private static func user(_ example: String, without rules: [String]) throws -> String {
    let lines = try Project.text("config/\(example).conf.example").split(separator: "\n")
    let words = try #require(lines.first { $0.hasPrefix("#user holdfast ") }).dropFirst()
      .split(separator: " ").map { $0.hasPrefix(">") ? ">secret" : String($0) }
    return words.filter { !rules.contains($0) }.joined(separator: " ")
  }

  @Test("With Sentinel, init, status and doctor name what is missing, and init's commands fix it")
  func sentinel() async throws {
    // Without ACL DRYRUN, the checks send the commands themselves.
    let node = try Self.user(
      "redis", without: ["+replicaof", "+client|list", "+client|pause", "+acl|dryrun"])
    let sentinel = try Self.user("sentinel", without: ["+sentinel|failover", "+acl|dryrun"])
    let options = TopologyOptions {
      $0.downAfterMilliseconds = 30_000
      ($0.extraRedis, $0.extraSentinel) = ([node], [sentinel])
    }
    try await Topology.with(options) { lab in
      let user = Operator(folder: try TestDirectory(), servers: lab.nodes + lab.sentinels)
      let password = try user.folder.write("password", "secret")
      // The commands must also cover the two sentinels that are not listed.
      let arguments =
        ["\(lab.sentinels[0].endpoint)"]
        + ["redis", "sentinel"].flatMap {
          ["--\($0)-username", "holdfast", "--\($0)-password-file", password]
        }
      let refused = try await user.initialize(arguments, status: 1)
      #expect(refused.contains("+client|pause") && user.folder.read("holdfastd.yaml").isEmpty)
      let first = try await user.initialize(arguments + ["--safe-restarts", "--host-loss"])
      #expect(first.contains("warning: down-after-milliseconds is 30000"))
      let settings = """
        failover:
          hostLossMilliseconds: 600
          slowReads: fail
          avoidSlowNodes: true
          safeRestarts: true

        """
      #expect(user.folder.read("holdfastd.yaml").hasSuffix(settings))

      try await withDaemon(try await Daemon.start(arguments: ["--config", user.file])) { daemon in
        try await daemon.waitUntilServing()
        let warning = "WARNING down-after-milliseconds is 30000"
        #expect(try await user.ask("status", daemon).contains(warning))
        let codes = ["[fast-failover-denied]", "[repoint-denied]", "[host-loss-denied]"]
        try await eventually("all denials") {
          let findings = try await user.ask("doctor", daemon)
          return (codes + ["holdfast +sentinel|failover on every"]).allSatisfy {
            findings.contains($0)
          }
        }

        try await user.follow(first)
        let second = try await user.initialize(arguments)
        #expect(!second.contains("redis-cli"), "\(second)")
        let findings = try await user.ask("doctor", daemon)
        #expect(!findings.contains("-denied]"), "\(findings)")
        try await eventually("doctor's promise", every: 500) {
          try await user.ask("doctor", daemon).contains("expected pause: about 0.7 s for a crash")
        }
        try await eventually("a status without the warning") {
          try await !user.ask("status", daemon).contains("WARNING")
        }
        // The permitted trials have started no failover, and changed no role.
        for sentinel in lab.sentinels {
          let master = try await sentinel.query(["SENTINEL", "MASTER", "mymaster"]).dictionary
          #expect(master?["flags"]?.text == "master" && master?["config-epoch"]?.text == "0")
        }
        #expect(try await lab.initialMaster.info("replication")["connected_slaves"] == "2")
        #expect(try await lab.initialMaster.info("stats")["sync_partial_ok"] == "0")
      }

      let options = [
        "--no-fast-failover", "--no-repoint-replicas", "--no-avoid-slow-nodes", "--no-durability",
      ]
      _ = try await user.initialize(arguments + options)
      #expect(
        user.folder.read("holdfastd.yaml").hasSuffix(
          "failover:\n  fastFailover: false\n  repointReplicas: false\n  avoidSlowNodes: false\n"
            + "  safeRestarts: true\ndurability:\n  mode: async\n"))
    }
  }

  @Test("A cluster is recognized behind a password, and init's commands prepare it")
  func cluster() async throws {
    let node = try ClusterExampleTests.userDirective().replacing(" +cluster|failover", with: "")
    let options = RedisCluster.Options {
      ($0.nodeTimeoutMilliseconds, $0.password) = (15_000, "lab-secret")
      $0.extraConfiguration = [node]
    }
    try await RedisCluster.with(options) { cluster in
      let user = Operator(folder: try TestDirectory(), servers: cluster.nodes)
      let password = try user.folder.write("password", "CHANGE-ME")
      let nodes = cluster.nodes.prefix(3).map { "\($0.endpoint)" }
      let login =
        ["--redis-username", "holdfast", "--redis-password-file", password]
        + ["--safe-restarts", "--host-loss"]
      #expect(try await user.initialize(nodes, status: 1).contains("--redis-password-file"))
      let database = try await user.initialize(["redis://\(nodes[0])/1"] + login, status: 1)
      #expect(database.contains("only database 0"))
      #expect(try await user.initialize([nodes[0]] + login).contains("You listed 1 of 6 nodes"))

      let first = try await user.initialize(nodes + login)
      #expect(first.contains("warning: cluster-node-timeout is 15000"))
      #expect(first.contains("on   In-sync durability"))
      let text = user.folder.read("holdfastd.yaml")
      #expect(text.contains("cluster:\n  addresses:\n    - \(nodes[0])\n"))
      #expect(
        text.hasSuffix(
          "failover:\n  hostLossMilliseconds: 600\n  slowReads: fail\n  avoidSlowNodes: true\n"
            + "  safeRestarts: true\n"))

      let plain =
        ["--config", user.file]
        + setting(
          "failover.fastFailover=false", "failover.hostLossMilliseconds=0",
          "failover.avoidSlowNodes=false")
      try await withDaemon(try await Daemon.start(arguments: plain)) { daemon in
        try await daemon.waitUntilServing()
        let findings = try await user.ask("doctor", daemon)
        #expect(findings.contains("cluster-node-timeout") && !findings.contains("CLUSTER FAILOVER"))
      }
      try await withDaemon(try await Daemon.start(arguments: ["--config", user.file])) { daemon in
        try await eventually("the warning and the denial") {
          let (status, findings) = (
            try await user.ask("status", daemon), try await user.ask("doctor", daemon)
          )
          return status.contains("WARNING cluster-node-timeout is 15000")
            && findings.contains("not allowed to run CLUSTER FAILOVER")
            && findings.contains("[acl-too-narrow]")
        }
        try await user.follow(first)
        #expect(try await !user.initialize(nodes + login).contains("redis-cli"))
        let findings = try await user.ask("doctor", daemon)
        #expect(!findings.contains("-denied]") && !findings.contains("[acl-too"), "\(findings)")
        #expect(findings.contains("about 0.5 s for a crash, about 1 s for a lost host"))
        #expect(try await daemon.connect().command("SET", "k", "v") == .okay)
      }
    }
  }

  @Test("A single Redis with a password gets the right option, and no failover features")
  func singleRedis() async throws {
    let options = TopologyOptions { ($0.replicas, $0.sentinels, $0.password) = (0, 0, "secret") }
    try await Topology.with(options) { lab in
      let user = Operator(folder: try TestDirectory(), servers: [])
      let address = "\(lab.initialMaster.endpoint)"
      let password = try user.folder.write("password", "secret")
      for mistake in [[], ["--sentinel-password-file", password]] {
        let output = try await user.initialize([address] + mistake, status: 1)
        #expect(output.contains("--redis-password-file"), "\(output)")
      }
      _ = try await user.initialize([address, "--redis-password-file", password])
      #expect(user.folder.read("holdfastd.yaml").hasSuffix("passwordFile: \(password)\n"))
    }
  }
}
