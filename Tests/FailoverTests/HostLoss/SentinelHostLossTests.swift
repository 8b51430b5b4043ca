// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

/// Node A is the master, and B and C are its replicas.
@Suite struct SentinelHostLossTests {
  private static let (a, b, c) = (TrackerDriver.a, TrackerDriver.b, TrackerDriver.c)
  private static let replicas = [ReplicaRecord(address: b), ReplicaRecord(address: c)]
  private var driver = TrackerDriver()
  /// When the sentinels last read the replicas' `INFO`, relative to the loss.
  private var recordedAt: Int64?
  private var closedLinks: Set<NodeAddress> = []

  /// - Parameter firstSentinelHost: Where the others say that the lowest sentinel runs.
  private mutating func start(limit: Int64 = 600, firstSentinelHost: String? = nil) {
    driver = TrackerDriver {
      $0.policy.hostLossMilliseconds = limit
    }
    driver.downAfterMilliseconds = 5000
    driver.nodes = [
      Self.a: .master(at: 1000), Self.b: .replica(at: 1000), Self.c: .replica(at: 1000),
    ]
    let peers = firstSentinelHost.map {
      [PeerSentinel(address: NodeAddress(host: $0, port: 26379), id: "id-1")]
    }
    for number in 1...3 {
      driver.poll(number, names: Self.a, peers: number > 1 ? peers : nil, replicas: Self.replicas)
    }
    driver.pass(1000)
  }

  /// Silences the master's host. Returns how long it took to request a failover, if one was.
  private mutating func loseHost(answering: [Int] = [1, 2, 3], isSubscribed: Bool = false) -> Int64?
  {
    let since = driver.now
    driver.silent.insert(Self.a)
    driver.now += 130
    while driver.now < since + 3000, driver.commanded.isEmpty {
      driver.now += 20
      let silence = HostSilence(sinceMilliseconds: since, checkedMilliseconds: driver.now)
      driver.send(hostLoss: .silent(Self.a, silence))
      driver.silentMilliseconds = isSubscribed ? 0 : driver.now - since + 300
      var records = Self.replicas
      for index in records.indices {
        records[index].infoAgeMilliseconds = recordedAt.map { driver.now - since - $0 }
      }
      for number in answering { driver.poll(number, names: Self.a, replicas: records) }
      while let query = driver.linkQueries.popLast() {
        if query.linkToClose != nil { closedLinks.insert(query.replica) }
        let link: ReplicationLink =
          closedLinks.contains(query.replica) ? .connecting : .open(localAddress: "l", offset: 1000)
        driver.send(hostLoss: .replicaAnswered(query, link))
      }
    }
    return driver.commanded.isEmpty ? nil : driver.now - since
  }

  @Test mutating func aLostHostIsReplacedAndReportedAsACrash() throws {
    start()
    let delay = loseHost()
    #expect((600..<750).contains(try #require(delay)))
    #expect(driver.commanded.map(\.sentinel) == [TrackerDriver.sentinels[0]])
    #expect(driver.failoverPause == .replicas([Self.b, Self.c]))
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.select()
    driver.promoteB()
    #expect(driver.view.address == Self.b && driver.isServing)
    #expect(driver.timelines.last?.kind == .crash)
    driver.poll(2, names: Self.b, epoch: 2, replicas: [ReplicaRecord(address: Self.a)])
    #expect(driver.notes.contains(.replicaChanged(Self.a, isPromotable: false)))
    driver.notes = []
    driver.poll(3, names: Self.a, replicas: [ReplicaRecord(address: Self.b, priority: 0)])
    driver.poll(1, names: Self.b, epoch: 2, replicas: [])
    #expect(!driver.notes.contains(.replicaChanged(Self.b, isPromotable: false)))
  }

  @Test mutating func requestsWaitUntilTheSilenceEndsAndASentinelConfirmsTheMaster() {
    start()
    driver.silent.insert(Self.a)
    let silence = HostSilence(sinceMilliseconds: driver.now - 150, checkedMilliseconds: driver.now)
    driver.send(hostLoss: .silent(Self.a, silence))
    #expect(driver.view.state == .waiting(reason: "\(Self.a): its host is silent"))
    driver.now += 100
    driver.send(hostLoss: .silenceEnded(Self.a))
    #expect(!driver.isServing)
    driver.poll(2, names: Self.a)
    #expect(driver.isServing && driver.view.generation == 1)
  }

  @Test mutating func aMasterThatReturnsJustAfterTheRequestGetsNoWrites() {
    start()
    let delay = loseHost()
    #expect(delay != nil)
    driver.send(hostLoss: .silenceEnded(Self.a))
    let published = driver.views.count
    driver.pass(250) { $0.pollAll(names: Self.a) }
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.select()
    driver.pass(500)
    #expect(driver.views[published...].allSatisfy { !$0.isServing || $0.isFenced })
  }

  /// The heartbeat stays with one IP address, but the master's name may lead to another by now.
  @Test mutating func anAnsweredProbeEndsTheSilence() {
    start()
    let since = driver.now
    driver.pass(4000) { driver in
      let silence = HostSilence(sinceMilliseconds: since, checkedMilliseconds: driver.now)
      driver.send(hostLoss: .silent(Self.a, silence))
      driver.poll(1, names: Self.a)
    }
    #expect(driver.isServing)
  }

  @Test mutating func itIsOffByDefault() {
    start(limit: 0)
    let delay = loseHost()
    #expect(delay == nil && closedLinks.isEmpty)
  }

  /// Another host may reach a sentinel elsewhere, and two leaders may promote two nodes.
  @Test(arguments: [(a.host, 600..<750), ("10.0.0.9", 1100..<1300)] as [(String, Range<Int64>)])
  mutating func onlyASentinelOnTheLostHostIsSkippedImmediately(
    host: String, expected: Range<Int64>
  ) throws {
    start(firstSentinelHost: host)
    let delay = loseHost(answering: [2, 3])
    #expect(expected.contains(try #require(delay)))
    #expect(driver.commanded.map(\.sentinel) == [TrackerDriver.sentinels[1]])
  }

  /// The leader reads a record again once it is a second old, and only then selects correctly.
  @Test(arguments: [(-5000, 600..<750), (-100, 1050..<1200)] as [(Int64, Range<Int64>)])
  mutating func unequalReplicasWaitUntilTheLeaderWouldReadTheirOffsets(
    recordedAt: Int64, expected: Range<Int64>
  ) throws {
    start()
    (self.recordedAt, driver.nodes[Self.c]) = (recordedAt, .replica(at: 1050))
    let delay = loseHost()
    #expect(expected.contains(try #require(delay)))
    #expect(driver.commanded.count == 1 && driver.failoverPause == nil)
  }

  enum Obstacle: CaseIterable { case minority, quorum, heard, lagging, silentReplica, maintenance }

  @Test(arguments: Obstacle.allCases) mutating func obstaclePreventsFastFailover(
    _ obstacle: Obstacle
  ) {
    start()
    switch obstacle {
    case .minority, .heard: break
    case .quorum: driver.quorum = 3
    case .lagging: driver.nodes[Self.c] = .replica(at: 900)
    case .silentReplica: driver.nodes[Self.c] = .frozen
    case .maintenance:
      driver.nodes[Self.c] = .says(
        NodeIdentity(
          role: "slave", runID: "c", offset: 1000, replicationID: "history-1", maintenance: .marked)
      )
    }
    let delay = loseHost(
      answering: obstacle == .minority ? [1] : [1, 2], isSubscribed: obstacle == .heard)
    #expect(delay == nil && closedLinks.isEmpty)
    #expect(driver.notes.count { if case .fastFailoverRefused = $0 { true } else { false } } == 1)
  }

  @Test mutating func aHostThatSeesTheFailoverFirstAlsoReportsACrash() {
    start()
    driver.silent.insert(Self.a)
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    #expect(driver.timelines.last?.kind == .planned)
    let silence = HostSilence(sinceMilliseconds: driver.now - 150, checkedMilliseconds: driver.now)
    driver.send(hostLoss: .silent(Self.a, silence))
    #expect(driver.timelines.last?.kind == .crash && driver.linkQueries == [])
  }

  // MARK: Lost replicas

  /// Whether a write that only `holders` have acknowledged is confirmed.
  private func isConfirmed(by holders: [NodeAddress]) -> Bool {
    let connected = [Self.b, Self.c].map {
      ConnectedReplica(address: $0, offset: holders.contains($0) ? 2000 : 1000)
    }
    return driver.view.inSyncCoverage(of: 2000, connected, earlierOffset: 0)?.missing == []
  }

  private mutating func awaitReplicas(answering: [Int] = [1, 2, 3]) {
    driver.now += 100
    driver.send(
      .linkReported(LinkReport(generation: driver.view.generation, event: .replicasWanted)))
    for number in answering { driver.poll(number, names: Self.a, replicas: Self.replicas) }
  }

  @Test(arguments: [0, 600] as [Int64])
  mutating func aSilentReplicaLeavesTheInSyncSetUntilItAnswers(limit: Int64) {
    start(limit: limit)
    driver.nodes[Self.c] = .frozen
    #expect(!isConfirmed(by: [Self.b]))
    awaitReplicas()
    driver.pass(4000)
    #expect(isConfirmed(by: [Self.b]))
    #expect(!isConfirmed(by: []))
    driver.nodes[Self.c] = .replica(at: 1000)
    driver.pass(2000)
    #expect(!isConfirmed(by: [Self.b]))
  }

  @Test mutating func silenceNeverEmptiesInSyncSet() {
    start()
    (driver.nodes[Self.b], driver.nodes[Self.c]) = (.frozen, .frozen)
    awaitReplicas()
    #expect(!isConfirmed(by: []))
  }

  @Test(arguments: [0, 600] as [Int64]) mutating func aSilentReplicaStaysWithoutAMajority(
    limit: Int64
  ) {
    start(limit: limit)
    driver.nodes[Self.c] = .frozen
    awaitReplicas(answering: [1])
    #expect(!isConfirmed(by: [Self.b]))
  }
}
