// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Sessions
import Testing

@testable import Proxy

/// What operators are told of requests that get no answer, or a refusal.
@Suite struct RequestStatusTests {
  /// A command that was sent and is to be sent again waits as much as one that never left.
  @Test func waitIsMeasuredFromFirstSend() throws {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.waitMilliseconds = 3_000
      $0.commandTimeoutMilliseconds = 1_500
    }
    let client = rig.connect()
    rig.send(client, "PING")
    #expect(rig.worker.statistics.oldestSentMilliseconds == nil)
    master.isFrozen = true
    let start = rig.now
    rig.push(client, "GET a")
    rig.advance(1_000)
    #expect(rig.worker.statistics.oldestSentMilliseconds == start)
    #expect(rig.worker.statistics.firstDeadlineMilliseconds == nil)
    rig.announce(.waiting(reason: "it is silent"))
    rig.advance(1_000)
    #expect(rig.worker.statistics.waiting == 1)
    let deadline = try #require(rig.worker.statistics.firstDeadlineMilliseconds)
    #expect(abs(deadline - start - 3_000) <= 100)
    rig.advance(1_100)
    #expect(client.replies().map { $0.prefix(9) } == ["-NOMASTER"])
    #expect(rig.worker.statistics.firstDeadlineMilliseconds == nil)
  }

  @Test func logsOnlyKnownPrefixOfScriptError() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let error = "OOM command not allowed for session 3f6c0a"
    master.fault = { line, _ in line.hasPrefix("EVAL") ? .error(error) : nil }
    #expect(rig.send(client, "EVAL x 0") == ["-\(error)"])
    #expect(rig.workerNotes == [.masterRefuses("OOM command not allowed")])
  }

  @Test func logsRecoveryAfterMinuteWithoutRejections() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.fault = { line, _ in line.hasPrefix("SET") ? .error("OOM command not allowed") : nil }
    rig.send(client, "SET a 1")
    rig.advance(50_000)
    #expect(rig.workerNotes == [.masterRefuses("OOM command not allowed")])
    rig.advance(20_000)
    #expect(rig.workerNotes == [.masterRefuses("OOM command not allowed"), .masterAccepts])
    rig.advance(70_000)
    #expect(rig.workerNotes.count == 2)
  }

  @Test(arguments: [
    ("OOM command not allowed when used memory > 'maxmemory'.", true),
    ("MISCONF Redis is configured to save RDB snapshots", true),
    ("BUSY Redis is busy running a script.", true), ("WRONGTYPE Operation against a key", false),
  ])
  func reportsRejectionsCausedByServerState(error: String, isTold: Bool) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 500 }
    let client = rig.connect()
    rig.send(client, "GET a")
    let waited = rig.worker.statistics.waits[.master].count
    master.fault = { line, _ in line.hasPrefix("SET") ? .error(error) : nil }
    for _ in 0..<3 {
      rig.push(client, "SET a 1")
      rig.advance(700)
    }
    #expect(client.replies() == [String](repeating: "-\(error)", count: 3))
    #expect(rig.worker.statistics.trouble?.text == (isTold ? error : nil))
    #expect(rig.worker.statistics.trouble.map { $0.count >= 3 } ?? !isTold)
    #expect(rig.workerNotes == (isTold ? [.masterRefuses(error)] : []), "once, when it begins")
    let waits = isTold && !error.hasPrefix("OOM") ? 3 : 0
    #expect(
      rig.worker.statistics.waits[.master].count - waited == waits,
      "each has waited once, however often tried"
    )
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    #expect(rig.worker.statistics.trouble == nil, "it is the old master's")
  }
}
