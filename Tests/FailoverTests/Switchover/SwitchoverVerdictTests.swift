// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct SwitchoverVerdictTests {
  private let master = NodeAddress(host: "a", port: 1)
  private let replica = NodeAddress(host: "b", port: 1)
  private let sibling = NodeAddress(host: "c", port: 1)

  private func poll(_ host: String, id: String) -> SentinelPoll {
    SentinelPoll(
      address: NodeAddress(host: host, port: 2), id: id, record: MasterRecord(configEpoch: 3),
      master: master, replicas: [ReplicaRecord(address: replica), ReplicaRecord(address: sibling)])
  }

  private var healthy: SwitchoverFacts {
    let clock = ClockOffset(server: 0, asked: 0, answered: 0)
    var node = NodeIdentity(role: "master", runID: "m", offset: 100, replicationID: "h")
    var facts = SwitchoverFacts(
      address: master, master: .init(identity: node, clock: clock), leader: poll("b", id: "1"))
    facts.otherSentinels = [poll("c", id: "2")]
    (node.role, node.master, node.isLinkedToMaster) = ("slave", master, true)
    for address in [replica, sibling] {
      facts.replicas[address] = .init(identity: node, clock: clock)
    }
    return facts
  }

  /// `expected` has a verdict for each purpose: requested, forced, node stop and automatic.
  private func row(
    _ expected: String, at location: SourceLocation = #_sourceLocation,
    _ change: (inout SwitchoverFacts) -> Void
  ) {
    var facts = healthy
    change(&facts)
    let verdicts = SwitchoverPurpose.allCases.map { purpose -> String in
      switch facts.verdict(for: purpose) {
      case .start: "\(facts.freeze(for: purpose))"
      case .wait(.lagging, _): "lag"
      case .wait(.unsettled, _): "later"
      case .refuse: "no"
      }
    }
    #expect(verdicts.joined(separator: " ") == expected, sourceLocation: location)
  }

  @Test func switchoverRequiresEveryPromotableReplicaToCatchUp() {
    row("held held held held") { _ in }
    row("lag lag lag lag") { $0.replicas[replica]?.identity.offset = 99 }
    row("lag lag lag lag") { $0.replicas[sibling]?.identity.replicationID = "other" }
    row("lag lag lag lag") { $0.replicas[replica] = nil }
    row("held held lag lag") {
      $0.replicas[replica] = nil
      $0.leader.replicas?[0].flags = .disconnected
    }
    row("lag lag lag lag") {
      ($0.replicas[replica], $0.exemptNodes) = (nil, [replica])
      $0.leader.replicas?[0].flags = .disconnected
    }
    row("held held held held") {
      $0.replicas[replica] = nil
      $0.leader.replicas?[0].flags = .subjectivelyDown
    }
    row("held held held held") {
      $0.replicas[replica]?.identity.offset = 0
      $0.leader.replicas?[0].priority = 0
    }
    row("later later later later") { $0.replicas[replica]?.identity.isLinkedToMaster = false }
    row("later later later later") {
      $0.replicas[replica]?.identity = NodeIdentity(role: "master", runID: "restarted")
    }
    row("later later later later") {
      $0.replicas[replica]?.identity.master = sibling
      $0.master.identity.replicas = [ConnectedReplica(address: sibling, offset: 100)]
    }
  }

  @Test func refusesSwitchoverIfRolesAreInconsistentOrChanging() {
    row("no no no no") { $0.master.identity.role = "slave" }
    row("no no no no") { $0.leader.master = replica }
    row("no no no no") { $0.leader.replicas = [] }
    row("later later later later") { $0.otherSentinels[0].record?.flags = .failoverInProgress }
    row("later later later later") { $0.otherSentinels[0].replicas?[0].isReportedAsMaster = true }
    row("held held held held") {
      $0.leader.master = NodeAddress(host: "alias", port: 1)
      $0.leader.record?.runID = "m"
    }
  }

  @Test func purposeDecidesWhetherClockSkewOrMissingPermissionsPreventSwitchover() {
    row("no no held no") {
      $0.replicas[replica]?.clock = ClockOffset(server: 9000, asked: 0, answered: 0)
    }
    row("unavailable unavailable unavailable no") { $0.mayPause = false }
    row("unavailable unavailable renewed no") { $0.mayDemote = false }
    row("unavailable unavailable no no") { $0.leader.unannouncedCount = 1 }
    row("held held held held") { $0.exemptNodes = [replica] }
    row("no unavailable renewed no") { ($0.exemptNodes, $0.mayDemote) = ([replica], false) }
    row("no unavailable no no") { ($0.exemptNodes, $0.mayPause) = ([replica], false) }
  }

  @Test func nodeStopRequiresAWritePauseIfWritesMaySkipAReplica() {
    row("unavailable unavailable no no") { ($0.avoidsSlowNodes, $0.mayPause) = (true, false) }
    row("unavailable unavailable unavailable no") {
      ($0.avoidsSlowNodes, $0.areWritesReplicated, $0.mayPause) = (true, false, false)
    }
    row("unavailable unavailable no no") {
      $0.mayPause = false
      $0.leader.record?.restriction = .active
    }
    row("lag lag later lag") {
      $0.areWritesReplicated = false
      $0.replicas[replica]?.identity.isLinkedToMaster = false
    }
  }

  @Test func clusterSwitchoverToleratesLagIfForcedAndSkewOrOpenSlotsOnNodeStop() {
    func purposes(_ isAllowed: (ShardSwitchover.Tolerance) -> Bool) -> [SwitchoverPurpose] {
      SwitchoverPurpose.allCases.filter { isAllowed(ShardSwitchover.Tolerance($0)) }
    }
    #expect(purposes(\.allowsLag) == [.forced])
    #expect(purposes(\.allowsClockSkew) == [.nodeStop])
    #expect(purposes(\.allowsOpenSlots) == [.nodeStop])
  }

  @Test(arguments: [Int64(500), 1000, 3000, 5000, 30_000], [Int64(300), 3000])
  func noPauseOutlastsTheSentinelsTimeout(downAfter: Int64, wanted: Int64) {
    var pause = WritePause(wanted: wanted, downAfter: downAfter, now: 0)
    for now in stride(from: 0, to: 2 * downAfter, by: 7)
    where pause.isExpiring(at: now) && pause.isRenewable {
      let end = now + pause.renew(at: now)
      pause.answered(at: now)
      #expect(pause.requestDeadline < end && end < downAfter && end - now <= wanted)
    }
    #expect(!pause.isRenewable)
  }

  @Test func prefersTheEligibleSentinelWithLowestIDOnAnotherHostAsLeader() {
    var polls = ["a", "b", "c", "d", "e", "f"].map { poll($0, id: $0) }
    polls[1].isTilted = true
    polls[2].record?.configEpoch = 2
    polls[3].replicas = []
    let leaders = SwitchoverFacts.leaders(among: polls.reversed(), mastersHost: ["a"])
    #expect(leaders.map(\.id) == ["e", "f", "a"])
    let planned = SwitchoverFacts.leaders(among: polls, mastersHost: ["f"], isHostHealthy: true)
    #expect(planned.map(\.id) == ["f", "a", "e"])
  }
}
