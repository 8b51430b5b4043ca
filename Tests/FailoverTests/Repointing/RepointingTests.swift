// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

/// Node 0 is the first master. Unless a test says otherwise, sentinel 0 leads and promotes node 1.
@Suite struct RepointingTests {
  enum Trigger: CaseIterable { case switchover, crash }

  private static let follow = RepointingSimulation.Command(replica: 2, master: 1)
  private static let undo = RepointingSimulation.Command(replica: 2, master: 0)

  private func start(_ trigger: Trigger, in world: RepointingSimulation) {
    if trigger == .crash { world.kill(0) } else { world.switchOver() }
  }

  private func expectSettled(_ world: RepointingSimulation, on master: Int) {
    #expect(world.settle() == master)
    #expect(world.violations == [])
  }

  @Test(arguments: Trigger.allCases, [1, 8])
  func oneHostRepointsAndWritesResumeBeforeTheAnnouncement(_ trigger: Trigger, hosts: Int) throws {
    let world = RepointingSimulation(nodes: 4, hosts: hosts) { $0.repointsReplicas = false }
    start(trigger, in: world)
    world.run(for: 2000)
    #expect(world.executed == [Self.follow, .init(replica: 3, master: 1)])
    #expect(world.redis.fullResyncCount == 0)
    let resumed = try #require(world.acknowledged.first { $0.node == 1 })
    #expect(resumed.at < world.announcedAt ?? .min)
    expectSettled(world, on: 1)
    #expect(world.redis.nodes[1].writes == Array(world.acknowledged.indices))
  }

  @Test(arguments: [1, 8]) func everyFailoverIsRepointedByDefault(hosts: Int) throws {
    let world = RepointingSimulation(nodes: 4, hosts: hosts)
    world.startFailover(at: 0)
    expectSettled(world, on: 1)
    #expect(Set(world.executed.map(\.replica)) == [2, 3])
    #expect(world.executed.allSatisfy { $0.master == 1 } && world.redis.fullResyncCount == 0)
    let resumed = try #require(world.acknowledged.first { $0.node == 1 })
    #expect(resumed.at < world.announcedAt ?? .min)
  }

  @Test func someoneElsesFailoverIsLeftToSentinel() {
    let world = RepointingSimulation { $0.repointsReplicas = false }
    world.startFailover(at: 0)
    expectSettled(world, on: 1)
    #expect(world.executed == [] && world.obstacles == [])
  }

  @Test func aRequestDoesNotCoverAnotherLeadersFailover() {
    let world = RepointingSimulation { $0.repointsReplicas = false }
    world.switchOver()
    world.sentinels[0].failover = nil
    world.run(for: 1000)
    world.startFailover(at: 1)
    expectSettled(world, on: 1)
    #expect(world.executed == [] && world.obstacles == [])
  }

  @Test func withoutAnEarlyCutOverNothingIsRepointed() {
    let world = RepointingSimulation { $0.earlyCutOver = .never }
    world.switchOver()
    expectSettled(world, on: 1)
    #expect(world.executed == [])
  }

  @Test(arguments: Trigger.allCases) func aSingleReplicaLeavesNothingToRepoint(_ trigger: Trigger) {
    let world = RepointingSimulation(nodes: 2)
    start(trigger, in: world)
    expectSettled(world, on: 1)
    #expect(world.executed == [] && world.obstacles == [])
  }

  // MARK: Data

  @Test func aReplicaThatIsAheadKeepsItsData() {
    let world = RepointingSimulation()
    world.sentinels[0].preferred = 1
    // The replica receives these writes late. Otherwise they would prevent the fast failover.
    world.onPromotion = { [unowned world] _ in world.redis.nodes[2].writes += [-1, -2] }
    world.kill(0)
    expectSettled(world, on: 1)
    #expect(world.executed == [] && world.obstacles == ["it is 2 bytes ahead of the new master"])
  }

  @Test(arguments: [false, true]) func aLaggingReplicaNeedsTheBacklog(isInBacklog: Bool) {
    let world = RepointingSimulation()
    world.redis.nodes[2].isLagging = true
    world.run(for: 200)
    let next = UInt64(world.redis.nodes[2].writes.count + 1)
    world.redis.nodes[1].backlogOffset = isInBacklog ? next : next + 1
    world.switchOver()
    expectSettled(world, on: 1)
    #expect(world.executed == (isInBacklog ? [Self.follow] : []))
    #expect(world.obstacles == (isInBacklog ? [] : ["it needs a full resync"]))
  }

  @Test func aPromotedNodeThatRestartedEmptyGetsNoReplica() {
    let world = RepointingSimulation()
    world.onPromotion = { [unowned world] in world.redis.restartEmpty($0, at: world.now) }
    world.kill(0)
    expectSettled(world, on: 1)
    #expect(world.executed == [])
    #expect(world.obstacles == ["the new master has a different replication history"])
  }

  // MARK: Failed promotions

  enum Failure: CaseIterable { case leaderDies, leaderAborts, promotedNodeDies }

  private func plan(_ failure: Failure, after delay: Int64, in world: RepointingSimulation) {
    world.sentinels[0].missesPromotion = failure == .leaderAborts
    world.onPromotion = { [unowned world] promoted in
      world.after(delay) { [unowned world] in
        if failure == .leaderDies { world.killSentinel(0) }
        if failure == .promotedNodeDies { world.kill(promoted) }
      }
    }
  }

  @Test(arguments: Failure.allCases)
  func aFailedSwitchoverReturnsTheReplicaBeforeSentinelDoes(_ failure: Failure) {
    let world = RepointingSimulation()
    plan(failure, after: 300, in: world)
    let started = world.now
    world.switchOver()
    world.run(for: RepointingSimulation.repairMilliseconds)
    #expect(world.executed == [Self.follow, Self.undo])
    #expect(world.acknowledged.contains { $0.node == 0 && $0.at > started + 1000 })
    expectSettled(world, on: 0)
  }

  @Test(arguments: Failure.allCases) func aFailedFastFailoverLosesNoWrite(_ failure: Failure) throws
  {
    let world = RepointingSimulation()
    plan(failure, after: 300, in: world)
    world.kill(0)
    let master = try #require(world.settle())
    #expect(world.executed == [Self.follow] && world.violations == [])
    #expect(world.redis.nodes[master].writes == Array(world.acknowledged.indices))
  }

  @Test func noReplicaReturnsToAnOldMasterThatRestartedEmpty() {
    let world = RepointingSimulation()
    plan(.leaderDies, after: 300, in: world)
    world.kill(0)
    world.run(for: 3000) { !world.sentinels[0].isAlive }
    world.redis.nodes[0].isAlive = true
    world.redis.restartEmpty(0, at: world.now)
    expectSettled(world, on: 0)
    #expect(world.executed == [Self.follow])
  }

  // MARK: Races

  /// An unobserved leader promotes node 2 before it is read, or while the command is delayed.
  @Test(arguments: [false, true]) func aReplicaThatWasPromotedIsNotDemoted(isAfterCheck: Bool) {
    let world = RepointingSimulation()
    world.delays.command = 500
    world.onPromotion = { [unowned world] _ in
      world.after(isAfterCheck ? 300 : 10) { [unowned world] in world.reconfigure(2, master: nil) }
    }
    world.switchOver()
    expectSettled(world, on: 1)
    #expect(world.executed == [])
    #expect(world.droppedCount == (isAfterCheck ? 1 : 0))
    #expect(world.obstacles == (isAfterCheck ? [] : ["it is not a replica"]))
  }

  @Test func aReplicaThatAnotherLeaderReconfiguredIsLeftAlone() {
    let world = RepointingSimulation(nodes: 4)
    world.onPromotion = { [unowned world] _ in
      world.reconfigure(2, master: nil)
      world.reconfigure(3, master: 2)
    }
    world.switchOver()
    expectSettled(world, on: 1)
    #expect(world.executed == [])
    #expect(world.obstacles == ["it is not a replica", "it replicates redis:3"])
  }

  @Test func twoKnownLeadersPreventRepointing() {
    let world = RepointingSimulation(nodes: 4, hosts: 2)
    world.sentinels[1].preferred = 2
    world.switchOver(from: 0, at: 0)
    world.switchOver(from: 1, at: 1)
    #expect(world.settle() != nil)
    #expect(world.executed == [] && world.violations == [])
  }

  @Test func aStalledHostSendsNothing() {
    let world = RepointingSimulation()
    world.delays.reply = 2000
    world.switchOver()
    expectSettled(world, on: 1)
    #expect(world.executed == [] && world.obstacles == ["the check took too long"])
  }

  // MARK: Mixtures

  private func mixture(seed: UInt64) -> RepointingSimulation {
    var random = SeededGenerator(seed: seed)
    func pick(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    func delay() -> Int64 { Int64(pick(0...3) == 0 ? pick(10...2500) : 10) }
    let world = RepointingSimulation(nodes: pick(3...5), hosts: pick(1...3))
    let (lastNode, lastHost) = (world.redis.nodes.count - 1, world.hosts.count - 1)
    world.delays = (delay(), delay(), delay())
    world.redis.nodes[pick(1...lastNode)].isLagging = pick(0...2) == 0
    world.sentinels[0].preferred = pick(1...lastNode)
    world.run(for: 100)
    let (failure, time) = (Failure.allCases[pick(0...2)], Int64(pick(10...1200)))
    if pick(0...1) == 0 { plan(failure, after: time, in: world) }
    if pick(0...1) == 0 {
      let (host, node) = (pick(0...lastHost), pick(1...lastNode))
      world.after(Int64(pick(10...1500))) { [unowned world] in
        world.sentinels[1].preferred = node == world.sentinels[1].master ? nil : node
        world.switchOver(from: host, at: 1)
      }
    }
    if pick(0...3) == 0 {
      let node = pick(1...lastNode)
      world.after(Int64(pick(10...1500))) { [unowned world] in
        world.redis.restartEmpty(node, at: world.now)
      }
    }
    start(Trigger.allCases[pick(0...1)], in: world)
    return world
  }

  @Test func mixturesOfFaultsEndWithOneMaster() {
    let seeds = TestRun.seeds(1...20, exploring: 2000)
    var (executed, prevented) = (0, 0)
    for seed in seeds {
      let world = mixture(seed: seed)
      #expect(world.settle() != nil, "HOLDFAST_SEED=\(seed)")
      #expect(world.violations == [], "HOLDFAST_SEED=\(seed)")
      executed += world.executed.count
      prevented += world.obstacles.count + world.droppedCount
    }
    if seeds.count > 1 { #expect(executed >= 5 && prevented >= 5) }
  }
}
