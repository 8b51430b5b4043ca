// SPDX-License-Identifier: Apache-2.0
import Monitor
import Failover
import Testing

@testable import ServerGuard

/// The cases that `SimulatedSite` does not model. Node 0 is the master of nodes 1 and 2.
@Suite struct StartVerdictTests {
  enum Replica: CaseIterable { case silent, empty, restarted, live }

  private let nodes = (1...5).map { NodeAddress(host: "10.0.0.\($0)", port: 6379) }
  private let log = DiskState(content: .log)

  private func running(_ role: String, _ change: (inout NodeReport) -> Void = { _ in }) -> Peer {
    var report = NodeReport(identity: NodeIdentity(role: role, runID: ""), hasReplicated: false)
    (report.identity.uptimeMilliseconds, report.hasData) = (60_000, true)
    change(&report)
    return .running(report)
  }

  private func verdict(
    _ situation: StartSituation, _ disk: DiskState, limit: Duration? = .seconds(25)
  ) -> StartVerdict {
    var timer = SilenceTimer(limit: limit)
    for seconds in [0, 100] { timer.observe(situation, at: .seconds(seconds)) }
    switch situation {
    case .decided(let verdict, _): return verdict
    case .masterless(let shard): return shard.verdict(disk, timer, now: 1_000_000)
    }
  }

  /// - Parameter named: For each of three sentinels that answers, the index of its master.
  private func sentinel(
    own: Int, follows: Int? = nil, port: Int = 6379, named: [Int] = [0, 0], _ peers: [Int: Peer],
    flags: InstanceFlags = []
  ) -> StartSituation {
    var answers = Answers<SentinelPoll>()
    for (number, master) in named.enumerated() {
      let address = NodeAddress(host: "10.0.1.\(number)", port: 26379)
      answers.values[address] = SentinelPoll(
        address: address, id: "\(number)",
        record: MasterRecord(configEpoch: UInt64(master + 1), flags: flags), master: nodes[master],
        replicas: (0..<3).filter { $0 != master }.map { ReplicaRecord(address: nodes[$0]) })
    }
    let all = (0..<3).filter { $0 != own }.map { (nodes[$0], peers[$0] ?? .silent("")) }
    return SentinelStart(
      survey: SentinelSurvey(answers), peers: Dictionary(uniqueKeysWithValues: all), disk: log,
      ownAddresses: own < 3 ? [nodes[own]] : [], configuredMaster: follows.map { nodes[$0] },
      ports: [port]
    ).situation
  }

  private func isWait(_ verdict: StartVerdict) -> Bool {
    if case .wait = verdict { true } else { false }
  }

  @Test(arguments: [[], [0], [1], [0, 1], [0, 0, 1]])
  func withoutAMajorityOnlyAReplicaOfARunningMasterStarts(named: [Int]) {
    #expect(isWait(verdict(sentinel(own: 0, named: named, [:]), log)))
    #expect(isWait(verdict(sentinel(own: 2, follows: 0, named: named, [:]), log)))
    let situation = sentinel(own: 2, follows: 0, named: named, [0: running("master")])
    #expect(verdict(situation, log) == .startUnchanged)
  }

  @Test func aNodeDoesNotFollowItsOwnReplica() {
    let situation = sentinel(own: 1, [0: running("slave") { $0.identity.master = nodes[1] }])
    #expect(verdict(situation, log) == .wait(.circularReplication(nodes[0])))
  }

  @Test func aReplicaWaitsWhileSentinelCouldStillReplaceTheMaster() {
    #expect(isWait(verdict(sentinel(own: 1, [0: running("master") { $0.isLoading = true }]), log)))
    #expect(isWait(verdict(sentinel(own: 1, [0: running("master")], flags: .objectivelyDown), log)))
    #expect(verdict(sentinel(own: 1, follows: 2, [0: running("master")]), log) == .follow(nodes[0]))
  }

  @Test func anUnlistedNodeIsRepointedOnlyIfItReplacesAMissingOne() {
    let vacant = [0: running("master"), 1: running("slave")]
    let full = vacant.merging([2: running("slave")]) { $1 }
    let foreign = StartVerdict.wait(.foreignGroup(master: nodes[0]))
    #expect(verdict(sentinel(own: 3, full), log) == foreign)
    #expect(verdict(sentinel(own: 3, port: 6380, vacant), log) == foreign)
    #expect(verdict(sentinel(own: 3, follows: 1, full), log) == .startUnchanged)
    #expect(verdict(sentinel(own: 3, follows: 4, vacant), log) != .follow(nodes[0]))
    for master in [nil, 1, 2] {
      #expect(verdict(sentinel(own: 3, follows: master, vacant), log) == .follow(nodes[0]))
    }
  }

  @Test func onlyAMasterWithRecentDataStopsWaitingForASilentReplica() {
    let situation = sentinel(own: 0, [1: .waiting(Beacon(disk: DiskState(content: .empty)))])
    #expect(verdict(situation, log) == .startAsMaster(despite: [nodes[2]]))
    #expect(isWait(verdict(situation, log, limit: nil)))
    let complete = DiskState(content: .complete)
    #expect(verdict(situation, complete, limit: nil) == .startAsMaster(despite: []))
    for content in [DiskState.Content.unused, .empty, .snapshot] {
      #expect(isWait(verdict(situation, DiskState(content: content))))
    }
    #expect(isWait(verdict(sentinel(own: 0, [1: .unreadable("")]), log)))
  }

  private func shard(own: Int, _ peers: [Int: Peer]) -> MasterlessShard {
    MasterlessShard(
      own: nodes[own], master: nodes[0],
      peers: Dictionary(uniqueKeysWithValues: peers.map { (nodes[$0], $1) }),
      electsRestartedReplicas: true, electionTime: .seconds(12))
  }

  @Test func theWaitForAnUnpromotableReplicaHasALimit() {
    var shard = shard(own: 0, [1: running("slave") { $0.hasBeenLinked = true }])
    shard.unpromotable = [nodes[1]]
    #expect(isWait(verdict(.masterless(shard), log, limit: nil)))
    #expect(verdict(.masterless(shard), log) == .startAsMaster(despite: [nodes[1]]))
  }

  @Test func withoutTimeMarksAMasterStartsOnlyIfItStoppedAfterTheReplicaLostItsLink() {
    let replica = running("slave") { ($0.hasBeenLinked, $0.timeSinceContact) = (true, .seconds(9)) }
    var shard = shard(own: 0, [1: replica])
    shard.masterSilence = .seconds(8)
    #expect(isWait(verdict(.masterless(shard), log)))
    shard.masterSilence = .seconds(1)
    #expect(verdict(.masterless(shard), log) == .startAsMaster(despite: []))
  }

  @Test func obsoleteAddressesDoNotHoldBackAReplicaThatIsNewerThanItsMaster() {
    func disk(_ marks: Int64...) -> DiskState {
      DiskState(content: .log, history: WriteHistory(marks: marks, lastRegistration: 1))
    }
    let shard = shard(own: 1, [0: .waiting(Beacon(disk: disk(1))), 3: .silent(""), 4: .silent("")])
    #expect(verdict(.masterless(shard), disk(1, 2)) == .startAsSuccessor(of: nodes[0]))
  }

  @Test func theNewestPeerIsForgottenIfItsFilesAreReplaced() {
    func newest(_ peer: Peer) -> NodeAddress? {
      shard(own: 0, [1: peer]).newestPeer(after: .wait(.comparing), previous: (nodes[1], log))?
        .address
    }
    #expect(newest(.waiting(Beacon(disk: log))) == nodes[1])
    #expect(newest(running("slave")) == nodes[1])
    #expect(newest(.waiting(Beacon(disk: DiskState(content: .snapshot)))) == nil)
  }

  @Test func theNewestPeerIsPromotedEvenWithoutItsMark() {
    var shard = shard(own: 0, [1: running("slave")])
    shard.expect(successor: nodes[1])
    #expect(verdict(.masterless(shard), log) == .promote(nodes[1], replacing: nodes[0]))
  }

  @Test func aSilentMasterWithAsynchronousWritesIsReplacedOnlyByAVote() {
    var shard = shard(own: 2, [0: .silent(""), 1: running("slave") { $0.markAsSuccessor() }])
    shard.isMasterMarkedDown = true
    #expect(verdict(.masterless(shard), log) == .promote(nodes[1], replacing: nodes[0]))
    shard.isMasterConfirmed = false
    #expect(isWait(verdict(.masterless(shard), log)))
  }

  @Test func anUnreplicatedTailDoesNotPreventAnOrdinaryFailover() {
    let disk = DiskState(content: .log, history: WriteHistory(marks: [1, 2], lastRegistration: 1))
    let behind = running("slave") { ($0.hasBeenLinked, $0.timeMark) = (true, 1) }
    #expect(isWait(verdict(.masterless(shard(own: 0, [1: behind, 2: behind])), disk)))
    #expect(!isWait(verdict(.masterless(shard(own: 0, [1: behind, 2: .silent("")])), disk)))
  }

  @Test func ignoresTheBeaconOfAnotherGroupsGuard() {
    func survey(_ ids: String...) -> SentinelSurvey {
      var answers = Answers<SentinelPoll>()
      for (address, id) in zip(nodes, ids) {
        answers.values[address] = SentinelPoll(
          address: address, id: id, record: MasterRecord(configEpoch: 0), master: nodes[0])
      }
      return SentinelSurvey(answers)
    }
    func isPeer(_ listings: [String], clusterNodes: String = "") -> Bool {
      let peer = Peer.waiting(Beacon(disk: log, clusterNodes: clusterNodes, listings: listings))
      return survey("a", "b").excludingForeign([nodes[1]: peer], masterName: "m")[nodes[1]]?.disk
        != nil
    }
    #expect(isPeer([]) && isPeer(survey("b", "c").listings(of: [nodes[1]], masterName: "m")))
    #expect(!isPeer(survey("c", "d").listings(of: [nodes[1]], masterName: "m")))
    #expect(!isPeer(survey("a", "b").listings(of: [nodes[1]], masterName: "other")))
    #expect(!isPeer(survey("a", "b").listings(of: [nodes[2]], masterName: "m")))
    #expect(!isPeer([], clusterNodes: "a line"))
  }

  @Test func ignoresABeaconWithoutTheNodesIDOnACluster() throws {
    let later = DiskState(content: .log, history: WriteHistory(marks: [2], lastRegistration: 2))
    let own = DiskState(content: .log, history: WriteHistory(marks: [1], lastRegistration: 1))
    let tables = [3: table(of: 3), 4: table(of: 4)]
    let verdict = try cluster(own: 0, tables, [1: .waiting(Beacon(disk: later))], own)
    #expect(verdict == .startAsMaster(despite: [nodes[1], nodes[2]]))
  }

  @Test func aMasterWithoutItsClusterStateWaitsForItsReplacement() {
    func verdict(_ tables: ClusterNodeTable...) -> StartVerdict {
      ClusterStart.verdictWithoutState(tables) { $0 == nodes[0] }
    }
    #expect(verdict() == .wait(.clusterStateLost(isLimited: true)))
    #expect(verdict(table(of: 3)) == .wait(.clusterStateLost(isLimited: false)))
    #expect(verdict(table(of: 3, master: 1)) == .startUnchanged)
  }

  /// Nodes 3 and 4 are the other masters.
  private func table(of reporter: Int, master: Int = 0) -> ClusterNodeTable {
    ClusterNodeTable(
      nodes: nodes.indices.map { index in
        var node = ClusterNode(id: "\(index)", address: nodes[index])
        (node.isMyself, node.epoch) = (index == reporter, UInt64(index))
        if index == master || index > 2 {
          node.slots = SlotSet(index > 2 ? index..<index + 1 : 0..<2)
        } else if index > 0 {
          node.masterID = "\(master)"
        }
        return node
      })
  }

  private func cluster(
    own: Int, _ tables: [Int: ClusterNodeTable], _ peers: [Int: Peer], _ disk: DiskState,
    waiting: [Int] = []
  ) throws -> StartVerdict {
    let running = Dictionary(uniqueKeysWithValues: tables.map { (nodes[$0], $1) })
    let start = try #require(
      ClusterStart(
        saved: table(of: own), running: running,
        waiting: Dictionary(uniqueKeysWithValues: waiting.map { (nodes[$0], table(of: $0)) })))
    let all = Dictionary(
      uniqueKeysWithValues: (0..<3).map { (nodes[$0], peers[$0] ?? .silent("")) })
    return verdict(start.situation(all, timeout: .seconds(4)), disk)
  }

  /// The second replica has more data.
  private func peers(_ replicas: Replica...) -> [Int: Peer] {
    var peers: [Int: Peer] = [:]
    for (index, state) in zip(1..., replicas) where state != .silent {
      peers[index] = running("slave") {
        ($0.hasReplicated, $0.hasBeenLinked) = (state == .live, state == .live)
        ($0.identity.offset, $0.linkDownTime) = (UInt64(index), .seconds(10))
        $0.hasData = state != .empty
      }
    }
    return peers
  }

  private func startsAsMaster(_ situation: StartSituation, _ content: DiskState.Content) -> Bool {
    guard case .startAsMaster = verdict(situation, DiskState(content: content), limit: nil) else {
      return false
    }
    return true
  }

  @Test(arguments: Replica.allCases, Replica.allCases)
  func withSentinelAMasterRestartsAsMasterOnlyIfNoReplicaShouldReplaceIt(
    first: Replica, second: Replica
  ) {
    let (peers, states) = (peers(first, second), Set([first, second]))
    for follows in [nil, 1] {
      let situation = sentinel(own: 0, follows: follows, peers)
      #expect(startsAsMaster(situation, .empty) == (states == [.empty]))
      // Waiting for a silent replica would let Sentinel elect the restarted one.
      #expect(startsAsMaster(situation, .log) == (!states.contains(.live) && states != [.silent]))
    }
    let replaced = sentinel(own: 0, named: [0, 1, 1], peers.merging([1: running("master")]) { $1 })
    #expect(verdict(replaced, log) == .follow(nodes[1]))
    for undecided in [[], [0], [1], [0, 1], [0, 0, 1]] {
      #expect(isWait(verdict(sentinel(own: 0, named: undecided, peers), log)))
    }
  }

  @Test(arguments: Replica.allCases, Replica.allCases)
  func onAClusterAMasterRestartsAsMasterOnlyIfNoReplicaShouldReplaceIt(
    first: Replica, second: Replica
  ) throws {
    let (peers, states) = (peers(first, second), Set([first, second]))
    let answers = [nodes[1]: peers[1] ?? .silent(""), nodes[2]: peers[2] ?? .silent("")]
    for masters in [[3], [3, 4]] {
      let tables = (masters + peers.keys).map { (nodes[$0], table(of: $0)) }
      let start = try #require(
        ClusterStart(saved: table(of: 0), running: Dictionary(uniqueKeysWithValues: tables)))
      #expect(start.survey.hasMajority == (masters.count == 2))
      let early = start.situation(answers, timeout: .seconds(5))
      let isCold = states.isSubset(of: [.empty, .restarted])
      #expect(startsAsMaster(early, .empty) == (states == [.empty]))
      #expect(startsAsMaster(early, .log) == isCold)
      guard !isCold else { continue }
      #expect(isWait(verdict(early, log, limit: nil)))
      let late = verdict(start.situation(answers, timeout: .seconds(4)), log, limit: nil)
      let promotion = StartVerdict.promote(nodes[second == .live ? 2 : 1], replacing: nodes[0])
      #expect(states.contains(.silent) ? isWait(late) : late == promotion)
    }
  }

  @Test func anEmptyMasterIsReplacedByAReplicaWithData() throws {
    let peers = [
      1: running("slave") { $0.linkDownTime = .seconds(10) },
      2: running("slave") { $0.hasData = false },
    ]
    let verdict = try cluster(own: 0, [1: table(of: 1)], peers, DiskState(content: .empty))
    #expect(verdict == .promote(nodes[1], replacing: nodes[0]))
  }

  @Test func aReplacedMasterWaitsUntilNoReplicaFollowsIt() throws {
    var tables = [1: table(of: 1, master: 1), 2: table(of: 2)]
    let peers = [1: running("master"), 2: running("slave") { $0.hasBeenLinked = true }]
    #expect(try cluster(own: 0, tables, peers, log) == .wait(.stillFollowed(by: nodes[2])))
    tables[2] = table(of: 2, master: 1)
    #expect(try cluster(own: 0, tables, peers, log) == .follow(nodes[1]))
  }

  @Test func slotMigrationIsNotMistakenForAFailover() {
    var later = table(of: 3)
    later.nodes[0].slots = SlotSet(0..<1)
    later.nodes[3].slots.insert(contentsOf: 1..<2)
    #expect(ClusterStart(saved: table(of: 1), running: [nodes[3]: later])?.master.id == "0")
  }

  @Test func withoutTimeMarksReplicasCompareFileTimesWithSentinelButWaitOnACluster() throws {
    let (peers, later) = (
      [2: Peer.waiting(Beacon(disk: log))], DiskState(content: .log, modified: 1)
    )
    #expect(try cluster(own: 1, [:], peers, later, waiting: [2]) == .wait(.incomparable(nodes[2])))
    let situation = sentinel(own: 1, peers, flags: .objectivelyDown)
    #expect(verdict(situation, later) == .startAsSuccessor(of: nodes[0]))
  }
}
