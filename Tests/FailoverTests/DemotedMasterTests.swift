// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

/// A master that was a replica for a while has its old address and run id, but maybe other data.
struct DemotedMasterTests {
  private static func timelines(secondID: String, secondOffset: Int64) -> [FailoverTimeline] {
    var driver = TrackerDriver.withReplicas()
    driver.nodes[TrackerDriver.a] = .says(
      NodeIdentity(
        role: "master", runID: "run-a", offset: 900, replicationID: "history-3",
        secondReplicationID: secondID, secondOffset: secondOffset))
    driver.report(.closed)
    driver.pass(5000) { $0.pollAll(names: TrackerDriver.a) }
    #expect(driver.isServing)
    return driver.timelines.filter { $0.outcome != .underway }
  }

  @Test func followingAnotherMasterIsReportedAsPossibleLoss() {
    let timelines = Self.timelines(secondID: "history-2", secondOffset: 901)
    #expect(timelines.map(\.history) == [.unknown])
    #expect(timelines.map(\.outcome) == [.switched])
  }

  /// Redis also changes the id when it creates or frees its backlog, or a demotion is canceled.
  @Test(arguments: [(String(repeating: "0", count: 40), Int64(-1)), ("history-1", 1001)])
  func newReplicationIDByItselfIsNotDataLoss(secondID: String, secondOffset: Int64) {
    #expect(Self.timelines(secondID: secondID, secondOffset: secondOffset) == [])
  }
}
