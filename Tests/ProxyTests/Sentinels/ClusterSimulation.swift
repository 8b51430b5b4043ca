// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import TestSupport
import Testing

@testable import Proxy

/// The real tracker and the real data path, with its fence, links and retries, in a modelled
/// cluster where everything goes wrong that a seed can think of. Nothing that was acknowledged may
/// be lost: replicas are up to date in a crash, and lag by less than 0.1 s in a planned failover.
final class ClusterSimulation {
  enum Fault: CaseIterable {
    case planned, kill, killAndReturn, freeze, leaderDies, leaderPauses, crashAndLeaderDies
    case crashAndLeaderPauses, twoLeaders, sentinelDown, sentinelAnew, sentinelMoves, cutLinks, clog
    case cutOff, forged, stale
  }

  let cluster: Cluster
  private var clients: [SimulatedClient] = []
  private let isCrashing: Bool
  private let earlyCutOver: EarlyCutOver
  private var lastEpoch: UInt64 = 0
  private var checkedEventCount = 0
  private var hasAbandoned = false
  private var hasForgotten = false
  private var faults = Coverage()

  /// For so long a promoted replica may take writes that are lost if it is given up: until the
  /// leader knows of the promotion, the others of the leader's word, or its silence is seen.
  private static let exposedMilliseconds: Int64 = 1700

  init(seed: UInt64) {
    isCrashing = seed % 3 != 0
    earlyCutOver = seed % 4 == 0 ? .never : .always
    cluster = Cluster(
      seed: seed, lagMilliseconds: isCrashing ? 0 : Int64(seed % 60),
      earlyCutOver: earlyCutOver, haste: seed % 5 < 2 ? .refused : .never
    ) {
      $0.linksPerGroup = 1 + Int(seed % 2)
      $0.sparesMax = 2
      $0.leasesMax = 8
      $0.inFlightPerClientMax = 30
      $0.inFlightMax = 150
    }
    for number in 1...5 {
      let client = SimulatedClient(number, cluster.rig.connect(), usesLeases: false)
      client.clock = { [unowned cluster] in cluster.now }
      clients.append(client)
    }
    cluster.onAbandoned = { [unowned self] in self.forgive(since: $0) }
  }

  var problems: [String] {
    cluster.problems + cluster.rig.complaints
      + clients.flatMap { client in client.problems.map { "client \(client.number): \($0)" } }
  }

  var coverage: Coverage {
    ([cluster.coverage, cluster.rig.coverage] + clients.map(\.coverage)).reduce(into: faults, +=)
  }

  /// What a promoted replica has acknowledged before it was given up is lost; nothing else is.
  private func forgive(since: Int64) {
    hasAbandoned = true
    guard earlyCutOver != .never else { return }
    for client in clients {
      client.receive()
      if let last = client.forgive(since: since), last - since > Self.exposedMilliseconds {
        cluster.complain("\(last - since) ms of writes are lost with a promotion")
      }
    }
  }

  func run() {
    for _ in 0..<3 { plan() }
    run(milliseconds: 9_000)
  }

  /// One failover, whose leader stands still as it writes the promotion into its file, or right
  /// after it has announced it.
  func runStalledLeader(isCrash: Bool, isAnnounced: Bool, pauseMilliseconds: Int64) {
    for sentinel in cluster.sentinels {
      sentinel.beforePromotion = { [unowned cluster, unowned sentinel] in
        for other in cluster.sentinels { other.beforePromotion = nil }
        if isAnnounced { cluster.after(20...20) { sentinel.pause() } } else { sentinel.pause() }
        cluster.after(pauseMilliseconds...pauseMilliseconds) { sentinel.resume() }
      }
    }
    cluster.after(1_500...1_500) { [unowned cluster] in
      if isCrash { cluster.master?.kill() } else { cluster.sentinels[0].commandFailover() }
    }
    run(milliseconds: 6_000 + pauseMilliseconds)
  }

  private func run(milliseconds: Int64) {
    let end = cluster.now + milliseconds
    while cluster.now < end, problems.isEmpty { step(isTalking: true) }
    heal()
    check()
  }

  private func step(isTalking: Bool) {
    if isTalking, cluster.random.chance(30) { talk() }
    cluster.step()
    for client in clients { client.receive() }
    checkLimits()
  }

  private func talk() {
    guard let client = clients.randomElement(using: &cluster.random) else { return }
    if client.awaited.count < 25, client.connection.isReading { client.ask(&cluster.random) }
    cluster.rig.push(client.connection, client.unsent)
    client.unsent = []
  }

  // MARK: Faults

  private func plan() {
    let allowed = Fault.allCases.filter { isCrashing || isHarmless($0) }
    guard let fault = allowed.randomElement(using: &cluster.random) else { return }
    cluster.after(1_500...7_000) { self.cause(fault) }
  }

  /// With replicas that lag, no crash: what it loses is no fault of ours.
  private func isHarmless(_ fault: Fault) -> Bool {
    switch fault {
    case .planned, .sentinelDown, .sentinelAnew, .sentinelMoves, .cutLinks, .clog, .cutOff, .forged,
      .stale:
      true
    case .kill, .killAndReturn, .freeze, .leaderDies, .leaderPauses, .crashAndLeaderDies,
      .crashAndLeaderPauses, .twoLeaders:
      false
    }
  }

  private func cause(_ fault: Fault) {
    // What a crash loses before its replicas are in sync is no fault of ours.
    guard let master = cluster.master, cluster.isInSync else {
      return cluster.after(50...300) { self.cause(fault) }
    }
    cluster.note("fault: \(fault)")
    faults.count("fault \(fault)")
    let sentinel = cluster.sentinels[Int.random(in: 0..<3, using: &cluster.random)]
    switch fault {
    case .planned: sentinel.commandFailover()
    case .kill:
      master.kill()
      cluster.after(4_000...6_000) { master.restart() }
    case .killAndReturn:
      master.kill()
      cluster.after(5...1_500) { master.restart() }
    case .freeze:
      master.freeze()
      cluster.after(500...5_000) { master.thaw() }
    case .leaderDies:
      sentinel.commandFailover()
      cluster.after(50...2_000) { self.rest(sentinel) }
    case .leaderPauses:
      sentinel.commandFailover()
      cluster.after(50...2_000) { self.pause(sentinel) }
    case .crashAndLeaderDies, .crashAndLeaderPauses:
      master.kill()
      cluster.after(4_000...6_000) { master.restart() }
      cluster.after(1_000...3_000) {
        guard let leader = self.cluster.sentinels.first(where: { $0.step != nil }) else { return }
        if fault == .crashAndLeaderDies { self.rest(leader) } else { self.pause(leader) }
      }
    case .twoLeaders:
      sentinel.commandFailover()
      let other = cluster.sentinels.first { $0 !== sentinel }
      // Once the first one is over, the second is a failover of its own, of a master that has no
      // replica in sync yet.
      cluster.after(0...1_000) { if other?.named == master.port { other?.commandFailover() } }
    case .sentinelDown: rest(sentinel)
    case .sentinelMoves: rest(sentinel, .elsewhere)
    case .sentinelAnew:
      // Two that forget at once may begin a history of their own.
      guard !hasForgotten else { return }
      hasForgotten = true
      rest(sentinel, .anew)
    case .cutLinks:
      for (_, connection) in cluster.rig.sortedConnections where cluster.random.chance(50) {
        connection.end()
      }
    case .clog:
      for (id, _) in cluster.rig.sortedConnections {
        cluster.clogged[id] = cluster.now + Int64.random(in: 50...3_000, using: &cluster.random)
      }
    case .cutOff:
      cluster.cutOff.insert(master.port)
      cluster.after(200...4_000) { self.cluster.cutOff.remove(master.port) }
    case .forged:
      let other = cluster.nodes.first { $0 !== master }?.port ?? 0
      cluster.say(
        sentinel, "+switch-master", "sessions 127.0.0.1 \(master.port) 127.0.0.1 \(other)")
      cluster.say(sentinel, "+switch-master", "sessions 1.2.3.4 1 127.0.0.1")
    case .stale:
      sentinel.stale = (0, cluster.nodes.first { $0 !== master }?.port ?? 0)
      cluster.after(500...4_000) { sentinel.stale = nil }
    }
  }

  private func rest(_ sentinel: ClusterSentinel, _ start: ClusterSentinel.Start = .same) {
    sentinel.kill()
    cluster.after(500...5_000) { sentinel.restart(start) }
  }

  /// For less than TILT needs, and for more.
  private func pause(_ sentinel: ClusterSentinel) {
    sentinel.pause()
    let pauses: [Int64] = [1_500, 5_000, 12_000]
    let milliseconds = pauses[Int.random(in: 0..<3, using: &cluster.random)]
    cluster.after(milliseconds...milliseconds) { sentinel.resume() }
  }

  // MARK: Checks

  private func checkLimits() {
    let shard = cluster.rig.shard
    if shard.context.budget.commands > 151 || shard.context.budget.commands < 0
      || shard.context.budget.commandBytes < 0
    {
      cluster.complain("\(shard.context.budget.commands) in flight in total")
    }
    for client in shard.clients.all where client.order.outstanding > 31 {
      cluster.complain("\(client.order.outstanding) in flight for one client")
    }
    if cluster.rig.staleSends > 0 { cluster.complain("sent to a link of an older generation") }
    // The status is expensive, and most steps leave the tracker unchanged.
    guard checkedEventCount != cluster.eventCount else { return }
    checkedEventCount = cluster.eventCount
    let epoch = cluster.tracker.status.configEpoch
    if epoch < lastEpoch, !hasAbandoned {
      cluster.complain("epoch \(epoch) after \(lastEpoch)")
    }
    lastEpoch = epoch
  }

  /// All nodes and sentinels live; whoever waits must be answered within a bound.
  private func heal() {
    cluster.cutOff = []
    cluster.clogged = [:]
    for node in cluster.nodes {
      node.thaw()
      node.restart()
    }
    for sentinel in cluster.sentinels {
      sentinel.stale = nil
      sentinel.resume()
      sentinel.restart()
    }
    // One in TILT does nothing for 30 s, and demotes a returned master 8 s later.
    let bound = cluster.now + 90_000
    while cluster.now < bound, problems.isEmpty {
      if cluster.isSettled, clients.allSatisfy(\.isOwedNothing) { break }
      step(isTalking: false)
    }
  }

  private func check() {
    guard problems.isEmpty else { return }
    for client in clients where !client.isOwedNothing {
      cluster.complain("client \(client.number): \(client.awaited.count) never answered")
    }
    guard let master = cluster.master, cluster.rig.shard.view.address == master.address else {
      let words = cluster.sentinels.map { "\($0.named) by \($0.configEpoch)" }
      let status = cluster.tracker.status
      return cluster.complain(
        "not at the master that sentinels name: \(words.joined(separator: ", ")); used is "
          + "\(status.view), by \(status.configEpoch)")
    }
    let values = master.server.store.values[0] ?? [:]
    for client in clients {
      client.checkStore(log: values[client.log] ?? "", count: values[client.count] ?? "0")
    }
  }
}

@Suite struct ClusterSimulator {
  private static let regressions: [UInt64] = [
    // Up to 3 s of writes were lost with a promotion whose leader had died or stalled.
    7, 14, 29, 31, 53, 58, 97, 113, 115, 139, 154, 161, 181, 185,
    200,  // The epoch fell.
    10_475_802_822_224,  // With two leaders, replies were released for the replica that lost.
    5_676_415_340_186_465_525,  // Two promotions in one epoch: the daemon waited at the loser.
    8_666_162_069_345_429_924,  // The leader died after +switch-master, before the others heard.
    13_874_200_311_418_207_633,  // An announced promotion was given up, and its leader came back.
  ]

  @Test func acknowledgedWritesSurviveWhateverHappens() async {
    var coverage = Coverage()
    for seed in TestRun.seeds(1...15, regressions: Self.regressions, exploring: 2_500) {
      // Others have deadlines.
      await Task.yield()
      let simulation = ClusterSimulation(seed: seed)
      simulation.run()
      #expect(
        simulation.problems.isEmpty,
        """
        HOLDFAST_SEED=\(seed): \(simulation.problems.prefix(5).joined(separator: "; "))
        \(simulation.cluster.trace.suffix(40).joined(separator: "\n"))
        """)
      coverage += simulation.coverage
    }
    coverage.expectReached(
      ClusterSimulation.Fault.allCases.map { "fault \($0)" } + [
        "INCR acknowledged", "command retried", "UNCERTAIN", "failover followed", "fenceRaised",
        "fenceLifted", "early cut-over", "generationConfirmed", "generationAbandoned",
        "failoverHastened", "tilt",
      ], by: "the cluster simulator")
  }

  /// Seed 2 follows promotions early, seed 4 never does.
  @Test(
    arguments: TestRun.seeds([2, 4]), [(false, false), (false, true), (true, false), (true, true)])
  func aLeaderThatStallsCostsNoLaterWrite(seed: UInt64, moment: (isCrash: Bool, isAnnounced: Bool))
  {
    let simulation = ClusterSimulation(seed: seed)
    simulation.runStalledLeader(
      isCrash: moment.isCrash, isAnnounced: moment.isAnnounced, pauseMilliseconds: 12_000)
    #expect(Array(simulation.problems.prefix(3)) == [])
  }

  /// Sentinel waits for 5 s, the requests for half of one.
  @Test(arguments: TestRun.seeds(1...6)) func aDeadMasterIsReplacedAtOnce(seed: UInt64) {
    let cluster = Cluster(seed: seed, lagMilliseconds: 0, haste: .refused) { _ in }
    while cluster.now < 13_000 { cluster.step() }
    cluster.master?.kill()
    let killed = cluster.now
    while cluster.now < killed + 2_000, cluster.tracker.view.generation == 1 { cluster.step() }
    #expect(cluster.now - killed < 600)
    #expect(cluster.tracker.view.isServing)
  }

  /// A planned failover without the fence, and replicas that lag: acknowledged writes are lost, and
  /// that is seen.
  @Test func theChecksSeeALoss() async {
    var hasLost = false
    for number: UInt64 in 1...20 where !hasLost {
      await Task.yield()
      let simulation = ClusterSimulation(seed: number * 3 + 48)
      simulation.cluster.isFenceHidden = true
      simulation.cluster.after(1_000...1_000) {
        simulation.cluster.sentinels[0].commandFailover()
      }
      simulation.run()
      hasLost = simulation.problems.contains { $0.contains("lost") || $0.contains("count") }
    }
    #expect(hasLost)
  }
}
