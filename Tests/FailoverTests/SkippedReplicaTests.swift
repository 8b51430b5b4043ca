// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

/// The rule: if one host's writes skip a replica, no host allows a failover that may select it.
struct SkippedReplicaTests {
  private let master = TrackerDriver.a
  private let healthy = TrackerDriver.b
  /// It shares its host with the sentinel that fast failovers ask first, whose seed is a name.
  private let slow = TrackerDriver.c

  private func poll(
    _ driver: inout TrackerDriver, recorded: UInt64, flags: InstanceFlags = [],
    sentinels: ClosedRange<Int> = 1...3
  ) {
    var records = [
      ReplicaRecord(address: healthy, offset: recorded), ReplicaRecord(address: slow, offset: 900),
    ]
    for index in records.indices { records[index].infoAgeMilliseconds = 5000 }
    let peers = [slow, healthy, master].enumerated().map {
      PeerSentinel(address: NodeAddress(host: $1.host, port: 26379), id: "id-\($0 + 1)")
    }
    for number in sentinels {
      driver.poll(
        number, names: master, flags: flags, peers: peers.filter { $0.id != "id-\(number)" },
        replicas: records)
    }
  }

  private func host(isRestricted: Bool, _ speeds: NodeSpeeds) -> TrackerDriver {
    var driver = TrackerDriver()
    (driver.downAfterMilliseconds, driver.restrictions[1]) = (5000, isRestricted ? .active : nil)
    driver.nodes[master] = .master(at: 1000)
    poll(&driver, recorded: 900)
    driver.send(speeds: speeds)
    driver.pass(1000)
    return driver
  }

  private func orphan(_ name: String, at offset: UInt64) -> TrackerDriver.Node {
    .says(NodeIdentity(role: "slave", runID: name, offset: offset, replicationID: "history-1"))
  }

  private func skipsReplica(_ writer: TrackerDriver) -> Bool {
    let connected = [
      ConnectedReplica(address: healthy, offset: 1500),
      ConnectedReplica(address: slow, offset: 1200),
    ]
    return writer.view.inSyncCoverage(of: 1500, connected, earlierOffset: 0)?.missing == []
  }

  /// Only one daemon finds the replica slow, and it loses contact with the sentinel for a while.
  @Test func noHostSkipsAReplicaWhoseSentinelMayLead() {
    var (skipCount, liftCount) = (0, 0)
    for seed in TestRun.seeds(1...5, exploring: 300) {
      var (random, restriction) = (SeededGenerator(seed: seed), QuorumRestriction.lifted)
      var daemons = [Daemon](
        repeating: Daemon(driver: host(isRestricted: false, NodeSpeeds())), count: 2)
      let cutAt = random.number(in: 5..<30)
      let cut = cutAt..<cutAt + random.number(in: 25..<60)
      daemons[0].speeds.slow = [slow]
      for second in 0..<cut.upperBound + 10 {
        daemons[0].isCutOff = cut.contains(second)
        for index in daemons.indices {
          if let change = daemons[index].changeInFlight.take() {
            if change == .lifted { liftCount += 1 }
            restriction = change
          }
          passSecond(&daemons[index], restriction)
          guard daemons.contains(where: { skipsReplica($0.driver) }) else { continue }
          skipCount += 1
          #expect(restriction != .lifted, "seed \(seed), second \(second)")
        }
      }
    }
    if TestRun.seed == nil { #expect(skipCount > 0 && liftCount > 0) }
  }

  @Test func writesSkipAReplicaOnlyAfterARenewedQuorumRestrictionHasSettled() {
    var daemon = Daemon(driver: host(isRestricted: true, NodeSpeeds()))
    daemon.speeds.slow = [slow]
    passSecond(&daemon, .ending)
    #expect(!skipsReplica(daemon.driver) && daemon.changeInFlight == .active)
    for _ in 0..<4 { passSecond(&daemon, .active) }
    #expect(!skipsReplica(daemon.driver))
    for _ in 0..<4 { passSecond(&daemon, .active) }
    #expect(skipsReplica(daemon.driver))
  }

  @Test func noWriteSkipsAReplicaWhileTwoSentinelsAreRestricted() {
    var writer = host(isRestricted: true, NodeSpeeds(slow: [slow]))
    #expect(skipsReplica(writer))
    writer.restrictions[2] = .active
    poll(&writer, recorded: 900)
    #expect(!skipsReplica(writer))
  }

  private struct Daemon {
    var driver: TrackerDriver
    var decider = VoteOnlySentinel()
    var speeds = NodeSpeeds()
    var isCutOff = false
    var changeInFlight: QuorumRestriction?
  }

  private func passSecond(_ daemon: inout Daemon, _ restriction: QuorumRestriction) {
    daemon.driver.now += 1000
    daemon.driver.restrictions[1] = restriction
    daemon.driver.send(speeds: daemon.speeds)
    if daemon.isCutOff {
      daemon.driver.send(.sentinelFailed(TrackerDriver.sentinels[0], .timedOut))
    }
    poll(&daemon.driver, recorded: 900, sentinels: daemon.isCutOff ? 2...3 : 1...3)
    let (sentinels, now) = (daemon.driver.tracker.status.sentinels, daemon.driver.now)
    let decision = daemon.decider.decide(sentinels, daemon.speeds, now: now)
    if case .change(_, restriction, let new) = decision, !daemon.isCutOff {
      daemon.changeInFlight = new
    }
  }

  @Test(arguments: [false, true], [(false, false), (false, true), (true, false), (true, true)])
  func aHostThatSawNoDelayRespectsAnotherHostsExemption(
    isRestricted: Bool, crash: (restarts: Bool, isLagRecorded: Bool)
  ) {
    let (restarts, isLagRecorded) = crash
    let isSkipped = skipsReplica(host(isRestricted: isRestricted, NodeSpeeds(slow: [slow])))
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
