// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Transactions that came whole, and whose connection was lost before any reply.
@Suite struct TransactionRetryTests {
  struct Case: Sendable, CustomTestStringConvertible {
    let commands: [String]
    let isExecuted: Bool
    let replies: [String]
    var replay = ProxyConfiguration.ReplayPolicy.standard
    var testDescription: String {
      "\(commands.joined(separator: ", ")) \(isExecuted ? "executed" : "not executed") \(replay)"
    }
  }

  private static let begun = ["+OK", "+QUEUED"]
  private static let lost = ["+OK", "+QUEUED", "-UNCERTAIN"]

  @Test(arguments: [
    Case(commands: ["SET a 1"], isExecuted: true, replies: begun + ["[+OK]"]),
    Case(commands: ["SET a 1"], isExecuted: false, replies: begun + ["[+OK]"]),
    Case(commands: ["GET a"], isExecuted: true, replies: begun + ["[nil]"]),
    Case(commands: ["DEL a"], isExecuted: true, replies: begun + ["[:0]"]),
    Case(commands: ["DEL a"], isExecuted: true, replies: lost, replay: .strict),
    Case(commands: ["SET a 1"], isExecuted: true, replies: begun + ["[+OK]"], replay: .strict),
    Case(commands: ["INCR a"], isExecuted: true, replies: lost),
    // Taken again, the read would see what the write behind it did.
    Case(
      commands: ["GET a", "DEL a"], isExecuted: true,
      replies: ["+OK", "+QUEUED", "+QUEUED", "-UNCERTAIN"]),
    Case(
      commands: ["HGETEX a PERSIST FIELDS 1 f", "HDEL a f"], isExecuted: true,
      replies: ["+OK", "+QUEUED", "+QUEUED", "-UNCERTAIN"]),
    Case(
      commands: ["GET a", "SET b 1"], isExecuted: true,
      replies: ["+OK", "+QUEUED", "+QUEUED", "[nil +OK]"]),
    Case(commands: ["INCR a"], isExecuted: false, replies: lost),
    Case(
      commands: ["SET a 1", "INCR a"], isExecuted: true,
      replies: ["+OK", "+QUEUED", "+QUEUED", "-UNCERTAIN"]),
  ])
  func retriesOnlyIdempotentTransactions(_ example: Case) {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.durability = .async
      $0.replay = example.replay
    }
    let client = rig.connect()
    var isFirst = true
    master.fault = { line, _ in
      guard line == "EXEC", isFirst else { return nil }
      isFirst = false
      return example.isExecuted ? .dropAfter : .dropBefore
    }
    master.isHoldingReplies = true
    rig.push(client, Rig.bytes(["MULTI"] + example.commands + ["EXEC"]))
    rig.pump()
    master.isHoldingReplies = false
    rig.advance(500)
    let replies = client.replies().map { $0.hasPrefix("-UNCERTAIN") ? "-UNCERTAIN" : $0 }
    #expect(replies == example.replies)
    #expect(!client.isClosed)
    #expect(rig.send(client, "PING") == ["+PONG"])
    rig.expectNothingHeld()
  }

  @Test func transactionWithUnsentExecRunsOnNewMaster() {
    let store = FakeStore()
    let old = FakeMaster(store: store)
    let next = FakeMaster(port: 6380, runID: "run-b", store: store)
    let rig = Rig.serving(old)
    let client = rig.connect()
    rig.push(client, "MULTI", "INCR a", "EXEC")
    rig.cut(old)
    rig.serve(next)
    rig.advance(200)
    #expect(client.replies() == ["+OK", "+QUEUED", "[:1]"])
    #expect(store.values[0]?["a"] == "1")
    rig.expectNothingHeld()
  }

  @Test(arguments: [("UNWATCH", "+OK", "[:1]"), ("GET a", "nil", "nil")])
  func pipelinedCommandBeforeMultiCausesNoError(command: String, reply: String, result: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "WATCH a")
    rig.push(client, command, "MULTI", "INCR a", "EXEC")
    rig.cut(master)
    rig.advance(500)
    #expect(client.replies() == [reply, "+OK", "+QUEUED", result])
    rig.expectNothingHeld()
  }

  @Test func watchedTransactionIsNotRetried() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.durability = .async }
    let client = rig.connect()
    rig.send(client, "WATCH a")
    master.fault = { line, _ in line == "EXEC" ? .dropAfter : nil }
    rig.push(client, "MULTI", "SET a 1", "EXEC")
    rig.advance(500)
    #expect(client.replies().last?.hasPrefix("-UNCERTAIN") == true)
    #expect(master.log.filter { $0 == "EXEC" }.count == 1)
    rig.expectNothingHeld()
  }

  /// Redis looks at a command's reasons to fail when it is queued.
  @Test(
    arguments: [
      "NOREPLICAS Not enough good replicas to write.", "MISCONF Redis is configured to save",
      "BUSY Redis is busy running a script.",
      "READONLY You can't write against a read only replica.",
    ], [true, false])
  func retriesTransientErrorWhileQueuing(_ refusal: String, _ isWhole: Bool) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    var count = 0
    master.fault = { line, _ in
      guard line == "INCR a" else { return nil }
      count += 1
      return count <= 3 ? .error(refusal) : nil
    }
    rig.push(client, "MULTI", "INCR a")
    if isWhole { rig.push(client, "GET a", "EXEC", "GET a") }
    rig.pump()
    #expect(client.replies() == ["+OK"])
    rig.advance(1_000)
    if !isWhole { rig.push(client, "GET a", "EXEC", "GET a") }
    rig.pump()
    #expect(client.replies() == ["+QUEUED", "+QUEUED", "[:1 1]", "1"])
    #expect(count == 4)
    rig.expectNothingHeld()
  }

  @Test func returnsQueuingErrorAtDeadline() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 1_000 }
    let client = rig.connect()
    master.fault = { line, _ in
      line == "INCR a" ? .error("NOREPLICAS Not enough good replicas to write.") : nil
    }
    rig.push(client, "MULTI", "INCR a", "INCR b", "EXEC", "GET b")
    rig.advance(2_000)
    let replies = client.replies()
    #expect(replies.count == 5 && replies[0] == "+OK", "\(replies)")
    #expect(replies[1].hasPrefix("-NOREPLICAS") && replies[3].hasPrefix("-EXECABORT"))
    #expect(replies[4] == "nil")
    rig.expectNothingHeld()
  }

  @Test func transactionRetriesAreBounded() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.durability = .async }
    let client = rig.connect()
    master.fault = { line, _ in line == "EXEC" ? .dropAfter : nil }
    for _ in 1...2 {
      rig.push(client, "MULTI", "SET a 1", "EXEC")
      rig.advance(4_000)
      #expect(client.replies().last?.hasPrefix("-UNCERTAIN") == true)
    }
    #expect(master.log.filter { $0 == "EXEC" }.count == 8)
    rig.expectNothingHeld()
  }

  @Test func retryPrecedesLaterPipelinedCommands() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    var isFirst = true
    master.fault = { line, _ in
      guard line == "EXEC", isFirst else { return nil }
      isFirst = false
      return .dropAfter
    }
    rig.push(client, "MULTI", "SET a 1", "EXEC", "GET a", "INCR a")
    rig.advance(500)
    #expect(client.replies() == ["+OK", "+QUEUED", "[+OK]", "1", ":2"])
    rig.expectNothingHeld()
  }
}
