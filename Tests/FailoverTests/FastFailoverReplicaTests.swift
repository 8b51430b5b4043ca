// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

/// A forced failover selects by the sentinel's own records, which may be older than the crash.
@Suite struct FastFailoverReplicaTests {
  private static let (master, first, second) = (TrackerDriver.a, TrackerDriver.b, TrackerDriver.c)

  /// Kills a master that was last probed at offset 1000.
  ///
  /// - Parameters:
  ///   - offsets: What the two replicas have after the crash.
  ///   - records: What a sentinel, from 1 to 3, lists for them.
  private static func isFailoverRequested(
    offsets: (UInt64, UInt64), firstReplica: TrackerDriver.Node? = nil,
    speeds: NodeSpeeds = NodeSpeeds(),
    records: (Int) -> [ReplicaRecord]
  ) -> Bool {
    var driver = TrackerDriver()
    driver.downAfterMilliseconds = 5000
    driver.nodes[master] = .master(at: 1000)
    for number in 1...3 { driver.poll(number, names: master, replicas: records(number)) }
    driver.send(speeds: speeds)
    driver.pass(1000)
    driver.nodes = [
      master: .dead, first: firstReplica ?? .replica(at: offsets.0),
      second: .replica(at: offsets.1),
    ]
    driver.report(.closed)
    driver.pass(600, tick: 10) { driver in
      guard driver.now % 60 < 20 else { return }
      for number in 1...3 {
        driver.poll(number, names: master, flags: .disconnected, replicas: records(number))
      }
    }
    return !driver.commanded.isEmpty
  }

  private static func records(_ offsets: (UInt64, UInt64)) -> [ReplicaRecord] {
    [
      ReplicaRecord(address: first, offset: offsets.0),
      ReplicaRecord(address: second, offset: offsets.1),
    ]
  }

  @Test func equalReplicasAreSafeWhateverTheRecordsSay() {
    #expect(Self.isFailoverRequested(offsets: (1500, 1500)) { _ in Self.records((700, 900)) })
  }

  @Test(arguments: [
    NodeSpeeds(slow: [second]), NodeSpeeds(stalled: [second]), NodeSpeeds(suspected: [second]),
  ])
  func fastFailoverRequiresASlowReplicaToHaveEveryWrite(speeds: NodeSpeeds) {
    let records = { (_: Int) in Self.records((1400, 900)) }
    #expect(Self.isFailoverRequested(offsets: (1500, 1200), records: records))
    #expect(!Self.isFailoverRequested(offsets: (1500, 1200), speeds: speeds, records: records))
    #expect(Self.isFailoverRequested(offsets: (1500, 1500), speeds: speeds, records: records))
  }

  /// The sentinel may refresh either record before it selects, so the complete replica's record
  /// must also beat the lagging replica's real offset.
  @Test(arguments: [(900, 900), (900, 950), (950, 900), (1200, 1100)] as [(UInt64, UInt64)])
  func laggingReplicaThatMayWinPreventsFastFailover(recorded: (UInt64, UInt64)) {
    #expect(!Self.isFailoverRequested(offsets: (1500, 1200)) { _ in Self.records(recorded) })
  }

  @Test(arguments: [(2000, true), (100, false)] as [(Int64, Bool)])
  func unevenReplicasAreSafeOnceTheLeaderWouldReadThemAgain(age: Int64, isSafe: Bool) {
    let isRequested = Self.isFailoverRequested(offsets: (1500, 1200)) { _ in
      var records = Self.records((900, 900))
      for index in records.indices { records[index].infoAgeMilliseconds = age }
      return records
    }
    #expect(isRequested == isSafe)
  }

  @Test func aLaggingReplicaThatCannotWinIsHarmless() {
    #expect(Self.isFailoverRequested(offsets: (1500, 1200)) { _ in Self.records((1201, 1100)) })
  }

  @Test func aReplicaThatLostItsDataMayWinByItsOldRecord() {
    #expect(!Self.isFailoverRequested(offsets: (1500, 1200)) { _ in Self.records((1300, 1400)) })
  }

  @Test(arguments: [899, 900] as [UInt64])
  func aRestartedReplicaMayWinOnceTheSentinelReconnects(recorded: UInt64) {
    let restarted = NodeIdentity(role: "slave", runID: "restarted", offset: 1, replicationID: "new")
    let isRequested = Self.isFailoverRequested(offsets: (1, 1500), firstReplica: .says(restarted)) {
      _ in
      var records = Self.records((recorded, 900))
      records[0].flags = .disconnected
      return records
    }
    #expect(isRequested == (recorded < 900))
  }

  /// Sentinel reads no offset from a master, so the old record keeps its rank.
  @Test func aReplicaThatRestartedAsAMasterPreventsTheFailover() {
    let restarted = NodeIdentity(role: "master", runID: "restarted", replicationID: "new")
    let isRequested = Self.isFailoverRequested(offsets: (1, 1500), firstReplica: .says(restarted)) {
      _ in
      var records = Self.records((1000, 900))
      records[0].flags = .disconnected
      return records
    }
    #expect(!isRequested)
  }

  /// Any sentinel may be the one that a host asks.
  @Test(arguments: 1...3) func theRecordsOfEverySentinelCount(outdated: Int) {
    let isRequested = Self.isFailoverRequested(offsets: (1500, 1200)) { number in
      Self.records(number == outdated ? (900, 900) : (1500, 1200))
    }
    #expect(!isRequested)
  }

  /// By the time Sentinel acted on its own, it could have reconnected or discovered the replica.
  @Test(arguments: 1...3, [false, true])
  func upToDateReplicaThatOneSentinelWouldSkipPreventsFastFailover(sentinel: Int, isListed: Bool) {
    let isRequested = Self.isFailoverRequested(offsets: (1500, 1200)) { number in
      var records = Self.records((1500, 1200))
      if number == sentinel { records[0].flags = .disconnected }
      if number == sentinel, !isListed { records.removeFirst() }
      return records
    }
    #expect(!isRequested)
  }

  @Test(arguments: [true, false]) func aSilentReplicaMayHaveMoreDataButADeadOneCannotWin(
    isDead: Bool
  ) {
    let isRequested = Self.isFailoverRequested(
      offsets: (1500, 1200), firstReplica: isDead ? .dead : .frozen
    ) { _ in
      var records = Self.records((900, 900))
      records[0].flags = .disconnected
      return records
    }
    #expect(isRequested == isDead)
  }

  /// A sentinel that is due to read the role would see a master again after the promotion, and
  /// demote it.
  @Test(arguments: [(nil, false), (8000, false), (2000, true)] as [(Int64?, Bool)])
  func formerMasterStillListedAsMasterPreventsFastFailover(age: Int64?, isExpected: Bool) {
    let isRequested = Self.isFailoverRequested(offsets: (1500, 1500)) { number in
      var records = Self.records((1500, 1500))
      (records[0].isReportedAsMaster, records[0].infoAgeMilliseconds) = (number == 3, age)
      return records
    }
    #expect(isRequested == isExpected)
  }

  /// Sentinel alone would promote the same replica.
  @Test func theBetterPriorityWinsWhateverTheOffsets() {
    let isRequested = Self.isFailoverRequested(offsets: (1500, 1200)) { _ in
      [ReplicaRecord(address: Self.first), ReplicaRecord(address: Self.second, priority: 10)]
    }
    #expect(isRequested)
  }
}
