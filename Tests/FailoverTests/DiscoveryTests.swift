// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// Which sentinels are watched, and what their events trigger.
@Suite struct DiscoveryTests {
  typealias Driver = TrackerDriver

  static let extra = NodeAddress(host: "10.0.1.4", port: 26379)

  @Test func listedSentinelsAreWatchedAndForgottenWhenNobodyListsThem() {
    var driver = Driver.settled()
    driver.poll(1, names: Driver.a, peers: [PeerSentinel(address: Self.extra, id: "id-4")])
    #expect(driver.watched == Driver.sentinels + [Self.extra])
    driver.send(.sentinelFailed(Self.extra, .timedOut))
    driver.pass(70_000)
    #expect(driver.watched.contains(Self.extra), "still listed")
    driver.poll(1, names: Driver.a, peers: [])
    driver.pass(61_000)
    #expect(driver.watched == Driver.sentinels)
  }

  @Test func seedsAreNeverDropped() {
    var driver = Driver.settled()
    for number in 1...3 { driver.lose(number) }
    driver.pass(200_000)
    #expect(driver.watched == Driver.sentinels)
  }

  @Test func listedAddressOfAKnownIdentityIsNotWatchedTwice() {
    var driver = Driver.settled()
    driver.poll(1, names: Driver.a, peers: [PeerSentinel(address: Self.extra, id: "id-2")])
    #expect(driver.watched == Driver.sentinels)
  }

  @Test func sentinelThatMovedIsFoundByItsIdentity() {
    var driver = Driver.settled()
    driver.lose(2)
    driver.poll(1, names: Driver.a, peers: [PeerSentinel(address: Self.extra, id: "id-2")])
    #expect(driver.watched == Driver.sentinels, "more likely down than moved")
    driver.pass(31_000)
    #expect(driver.watched == Driver.sentinels + [Self.extra])
    driver.poll(2, names: Driver.a)
    driver.send(.tick)
    #expect(driver.watched.prefix(3) == Driver.sentinels[...])
  }

  @Test func secondAddressOfAnAnsweringIdentityIsDropped() {
    var driver = Driver.settled()
    driver.poll(1, names: Driver.a, peers: [PeerSentinel(address: Self.extra, id: "id-4")])
    let record = MasterRecord(configEpoch: 1)
    driver.send(
      .sentinelPolled(
        SentinelPoll(
          address: Self.extra, id: "id-2", record: record, master: Driver.a)))
    driver.poll(1, names: Driver.a, peers: [])
    #expect(driver.watched == Driver.sentinels)
  }

  @Test func hostNameAndIPOfMasterCountAsOneNode() {
    let name = NodeAddress(host: "redis1.example", port: 6379)
    var driver = Driver()
    driver.nodes[name] = .master("run-a")
    driver.lose(3)
    driver.poll(1, names: name, runID: "run-a")
    driver.poll(2, names: Driver.a, runID: "run-a")
    driver.pass(2000)
    #expect(driver.tracker.view.isServing, "no majority of three would call it the same")
    let generation = driver.tracker.view.generation
    driver.poll(3, names: Driver.a, runID: "run-a")
    driver.pass(2000)
    #expect(driver.tracker.view.generation == generation)
  }

  /// The one that leads the failover has another `announce-hostnames` than the others.
  @Test(arguments: [false, true])
  func failoverUnderMastersOtherNameRaisesFence(isPolled: Bool) {
    let name = NodeAddress(host: "redis1.example", port: 6379)
    var driver = Driver.withReplicas()
    driver.poll(1, names: name, runID: "run-a")
    if isPolled {
      driver.poll(1, names: name, flags: .failoverInProgress, state: "select_slave")
    } else {
      driver.announce(1, "+try-failover", "master sessions redis1.example 6379")
    }
    #expect(driver.view.fence != nil)
    #expect(driver.view.address == Driver.a)
  }

  /// Right after a promotion a sentinel does not know the node's `run_id`: the node itself is
  /// asked, once.
  @Test func aNewNameOfTheMasterIsLearnedFromTheNode() {
    let name = NodeAddress(host: "redis1.example", port: 6379)
    var driver = Driver.withReplicas()
    let generation = driver.view.generation
    driver.nodes[name] = driver.nodes[Driver.a]
    for _ in 0..<5 { driver.poll(1, names: name) }
    #expect(driver.probes.count { $0 == name } == 1)
    driver.announce(1, "+try-failover", "master sessions redis1.example 6379")
    #expect(driver.view.fence != nil && driver.view.generation == generation)
  }

  /// The name has moved to another node, and no sentinel tells that node's `run_id`.
  @Test func aNameIsLearnedAgainAfterAFailover() {
    let name = NodeAddress(host: "redis1.example", port: 6379)
    var driver = Driver.withReplicas()
    for number in 1...3 { driver.poll(number, names: name, runID: "run-a") }
    driver.nodes[name] = .master("run-b")
    driver.change(Driver.a, to: .replica("run-a"))
    driver.nodes[Driver.c] = .master("run-c")
    driver.announce(1, "+switch-master", "sessions 10.0.0.1 6379 10.0.0.3 6379")
    driver.poll(1, names: Driver.c, epoch: 2)
    #expect(driver.view.address == Driver.c)
    driver.change(Driver.c, to: .replica("run-c"))
    driver.pass(1000) { driver in for number in 2...3 { driver.poll(number, names: name, epoch: 3) }
    }
    #expect(driver.isServing && driver.view.runID == "run-b")
  }

  /// The address of the master in use was the former master's when the sentinel asked last.
  @Test func failoverOfCurrentAddressFencesDespiteStaleRunID() {
    var driver = Driver.withReplicas()
    driver.change(Driver.a, to: .replica("run-a"))
    driver.nodes[Driver.b] = .master("run-b")
    driver.pollAll(names: Driver.b, epoch: 2)
    driver.poll(1, names: Driver.b, runID: "run-a", epoch: 2)
    driver.announce(1, "+try-failover", "master sessions 10.0.0.2 6379")
    #expect(driver.view.address == Driver.b && driver.view.fence != nil)
  }

  /// The master's process stays and its address does not, as when it moves to its `tls-port`.
  @Test(arguments: [UInt64(1), 2]) func aMasterThatMovesIsFollowed(epoch: UInt64) {
    let moved = NodeAddress(host: "10.0.0.1", port: 6380)
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .dead
    driver.nodes[moved] = .master("run-a")
    driver.report(.closed)
    driver.pass(3000, tick: 500) { driver in
      for number in 1...3 { driver.poll(number, names: moved, runID: "run-a", epoch: epoch) }
    }
    #expect(driver.isServing && driver.view.address == moved)
  }

  @Test func watchedSentinelsAreBounded() {
    var driver = Driver.settled()
    let peers = (0..<500).map {
      PeerSentinel(address: NodeAddress(host: "10.1.0.\($0)", port: 1), id: "p\($0)")
    }
    driver.poll(1, names: Driver.a, peers: peers)
    #expect(driver.watched.count == 32)
    #expect(Array(driver.watched.prefix(3)) == Driver.sentinels)
  }

  @Test func sentinelLossAndReturnAreLoggedOnce() {
    var driver = Driver.settled()
    driver.lose(2)
    driver.lose(2)
    driver.poll(2, names: Driver.a)
    driver.poll(2, names: Driver.a)
    let lost = driver.notes.filter { if case .sentinelLost = $0 { true } else { false } }
    #expect(lost.count == 1)
    #expect(driver.notes.filter { $0 == .sentinelBack(Driver.sentinels[1]) }.count == 1)
  }

  @Test func sentinelAuthenticationFailureIsLoggedOnce() {
    var driver = Driver.settled()
    for _ in 0..<3 {
      driver.send(.sentinelFailed(Driver.sentinels[0], .authentication("WRONGPASS")))
    }
    let note = TrackerNote.authenticationFailed(
      Driver.sentinels[0], isSentinel: true, message: "WRONGPASS")
    #expect(driver.notes.filter { $0 == note }.count == 1)
  }

  /// Events, and whether the speaker has more to say than they do.
  static let triggers: [(name: String, payload: String, isAsked: Bool)] = [
    ("+sdown", "master sessions 10.0.0.1 6379", false),
    ("+odown", "master sessions 10.0.0.1 6379 #quorum 2/2", false),
    ("-odown", "master sessions 10.0.0.1 6379", false),
    ("+try-failover", "master sessions 10.0.0.1 6379", false),
    ("+elected-leader", "master sessions 10.0.0.1 6379", false),
    ("+failover-state-select-slave", "master sessions 10.0.0.1 6379", false),
    // No list has this replica; `PollFrequencyTests` has one that is listed.
    ("+selected-slave", "slave b 10.0.0.2 6379 @ sessions 10.0.0.1 6379", true),
    ("+promoted-slave", "slave b 10.0.0.2 6379 @ sessions 10.0.0.1 6379", true),
    ("-failover-abort-slave-timeout", "master sessions 10.0.0.1 6379", true),
    ("+config-update-from", "sentinel x 10.0.1.1 26379 @ sessions 10.0.0.1 6379", true),
    ("+switch-master", "sessions 10.0.0.1 6379 10.0.0.2 6379", true),
    (
      "-role-change", "slave b 10.0.0.2 6379 @ sessions 10.0.0.1 6379 new reported role is master",
      false
    ),
    ("-role-change", "master sessions 10.0.0.1 6379 new reported role is slave", true),
    ("+failover-end", "master sessions 10.0.0.1 6379", false),
    ("+reset-master", "master sessions 10.0.0.1 6379", true),
    ("-monitor", "master sessions 10.0.0.1 6379", true),
    ("-tilt", "#tilt mode exited", false),
  ]

  @Test(arguments: triggers) func eventsTriggerDiscoveryAndNothingElse(
    _ row: (name: String, payload: String, isAsked: Bool)
  ) {
    var driver = Driver.settled()
    driver.nodes[Driver.b] = .master("run-b")
    let before = (driver.polls.count, driver.view)
    driver.announce(1, row.name, row.payload)
    #expect(
      driver.polls.dropFirst(before.0).map(\.sentinel) == (row.isAsked ? [Driver.sentinels[0]] : [])
    )
    // Writes may have to wait from here on, and a record is begun.
    var after = driver.view
    after.fence = nil
    after.failoverNumber = before.1.failoverNumber
    #expect(after == before.1, "no event is the answer")
    #expect(driver.pace != .stable)
  }

  @Test func announcedMasterIsProbedImmediatelyAndUsedAfterFirstPoll() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .down
    driver.nodes[Driver.b] = .master("run-b")
    driver.announce(1, "+switch-master", "sessions 10.0.0.1 6379 10.0.0.2 6379")
    #expect(driver.probes.last == Driver.b)
    let before = driver.now
    driver.poll(1, names: Driver.b, epoch: 2)
    #expect(driver.view.address == Driver.b)
    #expect(driver.now - before <= 10)
  }

  static let noise = [
    ("+switch-master", "sessions 10.0.0.1 6379 10.0.0.2"),
    ("+switch-master", "sessions 10.0.0.1 6379 10.0.0.2 0"),
    ("+switch-master", "other 10.0.0.1 6379 10.0.0.2 6379"),
    ("+odown", "master other 10.0.0.1 6379"),
    ("+odown", "master sessions 10.0.0.1 port"),
    ("+odown", ""),
    ("+selected-slave", "slave b 10.0.0.2 6379 @ other 10.0.0.1 6379"),
    ("__sentinel__:hello", "10.0.0.2,26379,x,9,sessions,10.0.0.2,6379,9"),
    ("", ""),
    ("+fix-slave-config", "slave b 10.0.0.2 6379 @ sessions 10.0.0.1 6379"),
    ("+odown", String(repeating: "x ", count: 2000)),
  ]

  @Test(arguments: noise) func ignoresUnrelatedAndMalformedEvents(
    name: String, payload: String
  ) {
    var driver = Driver.settled()
    let before = (driver.polls.count, driver.probes.count, driver.notes.count)
    driver.announce(1, name, payload)
    #expect(before == (driver.polls.count, driver.probes.count, driver.notes.count))
  }

  @Test func unknownSentinelsAreIgnored() {
    var driver = Driver.settled()
    driver.nodes[Driver.b] = .master("run-b")
    let before = (driver.polls.count, driver.views.count, driver.notes.count)
    let record = MasterRecord(configEpoch: 9)
    driver.send(
      .sentinelPolled(
        SentinelPoll(
          address: Self.extra, id: "x", record: record, master: Driver.b)))
    driver.send(.sentinelFailed(Self.extra, .timedOut))
    driver.send(.subscribed(Self.extra))
    driver.send(
      .announced(
        sentinel: Self.extra, name: "+switch-master",
        payload: "sessions 10.0.0.1 6379 10.0.0.2 6379"))
    #expect(before == (driver.polls.count, driver.views.count, driver.notes.count))
  }

  /// What happened without one was not heard; and its end may be the sentinel's.
  @Test(arguments: [true, false]) func aSubscriptionIsFollowedByAPoll(begins: Bool) {
    var driver = Driver.settled()
    let before = driver.polls.count
    let sentinel = Driver.sentinels[0]
    driver.send(begins ? .subscribed(sentinel) : .subscriptionLost(sentinel))
    #expect(driver.polls.dropFirst(before).map(\.sentinel) == [sentinel])
  }

  /// Sentinels are shared by many hosts, and say by themselves what happens.
  @Test func pollsRarelyWhileHealthy() {
    var driver = Driver.withReplicas()
    driver.pass(5000, each: Self.answer)
    driver.polls = []
    driver.pass(60_000, each: Self.answer)
    for sentinel in Driver.sentinels {
      let polls = driver.polls.filter { $0.sentinel == sentinel }
      #expect((12...14).contains(polls.count))
      #expect((2...4).contains(polls.count(where: \.withLists)))
    }
  }

  /// One whose events are not heard is asked instead while something goes on.
  @Test func pollsUnsubscribedSentinelMoreOften() {
    var driver = Driver.withReplicas()
    driver.pass(5000, each: Self.answer)
    driver.send(.subscriptionLost(Driver.sentinels[0]))
    driver.report(.closed)
    driver.polls = []
    driver.pass(2000, each: Self.answer)
    #expect((15...20).contains(driver.polls.count { $0.sentinel == Driver.sentinels[0] }))
    #expect((1...3).contains(driver.polls.count { $0.sentinel == Driver.sentinels[1] }))
  }

  @Test func backsOffFromUnresponsiveSentinel() {
    var driver = Driver.withReplicas()
    driver.pass(5000, each: Self.answer)
    driver.polls = []
    driver.pass(20_000) { Self.answer(&$0, silent: 1) }
    #expect((10...16).contains(driver.polls.count { $0.sentinel == Driver.sentinels[0] }))
  }

  private static func answer(_ driver: inout Driver) { answer(&driver, silent: 0) }

  private static func answer(_ driver: inout Driver, silent: Int) {
    let due = driver.openPolls
    driver.openPolls = []
    for poll in due {
      let number = (Driver.sentinels.firstIndex(of: poll.sentinel) ?? 0) + 1
      guard number != silent else {
        driver.lose(number)
        continue
      }
      driver.poll(
        number, names: Driver.a, peers: poll.withLists ? [] : nil,
        replicas: poll.withLists ? [ReplicaRecord(address: Driver.b)] : nil)
    }
  }

  /// A service's address stands for all sentinels: polls reach one of them, the subscription
  /// another.
  @Test func subscribesDirectlyToSentinelsBehindSharedAddress() {
    let service = NodeAddress(host: "sentinels", port: 26379)
    let own = (1...3).map { PeerSentinel(address: Driver.sentinels[$0 - 1], id: "id-\($0)") }
    let replicas = [ReplicaRecord(address: Driver.b)]
    var driver = Driver(seeds: [service])
    driver.nodes[Driver.a] = .master(at: 1000)
    driver.nodes[Driver.b] = .replica(at: 1000)
    func answer(_ address: NodeAddress, _ number: Int) -> TrackerEvent {
      let record = MasterRecord(configEpoch: 1)
      return .sentinelPolled(
        SentinelPoll(
          address: address, id: "id-\(number)", record: record, master: Driver.a,
          peers: own.filter { $0.id != "id-\(number)" }, replicas: replicas))
    }
    driver.send(.subscribed(service, id: "id-2"))
    driver.send(answer(service, 1))
    #expect(Set(driver.watched) == Set([service] + own.dropFirst().map(\.address)))
    for number in 2...3 {
      driver.send(.subscribed(own[number - 1].address, id: "id-\(number)"))
      driver.send(answer(own[number - 1].address, number))
    }
    #expect(
      Set(driver.watched) == Set([service] + own.map(\.address)),
      "the first one is polled, but nobody hears it")
    driver.send(.subscribed(own[0].address, id: "id-1"))
    driver.send(answer(own[0].address, 1))
    driver.pass(1000)
    #expect(driver.tracker.status.sentinelsReachable == 3)

    // One leader, heard at two addresses, is no contest.
    for address in [own[1].address, service] {
      for (name, payload) in [
        ("+try-failover", FenceTests.aboutA), ("+selected-slave", FenceTests.bOfA),
      ] {
        driver.send(.announced(sentinel: address, name: name, payload: payload))
      }
    }
    driver.promoteB()
    #expect(driver.view.address == Driver.b)
  }

  /// Else people are told for twenty seconds that a dead replica can be promoted.
  @Test func replicaDownEventRefreshesListsImmediately() {
    var driver = Driver.withReplicas()
    driver.pass(4000)
    for number in 1...3 { driver.poll(number, names: Driver.a, replicas: []) }
    driver.polls = []
    driver.announce(1, "+sdown", FenceTests.bOfA)
    #expect(driver.polls.contains { $0.sentinel == Driver.sentinels[0] && $0.withLists })
  }

  @Test func pollingSlowsOnceStable() {
    var driver = Driver.settled()
    #expect(driver.pace == .urgent)
    driver.pass(4000)
    #expect(driver.pace == .stable)
    let probes = driver.probes.count
    driver.pass(10_000)
    #expect((5...8).contains(driver.probes.count - probes), "about one in 1.5 seconds")
    driver.poll(1, names: Driver.a, flags: .subjectivelyDown)
    #expect(driver.pace == .urgent)
  }
}
