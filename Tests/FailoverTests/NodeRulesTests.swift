// SPDX-License-Identifier: Apache-2.0

import Failover
import Testing

@Suite struct NodeRulesTests {
  typealias Driver = TrackerDriver

  static let suspicions: [LinkEvent] = [
    .closed, .connectFailed, .timedOut, .readOnly, .notMaster(role: "slave"),
    .loading, .busy, .runIDChanged("x"), .authenticationFailed("NOAUTH"),
  ]

  /// Two shards report it, and a question that was under way may have timed out before.
  @Test(arguments: [true, false]) func stallIsLoggedOnce(isInUse: Bool) {
    var driver = Driver.settled()
    if !isInUse {
      driver.nodes[Driver.a] = .frozen
      driver.report(.closed)
      #expect(driver.view.isWaiting)
    }
    for _ in 1...2 { driver.report(.stalled(isRepeated: false)) }
    #expect(driver.notes.count { $0 == .stalled } == 1)
  }

  /// The old master said so before the standstill, and has not answered since.
  @Test func rollbackRequiresProbeFromAfterStall() {
    var driver = Driver.planned(selecting: true)
    driver.promoteB()
    driver.send(.sentinelFailed(Driver.sentinels[0], .refused))
    driver.pass(100)
    #expect(driver.view.address == Driver.b && driver.view.fence != nil)
    driver.silent = [Driver.a]
    driver.report(.stalled(isRepeated: false))
    for _ in 1...2 { for number in 2...3 { driver.idle(number) } }
    #expect(driver.view.address == Driver.b)
    driver.silent = []
    driver.send(driver.answer(Driver.a))
    #expect(driver.view.address == Driver.a)
  }

  /// Two shards ask in the same millisecond, and each waits for a view that answers it.
  @Test func eachRefreshRequestPublishesView() {
    var driver = Driver.settled()
    for _ in 1...3 {
      let before = driver.views.count
      driver.report(.wasQuiet)
      #expect(driver.views.count == before + 1)
      #expect(driver.view.heardMilliseconds >= driver.now && driver.isServing)
    }
  }

  private static func heardByTwoSinceItStoodStill() -> Driver {
    var driver = Driver.settled()
    driver.report(.stalled(isRepeated: false))
    // What was asked before the standstill, then what is asked after it.
    for _ in 1...2 {
      for number in 2...3 { driver.poll(number, names: Driver.a) }
    }
    return driver
  }

  /// Announcements were missed, and only the sentinel that leads a failover knows of it.
  @Test func waitsForEverySentinelAfterStall() {
    var driver = Self.heardByTwoSinceItStoodStill()
    #expect(driver.view.isWaiting)
    driver.report(.stalled(isRepeated: true))
    driver.poll(1, names: Driver.a)
    driver.leading()
    #expect(driver.view.isWaiting, "it is being replaced")
    driver.idle()
    #expect(driver.isServing)
  }

  @Test func doesNotWaitForLostSentinelAfterStall() {
    var driver = Self.heardByTwoSinceItStoodStill()
    driver.lose(1)
    #expect(driver.isServing)
  }

  @Test(arguments: suspicions) func linkFailureProbesMasterAndKeepsItIfHealthy(event: LinkEvent) {
    var driver = Driver.settled()
    driver.pass(4000)
    #expect(driver.pace == .stable)
    let before = (driver.probes.count, driver.views.count, driver.polls.count)
    driver.report(event)
    #expect(driver.probes.count > before.0)
    #expect(driver.polls.count == before.2 + 3, "what happened just before may be unheard")
    #expect(driver.views.count == before.1, "nothing changed for the shards")
    #expect(driver.pace == .urgent)
  }

  @Test(arguments: suspicions) func linkFailureToDeadMasterMakesRequestsWait(event: LinkEvent) {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .down
    driver.report(event)
    #expect(driver.view.isWaiting)
    #expect(driver.view.generation == 1)
  }

  @Test func ignoresReadyReportsAndOtherGenerations() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .down
    let probes = driver.probes.count
    driver.send(.linkReported(LinkReport(generation: 1, event: .ready)))
    driver.send(.linkReported(LinkReport(generation: 0, event: .closed)))
    driver.send(.linkReported(LinkReport(generation: 99, event: .closed)))
    #expect(driver.probes.count == probes)
    #expect(driver.isServing)
  }

  @Test func reportsDoNotTurnIntoAStormOfProbes() {
    var driver = Driver.settled()
    driver.now += 100
    let before = driver.probes.count
    for _ in 0..<50 { driver.send(.linkReported(LinkReport(generation: 1, event: .closed))) }
    #expect(driver.probes.count - before <= 4)
  }

  /// Before there is a master, and of a sentinel: each way to fail is one line until it answers.
  @Test func alternatingFailuresAreLoggedOnce() {
    var driver = Driver()
    driver.nodes[Driver.a] = .down
    driver.pollAll(names: Driver.a)
    let reasons = ["TLS: the handshake failed", "reset"]
    for turn in 0..<20 {
      driver.now += 200
      driver.send(.nodeFailed(Driver.a, .unreachable(reasons[turn % 2])))
      driver.send(
        .sentinelFailed(
          Driver.sentinels[2], turn % 2 == 0 ? .authentication("NOAUTH") : .timedOut))
    }
    let unreachable = driver.notes.compactMap { note in
      if case .masterUnreachableFromHere(_, let reason) = note { reason } else { nil }
    }
    #expect(unreachable == ["refused"] + reasons)
    let refused = driver.notes.filter { if case .authenticationFailed = $0 { true } else { false } }
    #expect(refused.count == 1)
  }

  @Test func certificateErrorsAreLoggedOnceAsTLSFailures() {
    var driver = Driver.settled()
    for _ in 0..<3 {
      driver.send(.nodeFailed(Driver.a, .tls("certificate expired")))
      driver.send(.sentinelFailed(Driver.sentinels[2], .tls("certificate expired")))
    }
    let told = driver.notes.compactMap { note in
      if case .tlsFailed(let node, let isSentinel, _) = note {
        "\(node) \(isSentinel)"
      } else {
        nil
      }
    }
    #expect(told.sorted() == ["\(Driver.a) false", "\(Driver.sentinels[2]) true"].sorted())
  }

  @Test func frozenMasterThawedBeforeAFailoverIsTheSameGeneration() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .frozen
    driver.report(.timedOut)
    #expect(driver.view.isWaiting)
    driver.nodes[Driver.a] = .master("run-a")
    driver.pass(150)
    #expect(driver.view.isWaiting, "a sentinel must be heard since")
    driver.poll(1, names: Driver.a)
    #expect(driver.isServing)
    #expect(driver.view.generation == 1)
    #expect(driver.notes.contains(.masterReachable(Driver.a, generation: 1)))
  }

  @Test func thawedMasterAboutToBeReplacedIsNotUsed() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .frozen
    driver.report(.timedOut)
    driver.nodes[Driver.a] = .master("run-a")
    let flags: InstanceFlags = [.failoverInProgress]
    driver.pass(500) { $0.poll(1, names: Self.a, flags: flags, state: "wait_promotion") }
    #expect(driver.view.isWaiting)
    driver.poll(1, names: Driver.a)
    #expect(driver.isServing, "the failover was given up")
  }

  static let a = Driver.a

  @Test func thawedMasterWithoutAnySentinelIsUsed() {
    var driver = Driver.settled()
    for number in 1...3 { driver.lose(number) }
    #expect(driver.isServing, "a reachable master is used however few sentinels answer")
    driver.nodes[Driver.a] = .frozen
    driver.report(.timedOut)
    #expect(!driver.isServing)
    driver.nodes[Driver.a] = .master("run-a")
    driver.pass(150)
    #expect(!driver.isServing, "a sentinel may know of another master")
    for number in 1...3 { driver.lose(number) }
    driver.pass(50)
    #expect(driver.isServing)
  }

  /// This host was cut off from all, and the old master is the first to be heard again.
  @Test(arguments: [false, true]) func waitsForSentinelsIfMasterReconnectsFirst(isReplaced: Bool) {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .down
    driver.report(.timedOut)
    for number in 1...3 { driver.lose(number) }
    driver.pass(3000)
    driver.nodes[Driver.a] = .master("run-a")
    driver.pass(400)
    #expect(!driver.isServing)
    if isReplaced {
      driver.nodes[Driver.b] = .master("run-b")
      for number in 1...3 { driver.poll(number, names: Driver.b, epoch: 2) }
    }
    driver.pass(700)
    #expect(driver.isServing)
    #expect(driver.view.address == (isReplaced ? Driver.b : Driver.a))
  }

  /// Sentinels that have no connection yet may see it down before they have one.
  @Test func restartJustBeforeDownAfterWaitsForSentinelsToReconnect() {
    var driver = Driver.settled()
    driver.downAfterMilliseconds = 5000
    driver.nodes[Driver.a] = .master("run-a2")
    driver.report(.closed)
    driver.silentMilliseconds = 4400
    for number in 1...3 { driver.poll(number, names: Driver.a, flags: .disconnected) }
    driver.pass(100)
    #expect(!driver.isServing)
    driver.silentMilliseconds = 0
    for number in 1...3 { driver.poll(number, names: Driver.a) }
    driver.pass(100)
    #expect(driver.isServing && driver.view.runID == "run-a2")
  }

  @Test func restartAtTheSameAddressIsANewGenerationOnceAMajorityConfirms() {
    var driver = Driver.settled { $0.policy.usesFastFailover = false }
    driver.nodes[Driver.a] = .master("run-a2")
    driver.report(.closed)
    #expect(driver.view.isWaiting)
    driver.poll(1, names: Driver.a)
    driver.poll(2, names: Driver.a, flags: .subjectivelyDown)
    driver.poll(3, names: Driver.a, flags: [.subjectivelyDown, .objectivelyDown])
    driver.pass(200)
    #expect(driver.view.isWaiting, "who takes it for down is about to replace it")
    driver.poll(2, names: Driver.a)
    #expect(driver.isServing)
    #expect(driver.view.generation == 2)
    #expect(driver.view.runID == "run-a2")
  }

  @Test func restartedMasterNeedsSentinelConfirmation() {
    var driver = Driver.settled()
    for number in 1...3 { driver.lose(number) }
    driver.nodes[Driver.a] = .master("run-a2")
    driver.report(.closed)
    driver.pass(1000)
    #expect(!driver.isServing, "ROLE alone proves nothing")
  }

  @Test func restartDuringAFailoverIsNotUsed() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .master("run-a2")
    driver.report(.closed)
    driver.poll(1, names: Driver.a, flags: .failoverInProgress, state: "select_slave")
    #expect(!driver.isServing)
    driver.nodes[Driver.b] = .master("run-b")
    driver.poll(1, names: Driver.b, epoch: 2)
    #expect(driver.view.address == Driver.b)
  }

  @Test func restartedOldMasterIsNeverFollowed() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .down
    driver.nodes[Driver.b] = .master("run-b")
    driver.pollAll(names: Driver.b, epoch: 2)
    driver.nodes[Driver.a] = .master("run-a2")
    driver.pass(10_000) { $0.pollAll(names: Self.b, epoch: 2) }
    #expect(driver.view.address == Driver.b)
    #expect(driver.view.generation == 2)
  }

  static let b = Driver.b

  @Test func demotedMasterIsLeftWithoutFollowingItsMaster() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .replica("run-a")
    driver.nodes[Driver.b] = .master("run-b")
    driver.report(.readOnly)
    driver.pass(1000)
    #expect(driver.view.isWaiting)
    #expect(!driver.probes.contains(Driver.b), "no sentinel has named it")
  }

  @Test func busyMasterStaysInUse() {
    var driver = Driver.settled()
    driver.nodes[Driver.a] = .busy
    driver.report(.busy)
    driver.pass(1000)
    #expect(driver.isServing)
  }

  @Test func authenticationFailureIsLoggedOnceAndStopsServing() {
    var driver = Driver.settled()
    let refusal = TrackerEvent.nodeFailed(Driver.a, .authentication("WRONGPASS"))
    driver.send(refusal)
    driver.send(refusal)
    let note = TrackerNote.authenticationFailed(Driver.a, isSentinel: false, message: "WRONGPASS")
    #expect(driver.notes.filter { $0 == note }.count == 1)
    #expect(driver.views.contains { $0.isWaiting })
  }

  @Test func unknownNodesAreIgnored() {
    var driver = Driver.settled()
    let views = driver.views
    let stranger = NodeAddress(host: "stranger", port: 1)
    driver.send(.nodeProbed(stranger, NodeIdentity(role: "master", runID: "x")))
    driver.send(.nodeFailed(stranger, .timedOut))
    #expect(driver.views == views)
  }
}
