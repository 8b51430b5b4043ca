// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// With only its servers' addresses, the daemon loses no acknowledged write to one fault.
@Suite(.faultTest) struct SafeDefaultsTests {
  private static let delayedSync = ["repl-diskless-sync yes", "repl-diskless-sync-delay 2"]

  @Test(arguments: [1, 2]) func aMasterThatIsCutOffWithThisHostLosesNoWrite(replicas: Int)
    async throws
  {
    let options = TopologyOptions {
      ($0.replicas, $0.relayed, $0.downAfterMilliseconds) = (replicas, true, 2000)
    }
    try await withLab(options, setup: .onlyAddresses) { lab, daemon in
      try await lab.shortenSentinelTimers()
      let master = lab.initialMaster
      let queue = try await JobQueue.run(on: daemon) { _ in
        lab.partition([master, lab.sentinels[0]], clients: .side)
        try await eventually("a promotion on the other side") {
          try await lab.master(by: lab.sentinels[1]) !== master
        }
        lab.heal()
        try await daemon.waitUntilServing(insteadOf: master)
      }
      try await queue.verify(on: lab.masterAgreed(with: daemon), failovers: 1)
    }
  }

  @Test func aMasterThatRestartsEmptyDoesNotOverwriteItsReplicas() async throws {
    try await withLab(.slowToFailOver(), setup: .onlyAddresses) { lab, daemon in
      let (master, client) = (lab.initialMaster, try await daemon.connect())
      for line in Self.delayedSync {
        try await master.query(["CONFIG", "SET"] + line.split(separator: " ").map { String($0) })
      }
      try await master.query(["CONFIG", "REWRITE"])
      #expect(try await client.command("SET", "cart", "7") == .okay)
      await master.kill()
      try await master.restart(empty: true)
      #expect(try await client.command("GET", "cart") == .text("7"))
    }
  }

  /// The replica with the best priority dies, and is the only one in the first case.
  @Test(arguments: [1, 2]) func writesOutliveTheReplicaThatSentinelPrefers(replicas: Int)
    async throws
  {
    try await Topology.with(.recommended { $0.replicas = replicas }) { lab in
      let replica = lab.nodes[1]
      try await replica.query(["CONFIG", "SET", "replica-priority", "10"])
      try await lab.shortenSentinelTimers()
      try await eventually("the new priority") {
        try await lab.sentinels[0].query(["SENTINEL", "REPLICAS", lab.options.masterName]).elements?
          .contains { $0.dictionary?["slave-priority"]?.text == "10" } == true
      }
      try await withDaemon(await Daemon.start(for: lab, setup: .onlyAddresses)) { daemon in
        let client = try await daemon.connect()
        let durability = try await client.command("HOLDFAST.DURABILITY").text
        #expect(durability?.contains("IN-SYNC") == true)
        await replica.kill()
        #expect(try await client.command("SET", "cart", "7") == .okay)
        try await eventually("the status of the protection") {
          try await daemon.troubles().contains("unprotected") == (replicas == 1)
        }
      }
    }
  }

  @Test func aShardWithOneReplicaSurvivesTheCrashOfEitherNode() async throws {
    try await ClusterRig.with(.slowToFailOver, setup: .onlyAddresses) { rig in
      let (first, second) = (rig.shards[0], rig.shards[1])
      let alone = try await JobQueue.run(on: rig.daemon, key: first.key("jobs")) { _ in
        try await first.replica.kill()
      }
      try await alone.verify(on: first.master, failovers: 0)
      expectInTime(alone.errors.isEmpty, "apps got \(alone.errors.prefix(5))")
      try await rig.daemon.waitForLog("unprotected")
      let crashed = try await JobQueue.run(on: rig.daemon, key: second.key("jobs")) { _ in
        await second.master.kill()
      }
      try await crashed.verify(on: rig.cluster.waitForPromotion(in: second), failovers: 1)
    }
  }

  @Test func aUserWithoutChannelsCanWrite() async throws {
    let options = TopologyOptions.recommended {
      $0.extraRedis = ["user app on >secret ~* resetchannels +@all"]
    }
    let folder = try TestDirectory()
    let login = setting(
      "redis.username=app", "redis.passwordFile=\(try folder.write("p", "secret"))")
    try await withLab(options, setup: .withoutFastFailover, arguments: login) { lab, daemon in
      let client = try await daemon.connect()
      #expect(try await client.command("SET", "cart", "7") == .okay)
      for node in lab.nodes { #expect(try await node.query(["GET", "cart"]) == .text("7")) }
    }
    withExtendedLifetime(folder) {}
  }

  @Test func aFixedAddressWorksWithoutWait() async throws {
    let options = TopologyOptions {
      ($0.replicas, $0.sentinels, $0.extraRedis) = (1, 0, ["rename-command WAIT \"\""])
    }
    try await Topology.with(options) { lab in
      let arguments = ["--redis", "\(lab.initialMaster.endpoint)"]
      try await withDaemon(await Daemon.start(arguments: arguments)) { daemon in
        let client = try await daemon.connect()
        for count in 1...5 {
          #expect(try await client.command("INCR", "n") == .integer(Int64(count)))
        }
      }
    }
  }

  @Test func withoutItsReplicasAMasterEndsSessionsAndNamesTheCause() async throws {
    let wait = setting("failover.waitMilliseconds=6000")
    try await withLab(setup: .onlyAddresses, arguments: wait) { lab, daemon in
      let client = try await daemon.connect()
      try await client.command("SESSION.CREATE", "{}", "USER", "ann")
      for replica in lab.nodes where replica !== lab.initialMaster { await replica.kill() }
      try await daemon.waitForLog("writes wait for replicas")
      let refusal = try await client.command("SESSION.CREATE", "{}")
      #expect("\(refusal)".contains("durability.minReplicas"))
      // One call alone must not use up the wait.
      let logout = try await client.command(
        ["SESSION.LOGOUTALL", "ann"], timeoutMilliseconds: 6000)
      #expect(logout.elements == [.integer(1), .text("pending")])
    }
  }

  @Test func aSubscriberLearnsOfAFailover() async throws {
    try await withLab(.quickToFailOver(), setup: .onlyAddresses) { lab, daemon in
      let subscriber = try await daemon.connect()
      _ = try await subscriber.command("SUBSCRIBE", "news")
      await lab.initialMaster.kill()
      try await daemon.waitUntilServing(insteadOf: lab.initialMaster)
      try await eventually("the end of the connection") {
        (try? await subscriber.command("PING")) == nil
      }
    }
  }
}
