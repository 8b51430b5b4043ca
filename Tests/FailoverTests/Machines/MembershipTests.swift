// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct MembershipTests {
  @Test func twoAddressesOfOneSentinelHaveOneVote() {
    var (input, effects) = (TrackerInput.empty(), Effects())
    input.poll(0...0, master: nodeA)
    var set = input.sentinels
    let poll = SentinelPoll(
      address: sentinelAddresses[1], id: "id-0", record: MasterRecord(configEpoch: 1), master: nodeA
    )
    #expect(set.polled(poll, input, &effects) != nil)
    #expect(set.reachable.count == 2)
    #expect(set.reports.count == 1)
  }

  @Test func theFirstSentinelReplyAfterAStallIsDiscarded() {
    var (input, effects) = (TrackerInput.serving(), Effects())
    input.sentinels.stalled(&effects)
    input.poll(0...0, master: nodeB, epoch: 2)
    #expect(input.votes.allSatisfy { $0.master == nodeA })
    input.poll(0...0, master: nodeB, epoch: 2)
    #expect(input.votes.contains { $0.master == nodeB })
  }

  @Test func aProbeFromBeforeAStallIsRepeated() {
    var (nodes, effects) = (NodeSet(), Effects())
    nodes.requestProbe(nodeA)
    for now in [0, 500] as [Int64] { nodes.probeIfDue(nodeA, interval: 100, now, &effects) }
    #expect(effects.actions == [.probe(nodeA)])
    nodes.stalled()
    #expect(nodes.probed(nodeA, .identified(.masterA()), 1, &effects) == nil)
    nodes.probeIfDue(nodeA, interval: 100, 1, &effects)
    #expect(effects.actions == [.probe(nodeA), .probe(nodeA)])
    #expect(nodes.result(of: nodeA) == .unknown)
  }

  @Test func aLostQuorumIsLoggedOnceAndAfterADelay() {
    var (input, watch, effects) = (TrackerInput.serving(), QuorumWatch(), Effects())
    input.lose(0...1)
    watch.update(input, &effects)
    #expect(watch.isShort && effects.notes.isEmpty)
    input.now += 1500
    for _ in 0..<2 { watch.update(input, &effects) }
    input.poll(0...0, master: nodeA)
    watch.update(input, &effects)
    #expect(
      effects.notes == [.quorumLost(alive: 1, needed: 2), .quorumRestored(alive: 2, needed: 2)])
  }

  @Test func aLiveFormerMasterIsAwaitedForAMinute() {
    var (input, former, effects) = (TrackerInput.serving(), FormerMaster.settled, Effects())
    input.generation = Generation(2, nodeB, .promotedB(), previous: nodeA, at: input.now)
    former.update(input, &effects)
    #expect(former == .awaited)
    input.now += 60_000
    former.update(input, &effects)
    #expect(former == .settled)
    #expect(effects.notes == [true, false].map { .formerMaster(nodeA, isAwaited: $0) })
  }

  @Test func announcementsAboutOtherMastersAreIgnored() {
    func parse(_ payload: String) -> Announcement? {
      Announcement(name: "+sdown", payload: payload, masterName: "sessions") { $0 }
    }
    #expect(parse("master sessions 10.0.0.1 6379") == .subjectivelyDown(master: nodeA, isOn: true))
    #expect(parse("slave x 10.0.0.2 6379 @ sessions 10.0.0.1 6379") == .replicaHealthChanged)
    #expect(parse("master cache 10.0.0.1 6379") == nil)
    #expect(parse("slave x 10.0.0.2 6379 @ cache 10.0.0.1 6379") == nil)
  }
}
