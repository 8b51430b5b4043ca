// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// `failover.hasten`: Sentinel's own patience does not become that of every request.
@Suite("A dead master is replaced before Sentinel has waited for it", .faultTest)
struct FastFailoverFaultTests {
  private static let hastened = setting("failover.hasten=refused")

  private static func patient(_ milliseconds: Int) -> TopologyOptions {
    TopologyOptions { $0.downAfterMilliseconds = milliseconds }
  }

  @Test("After kill -9, the failover begins before +sdown", arguments: [5000, 30_000])
  func kill(downAfterMilliseconds: Int) async throws {
    try await withLab(Self.patient(downAfterMilliseconds), arguments: Self.hastened) {
      lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        // A kill between the master's writes to its two replicas would rule out a fast failover.
        old.freeze()
        await old.kill()
        killed.mark()
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
      }
      history.expectWork()
      // Writes have resumed by now.
      let began = try await recorder.wait(for: "+try-failover")
      let markedDown = recorder.events.first {
        $0.channel == "+sdown" && $0.payload.hasPrefix("master ")
      }
      expectInTime(
        began.milliseconds < markedDown?.milliseconds ?? .infinity,
        "the failover began only after +sdown")
      // A busy machine could use up the shorter timeout between the two events.
      if downAfterMilliseconds == 30_000 {
        expectInTime(markedDown == nil, "writes resumed only after +sdown")
      }
      try await lab.waitUntilAgreed()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon), excused: [killed.lag])
      let report = try await daemon.firstFailover()
      #expect(report.text("kind") == "crash" && report.number("hastened-ms") != nil, "\(report)")
      #expect(report.text("outcome") == "switched")
      #expect(try await daemon.failovers().count == 1)
    }
  }

  @Test("A stopped master is waited for, as Sentinel has it")
  func frozen() async throws {
    try await withLab(Self.patient(30_000), arguments: Self.hastened) { lab, daemon in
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

  @Test("In maintenance a dead master is waited for")
  func maintenance() async throws {
    try await withLab(Self.patient(30_000), arguments: Self.hastened) { lab, daemon in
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
      await old.kill()
      try await daemon.waitForLog("holdfast:maintenance is set")
      try await old.restart()
      try await daemon.waitUntilServing(old)
      #expect(try await lab.currentMaster() === old)
    }
  }
}
