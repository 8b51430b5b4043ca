// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("HOLDFAST.FAILOVERS reports", .faultTest)
struct FailoverReportTests {
  @Test("A crash report lists each phase in order and counts the affected requests")
  func crash() async throws {
    try await withLab(.quickToFailOver(), setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      #expect(try await daemon.failovers().isEmpty)
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { _ in
        // With a request under way that cannot be sent again: a frozen master does not answer.
        let client = try await daemon.connect()
        #expect(try await client.command("GET", "mine") == .null)
        old.freeze()
        try client.sendImmediately(["INCR", "mine"])
        _ = try await daemon.info()
        await old.kill()
        #expect(try await client.receive().errorWord == "UNCERTAIN")
        try await daemon.waitUntilServing(insteadOf: old)
        _ = try await daemon.firstFailover()
      }
      let report = try await daemon.firstFailover()
      #expect(report.text("kind") == "crash", "\(report)")
      Self.expectInOrder(
        report, ["odown", "fenced", "selected", "promotion-seen", "cut-over", "confirmed", "ended"])
      try await Self.expectWays(report, from: old, recorder, daemon)
      try await Self.expectCounts(report, history, daemon, uncertain: 1)
      // Connections broke before the sentinels agreed, and requests waited at least from then on.
      #expect(report.number("odown-ms") ?? 0 > 0)
      #expect(report.number("wait-max-ms") ?? 0 >= 400, "\(report)")
      #expect(try #require(report.number("possibly-lost-bytes")) >= 0)
    }
  }

  @Test("A switchover report starts with the fence and has no o_down phase")
  func planned() async throws {
    try await withLab(.quickToFailOver(), setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { _ in
        try await lab.commandFailover()
        try await daemon.waitUntilServing(insteadOf: old)
        _ = try await daemon.firstFailover()
      }
      let report = try await daemon.firstFailover()
      #expect(report.text("kind") == "planned", "\(report)")
      #expect(report.number("odown-ms") == nil)
      Self.expectInOrder(
        report, ["fenced", "selected", "promotion-seen", "cut-over", "confirmed", "ended"])
      try await Self.expectWays(report, from: old, recorder, daemon)
      try await Self.expectCounts(report, history, daemon)
      #expect(report.number("fenced-ms") ?? .max < 100, "\(report)")
      // The sentinels' own messages are in it, and writes that were never acknowledged.
      #expect(try #require(report.number("possibly-lost-bytes")) >= 0, "\(report)")
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon), replacing: old, recorder)
    }
  }

  /// Sentinel chooses by what a replica says now, not by what it has missed.
  @Test("Promoting a replica that restarted with old data is reported as data loss")
  func replicaWithOldData() async throws {
    try await withLab(.quickToFailOver(), setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let replicas = lab.nodes.filter { $0 !== old }
      for replica in replicas {
        _ = try await replica.query(["SAVE"])
        await replica.kill()
      }
      // For longer than the time between two looks at the master.
      let history = try await Load.on(daemon) { try await $0.waitForProgress(1500) }
      await old.kill()
      for replica in replicas { try await replica.restart() }
      try await daemon.waitUntilServing(insteadOf: old)
      let report = try await daemon.firstFailover()
      #expect(try await !history.lostWrites(at: lab.currentMaster()).isEmpty)
      #expect(report.text("history") == "behind", "\(report)")
      #expect(
        report.text("loss")?.contains("may include acknowledged writes") == true, "\(report)")
    }
  }

  /// Sentinel leaves a replaced master alone for ten seconds. It follows nobody then, and is all
  /// that is left.
  @Test("Data loss is reported if the new master dies before the old one replicates from it")
  func staleSuccessor() async throws {
    try await withLab(.quickToFailOver { $0.replicas = 1 }, setup: .optedOut) {
      lab, daemon in
      let (old, new) = (lab.nodes[0], lab.nodes[1])
      let (left, back) = (RecordedTime(), RecordedTime())
      let history = try await Load.on(daemon) { load in
        left.mark()
        try await lab.commandFailover()
        try await lab.waitForPromotion(insteadOf: old)
        try await daemon.waitUntilServing(new)
        try await Self.waitUntilEverySentinelCanPromote(old, in: lab)
        try await load.waitForProgress()
        try #require(try await old.query(["ROLE"]).elements?.first == .text("master"))
        await new.kill()
        try await daemon.waitUntilServing(old)
        back.mark()
        try await load.waitForProgress()
      }
      history.expectWork()
      try await history.verify(at: old, excused: [left.to(back)])
      #expect(try await history.lostWrites(at: old).count > 0, "this proves nothing")
      let reports = try await daemon.failovers()
      #expect(reports.first?.text("history") == "continued", "\(reports)")
      #expect(reports.last?.text("history") == "broken", "\(reports)")
    }
  }

  /// Each sentinel switches in its own time, and then connects to the old master as a new replica.
  private static func waitUntilEverySentinelCanPromote(_ old: Node, in lab: Topology) async throws {
    for sentinel in lab.sentinels {
      try await eventually("\(sentinel) being connected to \(old) as a replica", every: 20) {
        let list = try await sentinel.query(["SENTINEL", "REPLICAS", lab.options.masterName])
        return (list.elements ?? []).compactMap(\.dictionary).contains {
          $0["port"]?.integerValue == Int64(old.port) && $0["flags"]?.text == "slave"
        }
      }
    }
  }

  private static func expectInOrder(_ report: FailoverRecord, _ names: [String]) {
    let steps = report.steps
    #expect(steps.map(\.name) == names, "\(report)")
    let times = steps.map(\.milliseconds)
    #expect(zip(times, times.dropFirst()).allSatisfy { $0 <= $1 }, "\(report)")
    #expect(times.allSatisfy { 0...30_000 ~= $0 })
  }

  /// From where to where, on whose word, and the same in the log.
  private static func expectWays(
    _ report: FailoverRecord, from old: Node, _ recorder: EventRecorder, _ daemon: Daemon
  ) async throws {
    #expect(report.number("number") == 1)
    #expect(report.text("outcome") == "switched", "\(report)")
    #expect(report.text("old") == "\(old.endpoint)")
    let switched = try await recorder.wait(for: "+switch-master")
    let new = switched.payload.split(separator: " ").suffix(2).joined(separator: ":")
    #expect(report.text("new") == new)
    let epoch = recorder.first("+new-epoch")?.payload
    #expect(report.number("epoch").map { "\($0)" } == epoch)
    #expect(report.text("evidence")?.contains("verified with ROLE") == true, "\(report)")
    let kind = report.text("kind") ?? ""
    // Its line comes once all shards have told their figures.
    try await daemon.waitForLog("failover 1 (\(kind)) from \(old.endpoint) to \(new): switched")
  }

  private static func expectCounts(
    _ report: FailoverRecord, _ history: History, _ daemon: Daemon, uncertain: Int = 0
  ) async throws {
    // Each of the seven workers has one request under way, and came back for another while it
    // waited for none.
    let waited = report.number("waited") ?? 0
    #expect(5...100 ~= waited, "\(report)")
    let (half, most, longest) = (
      report.number("wait-p50-ms") ?? -1, report.number("wait-p99-ms") ?? -1,
      report.number("wait-max-ms") ?? -1
    )
    #expect(0...most ~= half && most <= longest && longest > 0, "\(report)")
    #expect(Double(longest) <= history.longestWait.inMilliseconds + 50, "\(report)")
    let told = uncertain + (history.errorCounts["UNCERTAIN"] ?? 0)
    #expect(report.number("uncertain") == Int64(told), "\(report)")
    let resent = try await daemon.info()["holdfast_resent"]
    #expect(report.number("resent").map { "\($0)" } == resent, "\(report)")
    for name in ["nomaster", "overloaded", "unreplicated", "possibly-lost-writes"] {
      #expect(report.number(name) == 0, "\(name): \(report)")
    }
  }
}
