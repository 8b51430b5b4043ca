// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

/// A master whose host refuses connections is replaced before Sentinel has waited for it.
@Suite struct FastFailoverTrackerTests {
  typealias Driver = TrackerDriver

  static let a = Driver.a
  static let b = Driver.b
  static let replicas = [ReplicaRecord(address: b)]

  /// Serving `a`, with `b` as its one replica that has everything.
  private static func serving(usesFastFailover: Bool = true) -> Driver {
    var driver = Driver { $0.policy.usesFastFailover = usesFastFailover }
    driver.downAfterMilliseconds = 5000
    driver.nodes[a] = .master(at: 1000)
    driver.nodes[b] = .replica(at: 1000)
    for number in 1...3 { driver.poll(number, names: a, replicas: replicas) }
    driver.pass(1000)
    return driver
  }

  /// What each sentinel says of a master that is gone.
  private static func lost(_ driver: inout Driver) {
    guard driver.now % 60 < 20 else { return }
    for number in 1...3 {
      driver.poll(number, names: a, flags: .disconnected, replicas: replicas)
    }
  }

  private static func restartWithAllData(_ driver: inout Driver) {
    driver.nodes[a] = .promoted("run-a2", at: 1001)
    driver.nodes[b] = .says(
      NodeIdentity(role: "slave", runID: "run-b", offset: 1000, replicationID: "history-1"))
  }

  /// Cases in which the sentinels say something else than in a plain crash.
  static let spoken = [
    "one of three sentinels has lost it", "no majority answers", "its replicas are never promoted",
    "a failover goes on", "a sentinel names another", "a sentinel was made anew",
  ]

  /// What differs from a plain crash, and whether a sentinel is told all the same.
  static let cases: [(what: String, isTold: Bool, each: @Sendable (inout Driver) -> Void)] = [
    ("a plain crash", true, { _ in }),
    ("it is silent", false, { $0.nodes[a] = .frozen }),
    ("it is cut off", false, { $0.nodes[a] = .down }),
    ("it loads its data", false, { $0.nodes[a] = .busy }),
    ("the replica lags", false, { $0.nodes[b] = .replica(at: 900) }),
    ("the replica is gone", false, { $0.nodes[b] = .down }),
    (
      "the replica has another history", false,
      { $0.nodes[b] = .says(NodeIdentity(role: "slave", runID: "b", offset: 9999)) }
    ),
    (
      "a restart on purpose", false,
      {
        $0.nodes[b] = .says(
          NodeIdentity(
            role: "slave", runID: "run-b", offset: 1000, replicationID: "history-1",
            maintenance: .marked))
      }
    ),
    (
      "one of three sentinels has lost it", false,
      {
        $0.poll(1, names: a, flags: .disconnected, replicas: replicas)
        for number in 2...3 { $0.poll(number, names: a, replicas: replicas) }
      }
    ),
    (
      "a failover goes on", false,
      {
        $0.poll(
          2, names: a, flags: [.disconnected, .failoverInProgress], state: "wait_start",
          replicas: replicas)
        for number in [1, 3] { $0.poll(number, names: a, flags: .disconnected, replicas: replicas) }
      }
    ),
    (
      "a sentinel names another", false,
      {
        $0.poll(2, names: b, epoch: 1, replicas: replicas)
        for number in [1, 3] { $0.poll(number, names: a, flags: .disconnected, replicas: replicas) }
      }
    ),
    (
      "a sentinel was made anew", false,
      {
        $0.poll(1, names: a, epoch: 0, id: "id-0", flags: .disconnected, replicas: replicas)
        for number in 2...3 { $0.poll(number, names: a, flags: .disconnected, replicas: replicas) }
      }
    ),
    ("a sentinel is in TILT", false, { $0.announce(3, "+tilt", "#tilt mode entered") }),
    (
      "no majority answers", false,
      {
        $0.lose(1)
        $0.lose(2)
        $0.poll(3, names: a, flags: .disconnected, replicas: replicas)
      }
    ),
    ("one sentinel does not answer", true, { $0.lose(3) }),
    (
      "its replicas are never promoted", false,
      { driver in
        for number in 1...3 {
          driver.poll(
            number, names: a, flags: .disconnected,
            replicas: [ReplicaRecord(address: b, priority: 0)])
        }
      }
    ),
  ]

  @Test(arguments: cases.indices) func requiresProvablyDeadMaster(index: Int) {
    let row = Self.cases[index]
    var driver = Self.serving()
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    driver.pass(2500) {
      if !Self.spoken.contains(row.what) { Self.lost(&$0) }
      row.each(&$0)
    }
    #expect(driver.commanded.count == (row.isTold ? 1 : 0), "\(row.what)")
  }

  @Test func requestsFailoverAfterAbout200MillisecondsOfRefusals() {
    var driver = Self.serving()
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    let began = driver.now
    while driver.commanded.isEmpty, driver.now - began < 2000 {
      driver.pass(5, tick: 5) { Self.lost(&$0) }
    }
    #expect((100...300).contains(driver.now - began))
    #expect(driver.commanded.first?.master == Self.a)
    #expect(driver.commanded.first?.sentinel == Driver.sentinels[0], "the lowest MYID")
    #expect(driver.timelines.last?.kind == .crash)
    #expect(driver.timelines.last?.fastFailoverMilliseconds != nil)
  }

  /// Redis hung, and is killed just before Sentinel takes it for down: two might lead at once.
  @Test func longUnresponsiveMasterIsLeftToSentinel() {
    var driver = Self.serving()
    driver.nodes[Self.a] = .frozen
    driver.pass(3500)
    driver.nodes[Self.a] = .dead
    driver.silentMilliseconds = 3700
    driver.report(.closed)
    driver.pass(1000, tick: 5, each: Self.lost)
    #expect(driver.commanded.isEmpty)
  }

  /// systemd restarts a service after 100 ms: the last refusal is older than the decision.
  @Test func aMasterThatIsSoonBackWithAllDataIsNotReplaced() {
    for back in stride(from: Int64(60), through: 145, by: 5) {
      var driver = Self.serving()
      driver.nodes[Self.a] = .dead
      driver.report(.closed)
      driver.pass(back, tick: 5, each: Self.lost)
      Self.restartWithAllData(&driver)
      driver.pass(2000, tick: 5) { $0.pollAll(names: Self.a) }
      #expect(driver.commanded.isEmpty, "back after \(back) ms")
    }
  }

  @Test func aMasterThatRestartsWithAllDataIsUsedAgain() {
    var driver = Self.serving()
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    driver.pass(60, tick: 5, each: Self.lost)
    Self.restartWithAllData(&driver)
    driver.pass(2000) { $0.pollAll(names: Self.a) }
    #expect(driver.commanded.isEmpty)
    #expect(driver.view.runID == "run-a2")
  }

  /// The sentinels name it, and none says yet that it was told to replace it.
  @Test func restartedMasterIsUnusedWhileFailoverRequestIsPending() {
    var driver = Self.serving()
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    while driver.commanded.isEmpty { driver.pass(5, tick: 5, each: Self.lost) }
    let told = driver.now
    Self.restartWithAllData(&driver)
    driver.pass(400, tick: 5) { $0.pollAll(names: Self.a) }
    #expect(!driver.isServing, "\(driver.now - told) ms after a failover was asked for")
    driver.pass(600, tick: 5) { $0.pollAll(names: Self.a) }
    #expect(driver.view.runID == "run-a2", "no failover began")
  }

  @Test(arguments: [1000, 2500]) func shortDownAfterLeavesFailoverToSentinel(
    downAfterMilliseconds: Int64
  ) {
    var driver = Self.serving()
    driver.downAfterMilliseconds = downAfterMilliseconds
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    driver.pass(3000, each: Self.lost)
    #expect(driver.commanded.isEmpty, "two sentinels might lead at once")
  }

  @Test func requestsNoFailoverWhenDisabled() {
    var driver = Self.serving(usesFastFailover: false)
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    driver.pass(5000, each: Self.lost)
    #expect(driver.commanded.isEmpty)
  }

  @Test func fallsBackToNextSentinelAfterDelay() {
    var driver = Self.serving()
    driver.lose(1)
    driver.nodes[Self.a] = .dead
    driver.report(.closed)
    let began = driver.now
    func others(_ driver: inout Driver) {
      for number in 2...3 {
        driver.poll(number, names: Self.a, flags: .disconnected, replicas: Self.replicas)
      }
    }
    while driver.commanded.isEmpty, driver.now - began < 3000 { driver.pass(20, each: others) }
    // Nobody lists the peers here: only who was met counts, and that is all three.
    #expect(driver.now - began > 600, "\(driver.notes.suffix(3))")
    #expect(driver.commanded.first?.sentinel == Driver.sentinels[1], "\(driver.notes.suffix(4))")
  }

  @Test func everyCrashGetsAFastFailover() {
    var driver = Self.serving()
    for life in 2...5 {
      driver.nodes[Self.a] = .dead
      driver.report(.closed)
      driver.pass(2000, each: Self.lost)
      driver.nodes[Self.a] = .says(
        NodeIdentity(
          role: "master", runID: "run-a\(life)", offset: 1000, replicationID: "history-1"))
      driver.pass(2000) { $0.pollAll(names: Self.a) }
      #expect(driver.view.runID == "run-a\(life)")
    }
    #expect(driver.commanded.count == 4)
  }
}
