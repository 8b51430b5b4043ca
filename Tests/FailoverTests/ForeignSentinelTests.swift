// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// Sentinels of another deployment whose master has the same name.
@Suite struct ForeignSentinelTests {
  typealias Driver = TrackerDriver

  private static func peers(_ numbers: Int...) -> [PeerSentinel] {
    numbers.map { number in
      PeerSentinel(
        address: number <= 3
          ? Driver.sentinels[number - 1] : NodeAddress(host: "10.9.0.\(number)", port: 26379),
        id: "id-\(number)")
    }
  }

  private static let foreign = NodeAddress(host: "10.9.0.1", port: 6379)
  private static let replicas = [ReplicaRecord(address: Driver.b)]

  /// Its master has the same name and a higher epoch, and it knows sentinels of its own.
  @Test(arguments: [true, false]) func aSentinelOfAnotherDeploymentHasNoVote(isFirst: Bool) {
    var driver = Driver()
    driver.nodes[Self.foreign] = .master("foreign")
    func answerForeign() {
      driver.poll(3, names: Self.foreign, epoch: 9, peers: Self.peers(4, 5), replicas: [])
    }
    if isFirst { answerForeign() }
    driver.poll(1, names: Driver.a, peers: Self.peers(2), replicas: Self.replicas)
    driver.poll(2, names: Driver.a, peers: Self.peers(1), replicas: Self.replicas)
    for _ in 1...3 {
      answerForeign()
      driver.pass(500)
    }
    #expect(driver.view.address == Driver.a && driver.isServing)
    #expect(driver.watched == Driver.sentinels)
    for number in 1...2 { driver.lose(number) }
    answerForeign()
    driver.pass(2000)
    #expect(driver.view.address == Driver.a, "also where ours are silent")
  }

  /// Its file is gone, as are the others' words of it: it watches the same nodes.
  @Test func acceptsSentinelRestartedWithNewID() {
    var driver = Driver()
    driver.poll(1, names: Driver.a, peers: Self.peers(2, 3), replicas: Self.replicas)
    driver.lose(1)
    driver.lose(2)
    for number in 2...3 {
      driver.poll(
        number, names: Driver.a, id: "new-\(number)", peers: [], replicas: Self.replicas)
    }
    driver.pass(70_000)
    #expect(driver.tracker.status.sentinelsReachable == 2)
    driver.nodes[Driver.b] = .master("run-b")
    for number in 2...3 {
      driver.poll(
        number, names: Driver.b, epoch: 2, id: "new-\(number)", peers: [], replicas: [])
    }
    driver.pass(500)
    #expect(driver.view.address == Driver.b)
  }

  /// Sentinels 1 and 2 are ours, and know each other; number 3 watches another deployment.
  private static func withForeignSentinel() -> Driver {
    var driver = Driver()
    driver.nodes[foreign] = .master("foreign")
    driver.poll(1, names: Driver.a, peers: peers(2), replicas: replicas)
    driver.poll(2, names: Driver.a, peers: peers(1), replicas: replicas)
    driver.poll(3, names: foreign, epoch: 9, peers: peers(4, 5), replicas: [])
    return driver
  }

  @Test func foreignSentinelIsLoggedOnce() {
    var driver = Self.withForeignSentinel()
    driver.poll(3, names: Self.foreign, epoch: 9, peers: Self.peers(4, 5), replicas: [])
    driver.pass(2000)
    let lines = driver.notes.map(\.description).filter { $0.contains("another deployment") }
    #expect(lines.count == 1 && lines.first?.contains("\(Driver.sentinels[2])") == true)
  }

  /// Its epoch is the highest, and it would fail over a master that is none of ours.
  @Test func foreignSentinelGetsNoFailoverRequest() {
    let commanded = Self.withForeignSentinel().tracker.status.sentinelsToCommand
    #expect(!commanded.isEmpty && !commanded.contains { $0.master == Self.foreign })
  }

  @Test func ignoresForeignFailover() {
    var driver = Self.withForeignSentinel()
    let promoted = NodeAddress(host: "10.9.0.2", port: 6379)
    driver.nodes[promoted] = .master("promoted")
    driver.poll(
      3, names: promoted, epoch: 10, flags: .failoverInProgress, state: "reconf_slaves",
      peers: Self.peers(4, 5), replicas: [ReplicaRecord(address: promoted)])
    driver.pass(200)
    #expect(driver.views.allSatisfy { $0.fence == nil && $0.address != promoted })
  }

  @Test func ignoresForeignEventsAndReplicas() {
    var driver = Self.withForeignSentinel()
    let told = driver.notes.count
    let replicas = (2...4).map { ReplicaRecord(address: .init(host: "10.9.0.\($0)", port: 6379)) }
    driver.poll(3, names: Self.foreign, epoch: 9, peers: Self.peers(4, 5), replicas: replicas)
    driver.announce(3, "+odown", "master sessions 10.9.0.1 6379")
    driver.announce(3, "-failover-abort-no-good-slave", "master sessions 10.9.0.1 6379")
    #expect(Array(driver.notes[told...]) == [])
  }

  /// Doctor logs in at the replicas that the status names.
  @Test func ignoresForeignReplicasBeforeFirstMaster() {
    var driver = Driver()
    driver.nodes[Driver.a] = .replica("run-a")
    driver.poll(1, names: Driver.a, peers: Self.peers(2), replicas: Self.replicas)
    driver.poll(2, names: Driver.a, peers: Self.peers(1), replicas: Self.replicas)
    let more = (2...9).map { ReplicaRecord(address: .init(host: "10.9.0.\($0)", port: 6379)) }
    driver.poll(3, names: Self.foreign, epoch: 9, peers: Self.peers(4, 5), replicas: more)
    #expect(driver.tracker.status.replicas == Self.replicas)
  }

  @Test func foreignSentinelDoesNotCountAsReachable() {
    var driver = Self.withForeignSentinel()
    driver.lose(1)
    driver.lose(2)
    let status = driver.tracker.status
    #expect(status.sentinelsReachable == 0 && status.sentinelsKnown == 2)
    #expect(status.risk == "no sentinel is reachable")
  }

  /// The only seed has lost its file: it watches nothing, or what its template names.
  @Test(arguments: [nil, NodeAddress(host: "127.0.0.1", port: 6379)])
  func oneSeedDoesNotOutweighSentinelsThatAnswer(placeholder: NodeAddress?) {
    var driver = Driver(seeds: [Driver.sentinels[0]])
    driver.poll(1, names: Driver.a, peers: Self.peers(2, 3), replicas: Self.replicas)
    driver.poll(2, names: Driver.a, peers: Self.peers(1, 3), replicas: Self.replicas)
    driver.poll(3, names: Driver.a, peers: Self.peers(1, 2), replicas: Self.replicas)
    driver.send(
      .sentinelPolled(
        SentinelPoll(
          address: Driver.sentinels[0], id: "new",
          record: placeholder.map { _ in MasterRecord(configEpoch: 0) }, master: placeholder,
          peers: [], replicas: [])))
    driver.announce(2, "+try-failover", FenceTests.aboutA)
    #expect(driver.watched == Driver.sentinels && driver.view.fence != nil)
  }

  /// Ours still list a dead sentinel, whose address a stranger has now.
  @Test func listedForeignSentinelIsNotRepeatedlyDroppedAndAdded() {
    var driver = Driver(seeds: Array(Driver.sentinels.prefix(2)))
    driver.poll(1, names: Driver.a, peers: Self.peers(2, 3), replicas: Self.replicas)
    driver.poll(2, names: Driver.a, peers: Self.peers(1, 3), replicas: Self.replicas)
    let told = driver.notes.count
    for _ in 1...5 {
      driver.poll(3, names: Self.foreign, id: "stranger", peers: [], replicas: [])
      driver.pass(20)
    }
    #expect(Array(driver.notes[told...]) == [.foreignSentinelFound(Driver.sentinels[2])])
    driver.pass(70_000, tick: 1000) { driver in
      driver.poll(1, names: Driver.a, peers: Self.peers(2))
      driver.poll(2, names: Driver.a, peers: Self.peers(1))
      driver.poll(3, names: Self.foreign, id: "stranger")
    }
    #expect(driver.watched == Array(Driver.sentinels.prefix(2)), "nobody lists it any more")
  }

  /// The stranger's first answer comes without lists.
  @Test func foreignSentinelDoesNotInheritListsOfItsAddress() {
    var driver = Driver()
    driver.nodes[Self.foreign] = .master("foreign")
    driver.poll(1, names: Driver.a, peers: Self.peers(2, 3), replicas: Self.replicas)
    driver.poll(2, names: Driver.a, peers: Self.peers(1, 3), replicas: Self.replicas)
    driver.poll(3, names: Driver.a, peers: Self.peers(1, 2), replicas: Self.replicas)
    driver.poll(3, names: Self.foreign, epoch: 9, id: "stranger")
    #expect(driver.polls.last?.withLists == true)
    driver.poll(3, names: Self.foreign, epoch: 9, id: "stranger", peers: [], replicas: [])
    driver.pass(200)
    #expect(!driver.views.contains { $0.address == Self.foreign })
  }
}
