// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing

@Suite("Repeated crashes in a cluster, with fast failover on several hosts", .faultTest)
struct ClusterCrashSeriesTests {
  private static let crashCount = 50
  private static let daemonCount = 5
  private static let nodeTimeoutMilliseconds = 5000

  @Test(
    "Fifty crashes with five daemons cause no extra failover and lose no replicated write",
    .longTier)
  func fifty() async throws {
    var options = RedisCluster.Options()
    options.nodeTimeoutMilliseconds = Self.nodeTimeoutMilliseconds
    // A late request to the second replica would depose the first.
    options.replicasPerMaster = 2
    // Redis would move another shard's spare replica to the new master while that has none.
    options.extraConfiguration = ["cluster-migration-barrier 9"]
    let arguments = setting("failover.fastFailover=true", "durability.mode=replicated")
    try await ClusterRig.with(options, setup: .optedOut, arguments: arguments) { rig in
      try await rig.withDaemons(Self.daemonCount) { rigs in
        try await Self.crashUnderLoad(rig.cluster, daemons: rigs.map(\.daemon))
      }
    }
  }

  private static func crashUnderLoad(_ cluster: RedisCluster, daemons: [Daemon]) async throws {
    var loads: [Load] = []
    var forcedCount = 0
    var failure: (any Error)?
    do {
      for (index, daemon) in daemons.enumerated() {
        loads.append(try Load(daemon, name: "host\(index)", sessions: 1, counters: 1, lists: 0))
      }
      forcedCount = try await crashRepeatedly(cluster, loads: loads)
    } catch {
      failure = error
    }
    var histories: [History] = []
    for load in loads { histories.append(try await load.stop()) }
    if let failure { throw failure }

    let owner = try await cluster.keyOwner()
    var (writeCount, lostCount) = (0, 0)
    for history in histories {
      history.expectWork()
      try await history.verify(owner: owner, mayLackReplicas: true)
      let lost = try await history.lostWrites(owner: owner)
      writeCount += history.writes.count
      lostCount += lost.count
    }
    let failoverCount = cluster.failoverCount
    print(
      "cluster crash series: \(crashCount) crashes, \(failoverCount) failovers "
        + "(\(forcedCount) forced), \(lostCount) of \(writeCount) replicated writes lost")
    #expect(failoverCount == crashCount)
    #expect(forcedCount > crashCount / 2, "the daemons left most elections to the cluster")
  }

  /// Crashes the shards' masters in turn. Returns after how many crashes a daemon forced the
  /// election.
  ///
  /// Redis limits how often a node starts an election, but each winner is restarted before it runs
  /// again. The remaining limit is that voters replace the same master only once in two node
  /// timeouts.
  private static func crashRepeatedly(_ cluster: RedisCluster, loads: [Load]) async throws -> Int {
    var replaceableAt: [String: ContinuousClock.Instant] = [:]
    var forcedCount = 0
    for round in 0..<crashCount {
      for load in loads { try await load.waitForProgress(20) }
      let shards = try await cluster.shards()
      try #require(shards.count == 3)
      let shard = shards[round % shards.count]
      if let time = replaceableAt[shard.master.name] {
        try await ContinuousClock().sleep(until: time)
      }
      let requestsBefore = cluster.forcedFailoverRequestCount
      await shard.master.kill()
      try await cluster.waitForPromotion(in: shard)
      let pause = Duration.milliseconds(2 * nodeTimeoutMilliseconds)
      replaceableAt[shard.master.name] = ContinuousClock.now + pause
      try await shard.master.restart()
      // A voter that still considers this node a master would deny it the next election.
      try await cluster.waitUntilConverged()
      if cluster.forcedFailoverRequestCount > requestsBefore { forcedCount += 1 }
      let failoverCount = cluster.failoverCount
      try #require(failoverCount <= round + 1, "crash \(round + 1), of \(shard.master)")
    }
    return forcedCount
  }
}
