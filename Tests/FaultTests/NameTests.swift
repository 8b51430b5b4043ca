// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

/// Redis and sentinels that are known by names (`resolve-hostnames`, `announce-hostnames`), and a
/// web host that loses its DNS.
@Suite("Host names", .enabled(if: Namespace.isAllowed, Namespace.comment), .faultTest)
struct NameTests {
  private static let names = [
    "redis-a.test": "127.0.0.1", "redis-b.test": "127.0.0.1", "sentinel.test": "127.0.0.1",
  ]
  private static let options = TopologyOptions {
    $0.replicas = 1
    $0.sentinels = 0
  }

  @Test(
    "A failover during a DNS outage uses cached addresses",
    arguments: [false, true])
  func outage(isSilent: Bool) async throws {
    let silent = isSilent ? try SilentResolver() : nil
    try await Self.withSentinels { lab, sentinels, folder in
      let host = try Namespace(
        "web", in: folder, resolver: isSilent ? SilentResolver.address : "127.0.0.1")
      try host.set(Self.names)
      let daemon = try await Daemon.start(
        arguments: sentinels.arguments, executable: try host.wrap(Daemon.find()))
      try await withDaemon(daemon) { daemon in
        try await Self.waitUntilListed(daemon)
        let election = Held(Duration.zero)
        let history = try await Load.on(daemon) { load in
          try host.set([:])
          try await Self.pauseUntilReplicated(lab)
          // The replica was never connected to, and its name never needed.
          let killed = ContinuousClock.now
          await lab.initialMaster.kill()
          try await eventually("the replica as master", within: 30_000) {
            try await lab.nodes[1].query(["ROLE"]).elements?[0].text == "master"
          }
          election.value = ContinuousClock.now - killed
          try await load.waitForProgress()
          // Connections that are lost while DNS is still out.
          try await lab.nodes[1].query(["CLIENT", "KILL", "TYPE", "normal"])
          try await load.waitForProgress()
        }
        #expect(history.errors == [])
        #expect(history.wrongReads.map { "\($0.write.key): \($0.reply)" } == [])
        #expect(history.errorCounts.keys.allSatisfy { $0.contains("UNCERTAIN") })
        // On a busy machine Sentinel may need a second attempt: its part of it is not ours.
        #expect(history.longestWait < .seconds(8) + election.value)
        try await daemon.waitForLog("redis-b.test")
        try await daemon.waitForLog("cannot resolve redis-b.test")
        #expect(try await daemon.troubles().contains("cannot resolve redis-b.test"))
        try host.set(Self.names)
        try await lab.nodes[1].query(["CLIENT", "KILL", "TYPE", "normal"])
        try await daemon.waitForLog("redis-b.test resolves again")
      }
    }
    withExtendedLifetime(silent) {}
  }

  @Test("A name that was never resolved: NOMASTER, status and log name it and say why")
  func unknown() async throws {
    try await Self.withSentinels { lab, sentinels, folder in
      let host = try Namespace("web", in: folder)
      try host.set(["sentinel.test": "127.0.0.1"])
      let daemon = try await Daemon.start(
        arguments: sentinels.arguments + setting("failover.waitMilliseconds=1000"),
        executable: try host.wrap(Daemon.find()))
      try await withDaemon(daemon) { daemon in
        let client = try await daemon.connect()
        let reason = "cannot resolve redis-a.test: "
        // The first ones may end before a sentinel has named the master.
        try await eventually("the reason in an error") {
          let reply = try await client.command("GET", "k")
          #expect(reply.errorWord == "NOMASTER")
          return "\(reply)".contains(reason)
        }
        let status = try await client.command("HOLDFAST.STATUS").dictionary ?? [:]
        #expect(status["reason"]?.text?.contains(reason) == true)
        try await daemon.waitForLog(reason)
        // It heals by itself.
        try host.set(Self.names)
        try await eventually("a reply of Redis") {
          try await client.command("SET", "k", "v") == .simple("OK")
        }
      }
    }
  }

  /// Once the sentinels have listed the replica, its name is looked up.
  private static func waitUntilListed(_ daemon: Daemon) async throws {
    let client = try await daemon.connect()
    try await eventually("the replica in the daemon's list", within: 30_000) {
      let status = try await client.command("HOLDFAST.STATUS").dictionary ?? [:]
      let replicas = (status["replicas"]?.elements ?? []).compactMap {
        $0.dictionary?["address"]?.text
      }
      return status["state"]?.text == "serving"
        && replicas.contains { $0.hasPrefix("redis-b.test:") }
    }
  }

  /// Writes are asynchronous, so a crash under load could otherwise lose an acknowledged one.
  private static func pauseUntilReplicated(_ lab: Topology) async throws {
    try await lab.initialMaster.pauseClients(milliseconds: 60_000, writesOnly: true)
    try await eventually("a replica that has caught up", every: 5) {
      let written = try await lab.initialMaster.info("replication")["master_repl_offset"]
      return try await lab.nodes[1].info("replication")["slave_repl_offset"] == written
    }
  }

  private static func withSentinels(
    _ body: @Sendable (Topology, NamedSentinels, TestDirectory) async throws -> Void
  ) async throws {
    try await Topology.with(options) { lab in
      try await withDirectory { folder in
        let replica = lab.nodes[1]
        try await replica.query(["CONFIG", "SET", "replica-announce-ip", "redis-b.test"])
        try await lab.nodes[0].query(["CLIENT", "KILL", "TYPE", "replica"])
        try await eventually("a replica with a name", within: 20_000) {
          try await lab.nodes[0].info("replication")["slave0"]?.contains("redis-b.test") == true
        }
        let sentinels = try await NamedSentinels(for: lab, in: folder)
        let result: Result<Void, any Error>
        do {
          result = .success(try await body(lab, sentinels, folder))
        } catch {
          result = .failure(error)
        }
        await sentinels.stop()
        try result.get()
      }
    }
  }
}

/// Three sentinels that know the nodes by names; they resolve them by an /etc/hosts of their own.
struct NamedSentinels: Sendable {
  private let processes: [ChildProcess]
  private let ports: [Int]

  init(for lab: Topology, in folder: TestDirectory) async throws {
    let server = try RedisServer.find()
    let space = try Namespace("sentinels", in: folder)
    try space.set(["redis-a.test": "127.0.0.1", "redis-b.test": "127.0.0.1"])
    let program = try space.wrap(server.executable, as: server.name)
    ports = try (0..<3).map { _ in try Listener.freePort() }
    processes = try ports.map { port in
      let file = try folder.write(
        "sentinel-\(port).conf",
        """
        bind 127.0.0.1
        port \(port)
        dir \(folder.path)
        sentinel resolve-hostnames yes
        sentinel announce-hostnames yes
        sentinel monitor mymaster redis-a.test \(lab.nodes[0].port) 2
        sentinel down-after-milliseconds mymaster \(TopologyOptions.downAfterMillisecondsMin)
        sentinel failover-timeout mymaster 5000

        """)
      return try ChildProcess.start(
        program, arguments: [program, file, "--sentinel"], logFile: "\(folder.path)/\(port).log")
    }
    do {
      for port in ports {
        try await eventually("sentinel \(port) that knows all", within: 40_000) {
          let client = try await LabClient.connect(.tcp("127.0.0.1", port))
          let reply = try await client.command("SENTINEL", "MASTER", "mymaster").dictionary ?? [:]
          return reply["num-other-sentinels"]?.text == "2" && reply["num-slaves"]?.text == "1"
            && reply["flags"]?.text == "master"
        }
      }
    } catch {
      await stop()
      throw error
    }
  }

  /// How the daemon is told of them.
  var arguments: [String] {
    let seeds = ports.map { "sentinel.test:\($0)" }.joined(separator: ",")
    return ["--sentinels", seeds, "--master", "mymaster"]
  }

  func stop() async {
    for process in processes { await process.kill() }
  }
}
