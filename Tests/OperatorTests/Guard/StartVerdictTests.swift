// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@testable import ServerGuard

/// The rule: a node returns as master only if every replica has answered that it has no newer data.
@Suite struct StartVerdictTests {
  enum Replica: CaseIterable { case silent, empty, restarted, live }

  private static let nodes = (1...5).map { NodeAddress(host: "10.0.0.\($0)", port: 6379) }

  /// The second replica has more data.
  private func reports(_ replicas: Replica...) -> Answers<NodeReport> {
    var answers = Answers<NodeReport>()
    for (index, state) in zip(1..., replicas) where state != .silent {
      answers.values[Self.nodes[index]] = NodeReport(
        identity: NodeIdentity(role: "slave", runID: "\(index)", offset: UInt64(index)),
        hasReplicated: state == .live, linkDownTime: .seconds(10), hasData: state != .empty)
    }
    return answers
  }

  /// - Parameter named: For each of three sentinels that answers, the index of its master.
  private func verdict(
    named: [Int], _ reports: Answers<NodeReport>, isReplica: Bool = false, isEmpty: Bool = false
  )
    -> SentinelSurvey.StartVerdict?
  {
    var answers = Answers<SentinelPoll>()
    for (number, master) in named.enumerated() {
      let address = NodeAddress(host: "10.0.1.\(number)", port: 26379)
      answers.values[address] = SentinelPoll(
        address: address, id: "\(number)", record: MasterRecord(configEpoch: UInt64(master + 1)),
        master: Self.nodes[master],
        replicas: (0..<3).filter { $0 != master }.map { ReplicaRecord(address: Self.nodes[$0]) })
    }
    let verdict = SentinelSurvey(answers)
      .startVerdict(
        isConfiguredAsReplica: isReplica, isEmpty: isEmpty, isOwn: { $0 == Self.nodes[0] }, reports)
    if case .wait = verdict { return nil }
    return verdict
  }

  @Test(arguments: Replica.allCases, Replica.allCases)
  func withSentinel(first: Replica, second: Replica) {
    let reports = reports(first, second)
    let isCold = Set([first, second]).isSubset(of: [.empty, .restarted])
    let isNew = first == .empty && second == .empty
    #expect(verdict(named: [0, 0], reports, isEmpty: true) == (isNew ? .startAsMaster : nil))
    #expect(verdict(named: [0, 0], reports) == (isCold ? .startAsMaster : nil))
    #expect(verdict(named: [0, 0], reports, isReplica: true) == (isCold ? .startAsMaster : nil))
    #expect(verdict(named: [0, 1, 1], reports) == .follow(Self.nodes[1]))
    for undecided in [[], [0], [1], [0, 1], [0, 0, 1]] {
      #expect(verdict(named: undecided, reports) == nil)
      #expect(verdict(named: undecided, reports, isReplica: true) == .startAsReplica)
    }
  }

  @Test func aNodeDoesNotFollowItsOwnReplica() {
    var reports = reports(.restarted, .restarted)
    reports.values[Self.nodes[1]]?.identity.master = Self.nodes[0]
    #expect(verdict(named: [1, 1], reports) == nil)
  }

  /// Node 0 is the master of nodes 1 and 2. Nodes 3 and 4 are the other masters.
  private func table(of reporter: Int, master: Int = 0) -> ClusterNodeTable {
    ClusterNodeTable(
      nodes: Self.nodes.indices.map { index in
        var node = ClusterNode(id: "\(index)", address: Self.nodes[index])
        (node.isMyself, node.epoch) = (index == reporter, UInt64(index))
        if index == master || index > 2 {
          node.slots = SlotSet(index > 2 ? index..<index + 1 : 0..<1)
        } else if index > 0 {
          node.masterID = "\(master)"
        }
        return node
      })
  }

  private func verdict(
    tables: [Int: ClusterNodeTable], _ reports: Answers<NodeReport>, isEmpty: Bool = false,
    electionSeconds: Int = 11
  ) -> ClusterSurvey.StartVerdict? {
    let saved = table(of: 0)
    let byAddress = Dictionary(uniqueKeysWithValues: tables.map { (Self.nodes[$0], $1) })
    let verdict = ClusterSurvey(own: saved.nodes[0], saved: saved, tables: byAddress)
      .startVerdict(reports, isEmpty: isEmpty, electionTime: .seconds(electionSeconds))
    if case .wait = verdict { return nil }
    return verdict
  }

  @Test(arguments: Replica.allCases, Replica.allCases)
  func onACluster(first: Replica, second: Replica) {
    let reports = reports(first, second)
    var tables = [3: table(of: 3)]
    if first != .silent { tables[1] = table(of: 1) }
    if second != .silent { tables[2] = table(of: 2) }
    let isCold = Set([first, second]).isSubset(of: [.empty, .restarted])
    let isNew = first == .empty && second == .empty
    #expect(verdict(tables: tables, reports, isEmpty: true) == (isNew ? .startAsMaster : nil))
    #expect(verdict(tables: tables, reports) == (isCold ? .startAsMaster : nil))
    guard !isCold else { return }
    let best = tables.count < 3 ? nil : Self.nodes[second == .live ? 2 : 1]
    for hasMajority in [false, true] {
      if hasMajority { tables[4] = table(of: 4) }
      let expected = best.map { ClusterSurvey.StartVerdict.promote($0, hasMajority: hasMajority) }
      #expect(verdict(tables: tables, reports, electionSeconds: 10) == expected)
    }
  }

  @Test func anEmptyMasterIsReplacedByAReplicaWithData() {
    let tables = [1: table(of: 1), 2: table(of: 2)]
    let verdict = verdict(
      tables: tables, reports(.restarted, .empty), isEmpty: true, electionSeconds: 10)
    #expect(verdict == .promote(Self.nodes[1], hasMajority: false))
  }

  @Test func aReplacedMasterWaitsUntilNoReplicaFollowsIt() {
    var tables = [1: table(of: 1, master: 1), 2: table(of: 2)]
    #expect(verdict(tables: tables, reports(.live, .live)) == nil)
    tables[2] = table(of: 2, master: 1)
    #expect(verdict(tables: tables, reports(.live, .live)) == .rejoin)
  }
}
