// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP
import Settings
import Testing
import Wording

@testable import Operations

struct StatusPageTests {
  private static func address(_ number: Int) -> NodeAddress {
    NodeAddress(host: "10.0.0.\(number)", port: 6379)
  }

  private static func serving() -> Snapshot {
    var snapshot = Snapshot()
    snapshot.hostName = "web-1"
    snapshot.settings.sentinel.master = "shop"
    snapshot.monitor.view = MasterView(
      generation: 1, address: address(1), runID: "r", state: .serving(isProvisional: false))
    return snapshot
  }

  private static func page(_ snapshot: Snapshot) -> String { Page.status.answer(snapshot).text }

  @Test func thePageNamesTheHostAndTheMaster() {
    let page = Self.page(Self.serving())
    for part in [
      "<title>Serving - web-1 - Holdfast</title>", "Host <b>web-1</b>", "Master name <b>shop</b>",
      "Master: 10.0.0.1:6379.",
    ] {
      #expect(page.contains(part), "\(part)")
    }
  }

  @Test func aRejectedDatabaseIsNotGreen() {
    var snapshot = Self.serving()
    snapshot.refusedDatabases = [(5, "ERR DB index is out of range")]
    #expect(Self.page(snapshot).contains(#"<h1 class="bad">Redis rejects a database</h1>"#))
  }

  @Test(arguments: [("uncertain", "2 UNCERTAIN"), ("closed", "2 blocked connections closed")])
  func aFailoverWithErrorsIsNotGreen(counter: String, text: String) {
    let report = RESPValue.fields([
      ("outcome", .text("switched")), ("history", .text("continued")), (counter, .integer(2)),
    ])
    let card = FailoverCard(report: Fields(report), wallMilliseconds: 0).html.markup
    #expect(card.contains("badge warning") && card.contains(text))
  }

  @Test func aFullDiskNamesItsNodeAndSuggestsASwitchover() {
    var snapshot = Self.serving()
    snapshot.counts.trouble = MasterTrouble(text: "MISCONF Errors writing", atMilliseconds: 0)
    snapshot.counts.trouble?.node = "10.0.0.7:6379"
    #expect(Self.page(snapshot).contains("Redis at 10.0.0.7:6379 replies: MISCONF"))
    #expect(Self.page(snapshot).contains("holdfast switchover"))
    snapshot.settings.redis.address = Self.address(7)
    #expect(!Self.page(snapshot).contains("holdfast switchover"), "one address has no replica")
  }

  @Test func theDiagramStatesEachRoleAndConditionInWords() {
    var snapshot = Self.serving()
    snapshot.monitor.replicas = [
      ReplicaRecord(address: Self.address(2), offset: 3048),
      ReplicaRecord(address: Self.address(3), offset: 1000),
      ReplicaRecord(address: Self.address(4), isLinkedToMaster: false),
      ReplicaRecord(address: Self.address(5), flags: .subjectivelyDown),
    ]
    snapshot.monitor.sentinels = [(6, true, 1), (7, true, 2), (8, false, 1)].map {
      .init(
        address: Self.address($0.0), id: nil, isReachable: $0.1, master: Self.address($0.2),
        configEpoch: 1, opinion: .up)
    }
    let description = [
      "This host web-1: 0 clients", "Master 10.0.0.1:6379: Reads and writes",
      "Replica 10.0.0.2:6379: Lag 0 B", "Replica 10.0.0.3:6379: Lag 2.0 KiB",
      "Replica 10.0.0.4:6379: Not replicating", "Replica 10.0.0.5:6379: Down",
      "Sentinel 10.0.0.6:6379: Sees master up", "Sentinel 10.0.0.7:6379: Different master",
      "Sentinel 10.0.0.8:6379: Unreachable",
    ].joined(separator: "; ")
    #expect(Self.page(snapshot).contains("aria-label=\"\(description)\""))
  }

  @Test func theDiagramIsBoundedAndTheTableListsEveryNode() {
    var snapshot = Self.serving()
    snapshot.monitor.replicas = (2..<22).map { ReplicaRecord(address: Self.address($0)) }
    let page = Self.page(snapshot)
    #expect(page.ranges(of: "<g class=\"node").count == 2 + TopologyDiagram.nodesMax)
    #expect(page.ranges(of: "<td>Replica</td>").count == 20)
  }

  @Test(arguments: [(true, "No replicas"), (false, "Replicas not reported yet")])
  func missingReplicasDifferFromUnknownOnes(areKnown: Bool, text: String) {
    var snapshot = Self.serving()
    snapshot.monitor.areReplicasKnown = areKnown
    snapshot.monitor.sentinels = [
      .init(address: Self.address(6), id: nil, isReachable: true, master: nil, configEpoch: nil)
    ]
    #expect(Self.page(snapshot).contains(">\(text)</text>"))
  }

  @Test func risksAreShownWhileServing() {
    var snapshot = Self.serving()
    snapshot.monitor.risk = "no replica can be promoted"
    #expect(Self.page(snapshot).contains("may not be possible: no replica can be promoted."))
  }

  @Test func pausedWritesOutrankAnUnconfirmedMaster() {
    var snapshot = Self.serving()
    snapshot.monitor.view.state = .serving(isProvisional: true)
    snapshot.monitor.view.fence = Fence(number: 1, reason: "why", sinceMilliseconds: 0)
    #expect(Health(snapshot).headline == "Writes paused")
  }

  @Test func theRefreshCanBePaused() {
    #expect(Self.page(Self.serving()).contains("http-equiv=\"refresh\""))
    let paused = Page.status.answer(Self.serving(), query: StatusPage.pauseQuery).text
    #expect(!paused.contains("http-equiv") && paused.contains("Resume updates"))
  }

  @Test func anOngoingOutageExtendsToThePresent() {
    var outage = FailoverTimeline(number: 1, kind: .outage, oldAddress: nil, oldGeneration: 0)
    outage.firstSignMilliseconds = 1000
    var snapshot = Self.serving()
    snapshot.failovers.record(outage)
    snapshot.wallMilliseconds = 13_000
    let page = Self.page(snapshot)
    #expect(page.contains("In progress") && page.contains("<li>Now <b>12 s</b></li>"))
    snapshot.wallMilliseconds = 1_801_000
    #expect(Self.page(snapshot).contains("<li>Now <b>30 min</b></li>"))
  }

  /// The state file can hold any number up to 2^53, and can lack any field.
  @Test(arguments: [0, 1, 1 << 53] as [Int64])
  func savedReportsWithExtremeValuesStayOnTheAxis(value: Int64) {
    let report = RESPValue.fields(
      ["time-ms", "duration-ms", "cut-over-ms", "ended-ms"].map { ($0, .integer(value)) })
    let card = FailoverCard(report: Fields(report), wallMilliseconds: 0).html.markup
    let positions = card.split(separator: "<circle cx=\"").dropFirst()
      .compactMap { Double($0.prefix { $0 != "%" }) }
    #expect(positions.count == 3 && positions.allSatisfy { (0...100).contains($0) })
  }

  @Test(
    arguments: [(0, 2), (2, 2), (2.1, 3), (199, 200), (201, 300), (9000, 10_000)]
      as [(Double, Double)])
  func anAxisEndsAtARoundNumber(value: Double, end: Double) {
    #expect(Axis(covering: value, divisions: 2).ticks == [0, end / 2, end])
  }

  @Test func numbersAndNamesAreShortened() {
    let counts: [Double] = [0, 0.4, 12.34, 999.6, 12_540, 1_200_000]
    #expect(counts.map { Format.count($0) } == ["0", "0.4", "12.3", "1k", "12.5k", "1.2M"])
    #expect(Format.time(microseconds: 1350) == "1.35 ms")
    #expect(Format.shortened("redis-0.redis.svc.local:6379", to: 16) == "redis-0.r…l:6379")
  }
}
