// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

/// The rule: if one host's writes skip a replica, no host requests a failover that may select it.
struct SkippedReplicaTests {
  private let master = TrackerDriver.a
  private let healthy = TrackerDriver.b
  /// It shares its host with the sentinel that fast failovers ask first, whose seed is a name.
  private let slow = TrackerDriver.c

  private func poll(_ driver: inout TrackerDriver, recorded: UInt64, flags: InstanceFlags = []) {
    var records = [
      ReplicaRecord(address: healthy, offset: recorded), ReplicaRecord(address: slow, offset: 900),
    ]
    for index in records.indices { records[index].infoAgeMilliseconds = 5000 }
    let peers = [slow, healthy, master].enumerated().map {
      PeerSentinel(address: NodeAddress(host: $1.host, port: 26379), id: "id-\($0 + 1)")
    }
    for number in 1...3 {
      driver.poll(
        number, names: master, flags: flags, peers: peers.filter { $0.id != "id-\(number)" },
        replicas: records)
    }
  }

  private func host(isRestricted: Bool, _ speeds: NodeSpeeds) -> TrackerDriver {
    var driver = TrackerDriver { $0.fastFailover = .refused }
    (driver.downAfterMilliseconds, driver.voteOnlySentinel) = (5000, isRestricted ? 1 : nil)
    driver.nodes[master] = .master(at: 1000)
    poll(&driver, recorded: 900)
    driver.send(speeds: speeds)
    driver.pass(1000)
    return driver
  }

  private func orphan(_ name: String, at offset: UInt64) -> TrackerDriver.Node {
    .says(NodeIdentity(role: "slave", runID: name, offset: offset, replicationID: "history-1"))
  }

  @Test(arguments: [false, true], [(false, false), (false, true), (true, false), (true, true)])
  func aHostThatSawNoDelayRespectsAnotherHostsExemption(
    isRestricted: Bool, crash: (restarts: Bool, isLagRecorded: Bool)
  ) {
    let (restarts, isLagRecorded) = crash
    let writer = host(isRestricted: isRestricted, NodeSpeeds(slow: [slow]))
    let connected = [
      ConnectedReplica(address: healthy, offset: 1500),
      ConnectedReplica(address: slow, offset: 1200),
    ]
    let isSkipped = writer.view.inSyncCoverage(of: 1500, connected, earlierOffset: 0)?.missing == []
    #expect(isSkipped == isRestricted)

    var other = host(isRestricted: isRestricted, NodeSpeeds())
    other.nodes = [
      master: restarts ? .master("run-a2") : .dead, healthy: orphan("run-b", at: 1500),
      slow: orphan("run-c", at: 1200),
    ]
    other.report(.closed)
    other.pass(600, tick: 10) {
      guard $0.now % 60 < 20 else { return }
      poll(&$0, recorded: isLagRecorded ? 1500 : 900, flags: restarts ? [] : .disconnected)
    }
    let leaders: [Int] = !isSkipped ? [0] : restarts && isLagRecorded ? [1] : []
    #expect(other.commanded.map(\.sentinel) == leaders.map { TrackerDriver.sentinels[$0] })
  }
}
