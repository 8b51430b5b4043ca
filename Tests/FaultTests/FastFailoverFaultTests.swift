// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// Sentinel's timeout outlasts these tests, so only the daemon can start a failover.
@Suite("Fast failover replaces a dead master before down-after-milliseconds", .faultTest)
struct FastFailoverFaultTests {
  @Test("After kill -9, writes resume before +sdown", arguments: [true, false])
  func kill(isDurable: Bool) async throws {
    // The request is sent only once, and the load can starve the daemon for longer than 500 ms.
    let timeouts = setting(
      "sentinel.connectTimeoutMilliseconds=5000", "sentinel.queryTimeoutMilliseconds=5000")
    let setup: DaemonSetup = isDurable ? .recommended : .withoutDurability
    try await withLab(.slowToFailOver(), setup: setup, arguments: timeouts) {
      lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { _ in
        await old.killWithEqualReplicas()
        killed.mark()
        try await daemon.waitUntilServing(insteadOf: old)
      }
      history.expectWork()
      #expect(recorder.first("+sdown") == nil)
      try await lab.waitUntilAgreed()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon), excused: [killed.lag])
      let report = try await daemon.firstFailover()
      #expect(report.text("kind") == "crash" && report.number("hastened-ms") != nil, "\(report)")
      #expect(report.text("outcome") == "switched")
      #expect(try await daemon.failovers().count == 1)
    }
  }

  @Test("A frozen master causes no fast failover")
  func frozen() async throws {
    try await withLab(.slowToFailOver()) { lab, daemon in
      try await daemon.waitUntilServing(lab.initialMaster)
      let client = try await daemon.connect()
      lab.initialMaster.freeze()
      try await client.send(["SET", "k", "v"])
      await #expect(throws: LabError.self) { try await client.receive(timeoutMilliseconds: 3000) }
      lab.initialMaster.thaw()
      #expect(try await client.receive() == .simple("OK"))
      #expect(try await daemon.failovers().allSatisfy { $0.number("hastened-ms") == nil })
      #expect(try await lab.currentMaster() === lab.initialMaster)
    }
  }

  @Test("In maintenance mode, a dead master is waited for, but a restarted one is replaced")
  func maintenance() async throws {
    try await withLab(.slowToFailOver()) { lab, daemon in
      let old = lab.initialMaster
      try await daemon.waitUntilServing(old)
      let client = try await daemon.connect()
      #expect(
        try await client.command("SET", "holdfast:maintenance", "1", "EX", "600") == .simple("OK"))
      try await eventually("the mark at the replicas") {
        for node in lab.nodes.dropFirst() {
          guard try await node.query(["EXISTS", "holdfast:maintenance"]) == .integer(1) else {
            return false
          }
        }
        return true
      }
      try await old.query(["CONFIG", "SET", "repl-diskless-sync", "yes"])
      try await old.query(["CONFIG", "SET", "repl-diskless-sync-delay", "5"])
      try await old.query(["CONFIG", "REWRITE"])
      await old.kill()
      try await daemon.waitForLog("holdfast:maintenance is set")
      #expect(try await lab.currentMaster() === old)
      try await old.restart()
      try await daemon.waitUntilServing(insteadOf: old)
      #expect(try await client.command("EXISTS", "holdfast:maintenance") == .integer(1))
    }
  }
}
