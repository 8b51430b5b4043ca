// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct EarlyCutOverMachineTests {
  private var input = TrackerInput.serving()
  private var machine = EarlyCutOverMachine()
  private var effects = Effects()

  /// The first sentinel has promoted node B.
  init() {
    let leader = sentinelAddresses[0]
    input.failover = PendingFailover(
      fenceNumber: 1, master: nodeA, startedAt: input.now, leader: leader, isForced: true,
      selection: .init(replica: nodeB, leader: leader, selectedAt: input.now))
    input.probe(nodeB, .identified(.promotedB()))
  }

  private mutating func cutOver() throws {
    machine.masterChanged(try #require(machine.promotedReplica(input)).promotion)
    input.generation = Generation(2, nodeB, .promotedB(), previous: nodeA, at: input.now)
    input.failover = nil
  }

  private mutating func verdict() -> String {
    switch machine.review(input, &effects) {
    case nil: "none"
    case .confirmed: "confirmed"
    case .progressing: "progressing"
    case .stuck: "stuck"
    }
  }

  @Test mutating func aContestedFailoverIsNotFollowed() {
    #expect(machine.promotedReplica(input)?.claim == Claim(address: nodeB, epoch: 1))
    input.failover?.isContested = true
    #expect(machine.promotedReplica(input) == nil)
  }

  @Test mutating func aPromotionIsStuckAfterTheTimeoutUntilAMajorityReportsIt() throws {
    try cutOver()
    var verdicts = [verdict()]
    input.now += input.configuration.provisionalMilliseconds
    verdicts.append(verdict())
    input.poll(0...1, master: nodeB, epoch: 2)
    machine.reported(at: input.now)
    verdicts += [verdict(), verdict()]
    #expect(verdicts == ["progressing", "stuck", "confirmed", "none"])
  }

  @Test(arguments: [false, true])
  mutating func aDeadLeadersPromotionIsRolledBackUnlessItWasAnnounced(isAnnounced: Bool) throws {
    try cutOver()
    if isAnnounced { machine.announced() }
    input.lose(0...0)
    input.promotionFence = Fence(number: 2, reason: "", sinceMilliseconds: input.now)
    let decision = machine.rollBack(input)
    #expect(decision?.claim.address == (isAnnounced ? nil : nodeA))
  }
}
