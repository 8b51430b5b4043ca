// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Commands on a cluster whose slots stay where they are.
@Suite struct ShardRoutingTests {
  private let cluster = FakeCluster()
  private var rig: Rig { cluster.rig }

  @Test func aPipelineUsesAllShardsAtOnceAndKeepsItsReplyOrder() {
    let client = rig.connect()
    cluster.masters[0].isHoldingReplies = true
    #expect(rig.send(client, "SET {b} 0", "SET {c} 1", "PING", "INCR {a}", "GET {c}") == [])
    #expect(["{b}", "{c}", "{a}"].map(cluster.value) == ["0", "1", "1"])
    cluster.masters[0].isHoldingReplies = false
    #expect(rig.send(client) == ["+OK", "+OK", "+PONG", ":1", "1"])
    #expect(cluster.redirectCounts == [:])
    #expect(rig.worker.statistics.clients == 1)
    rig.leave(client)
    #expect(rig.worker.clients.count == 0, "the lanes go with their client")
    #expect(rig.worker.miscounts == [])
  }

  @Test func multiKeyCommandsAreSplitBySlot() {
    let client = rig.connect()
    #expect(rig.send(client, "MSET {a} 1 {b} 2 {a}x 3 {c} 4") == ["+OK"])
    #expect(cluster.masters[2].store.executed == ["MSET {a} 1 {a}x 3"])
    #expect(rig.send(client, "MGET {c} {a}x none {b} {a}") == ["[4 3 nil 2 1]"])
    #expect(rig.send(client, "DEL {a} {b} none") == [":2"])
    #expect(rig.send(client, "RENAME {a} {b}") == ["-\(ErrorReply.crossSlot)"])
    #expect(rig.send(client, "MSET {a} 1 {b}") == ["-\(ErrorReply.arity("mset"))"])
    rig.expectNothingHeld()
  }

  @Test func aSplitWriteThatFailsInPartIsUncertain() {
    let client = rig.connect()
    cluster.masters[0].fault = { command, _ in command.hasPrefix("MSET") ? .error("OOM full") : nil
    }
    #expect(rig.send(client, "MSET {a} 1 {b} 2") == ["-\(ErrorReply.partlyExecuted(code: "OOM"))"])
    #expect(rig.send(client, "MSET {b} 1 {b}x 2") == ["-OOM full"])
  }

  @Test func theRepliesToASplitReadShareOneLimit() {
    let cluster = FakeCluster { $0.outputBytesPerClientMax = 1_000 }
    let (client, value) = (cluster.rig.connect(), String(repeating: "x", count: 600))
    cluster.rig.send(client, "MSET {a} \(value) {b} \(value)")
    #expect(
      cluster.rig.send(client, "MGET {a} {b}") == ["-\(ErrorReply.replyTooLarge(bytesMax: 1_000))"])
    cluster.rig.expectNothingHeld()
  }

  @Test func scanAndKeysCoverAllShards() throws {
    let client = rig.connect()
    let keys = (0..<12).map { "key\($0)" }
    for key in keys { rig.send(client, "SET \(key) 1") }
    #expect(cluster.masters.allSatisfy { !$0.store.executed.isEmpty })
    func words(_ reply: String?) -> [String] {
      (reply ?? "").split { "[] ".contains($0) }.map(String.init)
    }
    #expect(words(rig.send(client, "KEYS *").first).sorted() == keys.sorted())
    var (cursor, found) = ("0", [String]())
    for _ in keys.indices {
      let page = words(rig.send(client, "SCAN \(cursor)").first)
      cursor = try #require(page.first)
      found += page.dropFirst()
      if cursor == "0" { break }
    }
    #expect(cursor == "0" && found.sorted() == keys.sorted())
    #expect(rig.send(client, "SCAN -1") == ["-ERR invalid cursor"])
  }

  @Test func aScriptIsKnownOnEveryShard() {
    let client = rig.connect()
    let digest = FakeConnection.digest(of: "s")
    #expect(rig.send(client, "SCRIPT LOAD s", "SCRIPT EXISTS \(digest)") == [digest, "[:1]"])
    #expect(cluster.masters.allSatisfy { $0.scripts == [digest] })
    cluster.masters[1].scripts = []
    #expect(rig.send(client, "SCRIPT EXISTS \(digest)") == ["[:0]"])
    #expect(rig.send(client, "EVALSHA \(digest) 1 {c}") == ["ran"])
  }

  @Test func publishFollowsEarlierWritesOnOtherShards() {
    let client = rig.connect()
    cluster.masters[2].isFrozen = true
    #expect(rig.send(client, "SET {a} 1", "PUBLISH changed a") == [])
    #expect(cluster.masters.allSatisfy { $0.store.executed.isEmpty })
    cluster.masters[2].isFrozen = false
    #expect(rig.send(client) == ["+OK", ":0"])
  }

  @Test func aTransactionRunsInTheSlotOfItsKeys() {
    let client = rig.connect()
    #expect(
      rig.send(client, "MULTI", "PING", "SET {a} 1", "INCR {a}x", "EXEC", "GET {a}")
        == ["+OK", "+QUEUED", "+QUEUED", "+QUEUED", "[+PONG +OK :1]", "1"])
    #expect(
      rig.send(client, "MULTI", "SET {a} 2", "SET {b} 2", "EXEC")
        == ["+OK", "+QUEUED", "-\(ErrorReply.crossSlot)", "-\(ErrorReply.transactionPoisoned)"])
    #expect(rig.send(client, "MULTI", "SET {a} 3", "RESET", "GET {a}").last == "1")
    #expect(rig.send(client, "MULTI", "SET {a} 4", "DISCARD", "GET {a}").last == "1")
    rig.expectNothingHeld()
  }

  @Test func watchGuardsItsTransactionWhileOtherShardsAreRead() {
    let (client, other) = (rig.connect(), rig.connect())
    #expect(rig.send(client, "WATCH {a}", "GET {b}") == ["+OK", "nil"])
    rig.send(other, "SET {a} changed")
    #expect(rig.send(client, "MULTI", "SET {a} 1", "EXEC") == ["+OK", "+QUEUED", "nil"])
    #expect(rig.send(client, "WATCH {c}", "MULTI", "SET {c} 1", "EXEC").last == "[+OK]")
    #expect(
      rig.send(client, "WATCH {c}", "MULTI", "SET {b} 1", "EXEC").suffix(2)
        == ["-\(ErrorReply.crossSlot)", "-\(ErrorReply.transactionPoisoned)"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [false, true]) func selectNeedsFolding(isFolding: Bool) {
    let cluster = FakeCluster(foldsDatabases: isFolding) { $0.opened = ["FLUSHDB"] }
    let client = cluster.rig.connect()
    #expect(
      cluster.rig.send(client, "SELECT 0", "SELECT 3", "SET {a} 1")
        == ["+OK", isFolding ? "+OK" : "-\(ErrorReply.oneDatabase)", "+OK"])
    #expect(cluster.value(of: "{a}") == "1")
    cluster.rig.send(client, "FLUSHDB")
    #expect(cluster.masters.allSatisfy { $0.log.contains("FLUSHDB") != isFolding })
    #expect(!cluster.masters.flatMap(\.log).contains { $0.hasPrefix("SELECT") })
  }

  @Test(arguments: ["CLIENT TRACKING ON", "MONITOR", "SCRIPT KILL"])
  func aFeatureThatWouldCoverOneShardIsRefused(command: String) {
    #expect(rig.send(rig.connect(), command).first?.contains("not supported on a cluster") == true)
  }

  @Test func anUnconfirmedWriteAsksForANewView() {
    let client = rig.connect()
    cluster.masters[2].replicaCount = 0
    rig.send(client, "HOLDFAST.DURABILITY REPLICATED TIMEOUT 100")
    rig.send(client, "SET {b} 1", "SET {a} 1")
    rig.advance(200)
    let shards = cluster.reports.compactMap { report -> Int? in
      guard case .link(let shard, let link) = report else { return nil }
      return link.event == .replicasWanted ? shard : nil
    }
    #expect(Set(shards) == [2])
  }

  @Test func theBarrierWritesAKeyOfItsShard() {
    let cluster = FakeCluster { $0.ignoreReplicas() }
    let rig = cluster.rig
    let client = rig.connect()
    rig.send(client, "SET {b} 1", "SET {a} 1")
    cluster.masters[2].replicaCount = 0
    rig.send(client, "WAIT 1 100")
    rig.advance(200)
    #expect(client.replies() == [":0"], "the lowest count of the shards that were written to")
    #expect(!cluster.masters[1].log.contains { $0.hasPrefix("WAIT") })
    rig.send(client, "HOLDFAST.DURABILITY REPLICATED TIMEOUT 100")
    #expect(rig.send(client, "SET {b} 2", "SET {a} 2") == ["+OK"])
    rig.advance(200)
    #expect(client.replies().first?.hasPrefix("-UNREPLICATED") == true)
    let log = cluster.masters.flatMap(\.log)
    #expect(log.contains { $0.contains(" 1 holdfast:barrier:{") })
    #expect(!log.contains { $0.hasPrefix("PUBLISH") } && cluster.redirectCounts == [:])
    #expect(rig.worker.miscounts == [])
  }

  @Test func aTombstoneIsInItsKeysSlot() {
    let cluster = FakeCluster {
      $0.rewrites = CommandRewrites()
      $0.rewrites?.tombstonePrefixes = [Array("s:".utf8)]
    }
    let client = cluster.rig.connect()
    let rewrites = cluster.rig.worker.configuration.rewrites
    for master in cluster.masters { master.fault = nil }
    #expect(cluster.rig.send(client, "SETEX s:1 10 a") == ["+OK"])
    let slots = CommandReader().withArguments(.command(["DEL", "s:1"])) { arguments in
      rewrites?.rewritten("DEL", arguments).map { script in
        CommandReader().withArguments(script) { [HashSlot(key: $0[3]), HashSlot(key: $0[4])] }
      }
    }
    #expect(slots == Array(repeating: HashSlot(key: "s:1".utf8), count: 2))
  }

  // MARK: Outages

  @Test func requestsWaitForTheFirstView() {
    let cluster = FakeCluster(isPublished: false)
    let (first, second) = (cluster.rig.connect(), cluster.rig.connect())
    #expect(cluster.rig.send(first, "INCR {a}") + cluster.rig.send(second, "KEYS none") == [])
    cluster.publish()
    #expect(first.replies() == [":1"] && second.replies().count == 1)
  }

  @Test func anUnassignedSlotTimesOut() {
    cluster.unassign(slotOf: "{a}")
    cluster.publish()
    let client = rig.connect()
    #expect(rig.send(client, "GET {a}", "GET {b}") == [])
    rig.advance(15_100, step: 500)
    let reason = "no shard of the cluster owns hash slot 15495"
    #expect(client.replies() == ["-\(ErrorReply.noMaster(reason))", "nil"])
  }

  @Test func anOutageDelaysOnlyTheRequestsForItsShard() {
    let (affected, other) = (rig.connect(), rig.connect())
    cluster.masters[0].isFrozen = true
    #expect(rig.send(affected, "SET {b} 1", "INCR {b}x") == [])
    cluster.kill(0)
    let commands = (0..<500).map { "SET {b}\($0) 1" }
    rig.push(affected, Rig.bytes(commands))
    #expect(rig.send(other, "INCR {a}", "PUBLISH a b", "MGET {a} {c}") == [":1", ":0", "[1 nil]"])
    #expect(rig.worker.statistics.inFlight == 2, "the 500 unread commands use none of the budget")
    cluster.promote(0)
    cluster.publish()
    let replies = affected.replies()
    #expect(replies.prefix(2) == ["+OK", ":1"])
    #expect(Array(replies.dropFirst(2)) == commands.map { _ in "+OK" })
    rig.expectNothingHeld()
    #expect(rig.worker.miscounts == [])
  }

  @Test func aWaitingCommandFollowsItsSlotAwayFromADeadShard() {
    cluster.kill(0)
    let client = rig.connect()
    #expect(rig.send(client, "INCR {b}") == [])
    cluster.move(slotOf: "{b}", to: 1)
    cluster.publish()
    #expect(client.replies() == [":1"])
  }

  @Test func noReplyOfADeposedMasterIsDelivered() {
    let client = rig.connect()
    let deposed = cluster.masters[0]
    deposed.isHoldingReplies = true
    #expect(rig.send(client, "INCR {b}") == [])
    cluster.promote(0)
    cluster.publish()
    deposed.isHoldingReplies = false
    #expect(rig.send(client) == ["-\(ErrorReply.uncertain)"])
  }
}
