// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import TestSupport
import Testing

/// `durability.replicas: in-sync` loses no acknowledged write, and needs no operator.
@Suite(.faultTest) struct InSyncDurabilityTests {
  private static let inSync = setting("durability.mode=replicated", "durability.replicas=in-sync")
  private static let relayed = TopologyOptions {
    $0.relayed = true
    $0.downAfterMilliseconds = 2000
    $0.failoverTimeoutMilliseconds = 4000
    // A master that returns before it is replaced must have its data.
    $0.appendOnly = true
  }

  private static func expectOnlyUncertain(_ queue: JobQueue) {
    let others = queue.errors.filter { !$0.hasPrefix("UNCERTAIN") }
    expectInTime(others.isEmpty, "apps got \(others.prefix(5))")
  }

  // MARK: Sentinel

  @Test(arguments: TestRun.seeds([1], exploring: 1))
  func threeCrashes(seed: UInt64) async throws { try await series(of: 3, seed: seed) }

  @Test(.longTier, arguments: TestRun.seeds([], exploring: 1))
  func fiftyCrashes(seed: UInt64) async throws { try await series(of: 50, seed: seed) }

  /// The crashes take turns: the master, the master while a replica lags, and a replica.
  private func series(of count: Int, seed: UInt64) async throws {
    try await withSharedKeys(Self.relayed) { lab, daemon in
      try await lab.shortenSentinelTimers()
      var random = SimulationRandom(state: seed)
      let queue = try await JobQueue.run(on: daemon) { queue in
        for number in 0..<count {
          let master = try await lab.masterAgreed(with: daemon)
          let replica = lab.nodes.filter { $0 !== master }[random.number(0...1)]
          if number % 3 == 1, let source = replica.source {
            master.relay?.cutSources.insert(source)
            try await Task.sleep(for: .milliseconds(random.number(0...2500)))
          }
          let victim = number % 3 == 2 ? replica : master
          victim.relay?.mode = .refuse
          await victim.kill()
          master.relay?.cutSources = []
          // Writes must resume while the node is dead, unless it returns sooner.
          if random.chance(60) { try await queue.waitForProgress() }
          try await Task.sleep(for: .milliseconds(random.number(0...2000)))
          try await victim.restart()
          victim.relay?.mode = .pass
          try await lab.waitUntilAgreed()
          try await queue.waitForProgress()
        }
      }
      try await queue.verify(on: lab.masterAgreed(with: daemon), failovers: count - count / 3)
      Self.expectOnlyUncertain(queue)
    }
  }

  @Test func aHostThatIsCutOffWithTheMasterLosesNoWrite() async throws {
    let arguments = Self.inSync + setting("durability.minReplicas=0")
    try await withLab(Self.relayed, setup: .optedOut, arguments: arguments) { lab, daemon in
      try await lab.shortenSentinelTimers()
      let (master, sentinel) = (lab.initialMaster, lab.sentinels[0])
      let queue = try await JobQueue.run(on: daemon) { _ in
        lab.partition([master, sentinel], clients: .side)
        try await eventually("a promotion on the other side") {
          try await lab.master(by: lab.sentinels[1]) !== master
        }
        lab.heal()
        try await daemon.waitUntilServing(insteadOf: master)
      }
      try await queue.verify(on: lab.masterAgreed(with: daemon), failovers: 1)
    }
  }

  // MARK: Cluster

  @Test func aShardWithTwoReplicasSurvivesAnyOneNode() async throws {
    try await ClusterRig.withSharedKeys { rig in
      let shard = rig.shards[0]
      let queue = try await JobQueue.run(on: rig.daemon, key: shard.key("jobs")) { queue in
        try shard.replica.freeze()
        try await queue.waitForProgress()
        try shard.replica.thaw()
        try await queue.waitForProgress()
        expectInTime(queue.errors.isEmpty, "apps got \(queue.errors.prefix(5))")
        await shard.master.kill()
      }
      try await queue.verify(on: rig.cluster.waitForPromotion(in: shard), failovers: 1)
      Self.expectOnlyUncertain(queue)
    }
  }

  @Test(.longTier) func aShardWithTwoReplicasSurvivesLostHosts() async throws {
    let options = RedisCluster.Options { ($0.replicasPerMaster, $0.isRelayed) = (2, true) }
    try await ClusterRig.with(options, setup: .optedOut, arguments: Self.inSync) { rig in
      let (first, second) = (rig.shards[0], rig.shards[1])
      let silent = try await JobQueue.run(on: rig.daemon, key: first.key("jobs")) { _ in
        first.master.freeze()
        try await rig.cluster.waitForPromotion(in: first)
      }
      try await silent.verify(on: rig.cluster.waitForPromotion(in: first), failovers: 1)
      Self.expectOnlyUncertain(silent)
      try await first.thawUntilDemoted()

      let cutOff = try await JobQueue.run(on: rig.daemon, key: second.key("jobs")) { _ in
        try rig.cluster.partition([second.master])
        try await rig.cluster.waitForPromotion(in: second)
      }
      try await cutOff.verify(on: rig.cluster.waitForPromotion(in: second), failovers: 1)

      let third = rig.shards[2]
      let crashed = try await JobQueue.run(on: rig.daemon, key: third.key("jobs")) { _ in
        try third.replica.relay?.mode = .refuse
        try await third.replica.kill()
      }
      try await crashed.verify(on: third.master, failovers: 0)
      Self.expectOnlyUncertain(crashed)
    }
  }

  @Test func aShardWithoutItsReplicaFollowsMinReplicas() async throws {
    let strict = setting(
      "durability.minReplicas=1", "failover.waitMilliseconds=1000", "sessions.idStorage=plain")
    try await ClusterRig.with(.slowToFailOver, arguments: strict) { rig in
      let (shard, app) = (rig.shards[0], try await rig.connect())
      let (key, id) = (try shard.key("key"), try shard.name("session-without-replica"))
      // Requests wait only a second here, which the daemon's start can exceed.
      for key in try rig.keys("key") {
        try await eventually("a first write") { try await app.ask("SET \(key) safe") == .okay }
      }
      try await app.createSession(id, user: shard.name("user"))
      try await shard.replica.kill()
      try await rig.daemon.waitForLog("writes wait for replicas")

      let status = try await app.ask("HOLDFAST.STATUS").dictionary
      #expect(status?["fence"]?.text == "no replica is in sync with \(shard.master.endpoint)")
      let refusal = try await app.ask("SET \(key) refused")
      #expect(refusal.errorWord == "NOMASTER" && "\(refusal)".contains("durability.minReplicas"))
      try await app.expect("SESSION.SET \(id) data", error: "NOMASTER")
      try await app.expect("SESSION.LOCK \(id) TTL 60000 WAIT 100", error: "NOMASTER")
      try await app.expect("GETEX \(key) EX 100", .text("safe"))
      try await app.expect("SET \(rig.shards[1].key("key")) safe", .okay)
      #expect(try await app.ask("SESSION.GET \(id)").elements != nil)
      #expect(try await app.elements("SESSION.DESTROY \(id)").last?.text == "pending")

      let lenient = setting("sessions.idStorage=plain")
      try await rig.withAnotherDaemon(arguments: lenient) { other in
        let app = try await other.connect()
        try await app.expect("SESSION.GET \(id)", .null)
        try await app.expect("SET \(key) unprotected", .okay)
        try await other.daemon.waitForLog("unprotected")
        #expect(try await other.daemon.troubles().contains("unprotected"))
      }
      try await shard.replica.restart()
      try await eventually("a protected write") { try await app.ask("SET \(key) again") == .okay }
    }
  }
}
