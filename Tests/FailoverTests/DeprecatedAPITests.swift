// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

/// Source written against release 1d1f191. Marking a test deprecated silences the warnings in it.
struct DeprecatedFailoverAPITests {
  private let node = NodeAddress(host: "127.0.0.1", port: 6379)

  @available(*, deprecated)
  @Test func aPollKeepsItsRecordOnlyIfBothEpochsMatch() {
    func poll(_ before: MasterRecord?, _ after: MasterRecord?) -> SentinelPoll {
      SentinelPoll(address: node, id: "s", before: before, master: node, after: after)
    }
    let (first, second) = (MasterRecord(configEpoch: 1), MasterRecord(configEpoch: 2))
    let later = MasterRecord(configEpoch: 1, failoverState: "wait_start")
    #expect(poll(first, later) == SentinelPoll(address: node, id: "s", record: later, master: node))
    #expect(poll(first, second).record == nil)
    #expect(poll(nil, first).record == nil && poll(first, nil).record == nil)

    var changed = poll(first, first)
    changed.before = second
    #expect(changed.record == second && changed.after == second)
    changed.after = first
    #expect(changed.record == first && changed.before == first)
  }

  @available(*, deprecated)
  @Test func enumValuesAreConstructedWithTheirFormerPayloads() {
    #expect(LinkReport(generation: 1, event: .masterDown).event == .readOnly)
    #expect(TrackerEvent.subscribed(node) == .subscribed(node, id: nil))
    #expect(TrackerAction.pollSentinel(node) == .pollSentinel(node, withLists: true))
    #expect(TrackerNote.generationConfirmed(3) == .generationConfirmed(3, epoch: 0))
    #expect(
      TrackerNote.masterSwitched(old: nil, new: node, epoch: 2, generation: 3, evidence: "e")
        == .masterSwitched(
          old: nil, new: node, epoch: 2, isEarly: false, generation: 3, evidence: "e"))
    #expect(TLSFailure.prefix == "TLS: ")
  }

  @available(*, deprecated)
  @Test func notesHaveASeverity() {
    let notes: [TrackerNote] = [
      .sentinelBack(node), .fenceRaised(number: 1, reason: ""), .quorumLost(alive: 1, needed: 2),
      .hopeless(reason: ""), .tlsFailed(node, isSentinel: false, message: ""),
    ]
    let expected: [TrackerNote.Severity] = [.info, .notice, .warning, .error, .error]
    #expect(notes.map(\.severity) == expected)
  }

  @available(*, deprecated)
  @Test func fastFailoverKeepsItsFormerNames() {
    var configuration = TrackerConfiguration(masterName: "m", seeds: [])
    configuration.haste = Haste.refused
    configuration.hasteDelayMilliseconds = 7
    #expect(configuration.fastFailover == .refused)
    #expect(configuration.fastFailoverDelayMilliseconds == 7)
  }
}
