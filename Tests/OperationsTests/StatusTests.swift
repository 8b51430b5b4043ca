// SPDX-License-Identifier: Apache-2.0
import Failover

import RESP
import Monitor
import Testing

@testable import Operations
@testable import Proxy

/// What `holdfast status` and `systemctl status` say.
struct StatusTests {
  private static let node = NodeAddress(host: "10.0.0.1", port: 6379)

  private static func view(_ state: MasterView.State, fence: Fence? = nil) -> MasterView {
    MasterView(generation: 3, address: node, runID: "r", state: state, fence: fence)
  }

  @Test(
    arguments: [
      (.serving(isProvisional: false), "serving", ""),
      (.serving(isProvisional: true), "provisional", ""),
      (.waiting(reason: "it is loading"), "waiting", "it is loading"),
      (.failoverImpossible(reason: "no replica"), "no-master", "no replica"),
    ] as [(MasterView.State, String, String)])
  func reportsMasterStateAndReason(state: MasterView.State, word: String, reason: String) throws {
    var snapshot = Snapshot()
    snapshot.monitor.view = Self.view(state)
    let status = try #require(snapshot.status.dictionary)
    #expect(status["state"]?.text == word && status["reason"]?.text == reason)
    #expect(status["master"]?.text == "10.0.0.1:6379" && status["generation"] == .integer(3))
    #expect(status["fence"] == .null && status["fenced-ms"] == .null)
  }

  @Test func helpNamesEachCommand() {
    let named = Console.help.map { String($0.prefix { $0 != " " }) }
    let known = CommandTable.standard.specs.map(\.name).filter { $0.hasPrefix("HOLDFAST.") }
    #expect(Set(named) == Set(known) && named.count == known.count)
  }

  @Test func reportsNonNegativeFenceDuration() throws {
    var snapshot = Snapshot()
    snapshot.nowMilliseconds = 1700
    snapshot.monitor.view = Self.view(
      .serving(isProvisional: false),
      fence: Fence(number: 1, reason: "a failover", sinceMilliseconds: 1200))
    var status = try #require(snapshot.status.dictionary)
    #expect(status["fence"]?.text == "a failover" && status["fenced-ms"] == .integer(500))
    snapshot.nowMilliseconds = 1100
    status = try #require(snapshot.status.dictionary)
    #expect(status["fenced-ms"] == .integer(0))
  }

  @Test func reportsTimeUntilNextRequestFails() throws {
    func field(_ name: String, _ change: (inout Snapshot) -> Void) throws -> RESPValue? {
      var snapshot = Snapshot()
      snapshot.nowMilliseconds = 20_000
      snapshot.monitor.view = Self.view(.waiting(reason: "x"))
      change(&snapshot)
      return try #require(snapshot.status.dictionary)[name]
    }
    #expect(try field("fails-in-ms") { _ in } == .null)
    // It came three seconds before anybody knew of the outage.
    #expect(
      try field("fails-in-ms") { $0.counts.firstDeadlineMilliseconds = 32_000 } == .integer(12_000))
    #expect(
      try field("oldest-wait-ms") { $0.counts.firstDeadlineMilliseconds = 32_000 } == .integer(3000)
    )
    #expect(
      try field("fails-in-ms") {
        $0.counts.firstDeadlineMilliseconds = 32_000
        $0.monitor.givesUpMilliseconds = 21_500
      } == .integer(1500), "sooner, where no failover can come")
    #expect(
      try field("unanswered-ms") { $0.counts.oldestSentMilliseconds = 18_000 } == .integer(2000))
  }

  @Test func showsRedisErrorOnlyWhileRecent() throws {
    var snapshot = Snapshot()
    snapshot.monitor.view = Self.view(.serving(isProvisional: false))
    snapshot.counts.trouble = MasterTrouble(text: "OOM no", atMilliseconds: 1000)
    snapshot.nowMilliseconds = 2000
    var status = try #require(snapshot.status.dictionary)
    #expect(status["refuses"]?.text == "OOM no" && status["refuses-ms"] == .integer(1000))
    #expect(status["refusals"] == .integer(1))
    snapshot.nowMilliseconds = 60_000
    status = try #require(snapshot.status.dictionary)
    #expect(status["refuses"] == .null && status["refuses-ms"] == .null)
  }

  /// A framework's FLUSHDB that fails is seen there, whoever forbids it.
  @Test func deniedCounterIncludesRefusedCommands() throws {
    var snapshot = Snapshot()
    snapshot.counts.denied = 2
    snapshot.counts.refusedCommands = 3
    let counters = try #require(snapshot.status.dictionary?["counters"]?.dictionary)
    #expect(counters["denied"] == .integer(5))
  }

  @Test func replicasThatAreNotKnownAreNull() throws {
    var snapshot = Snapshot()
    snapshot.monitor.areReplicasKnown = false
    #expect(try #require(snapshot.status.dictionary)["replicas"] == .null)
  }

  /// What the master had is known a second later, and what replicas have ten seconds later: one
  /// that follows is not behind for that.
  @Test func replicaLagIsRelativeToMostAdvancedReplicaOrMaster() throws {
    var snapshot = Snapshot()
    snapshot.monitor.masterOffset = 150
    snapshot.monitor.replicas = [70, 100, 90, 0].map {
      ReplicaRecord(address: Self.node, isLinkedToMaster: $0 != 90, offset: $0)
    }
    let rows = try #require(snapshot.status.dictionary?["replicas"]?.elements)
    #expect(
      rows.map { $0.dictionary?["behind-bytes"] } == [
        .integer(30), .integer(0), .integer(60), .null,
      ])
  }

  @Test func aReplicaThatIsInSyncHasNoLag() {
    let replicas = [1000, 2000, 5000].map {
      ReplicaRecord(
        address: NodeAddress(host: "r", port: $0), isLinkedToMaster: true, offset: UInt64($0))
    }
    let listed = replicas.map {
      ServerLayout.Replica(address: $0.address, priority: 1, isInSync: $0.offset > 1000)
    }
    var snapshot = Snapshot()
    snapshot.monitor.replicas = replicas
    snapshot.monitor.layout = ServerLayout(
      isCluster: false, voters: .init(ready: [], knownCount: 3),
      shards: [.init(master: Self.node, replicas: listed, minReplicasToWrite: 0)])
    let expected: [Int64?] = [4000, 0, 0]
    #expect(replicas.map(snapshot.behindBytes) == expected)
  }

  /// Else its event says that nobody waited.
  @Test(arguments: [(Int64(200), 0, false), (400, 0, true), (400, 1, false), (3000, 1, true)])
  func failoverIsLoggedAfterWaitingRequestsAreCounted(
    milliseconds: Int64, waiting: Int, isTold: Bool
  ) {
    #expect(StatusService.hasStatistics(after: milliseconds, waiting: waiting) == isTold)
  }

  @Test func formatsSystemdStatusLine() {
    var status = TrackerStatus(sentinelsReachable: 2, sentinelsKnown: 3)
    func line(_ state: MasterView.State, fence: Fence? = nil, isFixed: Bool = false) -> String {
      status.view = Self.view(state, fence: fence)
      return StatusService.line(status, waiting: 4, refusedDatabases: [7], isFixed: isFixed)
    }
    #expect(
      line(.serving(isProvisional: true))
        == "master 10.0.0.1:6379 (not confirmed yet), 2 of 3 sentinels reachable, "
        + "4 requests waiting, database 7 rejected")
    #expect(
      line(.failoverImpossible(reason: "why")).hasPrefix(
        "no master (why), last master 10.0.0.1:6379, "))
    #expect(line(.waiting(reason: "why")).hasPrefix("waiting for a master (why), last "))
    #expect(line(.serving(isProvisional: false), isFixed: true).contains(", no Sentinel, "))
    let fence = Fence(number: 1, reason: "a failover", sinceMilliseconds: 0)
    #expect(
      line(.serving(isProvisional: false), fence: fence)
        .hasPrefix("master 10.0.0.1:6379, writes paused (a failover), 2 of 3 "))
  }
}
