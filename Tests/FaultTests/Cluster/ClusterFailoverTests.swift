// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("A cluster's master dies, freezes or steps down", .faultTest)
struct ClusterFailoverTests {
  @Test("The cluster replaces a dead master and a frozen one by itself")
  func automaticFailover() async throws {
    try await ClusterRig.with(RedisCluster.Options(), setup: .optedOut) { rig in
      try await Self.killWithoutFastFailover(rig, rig.shards[0])
      try await Self.freezeAndWake(rig, rig.shards[1])
    }
  }

  @Test("A frozen master that wakes just before or after the promotion loses no write")
  func earlyWake() async throws {
    try await ClusterRig.with(RedisCluster.Options(), setup: .optedOut) { rig in
      for (shard, wake) in zip(rig.shards, RedisCluster.Wake.allCases) {
        try await rig.underLoad("\(wake)", slot: shard.slot(), failedShard: shard) { _ in
          try await rig.cluster.freezeMaster(of: shard, until: wake)
        }
      }
    }
  }

  @Test("Fast failover replaces a dead master, and leaves a planned failover alone")
  func fastAndPlannedFailover() async throws {
    try await ClusterRig.withSharedKeys(.slowToFailOverWithTwoReplicas) { rig in
      try await Self.plannedFailover(rig, rig.shards[0])
      try await Self.killWithFastFailover(rig, rig.shards[1])
    }
  }

  @Test("A master that restarts empty is reported as lost data")
  func emptyRestart() async throws {
    try await ClusterRig.with(.slowToFailOver, setup: .withoutFastFailover) { rig in
      let (app, shard) = (try await rig.connect(), rig.shards[0])
      try await app.expect("SET \(try shard.key("k")) v", .okay)
      try await shard.master.restart()
      let report = try await rig.daemon.firstFailover()
      #expect(report.text("kind") == "restart" && report.text("history") == "broken", "\(report)")
      try await rig.daemon.waitForLog("data was lost")
    }
  }

  @Test("Five daemons turn one crash into one failover")
  func fiveDaemons() async throws {
    // A late request to the second replica would depose the first.
    try await ClusterRig.with(.slowToFailOverWithTwoReplicas, setup: .withoutDurability) { rig in
      try await rig.withDaemons(5, Self.oneCrashCausesOneFailover)
      try await Self.logoutNeedsBothReplicas(rig, rig.shards[1])
    }
  }

  @Test("While one shard is down, the others answer, also through a daemon that starts then")
  func shardOutage() async throws {
    try await ClusterRig.with(
      .slowToFailOver, setup: .withoutFastFailover,
      arguments: setting("failover.waitMilliseconds=25000")
    ) { rig in
      // Its master is the first seed.
      let shard = rig.shards[0]
      let waiting = try await rig.connect()
      let key = try shard.key("waiting")
      try await waiting.expect("SET \(key) before", .okay)
      try await rig.cluster.waitUntilConverged()
      await shard.master.kill()
      try await waiting.send("GET \(key)")
      try await Self.otherShardsAnswer(rig)
      try await rig.withAnotherDaemon { late in
        try await Self.otherShardsAnswer(late)
        try #require(try await waiting.earlyReply() == nil)
        try await rig.cluster.failOver(to: shard.replica, force: true)
        #expect(try await waiting.receive("GET during the outage") == .text("before"))
        try await late.connect().expect("GET \(key)", .text("before"))
      }
    }
  }

  private static func killWithoutFastFailover(
    _ rig: ClusterRig, _ shard: RedisCluster.Shard
  ) async throws {
    try await rig.underLoad("kill", slot: shard.slot(), failedShard: shard) { _ in
      await shard.master.kill()
      try await rig.cluster.waitForPromotion(in: shard)
    }
    #expect(rig.cluster.forcedFailoverRequestCount == 0, "fast failover is off by default")
  }

  /// The woken master acknowledges the writes that were queued on its connections, and loses them.
  private static func freezeAndWake(_ rig: ClusterRig, _ shard: RedisCluster.Shard) async throws {
    try await rig.underLoad("freeze", slot: shard.slot(), failedShard: shard) { progress in
      shard.master.freeze()
      try await rig.cluster.waitForPromotion(in: shard)
      try await progress()
      try await shard.thawUntilDemoted()
    }
  }

  private static func plannedFailover(_ rig: ClusterRig, _ shard: RedisCluster.Shard) async throws {
    try await rig.underLoad("planned", slot: shard.slot()) { progress in
      let slot = try shard.slot().index
      let words = ["switchover", "--yes", "--slot", "\(slot)", "--socket", rig.daemon.socketPath]
      let run = try await runProgram(try Program.find("holdfast"), words, in: TestDirectory())
      try #require(run.status == .exited(0) && run.output.contains("Shard"), "\(run)")
      try await progress()
      try await rig.cluster.waitUntilConverged()
    }
    #expect(rig.cluster.failoverCount == 1 && rig.cluster.forcedFailoverRequestCount == 0)
  }

  /// The node timeout is far beyond the requests' deadline, so only the daemon can save them.
  private static func killWithFastFailover(
    _ rig: ClusterRig, _ shard: RedisCluster.Shard
  ) async throws {
    let before = rig.cluster.failoverCount
    try await rig.underLoad("fast", slot: shard.slot()) { progress in
      await shard.master.kill()
      try await progress()
      // It returns empty, and claims its slots until it hears from the others.
      try await shard.master.restart()
      try await rig.cluster.waitUntilConverged()
    }
    let owner = try await rig.cluster.owner(of: shard.slot())
    #expect(shard.replicas.contains { $0 === owner })
    #expect(rig.cluster.failoverCount == before + 1)
  }

  private static func oneCrashCausesOneFailover(_ rigs: [ClusterRig]) async throws {
    let (cluster, shard) = (rigs[0].cluster, rigs[0].shards[0])
    let keys = try rigs.indices.map { try shard.key("daemon:\($0)") }
    var apps: [ClusterApp] = []
    for rig in rigs { apps.append(try await rig.connect()) }
    for (app, key) in zip(apps, keys) { try await app.expect("SET \(key) before", .okay) }

    // The last daemon stalls, and notices the crash only when the failover is over.
    rigs[4].daemon.freeze()
    await shard.master.kill()
    for (app, key) in zip(apps, keys) { try await app.send("SET \(key) after") }
    for app in apps.dropLast() { #expect(try await app.receive("SET") == .okay) }
    rigs[4].daemon.thaw()
    #expect(try await apps[4].receive("SET at the stalled daemon") == .okay)

    try await cluster.waitUntilConverged()
    for (app, key) in zip(apps, keys.reversed()) {
      try await app.expect("GET \(key)", .text("after"))
    }
    #expect(cluster.failoverCount == 1)
  }

  private static func logoutNeedsBothReplicas(
    _ rig: ClusterRig, _ shard: RedisCluster.Shard
  ) async throws {
    let (app, user) = try await (rig.connect(), shard.name("user"))
    try shard.replica.freeze()
    #expect(try await app.elements("SESSION.LOGOUTALL \(user)").last?.text == "pending")
    try shard.replica.thaw()
  }

  private static func otherShardsAnswer(_ rig: ClusterRig) async throws {
    let app = try await rig.connect()
    let keys = try rig.keys("healthy").dropFirst()
    for key in keys { try await app.expect("SET \(key) v", .okay) }
    try await app.expect("MGET \(keys.joined(separator: " "))", .bulks("v", "v"))
  }
}
