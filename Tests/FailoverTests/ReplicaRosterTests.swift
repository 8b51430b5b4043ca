// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// Which replicas need a write for it to survive a failover.
@Suite struct ReplicaRosterTests {
  typealias Driver = TrackerDriver
  let b = TrackerDriver.b
  let c = TrackerDriver.c

  private func driver(_ replicas: [ReplicaRecord], unannounced: Int = 0) -> Driver {
    var driver = Driver()
    for (index, sentinel) in Driver.sentinels.enumerated() {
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
    return roster?.missing(10, connected, includesDown: all).map(\.name)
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
