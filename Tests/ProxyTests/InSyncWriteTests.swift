// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import TestSupport
import Testing

@testable import Failover
@testable import Proxy
@testable import Simulators

/// When writes wait, fail or continue with `durability.replicas: in-sync`.
@Suite struct InSyncWriteTests {
  @Test func aWriteOutlastsItsTimeoutWhileAReplicaLeavesTheSet() {
    let shard = InSyncShard(replicas: [1, 2])
    var requests = 0
    shard.rig.onReport = { if $0.event == .replicasWanted { requests += 1 } }
    shard.acknowledging = [1]
    #expect(shard.send("SET a 1", for: 2000).isEmpty)
    #expect((3...6).contains(requests), "requests for a fresh view back off")
    shard.report(down: [2])
    #expect(shard.run(for: 200) == ["+OK"])
  }

  @Test func aWriteThatAllConnectedReplicasHaveWaitsOnlyForTheView() {
    let shard = InSyncShard(replicas: [1, 2])
    (shard.acknowledging, shard.redis.replicas[2]) = ([1], nil)
    #expect(shard.send("SET a 1", for: 300).isEmpty)
    let start = shard.redis.server.log.count
    #expect(shard.run(for: 400).isEmpty)
    let waits = shard.redis.server.log[start...].filter { $0.hasPrefix("WAIT") }
    #expect(Set(waits) == ["WAIT 1 50"] && waits.count <= 8)
    shard.report(down: [2])
    #expect(shard.run(for: 60) == ["+OK"])
  }

  @Test func aWriteThatALaggingReplicaDelaysCountsAsWaiting() {
    let shard = InSyncShard(replicas: [1, 2])
    shard.acknowledging = [1]
    #expect(shard.send("SET a 1", for: 200).isEmpty)
    #expect(shard.rig.worker.statistics.waiting == 0)
    #expect(shard.run(for: 1800).isEmpty)
    #expect(shard.rig.worker.statistics.waiting == 1)
    shard.report(down: [2])
    #expect(shard.run(for: 200) == ["+OK"])
    #expect(shard.rig.worker.statistics.waiting == 0)
  }

  @Test func onlyALateConfirmationCountsAsAWait() {
    let shard = InSyncShard(replicas: [1, 2])
    #expect(shard.send("SET a 1", for: 200) == ["+OK"])
    #expect(shard.rig.worker.statistics.longestWaitMilliseconds <= 100)
    shard.acknowledging = [1]
    #expect(shard.send("SET b 1", for: 700).isEmpty)
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 200) == ["+OK"])
    #expect(shard.rig.worker.statistics.longestWaitMilliseconds >= 680)
  }

  @Test func longestWaitAddsUpTheWaitsForMasterAndReplicas() {
    let shard = InSyncShard(replicas: [1, 2])
    #expect(shard.send("SET a 1", for: 200) == ["+OK"])
    (shard.acknowledging, shard.redis.server.isHoldingReplies) = ([1], true)
    #expect(shard.send("SET b 1", for: 400).isEmpty)
    shard.redis.server.isHoldingReplies = false
    shard.rig.cut(shard.redis.server)
    #expect(shard.run(for: 700).isEmpty)
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 200) == ["+OK"])
    #expect((1080...1300).contains(shard.rig.worker.statistics.longestWaitMilliseconds))
  }

  @Test(arguments: TestRun.seeds([1, 2, 3, 4, 5, 6]))
  func aFailoverCountsEachWaitingWriteOnce(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let shard = InSyncShard(replicas: [1, 2])
    let count = Int.random(in: 1...5, using: &random)
    shard.rig.upstream.meter.noteUnrest()
    let before = shard.rig.upstream.meter.failover.waited
    shard.acknowledging = [1]
    shard.redis.server.isHoldingReplies = true
    for index in 0..<count { shard.rig.push(shard.client, "SET key\(index) 1") }
    #expect(shard.run(for: .random(in: 100...400, using: &random)).isEmpty)
    shard.redis.server.isHoldingReplies = false
    for _ in 0..<Int.random(in: 1...2, using: &random) {
      shard.rig.cut(shard.redis.server)
      #expect(shard.run(for: .random(in: 400...700, using: &random)).isEmpty)
    }
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 200) == Array(repeating: "+OK", count: count))
    #expect(shard.rig.upstream.meter.failover.waited - before == count)
  }

  @Test func aTransactionThatRedisHasRejectedDoesNotWaitAgainAtExec() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 600) == ["-UNREPLICATED"])
    shard.redis.server.fault = { command, _ in
      command == "SET b 1" ? .error("NOREPLICAS Not enough good replicas to write.") : nil
    }
    shard.rig.push(shard.client, "MULTI", "SET b 1", "EXEC")
    #expect(shard.run(for: 3600) == ["+OK", "-NOREPLICAS", "-EXECABORT"])
  }

  @Test func withoutAReplicaOnlyTheWriteInFlightIsUnreplicated() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 600) == ["-UNREPLICATED"])
    #expect(shard.send("SET b 1", for: 2900).isEmpty)
    #expect(shard.run(for: 200) == ["-NOMASTER"])
    #expect(!shard.has("b"))
    #expect(shard.send("GET a", for: 40) == ["1"])
    #expect(shard.send("SET c 1", for: 500).isEmpty)
    shard.acknowledging = [1]
    #expect(shard.run(for: 300) == ["+OK"])
    shard.rig.expectNothingHeld()
  }

  @Test(arguments: ["SET a 1", "LPOP first", "BLPOP first 1", "EVAL x 1 a", "MODULE.WRITE a"])
  func noWriteIsSentAfterAnIdleMasterHasLostItsReplica(command: String) {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    #expect(shard.send(command, for: 3200) == ["-NOMASTER"])
    #expect(!shard.redis.server.log.contains(command))
  }

  @Test func readOnlyTransactionsContinueAndLoginsWait() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    #expect(shard.rig.send(shard.client, "WATCH first", "MULTI", "GET first", "EXEC").last == "[1]")
    let executed = shard.redis.server.log.count
    #expect(shard.send("SESSION.CREATE data USER u", for: 3200) == ["-NOMASTER"])
    #expect(!shard.redis.server.log[executed...].contains { $0.contains("sess") })
  }

  @Test func noCommandOvertakesASessionCommandThatWaits() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    shard.rig.push(shard.client, "SESSION.CREATE data", "GET later")
    #expect(shard.run(for: 500).isEmpty && !shard.redis.server.log.contains("GET later"))
  }

  @Test(arguments: [false, true])
  func anUnconfirmedReplyWithDataIsDeliveredUnlessTheMasterIsCutOff(isCutOff: Bool) {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    shard.redis.server.fault = { line, _ in
      line.hasPrefix("EVAL") ? .result(Array("$3\r\njob\r\n".utf8)) : nil
    }
    #expect(shard.send("EVAL x 1 queue", for: 2800).isEmpty)
    shard.report(down: [], evidence: isCutOff ? .outdated([]) : .current)
    #expect(shard.run(for: 400) == [isCutOff ? "-UNREPLICATED" : "job"])
  }

  @Test(arguments: [false, true], ["LPOP queue", "BLPOP queue 0"])
  func anUnconfirmedPopIsDeliveredUnlessTheMasterIsCutOff(isCutOff: Bool, command: String) {
    let shard = InSyncShard(replicas: [1]) { $0.areLostPopsClosed = false }
    #expect(shard.send("RPUSH queue job", for: 200) == [":1"])
    shard.acknowledging = []
    #expect(shard.send(command, for: 200).isEmpty)
    shard.report(down: [], evidence: isCutOff ? .outdated([]) : .current)
    #expect(shard.run(for: 3200).map { $0 == "-UNCERTAIN" } == [isCutOff])
  }

  /// The rule: no lock is granted once most of its TTL has passed.
  @Test(arguments: TestRun.seeds(1...12))
  func aLockThatExpiresWhileItsReplyIsHeldIsRefused(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let shard = InSyncShard(replicas: [1, 2])
    let (pause, isLock) = (Int64(random.pick([400, 900, 2400])), !random.oneIn(4))
    let (option, ttl) = random.pick([("PX 500", 500), ("EX 1", 1000), ("PX 3000", 3000)])
    shard.acknowledging = [1]
    shard.rig.push(
      shard.client, "SET a 1", "SET lock me \(isLock ? "NX " : "")\(option)", "SET b 1")
    #expect(shard.run(for: pause).isEmpty)
    shard.acknowledging = [1, 2]
    let isRefused = isLock && pause * 10 > ttl * 7
    #expect(shard.run(for: 100) == ["+OK", isRefused ? "-UNCERTAIN" : "+OK", "+OK"])
  }

  /// The wait can end before the sentinels mark an isolated master as down.
  @Test(arguments: [([], [], false), ([], [1], false), ([1], [], true), ([], [1, 2], true)])
  func anUnconfirmedLoginFailsIfEveryRunningReplicaLacksIt(
    acknowledging: [Int], down: [Int], isDelivered: Bool
  ) {
    let shard = InSyncShard(replicas: [1, 2])
    #expect(shard.send("SESSION.CREATE first", for: 300).map(\.first) == ["["])
    shard.acknowledging = Set(acknowledging)
    #expect(shard.send("SESSION.CREATE second", for: 2800).isEmpty)
    shard.report(down: Set(down))
    let expected = isDelivered ? "[" : "-UNREPLICATED"
    #expect(shard.run(for: 400).map { $0.hasPrefix(expected) } == [true])
  }

  @Test func aReloadToAsyncReleasesWaitingWrites() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    #expect(shard.send("SET a 1", for: 200).isEmpty)
    var configuration = shard.rig.worker.configuration
    configuration.durability = .async
    shard.rig.worker.reconfigure(configuration)
    #expect(shard.run(for: 40) == ["+OK"])
  }

  @Test func otherConnectionsKeepTheirOwnDurability() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    #expect(
      shard.rig.send(shard.rig.connect(), "HOLDFAST.DURABILITY ASYNC", "SET a 1").last == "+OK")
    #expect(
      shard.rig.send(shard.client, "HOLDFAST.DURABILITY")
        == ["REPLICATED REPLICAS IN-SYNC TIMEOUT 300"])
  }

  @Test func withNoMinimumWritesContinueOnceTheReplicaIsKnownToBeDown() {
    let shard = InSyncShard(replicas: [1], minReplicas: 0)
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 1000).isEmpty)
    shard.report(down: [1])
    #expect(shard.run(for: 200) == ["+OK"])
    #expect(shard.send("SET b 1", for: 40) == ["+OK"])
  }

  @Test func aReplicaThatIsJoiningIsWaitedFor() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    shard.redis.replicas[1] = (offset: 0, time: shard.rig.now)
    #expect(shard.send("SET a 1", for: 1500).isEmpty)
    shard.acknowledging = [1]
    #expect(shard.run(for: 200) == ["+OK"])
  }

  /// `WAIT` counts a replica without a TCP port, whose line has no valid address.
  @Test func portlessReplicasConfirmNoWrite() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = [0]
    #expect(shard.send("SET a 1", for: 200).isEmpty)
    shard.acknowledging = [0, 1]
    #expect(shard.run(for: 100) == ["+OK"])
  }

  /// The master lists a replica with offset 0 both while it loads and until its first
  /// acknowledgement. Only the one that loads may be skipped.
  @Test(arguments: TestRun.seeds(1...12, exploring: 200))
  func aReplicaIsAskedBeforeItIsSkipped(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let shard = InSyncShard(replicas: [1], minReplicas: 0)
    shard.acknowledging = []
    for _ in 0..<6 {
      shard.redis.replicas[1] = (nil, shard.rig.now)
      #expect(shard.send("SET a 1", for: 200) == ["+OK"])
      shard.redis.replicas[1] = (0, shard.rig.now)
      let isLoading = random.oneIn(2)
      _ = shard.run(for: Int64(random.number(in: 0..<1500)))
      let start = shard.redis.server.log.count
      var replies = shard.send("SET b 1", for: 0)
      for _ in 0..<12 where replies.isEmpty {
        if !isLoading, shard.redis.server.log[start...].contains("WAIT 1 50") {
          shard.redis.replicas[1] = (shard.redis.offset, shard.rig.now)
        }
        replies = shard.run(for: 20)
      }
      #expect(replies == ["+OK"])
      #expect(isLoading || shard.redis.replicas[1]?.offset != 0)
      if isLoading { #expect(shard.send("SET c 1", for: 40) == ["+OK"], "it is asked only once") }
    }
  }

  @Test func aPausedMasterIsNoShortageOfReplicas() {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 20).isEmpty)
    shard.redis.server.isFrozen = true
    #expect(shard.run(for: 800).isEmpty)
    shard.redis.server.isFrozen = false
    #expect(shard.run(for: 40).isEmpty)
    shard.acknowledging = [1]
    #expect(shard.run(for: 200) == ["+OK"])
  }

  @Test func aFixedAddressRefusesTheSetting() {
    let rig = Rig.serving { $0.knowsReplicas = false }
    let replies = rig.send(rig.connect(), "HOLDFAST.DURABILITY REPLICATED REPLICAS IN-SYNC")
    #expect(replies.first?.contains("requires Sentinel or a cluster") == true)
  }
}
