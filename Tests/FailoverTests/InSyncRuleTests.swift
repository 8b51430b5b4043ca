// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

/// The rule: one replica's fault pauses writes for a second or two, unless a failover could promote
/// that replica without a second fault.
struct InSyncRuleTests {
  private enum Fault: CaseIterable {
    case frozen, hostLost, cutFromMaster, loadingSnapshot, loadingFromDisk, masterIsolated
  }

  /// Node C has the fault, and shares its host with the first sentinel.
  private struct Site {
    let fault: Fault
    let quorum: Int
    let priority: Int
    let hasSibling: Bool
    /// When in each second the sentinels ping the master.
    let pingPhase: Int64
    var driver = TrackerDriver()
    var faultAt = Int64.max

    var records: [ReplicaRecord] {
      var records = [ReplicaRecord(address: TrackerDriver.c, priority: priority, offset: 5)]
      if hasSibling { records.append(ReplicaRecord(address: TrackerDriver.b, offset: 5)) }
      for index in records.indices {
        (records[index].runID, records[index].infoAgeMilliseconds) = ("run-\(index)", 100)
      }
      if [.frozen, .hostLost].contains(fault), driver.now - 5000 > faultAt {
        records[0].flags = .subjectivelyDown
      }
      return records
    }

    /// The master's list, once the write has offset 10.
    var connected: [ConnectedReplica] {
      let sibling = ConnectedReplica(
        address: TrackerDriver.b, offset: fault == .masterIsolated ? 5 : 10)
      let own = ConnectedReplica(
        address: TrackerDriver.c, offset: fault == .loadingSnapshot ? 0 : 5, lagSeconds: 2)
      return (fault == .loadingFromDisk ? [] : [own]) + (hasSibling ? [sibling] : [])
    }

    mutating func poll(_ number: Int) {
      if number == 1, fault == .hostLost, driver.now >= faultAt {
        if driver.now - faultAt >= 500 { driver.lose(1) }
        return
      }
      let isCut = fault == .masterIsolated || fault == .cutFromMaster && number == 1
      let lastPing = min(driver.now, isCut ? faultAt : .max)
      driver.silentMilliseconds = driver.now - lastPing + (lastPing + pingPhase) % 1000
      let flags: InstanceFlags = driver.silentMilliseconds > 5000 ? .subjectivelyDown : []
      driver.poll(number, names: TrackerDriver.a, flags: flags, replicas: records)
    }

    /// Returns how long a write waits; nil if it still does after eight seconds.
    mutating func pause() -> Int64? {
      (driver.quorum, driver.downAfterMilliseconds) = (quorum, 5000)
      for number in 1...3 { poll(number) }
      driver.pass(4000)
      (driver.openPolls, faultAt) = ([], driver.now)
      var master = NodeIdentity(role: "master", runID: "run-a", offset: 10)
      master.replicas = connected
      var replica = NodeIdentity(role: "slave", runID: "run-0", offset: 5, isLinkedToMaster: true)
      if fault == .loadingSnapshot || fault == .loadingFromDisk {
        replica = NodeIdentity(role: "slave", runID: "restarted", offset: 1)
      }
      driver.nodes[TrackerDriver.a] = .says(master)
      driver.nodes[TrackerDriver.b] = .says(
        NodeIdentity(role: "slave", runID: "run-1", isLinkedToMaster: true))
      driver.nodes[TrackerDriver.c] =
        [.frozen, .hostLost].contains(fault) ? .frozen : .says(replica)
      // A worker's reports back off.
      var reports: ArraySlice<Int64> = [50, 150, 350, 750] + stride(from: 1550, to: 8000, by: 1000)
      while driver.now - faultAt < 8000 {
        driver.pass(20)
        if driver.now - faultAt >= reports.first ?? .max {
          reports.removeFirst()
          driver.send(
            .linkReported(LinkReport(generation: driver.view.generation, event: .replicasWanted)))
        }
        let polled = driver.openPolls.map(\.sentinel)
        driver.openPolls = []
        for number in 1...3 where polled.contains(TrackerDriver.sentinels[number - 1]) {
          poll(number)
        }
        if driver.view.inSyncCoverage(of: 10, connected, earlierOffset: 0)?.missing == [] {
          return driver.now - faultAt
        }
      }
      return nil
    }
  }

  @Test(arguments: TestRun.seeds(1...36, exploring: 1000))
  func aWriteWaitsOnlyWhileTheReplicaCouldBePromoted(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    var site = Site(
      fault: Fault.allCases[Int(seed % 6)], quorum: random.pick([1, 2, 2]),
      priority: random.pick([10, 100]), hasSibling: random.oneIn(2),
      pingPhase: Int64(random.number(in: 0..<1000)))
    let isOutranked = site.hasSibling && site.priority == 100
    let allowed: ClosedRange<Int64>? =
      switch site.fault {
      case .masterIsolated: nil
      case .hostLost where site.quorum == 1, .cutFromMaster where site.quorum == 1: nil
      case .loadingSnapshot, .loadingFromDisk: 0...500
      case .frozen where isOutranked, .hostLost where isOutranked: 0...500
      case .frozen, .hostLost, .cutFromMaster: 1000...2000
      }
    let pause = site.pause()
    let comment: Comment = "\(site.fault), quorum \(site.quorum), outranked: \(isOutranked)"
    #expect(allowed.map { pause.map($0.contains) == true } ?? (pause == nil), comment)
  }

  @Test func aSilentReplicaIsAwaitedAgainOnceItAcknowledges() {
    var site = Site(
      fault: .cutFromMaster, quorum: 2, priority: 100, hasSibling: false, pingPhase: 0)
    #expect(site.pause() != nil)
    site.driver.nodes[TrackerDriver.a] = .says(
      NodeIdentity(role: "master", runID: "run-a", offset: 10))
    site.driver.pass(2000)
    #expect(site.driver.view.inSyncCoverage(of: 10, [], earlierOffset: 0)?.missing == [], "dropped")
    let returned = [ConnectedReplica(address: TrackerDriver.c, offset: 6)]
    #expect(site.driver.view.inSyncCoverage(of: 10, returned, earlierOffset: 0)?.missing.count == 1)
  }

  @Test func aSentinelThatDiedEarlierDoesNotKeepAReplicaInTheSet() {
    var site = Site(
      fault: .loadingSnapshot, quorum: 1, priority: 100, hasSibling: false, pingPhase: 0)
    var master = NodeIdentity(role: "master", runID: "run-a", offset: 5)
    master.replicas = [ConnectedReplica(address: TrackerDriver.c, offset: 5)]
    (site.driver.nodes[TrackerDriver.a], site.driver.quorum) = (.says(master), 1)
    for number in 1...3 { site.poll(number) }
    site.driver.lose(1)
    func missingCount() -> Int? {
      site.driver.view.inSyncCoverage(of: 10, site.connected, earlierOffset: 0)?.missing.count
    }
    #expect(missingCount() == 1)
    site.driver.pass(15_000, tick: 500)
    #expect(missingCount() == 0)
  }

  /// The sentinel that answers first after a partition may not know that the third one is leading.
  @Test(arguments: [false, true]) func noReplicaIsLeftOutRightAfterAPartition(hasSibling: Bool) {
    var site = Site(fault: .frozen, quorum: 2, priority: 100, hasSibling: hasSibling, pingPhase: 0)
    #expect(site.pause() != nil)
    for number in 1...2 { site.driver.lose(number) }
    site.driver.pass(1500)
    for _ in 0..<8 {
      site.driver.report(.replicasWanted)
      for number in 2...3 { site.poll(number) }
      site.driver.pass(60)
      let coverage = site.driver.view.inSyncCoverage(of: 10, site.connected, earlierOffset: 0)
      #expect(coverage?.missing.count == 1)
    }
  }

  @Test(arguments: [(2, 1, true), (2, 2, false), (3, 2, true)])
  func absentSentinelsMustNotBeAQuorum(quorum: Int, absentCount: Int, isLeftOut: Bool) {
    let addresses = (1...5).map { NodeAddress(host: "sentinel-\($0)", port: 26379) }
    var driver = TrackerDriver(seeds: addresses)
    func poll(downCount: Int) {
      let peers = addresses.enumerated().map {
        PeerSentinel(address: $1, id: "id-\($0)", flags: $0 < downCount ? .subjectivelyDown : [])
      }
      let replicas = [
        ReplicaRecord(address: TrackerDriver.b),
        ReplicaRecord(address: TrackerDriver.c, flags: downCount > 0 ? .subjectivelyDown : []),
      ]
      for peer in peers.dropFirst(downCount) {
        driver.now += 1
        driver.send(
          .sentinelPolled(
            SentinelPoll(
              address: peer.address, id: peer.id,
              record: MasterRecord(configEpoch: 1, quorum: quorum, otherSentinels: 4),
              master: TrackerDriver.a, peers: peers.filter { $0 != peer }, replicas: replicas)))
      }
    }
    poll(downCount: 0)
    for address in addresses.prefix(absentCount) {
      driver.send(.sentinelFailed(address, .timedOut))
    }
    poll(downCount: absentCount)
    let holder = [ConnectedReplica(address: TrackerDriver.b, offset: 10)]
    let missing = driver.view.inSyncCoverage(of: 10, holder, earlierOffset: 0)?.missing
    #expect(missing?.isEmpty == isLeftOut)
  }

  @Test func aNewReplicaRaisesTheMinimumOnlyOnceItReplicates() {
    var driver = TrackerDriver()
    func minReplicas(with new: ReplicaRecord) -> Int {
      let dead = ReplicaRecord(address: TrackerDriver.b, flags: .subjectivelyDown, offset: 5)
      for number in 1...3 { driver.poll(number, names: TrackerDriver.a, replicas: [dead, new]) }
      return driver.view.minReplicas(nil)
    }
    let empty = ReplicaRecord(address: TrackerDriver.c, isLinkedToMaster: false, offset: 1)
    #expect(minReplicas(with: empty) == 0)
    #expect(minReplicas(with: ReplicaRecord(address: TrackerDriver.c, offset: 9)) == 1)
    #expect(minReplicas(with: empty) == 1, "a later restart does not lower it")
  }
}
