// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

/// Holdfast's pauses are short because it switches to the promoted replica before Sentinel
/// announces it. These tests hold the announcement back, so the order does not depend on the
/// machine's speed.
@Suite("Writes resume before the first +switch-master", .faultTest)
struct ResumeOrderTests {
  enum Fault: CaseIterable { case planned, kill, freeze }

  private static func hasSentinelDebug() async throws -> Bool {
    let options = TopologyOptions { ($0.replicas, $0.sentinels, $0.quorum) = (0, 1, 1) }
    return try await Topology.with(options) { try await $0.sentinels[0].timers() != nil }
  }

  @Test(
    .enabled("needs SENTINEL DEBUG, which Redis 6.2 lacks") { try await hasSentinelDebug() },
    arguments: Fault.allCases)
  func writesResumeFirst(after fault: Fault) async throws {
    // Replicated writes wait for the sentinels' confirmation, and this test picks the leader.
    let arguments = setting("failover.provisionalMilliseconds=60000")
    try await withLab(.slowToFailOver(), setup: .optedOut, arguments: arguments) {
      lab, daemon in
      let (old, leader) = (lab.initialMaster, lab.sentinels[0])
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let struck = RecordedTime()
      let history = try await Load.on(daemon) { load in
        // The leader learns of the promotion from INFO, and ignores a reply to PING in its place.
        try await Self.set(["rename-command", "INFO", "PING"], at: leader, of: lab)
        try await Self.cause(fault, in: lab, leader: leader, struck)
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        #expect(recorder.first("+promoted-slave") == nil)
        #expect(recorder.first("+switch-master") == nil)

        try await Self.set(["down-after-milliseconds", "120000"], at: leader, of: lab)
        try await Self.set(["rename-command", "INFO", "INFO"], at: leader, of: lab)
        try await Self.setPingPeriod(1000, at: leader)
        try await recorder.wait(for: "+switch-master")
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        excused: fault == .planned ? [] : [struck.lag])
    }
  }

  private static func cause(
    _ fault: Fault, in lab: Topology, leader: Node, _ struck: RecordedTime
  ) async throws {
    switch fault {
    case .planned: return try await lab.commandFailover(by: leader)
    case .kill: await lab.initialMaster.kill()
    case .freeze: lab.initialMaster.freeze()
    }
    struck.mark()
    // Only this sentinel detects the fault, so it wins the election.
    let timeout = "\(TopologyOptions.downAfterMillisecondsMin)"
    try await set(["quorum", "1", "down-after-milliseconds", timeout], at: leader, of: lab)
    // It selects only replicas whose INFO is less than five ping periods old.
    try await setPingPeriod(20_000, at: leader)
  }

  private static func setPingPeriod(_ milliseconds: Int, at sentinel: Node) async throws {
    let reply = try await sentinel.query(["SENTINEL", "DEBUG", "ping-period", "\(milliseconds)"])
    try #require(reply == .simple("OK"))
  }

  private static func set(_ options: [String], at sentinel: Node, of lab: Topology) async throws {
    let reply = try await sentinel.query(["SENTINEL", "SET", lab.options.masterName] + options)
    try #require(reply == .simple("OK"))
  }
}
