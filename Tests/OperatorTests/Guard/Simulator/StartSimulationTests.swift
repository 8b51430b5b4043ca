// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import ServerGuard

/// The rule: the newest data wins, and a deployment with the guard never does worse than one
/// without it. Each schedule has an outage and a recovery, and the recovery also runs unguarded.
@Suite struct StartSimulationTests {
  private typealias Site = SimulatedSite
  private typealias Event = SimulatedSite.Event

  private static let orders = [
    [0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0],
  ]

  private func run(_ events: [Event], on site: Site, guardian: Site.Guard? = nil) -> Site {
    var site = site
    for index in site.nodes.indices {
      if let guardian { site.nodes[index].guardian = guardian }
    }
    for event in events { site.apply(event) }
    return site
  }

  private func boots(_ hosts: some Sequence<Int>, gap: Int) -> [Event] {
    hosts.flatMap { [.boot($0), .pass(seconds: gap)] }
  }

  @Test func aLateBootLosesWritesOnlyWithTheVersion1_1Guard() {
    let events: [Event] = [
      .shutDown(1), .pass(seconds: 9), .powerCut([0: 0, 2: 0]), .boot(0), .boot(1),
      .pass(seconds: 21), .boot(2), .pass(seconds: 60),
    ]
    expectLossOnlyWithReleasedGuard(events, Site(isCluster: false, replicaCount: 2))
  }

  @Test(arguments: [false, true], [false, true])
  func aBrokenLinkLosesWritesOnlyWithTheVersion1_1Guard(isCluster: Bool, isCrash: Bool) {
    let events: [Event] = [
      .breakLink(1), .pass(seconds: isCluster ? 72 : 30), isCrash ? .crash(0) : .restart(0),
      .pass(seconds: 60),
    ]
    expectLossOnlyWithReleasedGuard(events, Site(isCluster: isCluster, replicaCount: 1))
  }

  private func expectLossOnlyWithReleasedGuard(_ events: [Event], _ site: Site) {
    for guardian in [Site.Guard.absent, .released, .current] {
      let end = run(events, on: site, guardian: guardian)
      #expect(end.isServing && end.lost.isEmpty == (guardian != .released), "\(guardian)")
    }
  }

  /// Each bit of `crashes` turns one clean stop into a power cut.
  @Test(arguments: [false, true], TestRun.isFull ? Array(0..<8) : [0, 7])
  func twoHostsResumeWithEveryWriteInAnyOrder(isCluster: Bool, crashes: Int) {
    for (number, stops) in Self.orders.enumerated() {
      var site = Site(isCluster: isCluster, replicaCount: 2)
      site.hasCrowdedVoters = (number + crashes).isMultiple(of: 2)
      for host in stops {
        site.apply(crashes & 1 << host == 0 ? .shutDown(host) : .powerCut([host: 0]))
        site.apply(.pass(seconds: 12))
      }
      for order in Self.orders {
        let two = run(boots(order.prefix(2), gap: 9) + [.pass(seconds: 51)], on: site)
        let all = run(boots(order.suffix(1), gap: 12), on: two)
        for end in [two, all] {
          #expect(end.isServing && end.lost.isEmpty, "stops \(stops), boots \(order)")
        }
      }
    }
  }

  @Test(arguments: [false, true], orders)
  func aHostThatStayedUpResumesWithEitherOfTheOthers(isCluster: Bool, order: [Int]) {
    for variant in 0..<16 {
      var site = Site(isCluster: isCluster, replicaCount: 2)
      site.hasCrowdedVoters = variant & 4 != 0
      for (index, host) in order.prefix(2).enumerated() {
        site.apply(variant & 1 << index == 0 ? .shutDown(host) : .powerCut([host: 1]))
        site.apply(.pass(seconds: index == 0 ? 12 : 90))
      }
      let end = run(boots([order[variant / 8]], gap: 60), on: site)
      #expect(end.isServing && end.lost.isEmpty, "variant \(variant)")
    }
  }

  @Test(arguments: [false, true], orders)
  func noWriteIsLostWhenAPowerCutTruncatesTheLogsUnevenly(isCluster: Bool, tails: [Int]) {
    let cut = Event.powerCut([0: tails[0], 1: tails[1], 2: tails[2]])
    let events = [cut] + boots(0..<3, gap: 9) + [.pass(seconds: 21)]
    let end = run(events, on: Site(isCluster: isCluster, replicaCount: 2))
    #expect(end.isServing && end.lost.isEmpty)
  }

  @Test(arguments: [false, true], orders)
  func noWriteIsLostWhenAReplacedMasterRestartsWithALongerHistory(isCluster: Bool, order: [Int]) {
    let outage: [Event] = [.isolate(0), .pass(seconds: 21), .powerCut([0: 0, 1: 0, 2: 0]), .heal]
    let events = outage + boots(order.prefix(2), gap: 0) + [.pass(seconds: 60)]
    let end = run(events, on: Site(isCluster: isCluster, replicaCount: 2))
    #expect(end.isServing && end.lost.isEmpty)
  }

  /// Only the node `newest` has the last write on its disk.
  private func siteAfterPowerCut(isCluster: Bool, newest: Int, replicaCount: Int = 2) -> Site {
    let tails = Dictionary(uniqueKeysWithValues: (0..<3).map { ($0, $0 == newest ? 0 : 1) })
    return run([.powerCut(tails)], on: Site(isCluster: isCluster, replicaCount: replicaCount))
  }

  @Test(arguments: [false, true], SimulatedSite.LoadFault.allCases)
  func twoIntactNodesServeWithinAMinute(isCluster: Bool, fault: SimulatedSite.LoadFault) {
    for variant in 0..<36 {
      let (damaged, newest) = (variant % 3, variant / 3 % 3)
      var site = siteAfterPowerCut(isCluster: isCluster, newest: newest)
      site.nodes[damaged].loadFault = fault
      site.nodes[damaged].loadSeconds = variant / 9 % 2 * 6
      if variant >= 18 { site.nodes[damaged].restartsLeft = 1 }
      let end = run(boots(0..<3, gap: 0) + [.pass(seconds: 60)], on: site)
      let intact = site.nodes.filter { $0.loadFault == nil }.flatMap(\.log)
      #expect(end.isServing, "variant \(variant): \(end.nodes.map(\.reason))")
      #expect(end.lost.isDisjoint(with: intact), "variant \(variant)")
      // The files of a node that systemd has given up on stay where they are.
      let untouched = end.nodes.filter { $0.phase == .off }.flatMap(\.log)
      #expect(end.lost.isSubset(of: end.kept.union(untouched)), "variant \(variant)")
    }
  }

  @Test(arguments: [false, true], [SimulatedSite.LoadFault.damagedTail, .invisible])
  func aMasterThatCannotLoadBlocksStartupOnlyIfAllGuardsAreVersion1_2(
    isCluster: Bool, fault: SimulatedSite.LoadFault
  ) {
    var site = siteAfterPowerCut(isCluster: isCluster, newest: 0)
    (site.nodes[0].loadFault, site.nodes[0].loadSeconds) = (fault, 6)
    let events = boots(0..<3, gap: 0) + [.pass(seconds: 120)]
    var mixed = site
    for node in 1...2 { mixed.nodes[node].guardian = .trusting }
    #expect(!run(events, on: site, guardian: .trusting).isServing)
    #expect(run(events, on: site).isServing && run(events, on: mixed).isServing)
  }

  @Test(arguments: [false, true], 0..<3)
  func noWriteIsLostIfTheNewestNodeReadsOrLoadsSlowly(isCluster: Bool, slow: Int) {
    for readsSlowly in [false, true] {
      var site = siteAfterPowerCut(isCluster: isCluster, newest: slow)
      (site.nodes[slow].readSeconds, site.nodes[slow].loadSeconds) = readsSlowly ? (90, 0) : (0, 90)
      let events = boots(0..<3, gap: 0) + [.pass(seconds: 150)]
      let end = run(events, on: site)
      #expect(end.isServing && end.lost.isEmpty, "\(end.nodes.map(\.reason))")
      #expect(run(events, on: site, guardian: .trusting).lost.isEmpty != readsSlowly)
    }
  }

  /// The only intact node has missed writes. The other replica, if there is one, stays off.
  @Test(arguments: [false, true], SimulatedSite.LoadFault.allCases)
  func anOutdatedReplicaWaitsUntilTheMastersFilesAreRepaired(
    isCluster: Bool, fault: SimulatedSite.LoadFault
  ) {
    for replicaCount in 1...2 {
      let outage: [Event] = [.shutDown(1), .pass(seconds: 9), .powerCut([0: 0, 2: 0])]
      var site = run(outage, on: Site(isCluster: isCluster, replicaCount: replicaCount))
      (site.nodes[0].loadFault, site.nodes[0].loadSeconds) = (fault, 6)
      site = run(boots(replicaCount == 1 ? 0..<3 : 0..<2, gap: 0) + [.pass(seconds: 120)], on: site)
      #expect(site.nodes[1].phase == .waiting, "\(replicaCount) replicas")
      site.nodes[0].loadFault = nil
      site.apply(.pass(seconds: 60))
      #expect(site.isServing && site.lost.isEmpty, "\(replicaCount) replicas")
    }
  }

  @Test(arguments: [false, true], SimulatedSite.LoadFault.allCases)
  func withoutATimeLimitTheNewestNodeIsAwaited(isCluster: Bool, fault: SimulatedSite.LoadFault) {
    var site = siteAfterPowerCut(isCluster: isCluster, newest: 0)
    for node in 0..<3 { site.nodes[node].timer = SilenceTimer(limit: nil) }
    site.nodes[0].loadFault = fault
    site = run(boots(0..<3, gap: 0) + [.pass(seconds: 90)], on: site)
    site.nodes[0].loadFault = nil
    site.apply(.pass(seconds: 30))
    #expect(site.isServing && site.lost.isEmpty)
  }

  @Test(arguments: [false, true])
  func randomOutagesWithAFailingOrSlowNodeLoseNoReplicatedWrite(isCluster: Bool) {
    for seed in TestRun.seeds(1...(TestRun.isFull ? 200 : 40), regressions: [], exploring: 5000) {
      var random = SeededGenerator(seed: seed)
      var site = Site(isCluster: isCluster, replicaCount: 2)
      (site.prefersLast, site.hasCrowdedVoters) = (random.oneIn(2), random.oneIn(3))
      let (outage, recovery) = schedule(nodeCount: 3, &random)
      // The load fault takes the place of any other damage.
      site = run(Array(outage.reversed().drop { $0 != .heal }.reversed()), on: site)
      let node = random.number(in: 0..<3)
      site.nodes[node].loadFault = random.oneIn(4) ? nil : random.pick(Site.LoadFault.allCases)
      site.nodes[node].loadSeconds = random.pick([0, 3, 6, 30])
      site.nodes[node].readSeconds = random.pick([0, 0, 3, 30])
      site.nodes[node].restartsLeft = random.pick([0, 2, .max, .max])
      let end = run(recovery + [.pass(seconds: 120)], on: site)
      let lost = end.lost.subtracting(site.discarded).filter { write in
        site.nodes.count { $0.log.contains(write) } >= 2
      }
      #expect(end.isServing, "seed \(seed): \(end.nodes.map(\.reason))")
      #expect(lost.isEmpty, "seed \(seed)")
    }
  }

  @Test(arguments: [false, true], [1, 2])
  func serviceResumesAfterRandomOutagesWithoutDestroyingWrites(isCluster: Bool, replicaCount: Int) {
    var coverage = Coverage()
    for seed in TestRun.seeds(
      1...(TestRun.isFull ? 300 : 50), regressions: [450, 54_904_171_346_010], exploring: 5000)
    {
      var random = SeededGenerator(seed: seed)
      var site = Site(isCluster: isCluster, replicaCount: replicaCount)
      (site.prefersLast, site.hasCrowdedVoters) = (random.oneIn(2), random.oneIn(3))
      let (outage, recovery) = schedule(nodeCount: site.nodes.count, &random)
      site = run(outage, on: site)
      let released = site.nodes.indices.filter { _ in seed.isMultiple(of: 4) && random.oneIn(2) }
      for node in released { site.nodes[node].guardian = .released }
      for event in outage + recovery { coverage.count(caseOf: event) }
      let text = "seed \(seed), released \(released): \(outage), then \(recovery)"
      for fault in faults(of: recovery, on: site) {
        Issue.record("\(fault); \(text.replacing("OperatorTests.SimulatedSite.Event.", with: ""))")
      }
    }
    coverage.expectReached(
      ["isolate", "breakLink", "eraseDisk", "restoreOldData", "restoreFirstRole"], by: "Starts")
  }

  private func schedule(nodeCount: Int, _ random: inout SeededGenerator)
    -> (outage: [Event], recovery: [Event])
  {
    var (outage, recovery) = ([Event](), [Event]())
    for _ in 0..<random.number(in: 0..<5) {
      let node = random.number(in: 0..<nodeCount)
      let events: [Event] = [
        .shutDown(node), .powerCut([node: 1]), .boot(node), .restart(node), .crash(node),
        .breakLink(node), .isolate(node), .heal,
      ]
      outage += [random.pick(events), .pass(seconds: random.pick([0, 3, 12, 30]))]
    }
    for host in random.pick(Self.orders) {
      outage.append(random.oneIn(2) ? .shutDown(host) : .powerCut([host: random.number(in: 0..<3)]))
      outage.append(.pass(seconds: random.pick([0, 0, 3, 12])))
    }
    let node = random.number(in: 0..<nodeCount)
    let damages: [Event] = [.eraseDisk(node), .restoreOldData(node), .restoreFirstRole(node)]
    outage += random.oneIn(3) ? [.heal, random.pick(damages)] : [.heal]
    if random.oneIn(5) { recovery.append(.isolate(random.number(in: 0..<3))) }
    for host in random.pick(Self.orders) {
      recovery += boots([host], gap: random.pick([0, 3, 21, 48]))
    }
    return (outage, recovery + [.heal, .pass(seconds: 60)])
  }

  private func faults(of recovery: [Event], on start: Site) -> [String] {
    let isMixed = start.nodes.contains { $0.guardian == .released }
    let end = run(recovery, on: start)
    // A failover during the outage may already have discarded writes.
    let holders = start.nodes.map { Set($0.log) }
    let lost = end.lost.subtracting(start.discarded).filter { write in
      holders.contains { $0.contains(write) }
    }
    var faults: [String] = []
    // An empty replica waits for its master, whose released guard waits for that replica.
    let isIntact = !holders.contains(where: \.isEmpty)
    if !end.isServing,
      !isMixed || isIntact && run(recovery, on: start, guardian: .released).isServing
    {
      faults.append("writes do not resume: \(end.nodes.map(\.reason))")
    }
    let guarded = start.nodes.filter { $0.guardian == .current }.flatMap(\.log)
    if !lost.intersection(guarded).isSubset(of: end.kept) { faults.append("a write was destroyed") }
    // A released guard lets an outdated replica run, which Sentinel may elect.
    guard !lost.isEmpty, !isMixed else { return faults }
    // With two replicas, a write is on one disk only if another disk has lost it.
    let redundant = lost.filter { write in holders.count { $0.contains(write) } >= holders.count - 1
    }
    if holders.count == 3, !redundant.isEmpty { faults.append("a write was lost") }
    var (excess, other) = (redundant, start)
    other.prefersLast.toggle()
    for site in [start, other] { excess.subtract(run(recovery, on: site, guardian: .absent).lost) }
    return faults + (excess.isEmpty ? [] : ["the guard lost a write that survives without it"])
  }
}
