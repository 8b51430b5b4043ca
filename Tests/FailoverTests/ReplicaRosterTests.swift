// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// Which replicas need a write for it to survive a failover.
@Suite struct ReplicaRosterTests {
  typealias Driver = TrackerDriver
  let b = TrackerDriver.b
  let c = TrackerDriver.c

  private func driver(
    _ replicas: [ReplicaRecord], unannounced: Int = 0, sentinels: [NodeAddress] = Driver.sentinels
  ) -> Driver {
    var driver = Driver(seeds: sentinels)
    for (index, sentinel) in sentinels.enumerated() {
      var poll = SentinelPoll(
        address: sentinel, id: "id-\(index + 1)", record: MasterRecord(configEpoch: 1),
        master: Driver.a, replicas: replicas)
      poll.unannouncedCount = unannounced
      driver.send(.sentinelPolled(poll))
    }
    return driver
  }

  /// The replicas that lack offset 10, given the offsets of the connected ones by host.
  private func missing(
    _ replicas: [ReplicaRecord], _ offsets: [String: Int], unannounced: Int = 0, all: Bool = false
  ) -> [String]? {
    let connected = offsets.compactMap { host, offset in
      ConnectedReplica(
        name: ArraySlice("slave0".utf8),
        value: ArraySlice("ip=\(host),port=6379,state=online,offset=\(offset),lag=0".utf8))
    }
    let roster = driver(replicas, unannounced: unannounced).view.roster
    return roster?.coverage(of: 10, connected, exempting: all ? .none : .down).missing.map(\.name)
  }

  /// The in-sync set's coverage of offset 10. A nil offset stands for a full synchronization.
  private func inSync(_ driver: Driver, _ offsets: [NodeAddress: UInt64?]) -> ReplicaCoverage? {
    driver.view.inSyncCoverage(
      of: 10, offsets.map { ConnectedReplica(address: $0, offset: $1) }, earlierOffset: 0)
  }

  @Test(arguments: [[10, 10], [10, 9], [9, 10]] as [[UInt64]])
  func everyReplicaAtASharedAddressNeedsTheWrite(offsets: [UInt64]) {
    let view = driver([b, c].map { ReplicaRecord(address: $0, offset: 5) }).view
    let shared = offsets.map { ConnectedReplica(address: b, offset: $0) }
    let coverage = view.inSyncCoverage(
      of: 10, shared + [ConnectedReplica(address: c, offset: 10)], earlierOffset: 0)
    #expect(coverage?.missing.map(\.name) == (offsets.contains(9) ? ["\(b)"] : []))
  }

  @Test func aSlowReplicaIsLeftOutOnlyForAHealthyOneThatSentinelPrefers() {
    // With all sentinels on the replicas' host, none needs to be restricted.
    let (b, c) = (NodeAddress(host: "local", port: 6380), NodeAddress(host: "local", port: 6381))
    func isLeftOut(
      slow: Set<NodeAddress>, priority: Int = 100, hasPacketLoss: Bool = false,
      sentinelHost: String = "local", _ offsets: [NodeAddress: UInt64?]
    ) -> Bool {
      let replicas = [
        ReplicaRecord(address: b, offset: 5),
        ReplicaRecord(address: c, priority: priority, offset: 5),
      ]
      var driver = driver(
        replicas, sentinels: (26379...26381).map { NodeAddress(host: sentinelHost, port: $0) })
      var speeds = NodeSpeeds(slow: slow)
      speeds.lossy = hasPacketLoss ? slow : []
      driver.send(speeds: speeds)
      return inSync(driver, offsets)?.missing.contains { $0.name == "\(c)" } == false
    }
    #expect(isLeftOut(slow: [c], [b: 10, c: 9]))
    #expect(!isLeftOut(slow: [c], hasPacketLoss: true, [b: 10, c: 9]))
    #expect(!isLeftOut(slow: [c], sentinelHost: "unknown", [b: 10, c: 9]))
    #expect(!isLeftOut(slow: [], [b: 10, c: 9]))
    #expect(!isLeftOut(slow: [b, c], [b: 10, c: 9]))
    #expect(!isLeftOut(slow: [c], [b: 9, c: 9]))
    #expect(!isLeftOut(slow: [c], [b: 10]))
    #expect(!isLeftOut(slow: [c], priority: 1, [b: 10, c: 9]))
  }

  private func isSet(of other: ReplicaRecord, _ offset: UInt64??, only member: ReplicaRecord)
    -> Bool
  {
    var offsets: [NodeAddress: UInt64?] = [member.address: 10]
    offsets[other.address] = offset
    return inSync(driver([member, other]), offsets) == ReplicaCoverage(holderCount: 1)
  }

  @Test func aSlowReplicaLeavesTheSetOnlyWhenTheSentinelsRankItLower() {
    let slow = ReplicaRecord(address: c, offset: 3)
    #expect(!isSet(of: slow, 5, only: ReplicaRecord(address: b, offset: 3)))
    #expect(!isSet(of: slow, 5, only: ReplicaRecord(address: b, offset: 5)), "read again, it ties")
    #expect(isSet(of: slow, 5, only: ReplicaRecord(address: b, offset: 6)))
    #expect(!isSet(of: slow, 5, only: ReplicaRecord(address: b, priority: 200, offset: 6)))
  }

  @Test func aDisconnectedReplicaLeavesOnceItsFinalOffsetIsRecorded() {
    let member = ReplicaRecord(address: b, offset: 6)
    #expect(!isSet(of: ReplicaRecord(address: c, offset: 3), nil, only: member))
    let unlinked = ReplicaRecord(address: c, isLinkedToMaster: false, offset: 3)
    #expect(isSet(of: unlinked, nil, only: member))
  }

  @Test func aKilledReplicaLeavesBeforeItIsMarkedDown() {
    var killed = ReplicaRecord(address: c, flags: .disconnected, offset: 8)
    killed.runID = "run-c"
    #expect(isSet(of: killed, nil, only: ReplicaRecord(address: b, offset: 3)))
    #expect(!isSet(of: killed, 9, only: ReplicaRecord(address: b, offset: 3)))
  }

  @Test(arguments: [8, 50] as [UInt64]) func aFullSynchronizationBlocksNoWrite(recorded: UInt64) {
    let returning = ReplicaRecord(address: c, isLinkedToMaster: false, offset: recorded)
    #expect(isSet(of: returning, .some(nil), only: ReplicaRecord(address: b, offset: 3)))
  }

  /// Lets writes wait while `c` answers as `node`. The master lists `c` as loading a snapshot.
  private func driver(_ replicas: [ReplicaRecord], awaiting node: NodeIdentity) -> Driver {
    var driver = driver(replicas)
    var master = NodeIdentity(role: "master", runID: "run-a")
    master.replicas = [ConnectedReplica(address: c, offset: 0)]
    (driver.nodes[Driver.a], driver.nodes[c]) = (.says(master), .says(node))
    for _ in 0..<2 {
      driver.pass(100)
      driver.send(
        .linkReported(LinkReport(generation: driver.view.generation, event: .replicasWanted)))
    }
    driver.pass(2000)
    return driver
  }

  @Test(arguments: [true, false]) func aLoadingReplicaLeavesUnlessItWasPromoted(isListed: Bool) {
    let records = (isListed ? [b, c] : [b]).map { ReplicaRecord(address: $0, offset: 3) }
    func isExempt(_ change: (inout NodeIdentity) -> Void) -> Bool {
      var node = NodeIdentity(role: "slave", runID: "restarted", offset: 1)
      change(&node)
      let driver = driver(records, awaiting: node)
      #expect(inSync(driver, [b: 10, c: 9])?.missing.count == 1, "it acknowledges again")
      return inSync(driver, isListed ? [b: 10] : [b: 10, c: 0])?.missing == []
    }
    #expect(isExempt { _ in })
    #expect(isExempt { ($0.priority, $0.offset) = (10, 10) })
    // A node that the master lists as loading has not been promoted.
    guard isListed else { return }
    #expect(!isExempt { ($0.role, $0.secondOffset) = ("master", 2) }, "it was promoted")
    #expect(!isExempt { $0.isLinkedToMaster = true })
  }

  @Test(arguments: [10, 100])
  func writesSkipAReplicaThatRestartedAsAMasterWithoutAHistory(priority: Int) {
    func isExempt(_ change: (inout NodeIdentity) -> Void) -> Bool {
      var node = NodeIdentity(role: "master", runID: "restarted", offset: 4)
      change(&node)
      let records = [
        ReplicaRecord(address: b, offset: 3),
        ReplicaRecord(address: c, priority: priority, offset: 3),
      ]
      return inSync(driver(records, awaiting: node), [b: 10])?.missing == []
    }
    #expect(isExempt { _ in })
    #expect(!isExempt { $0.secondOffset = 5 }, "it was promoted")
    #expect(!isExempt { $0.backlogOffset = 5 }, "its offset grows")
  }

  @Test func writesSkipAChainedReplicaOnlyIfItCannotBePromotedWithoutThem() {
    func isExempt(
      source: UInt64 = 10, priority: Int = 100,
      _ change: (inout NodeIdentity, inout NodeIdentity) -> Void
    ) -> Bool {
      var master = NodeIdentity(role: "master", runID: "run-a", replicationID: "history")
      master.replicas = [ConnectedReplica(address: b, offset: 5)]
      var node = NodeIdentity(
        role: "slave", runID: "run-c", offset: 5, replicationID: "history", master: b,
        isLinkedToMaster: true)
      change(&node, &master)
      var driver = driver([
        ReplicaRecord(address: b, offset: 3),
        ReplicaRecord(address: c, priority: priority, offset: 3),
      ])
      (driver.nodes[Driver.a], driver.nodes[c]) = (.says(master), .says(node))
      for _ in 0..<2 {
        driver.pass(100)
        driver.send(
          .linkReported(LinkReport(generation: driver.view.generation, event: .replicasWanted)))
      }
      driver.pass(2000)
      #expect(inSync(driver, [b: 10, c: 9])?.missing.count == 1, "it was repointed")
      return inSync(driver, [b: source])?.missing == []
    }
    let alias = ConnectedReplica(address: NodeAddress(host: "alias", port: 6379), offset: 5)
    #expect(isExempt { _, _ in })
    #expect(!isExempt(source: 9) { _, _ in })
    #expect(!isExempt(priority: 10) { _, _ in })
    #expect(!isExempt { node, _ in node.replicationID = "of a promoted node" })
    #expect(!isExempt { node, _ in node.master = Driver.a })
    #expect(!isExempt { _, master in master.replicas.append(alias) })
  }

  @Test func theDefaultPriorityOfAnUnreachedNodeProvesNothing() {
    var member = ReplicaRecord(address: b, priority: 200)
    member.runID = "run-b"
    #expect(isSet(of: ReplicaRecord(address: c, flags: .subjectivelyDown), nil, only: member))
  }

  @Test func outdatedListsExemptOnlyReplicasThatWereDown() {
    for (flags, isExempt) in [(InstanceFlags.subjectivelyDown, true), ([], false)] {
      var driver = driver([
        ReplicaRecord(address: b, offset: 8), ReplicaRecord(address: c, flags: flags, offset: 3),
      ])
      for sentinel in Driver.sentinels.dropFirst() {
        driver.send(.sentinelFailed(sentinel, .timedOut))
      }
      #expect(inSync(driver, [b: 10, c: 3])?.missing.isEmpty == isExempt)
    }
  }

  @Test func onlyPromotableReplicasCountAsHolders() {
    let driver = driver([ReplicaRecord(address: b, priority: 0)])
    #expect(inSync(driver, [b: 10, c: 10]) == ReplicaCoverage(holderCount: 0))
  }

  @Test func aMinorityOfSentinelsCannotShrinkTheSet() {
    var driver = driver([ReplicaRecord(address: b), ReplicaRecord(address: c)])
    for sentinel in Driver.sentinels.dropFirst() {
      driver.send(.sentinelFailed(sentinel, .timedOut))
    }
    let replicas = [b, c].map { ReplicaRecord(address: $0, flags: .subjectivelyDown) }
    driver.send(
      .sentinelPolled(
        SentinelPoll(
          address: Driver.sentinels[0], id: "id-1", record: MasterRecord(configEpoch: 1),
          master: Driver.a, replicas: replicas)))
    #expect(inSync(driver, [:])?.missing.isEmpty == false)
  }

  /// Sentinels that went silent together may be on the other side of a partition. The third
  /// sentinel started after the dead ones had died.
  @Test(arguments: [(4, true, true), (4, false, false), (5, true, false)])
  func aReplacedSentinelDoesNotKeepALostReplicaInTheSet(known: Int, wasDead: Bool, isExempt: Bool) {
    var driver = Driver()
    func poll(_ numbers: ClosedRange<Int>, downFrom: Int, replica: InstanceFlags) {
      for number in numbers {
        let peers = (1...(number == 3 && wasDead ? 3 : known)).filter { $0 != number }.map {
          PeerSentinel(
            address: NodeAddress(host: "sentinel-\($0)", port: 26379), id: "id-\($0)",
            flags: $0 >= downFrom ? .subjectivelyDown : [])
        }
        let replicas = [ReplicaRecord(address: b), ReplicaRecord(address: c, flags: replica)]
        driver.poll(number, names: Driver.a, peers: peers, replicas: replicas)
      }
    }
    poll(1...3, downFrom: wasDead ? 4 : .max, replica: [])
    driver.lose(3)
    poll(1...2, downFrom: 3, replica: .subjectivelyDown)
    #expect(inSync(driver, [b: 10])?.missing.isEmpty == isExempt)
  }

  @Test func priorityZeroNeitherCountsNorBlocks() {
    let replicas = [ReplicaRecord(address: b, priority: 0), ReplicaRecord(address: c)]
    #expect(missing(replicas, [b.host: 10]) == ["\(c)"])
    #expect(missing(replicas, [b.host: 9, c.host: 10]) == [])
  }

  @Test func aReplicaUnknownToSentinelIsNoSubstituteAndNeedsTheWrite() {
    let replicas = [ReplicaRecord(address: b)]
    #expect(missing(replicas, [c.host: 10]) == ["\(b)"])
    #expect(missing(replicas, [b.host: 10, c.host: 9]) == ["\(c)"])
  }

  @Test func aDeadReplicaIsSkippedOnlyIfItWouldNotBePreferred() {
    let live = ReplicaRecord(address: b)
    let dead = ReplicaRecord(address: c, flags: .subjectivelyDown)
    let preferred = ReplicaRecord(address: c, flags: .subjectivelyDown, priority: 10)
    #expect(missing([live, dead], [b.host: 10]) == [])
    #expect(missing([live, dead], [b.host: 10], all: true) == ["\(c)"])
    #expect(missing([live, preferred], [b.host: 10]) == ["\(c)"])
    #expect(missing([dead], [:]) == ["\(c)"])
  }

  @Test func replicasThatAnnounceHostNamesCountOnlyTogether() {
    let replicas = [ReplicaRecord(address: b), ReplicaRecord(address: c)]
    #expect(missing(replicas, ["redis-b": 10, "redis-c": 10]) == [])
    #expect(missing(replicas, ["redis-b": 10])?.count == 2)
  }

  @Test func anUnannouncedReplicaCanBePromoted() {
    #expect(missing([], [:], unannounced: 1)?.count == 1)
    #expect(missing([], [b.host: 10], unannounced: 1) == [])
    var driver = driver([], unannounced: 1)
    driver.nodes[Driver.a] = .dead
    driver.report(.closed)
    driver.pass(5000)
    #expect(driver.view.isWaiting)
  }
}
