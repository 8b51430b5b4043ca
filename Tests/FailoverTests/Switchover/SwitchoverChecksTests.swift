// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@Suite struct SwitchoverChecksTests {
  private static let replica = TrackerDriver.b
  private static let now: Int64 = 1_800_000_000_000

  private static func clock(ahead: Int64, roundTrip: Int64 = 2) -> ClockOffset {
    ClockOffset(server: now + ahead, asked: now, answered: now + roundTrip)
  }

  @Test(
    arguments: [
      ([100, 100], 560), ([660, 400], 0), ([800, 800], 9860), ([10_050], 610), ([100, 5000], 0),
      ([60_000], 0), ([], 0),
    ] as [([Int64], Int64)])
  func aSwitchoverStartsShortlyBeforeTheRecordsAreASecondOld(ages: [Int64], delay: Int64) {
    let replicas = ages.map { age in
      var replica = ReplicaRecord(address: Self.replica)
      replica.infoAgeMilliseconds = age
      return replica
    }
    #expect(SwitchoverTiming.delayMilliseconds(replicas: replicas, checkMilliseconds: 20) == delay)
  }

  @Test(
    arguments: [
      (10_800_010, "10800 s ahead of the master's"), (-60_010, "60 s behind the master's"),
    ] as [(Int64, String)])
  func aReplicaWithAnotherTimeIsNamed(ahead: Int64, text: String) throws {
    let problem = try #require(
      SwitchoverChecks.clockProblem(
        of: Self.replica, Self.clock(ahead: ahead), master: Self.clock(ahead: 0)))
    #expect(problem.contains("\(Self.replica) is \(text)"))
  }

  @Test func thisHostsClockDoesNotMatter() {
    let problem = SwitchoverChecks.clockProblem(
      of: Self.replica, Self.clock(ahead: 3_602_000), master: Self.clock(ahead: 3_600_000))
    #expect(problem == nil)
  }

  @Test func aSlowReplyIsNotSkew() {
    let problem = SwitchoverChecks.clockProblem(
      of: Self.replica, Self.clock(ahead: 5900, roundTrip: 6000), master: Self.clock(ahead: 0))
    #expect(problem == nil)
  }

  @Test(arguments: [(InstanceFlags(), true), (.disconnected, true), (.subjectivelyDown, false)])
  func aFormerMasterIsAnObstacleUnlessItIsDown(flags: InstanceFlags, isObstacle: Bool) {
    var former = ReplicaRecord(address: TrackerDriver.a, flags: flags)
    former.isReportedAsMaster = true
    let problem = SwitchoverChecks.roleProblem(
      at: TrackerDriver.sentinels[0], replicas: [ReplicaRecord(address: Self.replica), former])
    #expect((problem != nil) == isObstacle)
  }

  @Test(arguments: [true, false], ["up", "down"])
  func waitsUntilSentinelHasSeenABrokenLink(isRecordedAsLinked: Bool, status: String) {
    var replica = ReplicaRecord(address: NodeAddress(host: "b", port: 6379))
    replica.isLinkedToMaster = isRecordedAsLinked
    let problem = SwitchoverChecks.linkProblem(of: replica, linkStatus: status)
    #expect((problem != nil) == (isRecordedAsLinked && status == "down"))
  }
}
