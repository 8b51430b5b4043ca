// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct ElectionTests {
  /// An election that has adopted node A.
  private func elected(_ input: TrackerInput) -> Election {
    var election = Election()
    let claim = Claim(address: nodeA, epoch: 1)
    _ = election.adopt(Decision(claim: claim, identity: .masterA(), evidence: ""), input)
    return election
  }

  @Test func aCandidateNeedsAProbeThatStartedAfterTheVote() throws {
    var (input, effects) = (TrackerInput.serving(), Effects())
    var election = elected(input)
    input.probe(nodeB, .identified(.promotedB()))
    input.now += 1
    input.poll(0...1, master: nodeB, epoch: 2)
    election.updateCandidates(input, &effects)
    #expect(effects.probes.map(\.address) == [nodeB])
    #expect(election.reportedMaster(input) == nil)
    input.probe(nodeB, .identified(.promotedB()))
    let decision = try #require(election.reportedMaster(input))
    #expect(decision.promotion == nil)
    let generation = election.adopt(decision, input)
    #expect(generation?.number == 2 && generation?.previous == nodeA)
  }

  @Test func aDifferentMasterWithTheSameEpochNeedsAMajority() {
    var (input, effects) = (TrackerInput.serving(), Effects())
    var election = elected(input)
    input.poll(0...0, master: nodeB)
    election.updateCandidates(input, &effects)
    #expect(election.candidate == nil)
    input.poll(1...1, master: nodeB)
    election.updateCandidates(input, &effects)
    #expect(election.candidate?.claim == Claim(address: nodeB, epoch: 1))
  }

  @Test func aRestartedMasterNeedsNewVotes() {
    var (input, effects) = (TrackerInput.serving(), Effects())
    input.configuration.policy.usesFastFailover = false
    var election = elected(input)
    input.now += 1
    let node = input.probe(nodeA, .identified(.masterA(runID: "new")))
    election.probed(nodeA, node, input.now, &effects)
    #expect(election.restartedMaster(input, mayBeReplaced: false) == nil)
    input.poll(0...1, master: nodeA)
    #expect(election.restartedMaster(input, mayBeReplaced: true) == nil)
    #expect(election.restartedMaster(input, mayBeReplaced: false)?.identity.runID == "new")
  }
}
