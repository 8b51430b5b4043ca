// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// Requests fail fast only when no master is usable and no failover can come.
@Suite struct ImpossibleFailoverTests {
  typealias Driver = TrackerDriver

  static func dead() -> Driver {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .down
    driver.report(.closed)
    return driver
  }

  @Test func keepsWaitingForFailoverWhileQuorumExists() {
    var driver = Self.dead()
    driver.pass(60_000)
    #expect(driver.view.isWaiting)
  }

  /// Where people want requests to wait whatever happens.
  @Test func aLostQuorumIsWaitedForIfSet() {
    var driver = Driver { $0.policy.whenImpossible = .wait }
    driver.pollAll(names: Driver.a)
    driver.nodes[Driver.a] = .down
    driver.report(.closed)
    driver.lose(2)
    driver.lose(3)
    driver.pass(60_000)
    #expect(driver.view.isWaiting)
    #expect(driver.notes.contains(.quorumLost(alive: 1, needed: 2)))
  }

  @Test func lostQuorumFailsRequestsAfterGracePeriodUntilRestored() {
    var driver = Self.dead()
    driver.lose(2)
    driver.lose(3)
    driver.pass(1000)
    #expect(driver.view.isWaiting)
    driver.pass(1000)
    #expect(driver.view.isFailoverImpossible)
    #expect(driver.notes.contains(.quorumLost(alive: 1, needed: 2)))
    driver.poll(2, names: Driver.a)
    #expect(driver.view.isWaiting)
    #expect(driver.notes.contains(.quorumRestored(alive: 2, needed: 2)))
  }

  /// On a busy machine, as at its start, an answer may take seconds.
  @Test func waitsForMastersFirstProbeResult() {
    var driver = Driver()
    driver.silent = [Driver.a]
    let unfit = [ReplicaRecord(address: Driver.b, flags: .subjectivelyDown)]
    for number in 1...3 { driver.poll(number, names: Driver.a, replicas: unfit) }
    driver.pass(10_000)
    #expect(driver.view.isWaiting)
    driver.silent = []
    driver.send(driver.answer(Driver.a))
    #expect(driver.isServing)
    driver.nodes[Driver.a] = .down
    driver.report(.closed)
    driver.pass(3_000)
    #expect(driver.view.isFailoverImpossible, "it is known to be gone")
  }

  /// A process may pause for as long as Sentinel itself is patient.
  @Test func requestsWaitAtLeastDownAfterMilliseconds() {
    var driver = Driver.settled()
    for number in 1...3 {
      let record = MasterRecord(configEpoch: 1, downAfterMilliseconds: 30_000)
      driver.send(
        .sentinelPolled(
          SentinelPoll(
            address: Driver.sentinels[number - 1], id: "id-\(number)", record: record,
            master: Driver.a,
            replicas: [ReplicaRecord(address: Driver.b, flags: .subjectivelyDown)])))
    }
    driver.nodes[Driver.a] = .frozen
    driver.report(.timedOut)
    driver.pass(29_000)
    #expect(driver.view.isWaiting)
    driver.pass(3_000)
    #expect(driver.view.isFailoverImpossible)
  }

  /// The sentinels were told anew, and by hand, who is master: their epochs begin at 0.
  @Test func waitsForNewMasterAfterEpochReset() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .replica("run-a")
    driver.nodes[Driver.c] = .master("run-c")
    driver.report(.readOnly)
    var wasHopeless = false
    driver.pass(6000, tick: 100) {
      for number in 1...3 {
        $0.poll(
          number, names: Driver.c, epoch: 0,
          replicas: [ReplicaRecord(address: Driver.b, flags: .subjectivelyDown)])
      }
      wasHopeless = wasHopeless || $0.view.isFailoverImpossible
    }
    #expect(!wasHopeless)
    #expect(driver.view.address == Driver.c && driver.isServing)
  }

  /// A failover that was given up long ago says nothing about the next one.
  @Test func abortedFailoverIsForgottenAfterRecovery() {
    var driver = Driver.settled()
    let payload = "master sessions 10.0.0.1 6379"
    driver.announce(1, "+try-failover", payload)
    driver.announce(1, "-failover-abort-no-good-slave", payload)
    for _ in 1...3 { driver.pollAll(names: Driver.a) }
    driver.pass(30_000)
    #expect(driver.isServing)
    driver.nodes[Driver.a] = .down
    driver.report(.closed)
    driver.pass(5_000)
    #expect(driver.view.isWaiting)
  }

  /// A sentinel that was replaced for good is listed by nobody any more, and counts no longer.
  @Test func replacedSentinelDoesNotCountAsDown() {
    var driver = Driver.settled()
    let new = PeerSentinel(address: NodeAddress(host: "sentinel-4", port: 26379), id: "id-4")
    driver.lose(3)
    for number in 1...2 {
      let other = PeerSentinel(address: Driver.sentinels[2 - number], id: "id-\(3 - number)")
      driver.poll(number, names: Driver.a, peers: [other, new])
    }
    // The master's host dies, and one sentinel with it: two of three are left.
    driver.lose(2)
    driver.nodes[Driver.a] = .down
    driver.report(.closed)
    let down = PeerSentinel(address: Driver.sentinels[1], id: "id-2", flags: .disconnected)
    driver.poll(1, names: Driver.a, peers: [down, new])
    driver.pass(5_000)
    #expect(driver.view.isWaiting)
  }

  @Test func sentinelsUnreachableOnlyFromThisHostCountTowardQuorum() {
    var driver = Self.dead()
    let peers = [
      PeerSentinel(address: Driver.sentinels[1], id: "id-2"),
      PeerSentinel(address: Driver.sentinels[2], id: "id-3"),
    ]
    driver.poll(1, names: Driver.a, peers: peers)
    driver.lose(2)
    driver.lose(3)
    driver.pass(5000)
    #expect(driver.view.isWaiting)
    let down = peers.map { PeerSentinel(address: $0.address, id: $0.id, flags: .disconnected) }
    driver.poll(1, names: Driver.a, peers: down)
    driver.pass(2000)
    #expect(driver.view.isFailoverImpossible)
  }

  /// Their silence may be this host's own: a switch restarts, or all of them do.
  @Test func keepsWaitingIfNoSentinelIsReachable() {
    var driver = Self.dead()
    for number in 1...3 { driver.lose(number) }
    driver.pass(60_000)
    #expect(driver.view.isWaiting)
    guard case .waiting(let reason) = driver.view.state else { return }
    #expect(reason.contains("\(Driver.a): refused") && reason.contains("no sentinel is reachable"))
    driver.nodes[Driver.a] = .master("run-a")
    driver.pass(800)
    #expect(driver.isServing, "once each sentinel had its time to answer")
  }

  @Test(arguments: ["no-good-slave", "not-elected", "slave-timeout"])
  func abortedFailoverFailsRequestsUntilAnotherStarts(reason: String) {
    var driver = Self.dead()
    let payload = "master sessions 10.0.0.1 6379"
    driver.announce(1, "+try-failover", payload)
    driver.announce(1, "-failover-abort-\(reason)", payload)
    driver.pass(2000)
    #expect(driver.view.isFailoverImpossible)
    #expect(
      driver.notes.contains(.failoverAborted(sentinel: Driver.sentinels[0], reason: reason)))
    driver.announce(2, "+try-failover", payload)
    #expect(driver.view.isWaiting)
  }

  /// Two candidates took each other's votes, and Sentinel tries again within a request's wait.
  @Test(arguments: [(2500, false), (60_000, true)])
  func waitsIfSentinelRetriesFailoverSoon(timeoutMilliseconds: Int64, isFailoverImpossible: Bool) {
    var driver = Driver()
    driver.failoverTimeoutMilliseconds = timeoutMilliseconds
    driver.pollAll(names: Driver.a)
    driver.nodes[Driver.a] = .down
    driver.report(.closed)
    driver.announce(1, "+try-failover", FenceTests.aboutA)
    driver.announce(1, "-failover-abort-not-elected", FenceTests.aboutA)
    driver.pass(4000)
    #expect(driver.view.isFailoverImpossible == isFailoverImpossible)
    driver.pass(2 * timeoutMilliseconds)
    #expect(driver.view.isWaiting, "it is due now")
  }

  @Test(arguments: [
    (ReplicaRecord(address: TrackerDriver.b, priority: 0), true),
    (ReplicaRecord(address: TrackerDriver.b, flags: .subjectivelyDown), true),
    (ReplicaRecord(address: TrackerDriver.b, flags: .disconnected), true),
    (ReplicaRecord(address: TrackerDriver.b), false),
  ])
  func ineligibleReplicasMakeFailoverImpossible(replica: ReplicaRecord, isFailoverImpossible: Bool)
  {
    var driver = Self.dead()
    for number in 1...3 { driver.poll(number, names: Driver.a, replicas: [replica]) }
    driver.pass(2000)
    #expect(driver.view.isFailoverImpossible == isFailoverImpossible)
    driver.poll(1, names: Driver.a, replicas: [ReplicaRecord(address: Driver.c)])
    #expect(driver.view.isWaiting)
  }

  /// A sentinel that has just switched lists every replica as `disconnected`, without a run id.
  @Test(
    arguments: [
      (true, .disconnected, false), (false, .disconnected, true),
      (true, [.disconnected, .subjectivelyDown], true),
    ] as [(Bool, InstanceFlags, Bool)])
  func uncontactedFormerMasterIsEligibleUnlessDown(
    isAlive: Bool, flags: InstanceFlags, isFailoverImpossible: Bool
  ) {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    if !isAlive { driver.change(Driver.a, to: .dead) }
    let replicas = [ReplicaRecord(address: Driver.a, flags: flags, isLinkedToMaster: false)]
    for number in 1...3 { driver.poll(number, names: Driver.b, epoch: 2, replicas: replicas) }
    driver.pass(600)
    #expect(driver.isServing && driver.view.address == Driver.b)
    #expect((driver.tracker.status.risk != nil) == isFailoverImpossible)
    driver.change(Driver.b, to: .dead)
    driver.report(.closed)
    driver.pass(2000)
    #expect(driver.view.isFailoverImpossible == isFailoverImpossible && !driver.isServing)
  }

  @Test func unknownMasterNameFailsRequestsAndIsLoggedOncePerSentinel() {
    var driver = Driver()
    for number in 1...3 {
      for _ in 0..<2 {
        driver.send(
          .sentinelPolled(
            SentinelPoll(
              address: Driver.sentinels[number - 1], id: "id-\(number)", record: nil, master: nil)))
      }
    }
    driver.pass(2000)
    #expect(driver.view.isFailoverImpossible)
    let unknown = driver.notes.filter {
      if case .masterNameUnknown = $0 { true } else { false }
    }
    #expect(unknown.count == 3)
  }

  @Test func reachableMasterIsServedWhateverElseIsLost() {
    var driver = Driver.settled()
    driver.announce(1, "-failover-abort-no-good-slave", "master sessions 10.0.0.1 6379")
    for number in 1...3 { driver.lose(number) }
    driver.pass(10_000)
    #expect(driver.isServing)
  }

  /// One sentinel among three says absurd numbers: the failover that will come is waited for.
  @Test(arguments: [Int.max, 1 << 53, 1000, -1, Int.min])
  func ignoresAbsurdQuorumFromOneSentinel(_ number: Int) {
    var driver = Driver.settled()
    for polls in 1...2 {
      let record = MasterRecord(configEpoch: 1, quorum: number, otherSentinels: number)
      driver.send(
        .sentinelPolled(
          SentinelPoll(
            address: Driver.sentinels[2], id: "id-3", record: record, master: Driver.a)))
      if polls == 1 {
        driver.nodes[Driver.a] = .down
        driver.report(.closed)
      }
    }
    driver.pass(5000)
    #expect(driver.view.isWaiting)
  }
}
