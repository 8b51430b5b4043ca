// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// Random faults on a cluster, with two daemons under load. One daemon is also restarted or
/// stalled during the faults. A seed fixes the faults, but not their timing.
@Suite("Random faults on a cluster", .faultTest)
struct ClusterNemesisTests {
  /// In these, a master that woke after a freeze acknowledged writes and lost them.
  private static let regressions: [UInt64] = [89_665_638_684_053, 89_665_638_684_055]
  private static let explorationTime = TestRun.explorationTime("HOLDFAST_NEMESIS_SECONDS")

  @Test(
    "No write is duplicated, and only unreplicated writes are lost",
    .fullTier,
    arguments: TestRun.seeds([1], regressions: TestRun.isLong ? regressions : [regressions[0]]))
  func mixtures(seed: UInt64) async throws {
    try await ClusterNemesis(seed: seed).run()
  }

  @Test(
    "Random faults while a shard is added and removed", .fullTier,
    arguments: TestRun.seeds([2]))
  func scaling(seed: UInt64) async throws {
    try await ClusterNemesis(seed: seed, scales: true).run()
  }

  @Test(
    "New mixtures, for HOLDFAST_NEMESIS_SECONDS", .runs(in: "long tier", if: explorationTime != nil)
  )
  func newMixtures() async throws {
    let end = ContinuousClock.now + (try #require(Self.explorationTime))
    var seed = TestRun.newSeed()
    repeat {
      try await TestRun.naming(seed) { [seed] in
        try await ClusterNemesis(seed: seed, scales: seed.isMultiple(of: 2)).run()
      }
      seed &+= 1
    } while ContinuousClock.now < end
  }
}

private struct ClusterNemesis: Sendable {
  enum ShardFault: CaseIterable { case kill, freeze, plannedFailover, killReplica, reshard }
  enum DaemonFault: CaseIterable { case none, restart, kill, stall }

  struct Step: Sendable {
    let shard: Int
    let fault: ShardFault
    let daemonFault: DaemonFault
    let daemonDelayMilliseconds: Int
  }

  private let isFastFailover: Bool
  /// One step per shard, because Redis limits how often a node may start an election.
  private let steps: [Step]
  private let wake: RedisCluster.Wake
  /// Whether slots move to a new master during the first step, and back during the second.
  private let scales: Bool

  init(seed: UInt64, scales: Bool = false) {
    self.scales = scales
    var random = SeededGenerator(seed: seed)
    isFastFailover = Bool.random(using: &random)
    steps = [0, 1, 2].shuffled(using: &random).map { shard in
      Step(
        shard: shard, fault: ShardFault.allCases.randomElement(using: &random) ?? .kill,
        daemonFault: DaemonFault.allCases.randomElement(using: &random) ?? .restart,
        daemonDelayMilliseconds: Int.random(in: 0...500, using: &random))
    }
    wake = random.oneIn(3) ? .election : .promotion
  }

  func run() async throws {
    let arguments = setting("failover.fastFailover=\(isFastFailover)")
    try await ClusterRig.with(RedisCluster.Options(), setup: .optedOut, arguments: arguments) {
      steady in
      try await steady.withAnotherDaemon(arguments: arguments) { disturbed in
        try await run(steady: steady.daemon, disturbed: disturbed.daemon, on: steady.cluster)
      }
    }
  }

  private func run(steady: Daemon, disturbed: Daemon, on cluster: RedisCluster) async throws {
    let loads = [
      try Load(steady, name: "steady"), try Load(disturbed, name: "disturbed", mayDaemonEnd: true),
    ]
    var excused: [TimeSpan] = []
    var failure: (any Error)?
    do {
      let added = scales ? try await cluster.addMaster() : nil
      // Otherwise it would become a replica when it loses its last slot.
      try await added?.query(["CONFIG", "SET", "cluster-allow-replica-migration", "no"])
      for (index, step) in steps.enumerated() {
        for load in loads { try await load.waitForProgress() }
        let shards = try await cluster.shards().filter { $0.master !== added }
        try #require(shards.count == 3)
        // Durability does not cover a migration whose own masters fail.
        let bystander = shards[(step.shard + 2) % 3].master
        var migration: SlotMigration?
        if let added, index < 2 {
          migration = try await openSlots(
            from: index == 0 ? bystander : added, to: index == 0 ? added : bystander, in: cluster)
        }
        async let disturbance: Void = disturb(disturbed, step)
        excused += try await inject(step, into: cluster, shards)
        if let migration {
          // A master that is about to be demoted would refuse the slots' new owner.
          try await cluster.waitUntilRolesAreStable()
          try await migration.finish()
        }
        if let added, index == 1 { try await cluster.remove(added) }
        try await disturbance
        try await cluster.waitUntilConverged()
      }
      for load in loads { try await load.waitForProgress() }
    } catch {
      failure = error
    }
    let histories = [try await loads[0].stop(), try await loads[1].stop()]
    if let failure { throw LabError.failed("\(steps): \(failure)") }

    let owner = try await cluster.keyOwner()
    for history in histories { history.expectWork() }
    try await histories[0].verify(owner: owner, excused: excused)
    try await histories[1].verify(owner: owner, excused: excused, mayRefuse: true)
  }

  /// Opens all slots of a master with few of them, or else some that have keys. Moves one key.
  private func openSlots(from source: Node, to target: Node, in cluster: RedisCluster) async throws
    -> SlotMigration
  {
    let shard = try #require(try await cluster.shards().first { $0.master === source })
    let keys = try await source.query(["KEYS", "*"]).elements?.compactMap(\.text).prefix(8) ?? []
    var slots = Set(keys.map { HashSlot(key: $0.utf8) })
    let owned = shard.slots.joined().compactMap(HashSlot.init(index:))
    slots.formUnion(owned.suffix(owned.count < 100 ? 100 : 4))
    let migration = try await cluster.openSlots(slots.sorted(), to: target)
    if let key = keys.first { try await migration.move(keys: [key]) }
    return migration
  }

  /// Injects the fault and repairs it. Returns when acknowledged writes may have been lost.
  private func inject(_ step: Step, into cluster: RedisCluster, _ shards: [RedisCluster.Shard])
    async throws -> [TimeSpan]
  {
    let (shard, began) = (shards[step.shard], RecordedTime())
    switch step.fault {
    case .kill:
      await shard.master.kill()
      try await cluster.waitForPromotion(in: shard)
      try await shard.master.restart()
      return [began.lag]
    case .freeze:
      try await cluster.freezeMaster(of: shard, until: wake)
      return [began.lag]
    case .plannedFailover:
      try await cluster.failOver(to: shard.replica)
    case .killReplica:
      try await shard.replica.kill()
      try await shard.replica.restart()
    case .reshard:
      let slots = try (0..<200).map { try shard.slot($0) }
      try await cluster.moveSlots(slots, to: shards[(step.shard + 1) % shards.count].master)
    }
    return []
  }

  private func disturb(_ daemon: Daemon, _ step: Step) async throws {
    try await Task.sleep(for: .milliseconds(step.daemonDelayMilliseconds))
    switch step.daemonFault {
    case .none: break
    case .restart: try await daemon.restart()
    case .kill: try await daemon.restart(isGraceful: false)
    case .stall:
      daemon.freeze()
      defer { daemon.thaw() }
      try await Task.sleep(for: .seconds(2))
    }
  }
}
