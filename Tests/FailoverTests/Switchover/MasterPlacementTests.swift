// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import Failover

/// Ten daemons with delayed views of three hosts, in steps of one second.
private struct PlacementSite {
  var facts = PlacementFacts()
  /// Whether a requested switchover succeeds.
  var isWorking = true
  private(set) var attempts: [MasterPlacement.Move] = []
  var daemons = Array(repeating: Self.newDaemon, count: 10)
  private var views: [PlacementFacts] = []
  private var now: Int64 = 0
  private var turnEnd: Int64 = 0
  private var counts: [NodeAddress: (count: Int, end: Int64)] = [:]
  private var random: SeededGenerator

  static let newDaemon = MasterPlacement(avoidsSlowMasters: true, spreadsMasters: true)

  init(seed: UInt64 = 1, isCluster: Bool = true) {
    random = SeededGenerator(seed: seed)
    facts.isCluster = isCluster
    for shard in 0..<(isCluster ? 3 : 1) {
      let nodes = (0..<3).map { rank in
        PlacementFacts.Node(
          address: NodeAddress(host: "\((shard + rank) % 3)", port: shard), runID: "first",
          uptimeMilliseconds: 86_400_000)
      }
      facts.shards.append(.init(id: shard, master: nodes[0], replicas: Array(nodes[1...])))
      facts.speeds.prompt.formUnion(nodes.map(\.address))
    }
    run(seconds: 6)
  }

  var hosts: [String] { facts.shards.map(\.master.address.host).sorted() }

  mutating func promote(_ node: NodeAddress, isPlanned: Bool = true) {
    var shard = facts.shards[node.port]
    guard let index = shard.replicas.firstIndex(where: { $0.address == node }) else { return }
    (shard.master, shard.replicas[index]) = (shard.replicas[index], shard.master)
    shard.wasHandedOver = isPlanned
    facts.shards[node.port] = shard
  }

  /// As an operator or the guards do, or else as the servers do in a short outage.
  mutating func vacate(_ host: String, isPlanned: Bool = true) {
    for shard in facts.shards where shard.master.address.host == host {
      promote(shard.replicas[random.number(in: 0..<2)].address, isPlanned: isPlanned)
    }
  }

  mutating func set(_ host: String, isDown: Bool) {
    for shard in facts.shards {
      for (index, var node) in shard.replicas.enumerated() where node.address.host == host {
        (node.isDown, node.isReady) = (isDown, !isDown)
        if !isDown { (node.runID, node.uptimeMilliseconds) = ("\(now)", 0) }
        facts.shards[shard.id].replicas[index] = node
      }
    }
  }

  mutating func run(seconds: Int) {
    for _ in 0..<seconds {
      now += 1000
      views = (views + [facts]).suffix(5)
      for index in daemons.indices.shuffled(using: &random) {
        let view = views[min(index / 2, views.count - 1)]
        if case .move(let move) = daemons[index].decide(view, now: now) { attempt(move) }
      }
    }
  }

  /// Models the live check of the master's role, and the turn's script.
  private mutating func attempt(_ move: MasterPlacement.Move) {
    let count = counts[move.master].map { now < $0.end ? $0.count : 0 } ?? 0
    guard facts.shards[move.master.port].master.address == move.master, now >= turnEnd,
      count < SwitchoverTurn.attemptsMax
    else { return }
    turnEnd = now + SwitchoverTurn.milliseconds
    counts[move.master] = (count + 1, now + SwitchoverTurn.attemptsMilliseconds)
    attempts.append(move)
    if isWorking, let node = move.successors.randomElement(using: &random) { promote(node) }
  }
}

@Suite struct MasterPlacementTests {
  @Test(arguments: TestRun.seeds(1...4, exploring: 200))
  func movesOneMasterBackOnceARebootedHostIsHealthy(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var site = PlacementSite(seed: seed)
    for round in 0..<4 {
      let host = "\(random.number(in: 0..<3))"
      site.vacate(host)
      site.run(seconds: random.number(in: 0..<30))
      site.set(host, isDown: true)
      site.run(seconds: random.number(in: 0..<20))
      site.set(host, isDown: false)
      let healthy = site.facts
      switch random.number(in: 0..<3) {
      case 0: site.facts.speeds.slow = [NodeAddress(host: host, port: random.number(in: 0..<3))]
      case 1: site.facts.speeds.prompt = healthy.speeds.prompt.filter { $0.host != host }
      default: site.facts.allowsMoves = false
      }
      site.run(seconds: random.number(in: 0..<30))
      #expect(site.attempts.count == round)
      site.facts = healthy
      site.run(seconds: 30)
      #expect(site.hosts == ["0", "1", "2"] && site.attempts.count == round + 1)
    }
  }

  @Test func rebalancingWaitsTenMinutesAfterAManualSwitchoverEvenOnANewDaemon() {
    var site = PlacementSite()
    site.vacate("0")
    site.run(seconds: 10)
    site.daemons = [site.daemons[0], PlacementSite.newDaemon]
    site.run(seconds: 590)
    #expect(site.attempts.isEmpty)
    site.run(seconds: 20)
    #expect(site.hosts == ["0", "1", "2"])
  }

  @Test(arguments: [false, true], TestRun.seeds(1...2))
  func aSlowMasterIsReplacedOnceAndReturnsAfterItsRecovery(isCluster: Bool, seed: UInt64) {
    var site = PlacementSite(seed: seed, isCluster: isCluster)
    site.facts.speeds.slow = [site.facts.shards[0].master.address]
    site.run(seconds: 40)
    #expect(site.attempts.map(\.cause) == [.slowMaster] && !site.hosts.contains("0"))
    site.facts.speeds.slow = []
    site.run(seconds: 20)
    #expect(site.attempts.map(\.cause) == [.slowMaster] + (isCluster ? [.unevenSpread] : []))
    #expect(site.hosts.contains("0") == isCluster)
  }

  /// The rule: a fault that is no repeat leaves no host crowded, whatever happened before it.
  @Test(arguments: TestRun.seeds(1...4, exploring: 200))
  func mastersAreSpreadSoonAfterEachHostsFirstTwoFaults(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var site = PlacementSite(seed: seed)
    for host in ["0", "1", "2", "0", "1", "2"].shuffled(using: &random) {
      site.vacate(host, isPlanned: false)
      site.run(seconds: 50)
      #expect(site.hosts == ["0", "1", "2"])
    }
    #expect(site.attempts.count == 6)
  }

  @Test func mastersThatAreLostTogetherCountAsOneFault() {
    var site = PlacementSite()
    site.promote(NodeAddress(host: "0", port: 1))
    site.run(seconds: 8)
    for _ in 0..<2 {
      site.vacate("0", isPlanned: false)
      site.run(seconds: 55)
      #expect(site.hosts.contains("0"))
    }
  }

  @Test(arguments: [false, true]) func aHostThatKeepsFailingGetsFewMasters(isSlow: Bool) {
    var site = PlacementSite()
    for _ in 0..<40 {
      let masters = site.facts.shards.map(\.master.address).filter { $0.host == "0" }
      if isSlow {
        site.facts.speeds.slow = Set(masters)
      } else {
        site.vacate("0", isPlanned: false)
      }
      site.run(seconds: 15)
    }
    #expect((2...3).contains(site.attempts.count { $0.cause == .unevenSpread }))
    #expect(!site.hosts.contains("0"))
  }

  @Test(arguments: [false, true], 0..<6)
  func keepsASlowMasterWithoutAHealthyReplicaOrPermissionToMove(isCluster: Bool, condition: Int) {
    var site = PlacementSite(isCluster: isCluster)
    let replica = site.facts.shards[0].replicas[0].address
    site.facts.speeds.slow = [site.facts.shards[0].master.address]
    switch condition {
    case 0: site.facts.speeds.slow.insert(replica)
    case 1: site.facts.speeds.prompt.remove(replica)
    case 2: site.facts.shards[0].replicas[0].isReady = false
    case 3: site.facts.shards[0].replicas[0].isPromotable = false
    case 4: site.facts.allowsMoves = false
    default: site.daemons = [MasterPlacement(avoidsSlowMasters: false, spreadsMasters: true)]
    }
    site.run(seconds: 10)
    #expect(site.attempts.isEmpty)
  }

  @Test(arguments: [false, true]) func ineffectiveSwitchoverIsRepeatedOnlyAfterTenHealthyMinutes(
    isCluster: Bool
  ) {
    var site = PlacementSite(isCluster: isCluster)
    site.daemons = [MasterPlacement(avoidsSlowMasters: true, spreadsMasters: false)]
    site.run(seconds: 1)
    for (calm, count) in [(0, 1), (40, 1), (500, 1), (500, 1), (610, 2)] {
      site.facts.speeds.slow = []
      site.run(seconds: calm)
      site.facts.speeds.slow = [site.facts.shards[0].master.address]
      site.run(seconds: 40)
      #expect(site.attempts.count == count)
    }
  }

  @Test(arguments: [(true, 1), (false, SwitchoverTurn.attemptsMax)])
  func slownessThatFollowsTheMasterCausesFewAttempts(isWorking: Bool, count: Int) {
    var site = PlacementSite(isCluster: false)
    site.isWorking = isWorking
    for _ in 0..<5 {
      site.facts.speeds.slow = [site.facts.shards[0].master.address]
      site.run(seconds: 40)
    }
    #expect(site.attempts.count == count)
  }
}
