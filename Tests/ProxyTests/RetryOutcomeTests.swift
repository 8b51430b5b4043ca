// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// The reply to a rejected or retried command matches what Redis did.
@Suite struct RetryOutcomeTests {
  private static let noReplicas = "NOREPLICAS Not enough good replicas to write."
  private let master = FakeMaster()

  private func codes(_ replies: [String]) -> [String] {
    replies.map { String($0.prefix { $0 != " " }) }
  }

  @Test(arguments: [FakeConnection.readOnly, noReplicas], [false, true])
  func aRejectedScriptIsRetriedWithoutGrowingPauses(_ error: String, _ isWatching: Bool) {
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SCRIPT LOAD publish")
    if isWatching { rig.send(client, "WATCH w") }
    master.fault = { line, _ in line.hasPrefix("EVALSHA") ? .error(error) : nil }
    rig.push(client, "EVALSHA \(master.digest("publish")) 0")
    rig.advance(3_400)
    #expect(client.replies().isEmpty)
    master.fault = nil
    rig.advance(200)
    #expect(client.replies() == ["ran"])
    #expect(master.store.executed.count { $0.hasPrefix("EVALSHA") } == 1)
    rig.send(client, "UNWATCH")
    rig.expectNothingHeld()
  }

  @Test func aScriptThatIsRejectedInsideMultiIsQueuedLater() {
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.fault = { line, _ in line.hasPrefix("EVAL") ? .error(Self.noReplicas) : nil }
    rig.push(client, "MULTI", "EVAL x 0", "EXEC")
    rig.advance(500)
    master.fault = nil
    rig.advance(500)
    #expect(client.replies() == ["+OK", "+QUEUED", "[+OK]"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [false, true])
  func aScriptKeepsItsErrorIfTheProbeIsLost(_ isWatching: Bool) {
    let rig = Rig.serving(master) { $0.durability = .async }
    let client = rig.connect()
    if isWatching { rig.send(client, "WATCH w") }
    master.fault = { line, _ in
      line == "EVAL error 0" ? .bytes(Array("-\(Self.noReplicas)\r\n".utf8), isLast: true) : nil
    }
    rig.push(client, "EVAL error 0")
    rig.advance(2_000)
    #expect(client.replies() == ["-\(Self.noReplicas)"])
    #expect(master.log.count { $0 == "EVAL error 0" } == 1)
    rig.expectNothingHeld()
  }

  /// A demotion closes connections, and no failover may show an app `READONLY`.
  @Test(arguments: ["EVAL error 0", "FCALL f 0"], [false, true])
  func aDemotedMastersScriptIsUncertainIfTheProbeIsLost(_ call: String, _ isWatching: Bool) {
    let rig = Rig.serving(master) { $0.durability = .async }
    let client = rig.connect()
    if isWatching { rig.send(client, "WATCH w") }
    master.fault = { line, _ in
      line == call ? .bytes(Array("-\(FakeConnection.readOnly)\r\n".utf8), isLast: true) : nil
    }
    rig.push(client, call)
    rig.advance(2_000)
    #expect(codes(client.replies()) == ["-UNCERTAIN"])
    #expect(master.log.count { $0 == call } == 1)
    rig.expectNothingHeld()
  }

  @Test(arguments: [FakeConnection.readOnly, "MASTERDOWN Link with MASTER is down"])
  func aLostProbeClosesAQueueConsumer(_ error: String) {
    let rig = Rig.serving(master)
    let worker = rig.connect()
    rig.send(rig.connect(), "RPUSH q x")
    #expect(rig.send(worker, "BLPOP q 0") == ["[q x]"])
    master.fault = { line, _ in
      line == "FCALL f 0" ? .bytes(Array("-\(error)\r\n".utf8), isLast: true) : nil
    }
    rig.push(worker, "FCALL f 0")
    rig.advance(2_000)
    #expect(worker.isClosed && worker.replies().isEmpty)
    rig.expectNothingHeld()
  }

  @Test func aDemotedMastersScriptIsUncertainIfALaterScriptSupersedesIt() {
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.fault = { line, _ in line.hasPrefix("FCALL") ? .error(FakeConnection.readOnly) : nil }
    rig.push(client, "FCALL f 1 k", "EVAL x 1 k")
    rig.advance(2_000)
    #expect(codes(client.replies()) == ["-UNCERTAIN", "+OK"])
    rig.expectNothingHeld()
  }

  @Test func aScriptOutlastsItsDeadlineUntilTheProbeIsAnswered() {
    let rig = Rig.serving(master) { $0.waitMilliseconds = 0 }
    let client = rig.connect()
    master.fault = { [master] line, _ in
      if line == "FCALL f 1" { master.isHoldingReplies = true }
      return line.hasPrefix("FCALL") ? .error(FakeConnection.readOnly) : nil
    }
    rig.push(client, "FCALL f 0")
    rig.advance(200)
    #expect(client.replies().isEmpty)
    (master.fault, master.isHoldingReplies) = (nil, false)
    rig.advance(200)
    #expect(client.replies().map { $0.hasPrefix("-READONLY") } == [false])
    rig.expectNothingHeld()
  }

  @Test(arguments: ["ERR failed after a write", noReplicas])
  func aScriptThatFailedMayHaveSupersededARejectedWrite(_ error: String) {
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.fault = { line, _ in
      line == "SET k 1" ? .error(Self.noReplicas) : line == "EVAL error 1 k" ? .error(error) : nil
    }
    rig.send(client, "SET k 1", "EVAL error 1 k")
    master.fault = nil
    rig.advance(1_000)
    #expect(!master.store.executed.contains("SET k 1"))
    rig.expectNothingHeld()
  }

  @Test(
    arguments: [FakeConnection.readOnly, noReplicas, "OOM command not allowed"], [false, true])
  func aWriteWhoseReplyWasLostIsUncertainIfItsRetryIsRejected(_ error: String, _ isWatching: Bool) {
    let rig = Rig.serving(master) { $0.waitMilliseconds = 1_000 }
    let client = rig.connect()
    if isWatching { rig.send(client, "WATCH w") }
    var count = 0
    master.fault = { line, _ in
      guard line == "SET k 1" else { return nil }
      count += 1
      return count == 1 ? .dropAfter : .error(error)
    }
    rig.push(client, "SET k 1")
    rig.advance(3_000)
    #expect(codes(client.replies()) == ["-UNCERTAIN"])
    rig.expectNothingHeld()
  }

  @Test func aRejectedExpiryIsNotAppliedToAKeyThatALostWriteCreated() {
    let rig = Rig.serving(master) { $0.durability = .async }
    let client = rig.connect()
    master.fault = { line, _ in
      if line == "EXPIRE k 9" { return .error(Self.noReplicas) }
      return line == "HSET k f v" ? .bytes([], isLast: true) : nil
    }
    rig.push(client, "EXPIRE k 9", "HSET k f v")
    rig.endIteration()
    rig.shared(master)?.run()
    master.fault = nil
    rig.advance(1_000)
    #expect(codes(client.replies()).first == "-NOMASTER")
    #expect(!master.store.executed.contains("EXPIRE k 9"))
    rig.expectNothingHeld()
  }

  @Test(arguments: ["HSET k f v", "INCR k"])
  func aHeldExpiryIsNotRetriedBeforeAWriteThatWasLostEarlier(_ later: String) {
    let rig = Rig.serving(master) {
      $0.isExactlyOnce = false
      $0.durability = .replicated(.count(1), timeoutMilliseconds: 9_000)
    }
    let client = rig.connect()
    master.isHoldingWaits = true
    #expect(rig.send(client, "EXPIRE k 9").isEmpty)
    rig.push(client, later)
    rig.endIteration()
    rig.isRefusing = true
    rig.cut(master)
    rig.pump()
    rig.isRefusing = false
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    rig.advance(1_000)
    #expect(codes(client.replies()).first == "-UNCERTAIN")
  }

  @Test(arguments: [
    "SETEX k 9 a; SETEX k 9 b; GET k", "SET k a; EXPIRE k 9; SET k b; EXPIRE k 9",
    "HSET k a 1; HSET k b 2; EXPIRE k 9", "DEL k; HMSET k a 1; PEXPIRE k 9; PERSIST k",
  ])
  func ordinarySessionPipelinesAreRetriedWhole(_ pipeline: String) {
    let commands = pipeline.split(separator: "; ").map {
      CommandReader().facts(
        Rig.bytes([String($0)]), of: ClientID(slot: 0, serial: 1), wasSent: true,
        hasRewrites: false, call: nil)
    }
    #expect(Replay.verdicts(commands, policy: .standard).allSatisfy { $0 == .resend })
  }

  @Test func repeatedWritesOfAKeyWithATombstoneAreRetried() {
    var rewrites = CommandRewrites()
    rewrites.tombstonePrefixes = [Array("k".utf8)]
    let rig = Rig.serving(master) { $0.rewrites = rewrites }
    let client = rig.connect()
    rig.push(client, "SETEX k 9 a", "SETEX k 9 b", "DEL k")
    rig.endIteration()
    rig.cut(master)
    rig.advance(1_000)
    #expect(client.replies() == ["+OK", "+OK", "+OK"])
  }
}
