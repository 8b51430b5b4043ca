// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Transactions and renames between slots. `{b}`, `{c}` and `{a}` are on the shards 0, 1 and 2.
@Suite struct CrossSlotTests {
  private let cluster = FakeCluster {
    $0.cluster?.splitsTransactions = true
    $0.cluster?.renamesAcrossSlots = true
  }
  private var rig: Rig { cluster.rig }
  private let crossSlot = "-\(ErrorReply.crossSlot)"

  private func execute(_ commands: String..., on client: FakeClient? = nil) -> String? {
    let client = client ?? rig.connect()
    rig.push(client, Rig.bytes(["MULTI"] + commands + ["EXEC"]))
    rig.advance(200)
    return client.replies().last
  }

  // MARK: Transactions

  @Test func eachSlotGetsOneTransactionAndRepliesKeepTheirOrder() {
    for master in cluster.masters { master.log = [] }
    let reply = execute("PING", "MSET {a} 1 {b} 2", "INCR {b}", "INCR {c}", "MGET {c} {a} {b}")
    #expect(reply == "[+PONG +OK :3 :1 [1 1 3]]")
    #expect(cluster.masters.map { $0.log.count { $0 == "EXEC" } } == [1, 1, 1])
    rig.expectNothingHeld()
  }

  @Test func onlyTheRedirectedSlotIsRepeated() {
    cluster.move(slotOf: "{a}", to: 0)
    #expect(execute("INCR {a}", "INCR {b}", "INCR {a}") == "[:1 :1 :2]")
    #expect(cluster.redirectCounts["MOVED"] != nil)
    rig.expectNothingHeld()
  }

  @Test func aFailedSlotDoesNotHideWhatAnotherHasExecuted() {
    cluster.masters[2].fault = { command, _ in command == "EXEC" ? .dropAfter : nil }
    #expect(execute("INCR {b}", "INCR {a}") == "[:1 -\(ErrorReply.uncertain)]")
    #expect(rig.worker.statistics.failedTotal == 1)
  }

  @Test func nothingRunsWhileOneOfTheShardsIsLost() {
    cluster.lost = [2]
    cluster.publish()
    #expect(execute("INCR {b}", "INCR {a}")?.hasPrefix("-NOMASTER") == true)
    #expect(cluster.value(of: "{b}") == nil)
  }

  @Test(arguments: ["RENAME {a} {b}", "EVAL s 2 {a} {b}", "MSET {a} 1 {b}"])
  func aCommandThatCannotBeSplitAbortsEverything(command: String) {
    #expect(execute("INCR {c}", command) == "-\(ErrorReply.transactionPoisoned)")
    #expect(cluster.value(of: "{c}") == nil)
  }

  @Test(arguments: ["WATCH {a}", "WATCH {a} {b}"]) func nothingIsSplitAfterAWatch(watch: String) {
    let client = rig.connect()
    rig.send(client, watch)
    #expect(execute("INCR {a}", "INCR {b}", on: client) == "-\(ErrorReply.transactionPoisoned)")
    #expect(execute("INCR {a}", "INCR {b}", on: client) == "[:1 :1]")
  }

  @Test func bothAreRefusedByDefault() {
    let plain = FakeCluster()
    let replies = plain.rig.send(
      plain.rig.connect(), "RENAME {a} {b}", "MULTI", "INCR {a}", "INCR {b}")
    #expect(replies == [crossSlot, "+OK", "+QUEUED", crossSlot])
  }

  // MARK: Renames

  /// Runs a rename of `{a}` to `{b}`. Returns its commands, followed by its reply.
  private func steps(replaces: Bool = true, bytesMax: Int = 1000, _ replies: [[String]]) -> [String]
  {
    var rename = CrossSlotRename(
      source: Array("{a}".utf8), destination: Array("{b}".utf8), replaces: replaces)
    let steps = replies.map {
      rename.received($0.map { Array(($0 + "\r\n").utf8) }, bytesMax: bytesMax)
    }
    return steps.map { step in
      switch step {
      case .reply(let bytes): String(decoding: bytes.prefix { $0 > 32 }, as: UTF8.self)
      case .send(let commands, _):
        String(decoding: commands[0], as: UTF8.self).split(separator: "\r\n")
          .filter { !"*$".contains($0.prefix(1)) }.joined(separator: " ")
      }
    }
  }

  @Test(arguments: [(":-1", 0), (":0", 1), (":500", 500)])
  func aRenameKeepsTheExpiryAndDeletesLast(ttl: String, lifetime: Int) {
    #expect(
      steps([["$1\r\nv", ttl], ["+OK"], [":1"]]) == [
        "RESTORE {b} \(lifetime) v REPLACE", "PEXPIRE {a} 0", "+OK",
      ])
  }

  @Test func aRenamesErrorSaysHowFarItGot() {
    let read = ["$1\r\nv", ":-1"]
    #expect(steps([["$-1", ":-2"]]) == ["-ERR"])
    #expect(steps([["$1\r\nv", ":-2"]]) == ["-ERR"])
    #expect(steps(bytesMax: 10, [read]) == ["-TOOBIG"])
    #expect(steps(replaces: false, [read, ["-BUSYKEY exists"]]) == ["RESTORE {b} 0 v", ":0"])
    #expect(steps([read, ["-NOMASTER x"]]).last == "-NOMASTER")
    #expect(steps([read, ["-UNREPLICATED x"]]).last == "-UNCERTAIN")
    #expect(steps([read, ["+OK"], ["-NOMASTER x"]]).last == "-UNCERTAIN")
    #expect(steps([read, ["+OK"], ["-UNREPLICATED x"]]).last == "-UNREPLICATED")
  }

  @Test func aClientThatLeavesDuringARenameHoldsNothing() {
    let client = rig.connect()
    cluster.masters[2].isFrozen = true
    #expect(rig.send(client, "RENAME {a} {b}", "GET {b}") == [])
    #expect(!cluster.masters[0].log.contains("GET {b}"))
    rig.leave(client)
    cluster.masters[2].isFrozen = false
    rig.advance(100)
    rig.expectNothingHeld()
  }
}
