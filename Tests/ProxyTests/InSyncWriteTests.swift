// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Failover
@testable import Proxy

/// When writes wait, fail or continue with `durability.replicas: in-sync`.
@Suite struct InSyncWriteTests {
  /// A master whose replicas are identified by their ports.
  private final class Shard {
    let redis = SimulatedRedis(ModelNode(port: 6379, master: nil), minReplicas: 0)
    let rig: Rig
    let client: FakeClient
    var acknowledging: Set<Int>
    private let ports: [Int]

    init(replicas ports: [Int], minReplicas: Int = 1) {
      (self.ports, acknowledging) = (ports, Set(ports))
      rig = Rig.serving(redis.server) {
        $0.durability = .replicated(.all, timeoutMilliseconds: 300)
        ($0.usesInSyncSet, $0.minReplicas, $0.waitMilliseconds) = (true, minReplicas, 3000)
      }
      client = rig.connect()
      report(down: [])
      #expect(send("SET first 1", for: 300) == ["+OK"])
    }

    /// Publishes what the sentinels report.
    func report(down: Set<Int>, evidence: ReplicaRoster.Evidence = .current) {
      let members = ports.map {
        ReplicaRoster.Member(
          addresses: [NodeAddress(host: "127.0.0.1", port: $0)], priority: 100,
          isDown: down.contains($0), isEmpty: false, isFormerMaster: false, isUnreachable: false,
          isLinked: true, offset: 0)
      }
      var view = rig.worker.view
      view.roster = ReplicaRoster(
        lists: [.init(members: members, unidentifiedCount: 0)], isFormerMasterJoining: false,
        evidence: evidence)
      view.availableReplicaCount = ports.count - down.count
      rig.worker.masterChanged(view, nowMilliseconds: rig.now)
    }

    /// Lets time pass, and returns each reply, shortening errors to their codes.
    func run(for milliseconds: Int64) -> [String] {
      for _ in 0..<milliseconds / 20 {
        for port in acknowledging { redis.replicas[port] = (redis.offset, rig.now) }
        redis.advance(to: rig.now)
        rig.advance(20)
      }
      return client.replies().map { String($0.prefix { $0 != " " }) }
    }

    func send(_ command: String, for milliseconds: Int64) -> [String] {
      rig.push(client, command)
      return run(for: milliseconds)
    }

    func has(_ key: String) -> Bool { redis.server.store.values[0]?[key] != nil }
  }

  @Test func aWriteOutlastsItsTimeoutWhileAReplicaLeavesTheSet() {
    let shard = Shard(replicas: [1, 2])
    var requests = 0
    shard.rig.onReport = { if $0.request == .replicas { requests += 1 } }
    shard.acknowledging = [1]
    #expect(shard.send("SET a 1", for: 2000).isEmpty)
    #expect((3...6).contains(requests), "requests for a fresh view back off")
    shard.report(down: [2])
    #expect(shard.run(for: 200) == ["+OK"])
  }

  @Test func aWriteThatAllConnectedReplicasHaveWaitsOnlyForTheView() {
    let shard = Shard(replicas: [1, 2])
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
    let shard = Shard(replicas: [1, 2])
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
    let shard = Shard(replicas: [1, 2])
    #expect(shard.send("SET a 1", for: 200) == ["+OK"])
    #expect(shard.rig.worker.statistics.longestWaitMilliseconds <= 100)
    shard.acknowledging = [1]
    #expect(shard.send("SET b 1", for: 700).isEmpty)
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 200) == ["+OK"])
    #expect(shard.rig.worker.statistics.longestWaitMilliseconds >= 680)
  }

  @Test func aTransactionThatRedisHasRejectedDoesNotWaitAgainAtExec() {
    let shard = Shard(replicas: [1])
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 600) == ["-UNREPLICATED"])
    shard.redis.server.fault = { command, _ in
      command == "SET b 1" ? .error("NOREPLICAS Not enough good replicas to write.") : nil
    }
    shard.rig.push(shard.client, "MULTI", "SET b 1", "EXEC")
    #expect(shard.run(for: 3600) == ["+OK", "-NOREPLICAS", "-EXECABORT"])
  }

  @Test func withoutAReplicaOnlyTheWriteInFlightIsUnreplicated() {
    let shard = Shard(replicas: [1])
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
    let shard = Shard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    #expect(shard.send(command, for: 3200) == ["-NOMASTER"])
    #expect(!shard.redis.server.log.contains(command))
  }

  @Test func readOnlyTransactionsContinueAndLoginsWait() {
    let shard = Shard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    #expect(shard.rig.send(shard.client, "WATCH first", "MULTI", "GET first", "EXEC").last == "[1]")
    let executed = shard.redis.server.log.count
    #expect(shard.send("SESSION.CREATE data USER u", for: 3200) == ["-NOMASTER"])
    #expect(!shard.redis.server.log[executed...].contains { $0.contains("sess") })
  }

  @Test func noCommandOvertakesASessionCommandThatWaits() {
    let shard = Shard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    shard.rig.push(shard.client, "SESSION.CREATE data", "GET later")
    #expect(shard.run(for: 500).isEmpty && !shard.redis.server.log.contains("GET later"))
  }

  @Test(arguments: [false, true])
  func anUnconfirmedReplyWithDataIsDeliveredUnlessTheMasterIsCutOff(isCutOff: Bool) {
    let shard = Shard(replicas: [1])
    shard.acknowledging = []
    shard.redis.server.fault = { line, _ in
      line.hasPrefix("EVAL") ? .bytes(Array("$3\r\njob\r\n".utf8), isLast: false) : nil
    }
    #expect(shard.send("EVAL x 1 queue", for: 2800).isEmpty)
    shard.report(down: [], evidence: isCutOff ? .outdated([]) : .current)
    #expect(shard.run(for: 400) == [isCutOff ? "-UNREPLICATED" : "job"])
  }

  @Test func aReloadToAsyncReleasesWaitingWrites() {
    let shard = Shard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    #expect(shard.send("SET a 1", for: 200).isEmpty)
    var configuration = shard.rig.worker.configuration
    configuration.durability = .async
    shard.rig.worker.reconfigure(configuration)
    #expect(shard.run(for: 40) == ["+OK"])
  }

  @Test func otherConnectionsKeepTheirOwnDurability() {
    let shard = Shard(replicas: [1])
    shard.acknowledging = []
    shard.report(down: [1])
    #expect(
      shard.rig.send(shard.rig.connect(), "HOLDFAST.DURABILITY ASYNC", "SET a 1").last == "+OK")
    #expect(
      shard.rig.send(shard.client, "HOLDFAST.DURABILITY")
        == ["REPLICATED REPLICAS IN-SYNC TIMEOUT 300"])
  }

  @Test func withNoMinimumWritesContinueOnceTheReplicaIsKnownToBeDown() {
    let shard = Shard(replicas: [1], minReplicas: 0)
    shard.acknowledging = []
    #expect(shard.send("SET a 1", for: 1000).isEmpty)
    shard.report(down: [1])
    #expect(shard.run(for: 200) == ["+OK"])
    #expect(shard.send("SET b 1", for: 40) == ["+OK"])
  }

  @Test func aReplicaThatIsJoiningIsWaitedFor() {
    let shard = Shard(replicas: [1])
    shard.acknowledging = []
    shard.redis.replicas[1] = (offset: 0, time: shard.rig.now)
    #expect(shard.send("SET a 1", for: 1500).isEmpty)
    shard.acknowledging = [1]
    #expect(shard.run(for: 200) == ["+OK"])
  }

  @Test func aPausedMasterIsNoShortageOfReplicas() {
    let shard = Shard(replicas: [1])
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
