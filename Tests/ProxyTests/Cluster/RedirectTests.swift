// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import TestSupport
import Testing

@testable import Proxy

/// Commands on a cluster whose slots move.
@Suite struct RedirectTests {
  private let cluster = FakeCluster()
  private var rig: Rig { cluster.rig }

  @Test func redirectsAreParsed() throws {
    func parse(_ text: String) -> Redirect? { Redirect([UInt8].error(text)) }
    let slot = try #require(HashSlot(index: 7))
    #expect(parse("MOVED 7 a:1") == .moved(slot, .init(host: "a", port: 1)))
    #expect(parse("MOVED 7 ::1:2") == .moved(slot, .init(host: "::1", port: 2)))
    #expect(parse("ASK 7 :3") == .ask(slot, .init(host: nil, port: 3)))
    #expect(parse("ASK 7 ?:4") == .ask(slot, .init(host: nil, port: 4)))
    for text in ["MOVED", "MOVED 16384 a:1", "MOVED 7 a", "ASK 7 a:", "ERR MOVED 7 a:1", ""] {
      #expect(parse(text) == nil, "\(text)")
    }
  }

  @Test func aRedirectWithoutAHostNeverLeadsBackToItsSource() throws {
    func makeMap(ports: [Int]) -> ShardMap {
      let shards = ports.enumerated().map { index, port in
        MasterView(
          generation: 1, address: NodeAddress(host: "node\(index)", port: port), runID: "run",
          state: .serving(isProvisional: false), replicaCount: 1, heardMilliseconds: 0)
      }
      var (map, view) = (ShardMap(), ClusterView(shards: shards, slots: SlotMap()))
      view.migrationTargets = [7: 2]
      map.update(view)
      return map
    }
    let endpoint = Redirect.Endpoint(host: nil, port: 1)
    #expect(makeMap(ports: [3, 1, 2]).shard(at: endpoint, namedBy: 0) == 1)
    let shared = makeMap(ports: [1, 1, 1])
    #expect(shared.shard(at: endpoint, namedBy: 0) == nil)
    let slot = try #require(HashSlot(index: 7))
    #expect(shared.view.shard(importing: slot, at: endpoint) == 2)
  }

  @Test func movedIsFollowedBeforeTheViewChanges() {
    cluster.move(slotOf: "{a}", to: 0)
    #expect(rig.send(rig.connect(), "INCR {a}", "INCR {a}", "GET {a}") == [":1", ":2", "2"])
    #expect(cluster.reports.count { $0 == .staleView(shard: 2) } == 1, "reports are rate-limited")
    rig.expectNothingHeld()
  }

  @Test func aPlannedFailoverPausesUntilTheNewMasterIsVerified() {
    let client = rig.connect()
    cluster.promote(2)
    #expect(rig.send(client, "INCR {a}", "INCR {a}") == [])
    cluster.publish()
    #expect(client.replies() == [":1", ":2"])
  }

  @Test func aCommandOfTheNewViewDoesNotOvertakeOneOfTheOld() {
    let client = rig.connect()
    cluster.masters[2].isFrozen = true
    rig.send(client, "SET {a} first")
    cluster.move(slotOf: "{a}", to: 0)
    cluster.publish()
    #expect(rig.send(client, "SET {a} second") == [])
    cluster.masters[2].isFrozen = false
    #expect(rig.send(client, "GET {a}") == ["+OK", "+OK", "second"])
  }

  @Test func anOpenSlotServesItsKeysOnBothShards() {
    let client = rig.connect()
    rig.send(client, "MSET {a}1 1 {a}2 2")
    cluster.open(slotOf: "{a}", to: 0)
    cluster.migrate("{a}1")
    #expect(rig.send(client, "INCR {a}1", "INCR {a}2", "INCR {a}3") == [":2", ":3", ":1"])
    #expect(rig.send(client, "MULTI", "INCR {a}1", "EXEC").last == "[:3]")
    #expect(rig.send(client, "MSET {a}1 x {a}2 x", "SET {a}2 y") == [])
    cluster.close(slotOf: "{a}")
    rig.advance(40)
    #expect(rig.send(client, "MGET {a}1 {a}2") == ["+OK", "+OK", "[x y]"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [false, true])
  func redirectsInALargeCommandCostLinearWork(_ isClusterDown: Bool) throws {
    let client = rig.connect()
    rig.send(client, "MSET {a}1 x {a}2 y")
    cluster.open(slotOf: "{a}", to: 0)
    cluster.migrate("{a}1")
    cluster.isDown = isClusterDown
    let keys = ["{a}1", "{a}2"] + (0..<2_000).map { "key:\($0)" }
    #expect(rig.send(client, "MGET " + keys.joined(separator: " ")) == [])
    cluster.isDown = false
    cluster.close(slotOf: "{a}")
    rig.advance(20)
    let values = try #require(client.values().first?.elements)
    #expect(values == [.text("x"), .text("y")] + Array(repeating: .null, count: 2_000))
    #expect(try #require(rig.worker.cluster).examinedPartCount <= 5 * keys.count)
    rig.expectNothingHeld()
  }

  @Test func aMissingScriptIsLoadedAtTheImportingShard() {
    let client = rig.connect()
    rig.send(client, "SCRIPT LOAD s")
    cluster.masters[0].scripts = []
    cluster.open(slotOf: "{a}", to: 0)
    rig.send(client, "PING")
    rig.push(client, "EVALSHA \(FakeConnection.digest(of: "s")) 1 {a}")
    rig.advance(100)
    #expect(client.replies() == ["ran"])
  }

  @Test func aScriptThatImitatesARedirectRunsOnce() {
    let client = rig.connect()
    let digest = FakeConnection.digest(of: "err")
    rig.send(client, "SCRIPT LOAD err")
    cluster.masters[2].scriptAnswer = { _ in .error("MOVED 15495 127.0.0.1:7000") }
    #expect(rig.send(client, "EVALSHA \(digest) 1 {a}") == ["-MOVED 15495 127.0.0.1:7000"])
    #expect(cluster.masters.flatMap(\.store.executed).count { $0.hasPrefix("EVALSHA") } == 1)
    cluster.move(slotOf: "{a}", to: 0)
    #expect(rig.send(client, "EVALSHA \(digest) 1 {a}") == ["ran"])
    rig.expectNothingHeld()
  }

  @Test func clusterDownIsWaitedOutUntilTheDeadline() {
    let client = rig.connect()
    cluster.isDown = true
    #expect(rig.send(client, "INCR {a}") == [])
    rig.advance(1_000, step: 100)
    cluster.isDown = false
    rig.advance(40)
    #expect(client.replies() == [":1"])
    cluster.isDown = true
    rig.send(client, "INCR {a}")
    rig.advance(15_500, step: 500)
    #expect(client.replies() == ["-\(ErrorReply.noMaster("the cluster is down"))"])
    rig.expectNothingHeld()
  }

  @Test func aSlotThatANodeDoesNotServeIsNotBlamedOnTheWholeCluster() {
    let client = rig.connect()
    cluster.masters[2].fault = { command, _ in
      command.hasPrefix("GET") ? .error("CLUSTERDOWN Hash slot not served") : nil
    }
    rig.send(client, "GET {a}")
    rig.advance(15_500, step: 500)
    let reason = "no shard owns the command's hash slot; run holdfast doctor"
    #expect(client.replies() == ["-\(ErrorReply.noMaster(reason))"])
  }

  @Test(arguments: ["GET {a}", "SET {a} second"])
  func aRejectedWriteIsNotReorderedWithALaterCommand(later: String) {
    let client = rig.connect()
    // Replicated writes would be rejected and retried together.
    rig.send(client, "HOLDFAST.DURABILITY ASYNC")
    var isFirst = true
    cluster.masters[2].fault = { _, _ in
      defer { isFirst = false }
      return isFirst ? .error("CLUSTERDOWN The cluster is down") : nil
    }
    var replies = rig.send(client, "SET {a} first", later)
    rig.advance(100)
    replies += client.replies()
    let isRead = later.hasPrefix("GET")
    #expect(replies == (isRead ? ["+OK", "first"] : ["-\(ErrorReply.overtaken)", "+OK"]))
    #expect(cluster.value(of: "{a}") == (isRead ? "first" : "second"))
  }

  @Test func aCommandAfterASupersededScriptIsAnswered() {
    let client = rig.connect()
    // Replicated writes would be rejected and retried together.
    rig.send(client, "HOLDFAST.DURABILITY ASYNC")
    var isFirst = true
    cluster.masters[2].fault = { _, _ in
      defer { isFirst = false }
      return isFirst ? .error("CLUSTERDOWN The cluster is down") : nil
    }
    #expect(
      rig.send(client, "EVAL err 1 {a}", "SET {a} 1", "PUBLISH a b")
        == ["-\(ErrorReply.uncertain)", "+OK", ":0"])
  }

  @Test func aWriteThatMayHaveRunIsNeverReportedAsNotExecuted() {
    let client = rig.connect()
    cluster.masters[2].isHoldingReplies = true
    rig.send(client, "SET {a} 1")
    cluster.isDown = true
    cluster.promote(2)
    cluster.publish()
    rig.advance(15_500, step: 500)
    #expect(client.replies() == ["-\(ErrorReply.uncertain)"])
  }

  @Test(arguments: 0..<3) func watchedKeysThatMoveCountAsChanged(commandsBefore: Int) {
    let client = rig.connect()
    var replies: [String] = []
    for (index, command) in ["WATCH {a}", "MULTI", "SET {a} 1", "EXEC"].enumerated() {
      if index == [0, 2, 3][commandsBefore] { cluster.move(slotOf: "{a}", to: 0) }
      replies += rig.send(client, command)
    }
    #expect(replies == ["+OK", "+OK", "+QUEUED", "nil"] && cluster.value(of: "{a}") == nil)
    cluster.publish()
    #expect(rig.send(client, "WATCH {a}", "MULTI", "SET {a} 1", "EXEC").last == "[+OK]")
    rig.expectNothingHeld()
  }

  @Test func aBlockingCommandFollowsItsSlot() {
    let (consumer, producer) = (rig.connect(), rig.connect())
    cluster.move(slotOf: "{a}", to: 0)
    #expect(rig.send(consumer, "BLPOP {a} 0") == [])
    cluster.publish()
    rig.advance(100)
    rig.send(producer, "RPUSH {a} job")
    #expect(consumer.replies() == ["[{a} job]"])
    rig.expectNothingHeld()
  }

  @Test func aBlockingCommandFollowsAsk() {
    let (consumer, producer) = (rig.connect(), rig.connect())
    cluster.open(slotOf: "{a}", to: 0)
    rig.send(consumer, "BLPOP {a} 0", "GET {c}")
    rig.advance(100)
    #expect(cluster.redirectCounts == ["ASK": 1])
    rig.send(producer, "RPUSH {a} job")
    #expect(consumer.replies() == ["[{a} job]", "nil"])
    // `ASK` applies to one command, so the next one goes to the slot's owner again.
    cluster.masters[2].store.values[0, default: [:]]["{a}x"] = "old"
    #expect(rig.send(consumer, "BLPOP {a}x 0") == ["[{a}x old]"])
    rig.expectNothingHeld()
    #expect(rig.worker.miscounts == [])
  }

  /// The importing node answers `TRYAGAIN` if one of several keys is missing.
  @Test func aBlockingCommandWithSeveralKeysOutlastsTheMigration() {
    let (consumer, producer) = (rig.connect(), rig.connect())
    cluster.open(slotOf: "{a}", to: 0)
    rig.send(consumer, "BLPOP {a}1 {a}2 0")
    rig.advance(200)
    #expect(cluster.redirectCounts["TRYAGAIN"] != nil)
    cluster.close(slotOf: "{a}")
    cluster.publish()
    rig.advance(200)
    rig.send(producer, "RPUSH {a}1 job")
    #expect(consumer.replies() == ["[{a}1 job]"])
    rig.expectNothingHeld()
  }

  @Test func aWatchDoesNotFollowAskAwayFromUnmigratedKeys() {
    let client = rig.connect()
    rig.send(client, "SET {a}x old")
    cluster.open(slotOf: "{a}", to: 0)
    #expect(rig.send(client, "WATCH {a}") == ["+OK"])
    #expect(rig.send(client, "MULTI", "SET {a}x new", "EXEC").last == "nil")
    #expect(cluster.value(of: "{a}x") == "old")
  }

  /// Each client has its own counters, so every reply has one right value, however slots move and
  /// however late the view and the replies arrive.
  @Test(arguments: 1...30 as ClosedRange<UInt64>) func reshardingIsInvisible(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let tags = ["{a}", "{b}", "{c}"]
    let clients = (0..<3).map { _ in rig.connect() }
    var expected = clients.map { _ in [String]() }
    var counters: [String: Int] = [:]
    var moves: [String: Int] = [:]
    func increment(_ key: String) -> String {
      counters[key, default: 0] += 1
      return ":\(counters[key] ?? 0)"
    }
    func value(_ key: String) -> String { counters[key].map { "\($0)" } ?? "nil" }
    for _ in 0..<300 {
      let who = Int.random(in: clients.indices, using: &random)
      let tag = tags[Int.random(in: tags.indices, using: &random)]
      let key = "\(tag)\(who):\(Int.random(in: 0..<2, using: &random))"
      switch Int.random(in: 0..<20, using: &random) {
      case 0..<5:
        rig.push(clients[who], "INCR \(key)")
        expected[who].append(increment(key))
      case 5, 6:
        rig.push(clients[who], "GET \(key)")
        expected[who].append(value(key))
      case 7:
        let keys = [key, "\(tag)\(who):0", "{b}\(who):1"]
        rig.push(clients[who], "MGET \(keys.joined(separator: " "))")
        expected[who].append("[\(keys.map(value).joined(separator: " "))]")
      case 8:
        rig.push(clients[who], "MULTI", "INCR \(key)", "INCR \(key)", "EXEC")
        expected[who] += ["+OK", "+QUEUED", "+QUEUED", "[\(increment(key)) \(increment(key))]"]
      case 9, 10:
        if cluster.importers[HashSlot(key: tag.utf8)] == nil {
          // A slot that returns to a shard between two pipelined writes costs the first of them an
          // error, as `aRejectedWriteIsNotReorderedWithALaterCommand` shows.
          moves[tag, default: 0] += 1
          if moves[tag, default: 0] % 2 == 1 {
            cluster.publish()
            rig.advance(40)
          }
          cluster.open(slotOf: tag, to: (cluster.owner(of: tag) + 1) % 3)
        } else {
          cluster.close(slotOf: tag)
        }
      case 11, 12: cluster.migrate(key)
      case 13: cluster.publish()
      case 14: rig.advance(20)
      default:
        rig.endIteration()
        guard let (id, connection) = rig.sortedConnections.randomElement(using: &random) else {
          continue
        }
        connection.run(limit: Int.random(in: 1...3, using: &random))
        rig.deliver(id, connection, limit: Int.random(in: 1...60, using: &random))
      }
    }
    for tag in tags { cluster.close(slotOf: tag) }
    cluster.publish()
    rig.advance(500)
    #expect(clients.map { $0.replies() } == expected)
    #expect(
      cluster.redirectCounts["MOVED", default: 0] + cluster.redirectCounts["ASK", default: 0] > 0)
    rig.expectNothingHeld()
    #expect(rig.worker.miscounts == [])
  }
}
