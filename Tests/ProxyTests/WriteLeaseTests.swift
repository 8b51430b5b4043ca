// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Failover
@testable import Proxy
@testable import Simulators

/// When the write lease holds replies, and what renews it. It lasts 400 ms here.
@Suite struct WriteLeaseTests {
  /// A master whose replicas are identified by their ports.
  private final class Shard {
    let redis = SimulatedRedis(ModelNode(port: 6379, master: nil), minReplicas: 0)
    let rig: Rig
    let client: FakeClient
    var acknowledging: Set<Int>
    var lagMilliseconds: Int64 = 0
    /// Whether a majority of the sentinels confirms the master on request.
    var hasMajority = false
    private(set) var requestCount = 0
    private var requestedAt: Int64?
    private var offsets: [(at: Int64, offset: Int)] = []

    /// - Parameter priorities: The priority of each replica, by its port.
    init(
      priorities: [Int: Int] = [1: 100, 2: 100],
      _ change: (inout ProxyConfiguration) -> Void = { _ in }
    ) {
      acknowledging = Set(priorities.keys)
      rig = Rig.serving(redis.server) {
        ($0.hostLoss, $0.waitMilliseconds) = (HostLossTiming(limitMilliseconds: 600), 3000)
        // The round that confirms a replicated write renews the lease anyway.
        $0.durability = .async
        change(&$0)
      }
      client = rig.connect()
      rig.onReport = { [unowned self] report in
        guard report.event == .confirmationWanted else { return }
        (requestCount, requestedAt) = (requestCount + 1, rig.now)
      }
      let members = priorities.map { port, priority in
        ReplicaRoster.Member(
          addresses: [NodeAddress(host: "127.0.0.1", port: port)], priority: priority,
          isDown: false, isEmpty: false, isFormerMaster: false, isUnreachable: false,
          isLinked: true, offset: 0)
      }
      publish {
        $0.roster = ReplicaRoster(
          lists: [.init(members: members, unidentifiedCount: 0)], isFormerMasterJoining: false,
          evidence: .current)
        $0.replicaCount = members.count { $0.priority > 0 }
        $0.availableReplicaCount = $0.replicaCount
      }
      #expect(send("RPUSH queue job", for: 1000) == [":1"])
    }

    var roundCount: Int { redis.server.log.count { $0.hasPrefix("WAIT") } }

    func heal() { (acknowledging, hasMajority) = ([1, 2], true) }

    func publish(_ change: (inout MasterView) -> Void) {
      var view = rig.worker.view
      change(&view)
      rig.worker.masterChanged(view, nowMilliseconds: rig.now)
    }

    /// Lets time pass, and returns each reply, shortening errors to their codes.
    func run(for milliseconds: Int64) -> [String] {
      for _ in 0..<milliseconds / 10 {
        rig.pump()
        offsets.append((rig.now, redis.offset))
        let offset = offsets.last { $0.at <= rig.now - lagMilliseconds }?.offset ?? 0
        for port in acknowledging { redis.replicas[port] = (offset, rig.now) }
        redis.advance(to: rig.now)
        if hasMajority, let time = requestedAt.take() {
          publish { $0.confirmedMilliseconds = time }
        }
        rig.advance(10)
      }
      return client.replies().map { $0.hasPrefix("-") ? String($0.prefix { $0 != " " }) : $0 }
    }

    func send(_ command: String, for milliseconds: Int64) -> [String] {
      rig.push(client, command)
      return run(for: milliseconds)
    }

    /// Writes every 20 ms. Returns how many writes were acknowledged without any delay.
    func write(count: Int) -> Int {
      (0..<count).count { _ in
        defer { _ = run(for: 20) }
        return rig.send(client, "SET a 1") == ["+OK"]
      }
    }
  }

  // MARK: Session reads

  private static let sessionRead = "SESSION.GET \(SessionCommandTests.id)"

  @Test(arguments: [0, 5000] as [Int64], [false, true])
  func sessionsAreNotReadFromAMasterThatIsCutOff(lease: Int64, detectsHostLoss: Bool) {
    let shard = Shard {
      $0.sessionLeaseMilliseconds = lease
      if !detectsHostLoss { $0.hostLoss = nil }
    }
    let served = shard.send(Self.sessionRead, for: 50)
    #expect(served.count == 1 && served != ["-NOMASTER"])
    shard.acknowledging = []
    _ = shard.run(for: 3000)
    #expect(shard.send(Self.sessionRead, for: 2000) == served)
    #expect(shard.send(Self.sessionRead, for: 3100) == (lease > 0 ? ["-NOMASTER"] : served))
    #expect(shard.send("EXISTS queue", for: 10) == [":1"])
    shard.hasMajority = true
    #expect(shard.send(Self.sessionRead, for: 300) == served)
  }

  @Test(arguments: [false, true]) func continuousSessionReadsNeverWaitForLeaseRenewal(
    hasReplicas: Bool
  ) {
    // A read that falls back to its script would renew the write lease too.
    let shard = Shard { ($0.sessionLeaseMilliseconds, $0.hostLoss) = (2000, nil) }
    #expect(shard.send(Self.sessionRead, for: 50).count == 1)
    (shard.acknowledging, shard.hasMajority) = (hasReplicas ? [1, 2] : [], !hasReplicas)
    let before = shard.roundCount
    for _ in 0..<50 {
      #expect(shard.rig.send(shard.client, Self.sessionRead).count == 1)
      _ = shard.run(for: 100)
    }
    #expect(!hasReplicas || shard.roundCount - before <= 6 && shard.requestCount == 0)
  }

  @Test func aProvisionalMasterServesSessionsForOneLease() {
    let shard = Shard { $0.sessionLeaseMilliseconds = 2000 }
    shard.publish { ($0.generation, $0.state) = (2, .serving(isProvisional: true)) }
    #expect(shard.send(Self.sessionRead, for: 2000).count == 1)
    #expect(shard.send(Self.sessionRead, for: 1000).isEmpty)
    shard.publish { $0.state = .serving(isProvisional: false) }
    #expect(shard.run(for: 10).count == 1)
  }

  // MARK: Renewal by replicas

  @Test func flowingWritesNeverWaitAndShareFewRounds() {
    let shard = Shard()
    #expect(shard.send("SET a 1", for: 10) == ["+OK"])
    let before = shard.roundCount
    #expect(shard.write(count: 100) == 100)
    #expect((9...10).contains(shard.roundCount - before) && shard.requestCount == 0)
    #expect(shard.rig.worker.statistics.longestWaitMilliseconds == 0)
  }

  @Test func readsNeitherNeedNorRenewLease() {
    let shard = Shard()
    let before = shard.roundCount
    #expect(shard.rig.send(shard.client, "EXISTS queue") == [":1"])
    #expect(shard.run(for: 1000).isEmpty && shard.roundCount == before)
  }

  @Test func theFirstWriteAfterAnIdlePeriodWaitsForOneRound() {
    let shard = Shard()
    let before = shard.roundCount
    shard.redis.server.isHoldingReplies = true
    shard.rig.send(shard.client, "SET a 1")
    #expect(shard.roundCount == before + 1, "the round does not wait for the write's reply")
    shard.redis.server.isHoldingReplies = false
    shard.rig.pump()
    #expect(shard.client.replies().isEmpty)
    #expect(shard.run(for: 10) == ["+OK"] && shard.roundCount == before + 1)
    #expect(shard.rig.shared(shard.redis.server)?.blockedOn == nil)
  }

  @Test(arguments: [true, false]) func aHostThatIsCutOffStopsAcknowledging(usesFastPaths: Bool) {
    let shard = Shard { $0.usesFastPaths = usesFastPaths }
    #expect(shard.send("SET a 1", for: 10) == ["+OK"])
    shard.acknowledging = []
    #expect(shard.write(count: 50) == 20)
    #expect(shard.rig.send(shard.rig.connect(), "GET a") == ["1"])
    shard.heal()
    #expect(shard.run(for: 100) == Array(repeating: "+OK", count: 30))
    shard.rig.expectNothingHeld()
  }

  @Test(arguments: [
    ["EVAL x 1 a"], ["FCALL f 1 a"], ["MULTI", "SET a 1", "EXEC"], ["WATCH a", "SET a 1"],
    ["LPOP queue"], ["BLPOP queue 0"],
  ])
  func everyKindOfWriteIsHeld(commands: [String]) {
    let shard = Shard()
    shard.acknowledging = []
    for command in commands { shard.rig.push(shard.client, command) }
    #expect(shard.run(for: 1000).count == commands.count - 1)
    shard.heal()
    let replies = shard.run(for: 100)
    #expect(replies.count == 1 && replies.first?.hasPrefix("-") == false)
  }

  @Test(arguments: [true, false]) func aWriteJustBeforeMultiIsHeld(usesWriteLease: Bool) {
    let shard = Shard {
      guard !usesWriteLease else { return }
      ($0.hostLoss, $0.durability) = (nil, .replicated(.all, timeoutMilliseconds: 5000))
    }
    #expect(shard.send("WATCH b", for: 10) == ["+OK"])
    shard.acknowledging = []
    for command in ["INCR a", "MULTI"] { shard.rig.push(shard.client, command) }
    #expect(shard.run(for: 1000) == [])
    shard.heal()
    #expect(shard.run(for: 200) == [":1", "+OK"])
  }

  @Test func aPopInATransactionIsUncertainWhenItsWaitExpires() {
    let shard = Shard()
    shard.acknowledging = []
    for command in ["MULTI", "LPOP queue", "EXEC"] { shard.rig.push(shard.client, command) }
    let replies = shard.run(for: 4000)
    #expect(replies.count == 3 && replies.last?.hasPrefix("-UNCERTAIN") == true)
  }

  @Test func allReplicasTogetherRenewLeaseWithoutVoters() {
    let shard = Shard()
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 600) == [])
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 200) == ["+OK"])
  }

  @Test func aPopThatBlockedBeforeThePartitionIsHeld() {
    let shard = Shard()
    #expect(shard.send("BLPOP later 60", for: 100).isEmpty)
    shard.acknowledging = []
    #expect(shard.run(for: 500).isEmpty)
    shard.redis.server.store.values[0]?["later"] = "job,"
    #expect(shard.run(for: 500).isEmpty)
    shard.heal()
    #expect(shard.run(for: 100) == ["[later job]"])
  }

  @Test func aReplicaThatCannotBePromotedRenewsNothing() {
    let shard = Shard(priorities: [1: 0, 2: 100])
    shard.acknowledging = [1]
    let before = shard.roundCount
    #expect(shard.send("SET a 1", for: 1000).isEmpty)
    #expect(shard.roundCount - before < 25, "its prompt answers cause no busy loop")
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 100) == ["+OK"])
  }

  @Test(arguments: [80, 700] as [Int64]) func aSlowReplicaOnlyDelaysReplies(lag: Int64) {
    let shard = Shard(priorities: [1: 100])
    shard.lagMilliseconds = lag
    #expect(shard.send("SET a 1", for: lag).isEmpty)
    #expect(shard.run(for: 200) == ["+OK"])
  }

  @Test func afterAnInterruptionTheVotersGetTimeToReportAnotherReplicasPromotion() {
    let shard = Shard { $0.waitMilliseconds = 5000 }
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 700).isEmpty)
    shard.acknowledging = [1]
    let (rounds, requests) = (shard.roundCount, shard.requestCount)
    #expect(shard.run(for: 900).isEmpty)
    #expect(shard.requestCount > requests)
    #expect(shard.roundCount - rounds <= 20, "each round for the other replica takes 50 ms")
    #expect(shard.run(for: 2000).isEmpty)
    #expect(shard.run(for: 300) == ["+OK"], "the replica suffices if they stay silent")
    #expect(shard.write(count: 50) == 50)
  }

  @Test func aConfirmationCountsFromItsRequest() {
    let shard = Shard(priorities: [1: 100])
    shard.redis.server.isHoldingReplies = true
    #expect(shard.send("SET a 1", for: 20).isEmpty)
    shard.acknowledging = []
    // The daemon reads the write's reply and the confirmation only after a stall.
    shard.rig.now += 2000
    shard.redis.server.isHoldingReplies = false
    #expect(shard.run(for: 500).isEmpty)
  }

  @Test(arguments: [[:], [1: 0]] as [[Int: Int]])
  func masterThatCannotBeReplacedNeedsNoLease(replicas: [Int: Int]) {
    let shard = Shard(priorities: replicas)
    #expect(shard.write(count: 30) == 30 && shard.roundCount == 0 && shard.requestCount == 0)
    shard.publish { $0.roster?.evidence = .minority }
    #expect(shard.write(count: 1) == 0)
  }

  @Test func disabledLeaseSendsNoRequests() {
    let shard = Shard { $0.hostLoss = nil }
    shard.acknowledging = []
    #expect(shard.write(count: 50) == 50 && shard.roundCount == 0 && shard.requestCount == 0)
  }

  // MARK: Renewal by voters

  @Test(arguments: [false, true]) func theVotersStandInForTheReplicas(isBarrierDenied: Bool) {
    let shard = Shard()
    #expect(shard.send("SET a 1", for: 10) == ["+OK"])
    (shard.acknowledging, shard.hasMajority) = ([], true)
    shard.redis.server.fault = { line, _ in
      isBarrierDenied && line.hasPrefix("WAIT") ? .error("NOPERM no permission for 'wait'") : nil
    }
    #expect(shard.write(count: 150) == 150)
    #expect((8...10).contains(shard.requestCount))
    #expect(shard.run(for: 1000).isEmpty)
    #expect(shard.send("SET a 1", for: 10) == ["+OK"], "the next write asks them immediately")
  }

  @Test func aSilentMasterCausesNoPolls() {
    let shard = Shard()
    shard.redis.server.isFrozen = true
    #expect(shard.write(count: 50) == 0 && shard.requestCount == 0)
  }

  // MARK: The end of a hold

  @Test func theRetryRulesApplyOnTheSuccessor() {
    let shard = Shard()
    shard.acknowledging = []
    shard.rig.push(shard.client, "APPEND log x", "SET a 1")
    #expect(shard.run(for: 1000).isEmpty)
    let next = FakeMaster(port: 6380, runID: "run-b")
    next.replicaCount = 0
    shard.rig.serve(next)
    #expect(shard.run(for: 20) == ["-UNCERTAIN", "+OK"], "a promotion grants a write lease")
    #expect(next.store.executed.contains("SET a 1"))
    _ = shard.run(for: 400)
    #expect(shard.send("SET b 1", for: 200).isEmpty, "and then it must be renewed")
  }

  @Test func anEarlyCutoverDoesNotPauseAgainBeforeItsConfirmation() {
    let shard = Shard()
    let next = FakeMaster(port: 6380, runID: "run-b")
    next.replicaCount = 0
    shard.rig.masters[next.port] = next
    shard.publish {
      ($0.generation, $0.runID) = ($0.generation + 1, next.runID)
      $0.address = NodeAddress(host: "127.0.0.1", port: next.port)
      $0.state = .serving(isProvisional: true)
    }
    #expect(shard.write(count: 50) == 50)
    shard.publish { $0.state = .serving(isProvisional: false) }
    #expect(shard.write(count: 50) == 20)
  }

  @Test func anExpiredHoldIsUncertainEvenForAPop() {
    let shard = Shard()
    shard.acknowledging = []
    shard.rig.push(shard.client, "SET a 1", "LPOP queue")
    #expect(shard.run(for: 2900).isEmpty)
    #expect(shard.run(for: 200) == ["-UNCERTAIN", "-UNCERTAIN"])
    shard.rig.expectNothingHeld()
  }

  @Test func writeThatPromotedReplicaHasNeedsNoLease() {
    let shard = Shard()
    shard.acknowledging = []
    #expect(shard.send("APPEND log x", for: 20).isEmpty)
    shard.rig.fence(coveredMilliseconds: shard.rig.now)
    #expect(shard.client.replies() == [":1"])
  }

  // MARK: Replicated durability

  @Test(arguments: ["ALL", "1", "IN-SYNC"]) func aReplicatedWriteNeedsOneRound(replicas: String) {
    let shard = Shard()
    #expect(shard.send("HOLDFAST.DURABILITY REPLICATED REPLICAS \(replicas)", for: 10).count == 1)
    let before = shard.roundCount
    #expect(shard.send("SET a 1", for: 10) == ["+OK"])
    #expect(shard.rig.send(shard.rig.connect(), "SET b 1") == ["+OK"])
    #expect(shard.roundCount == before + 1)
  }

  @Test(arguments: [true, false])
  func unreplicatedScriptResultNeedsLease(hasMajority: Bool) {
    let shard = Shard { $0.durability = .replicated(.count(1), timeoutMilliseconds: 100) }
    (shard.acknowledging, shard.hasMajority) = ([], hasMajority)
    shard.redis.server.fault = { line, _ in
      line.hasPrefix("EVAL") ? .result(Array("$3\r\njob\r\n".utf8)) : nil
    }
    #expect(shard.send("EVAL x 1 queue", for: 3100) == [hasMajority ? "job" : "-UNREPLICATED"])
  }
}
