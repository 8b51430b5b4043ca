// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import TestSupport
import Testing

/// Whenever the leader of a failover is lost after the promotion: what that costs a host which
/// follows promotions early, and one that never does.
@Suite("The leader is killed or stopped at any moment after the promotion", .faultTest)
struct LeaderLossTimingTests {
  struct Loss: CustomTestStringConvertible, Sendable {
    /// After the promotion.
    let milliseconds: Int
    /// Nil: it is killed.
    let pauseMilliseconds: Int?
    let isCrash: Bool

    var testDescription: String {
      let end = pauseMilliseconds.map { "stopped for \($0) ms" } ?? "killed"
      return "\(isCrash ? "crash" : "planned"), \(end) after \(milliseconds) ms"
    }
  }

  /// All of them take some hours.
  private static let losses: [Loss] = {
    guard TestRun.isLong else {
      return [Loss(milliseconds: 300, pauseMilliseconds: 5000, isCrash: false)]
    }
    let pauses: [Int?] = [nil, 1500, 5000, 12_000]
    return stride(from: 0, through: 3000, by: 50).flatMap { milliseconds in
      pauses.flatMap { pause in
        [false, true].map {
          Loss(milliseconds: milliseconds, pauseMilliseconds: pause, isCrash: $0)
        }
      }
    }
  }()

  @Test(
    "Early cut-over bounds and reports lost writes, and disabling it avoids the loss",
    arguments: losses)
  func lost(_ loss: Loss) async throws {
    let options = TopologyOptions {
      $0.failoverTimeoutMilliseconds = 2500
      // What doctor advises. With less, Sentinel may replace the new master, too, whoever leads.
      $0.downAfterMilliseconds = 2000
      $0.keepsSentinelTimers = true
    }
    try await withLab(options, setup: .optedOut) { lab, early in
      let never = try await Daemon.start(
        for: lab, setup: .optedOut, arguments: setting("failover.earlyCutOver=never"))
      try await withDaemon(never) { never in
        let recorder = try await EventRecorder.start(lab)
        defer { recorder.stop() }
        let struck = RecordedTime()
        let gone = RecordedTime()
        let neverHistory = Held(History())
        let history = try await Load.on(early, name: "early", sessions: 1, counters: 1) { _ in
          neverHistory.value = try await Load.on(never, name: "never", sessions: 1, counters: 1) {
            _ in
            try await Self.failOver(lab, loss, recorder, struck, gone)
            try await lab.waitUntilAgreed()
            let master = try await lab.currentMaster()
            for daemon in [early, never] { try await daemon.waitUntilServing(master) }
          }
        }
        let master = try await lab.masterAgreed(with: early)
        // What no replica had yet is lost with a crashed master, whoever leads.
        let lag = loss.isCrash ? [struck.lag] : []
        try await neverHistory.value.verify(at: master, excused: lag, mayRefuse: true)
        try await Self.verify(history, of: early, at: master, lag, struck, gone)
      }
    }
  }

  /// `failover.provisionalMilliseconds`, and what a busy machine adds.
  private static let exposed = Duration.milliseconds(1200 + 400)
  /// Until the daemon knows that a sentinel is silent.
  private static let unnoticed = Duration.milliseconds(750 + 400)

  private static func verify(
    _ history: History, of daemon: Daemon, at master: Node, _ lag: [TimeSpan],
    _ struck: RecordedTime,
    _ gone: RecordedTime
  ) async throws {
    let lost = try await history.lostWrites(at: master).map(\.write.acknowledged).filter { time in
      !lag.contains { $0.contains(time) }
    }
    // The others may never hear of the promotion, though its leader lives for seconds. So the loss
    // may lie anywhere until the leader is missed; how long it lasts is checked below.
    let unconfirmed = struck.time...gone.time + unnoticed
    // A leader that is gone right after its announcement may come back with it: writes wait until
    // the others have taken the promotion back, which may take 20 s.
    try await history.verify(
      at: master, excused: lag + [unconfirmed], mayRefuse: true)
    guard let first = lost.min(), let last = lost.max() else { return }
    #expect(last - first <= exposed)
    let listed = try await daemon.failovers().reduce(0) {
      $0 + ($1.number("possibly-lost-writes") ?? 0)
    }
    #expect(Int64(lost.count) <= listed)
  }

  private static func failOver(
    _ lab: Topology, _ loss: Loss, _ recorder: EventRecorder, _ struck: RecordedTime,
    _ gone: RecordedTime
  ) async throws {
    struck.mark()
    if loss.isCrash { await lab.initialMaster.kill() } else { try await lab.commandFailover() }
    try await eventually("a promotion", every: 1) {
      for node in lab.nodes.dropFirst() {
        if try await node.query(["ROLE"]).elements?.first == .text("master") { return true }
      }
      return false
    }
    try await Task.sleep(for: .milliseconds(loss.milliseconds))
    let elected = try #require(recorder.events.last { $0.channel == "+elected-leader" })
    let leader = lab.sentinels[elected.sentinel]
    gone.mark()
    guard let pause = loss.pauseMilliseconds else { return await leader.kill() }
    leader.freeze()
    try await Task.sleep(for: .milliseconds(pause))
    leader.thaw()
  }
}
