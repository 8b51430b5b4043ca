// SPDX-License-Identifier: Apache-2.0
import Glibc
import ProxyTestKit
import RESP
import RedisLab
import TestSupport
import Testing

/// The leader dies after it has promoted a replica and before it has told the others: the price of
/// following a promotion early, and its bounds.
@Suite("The leader is killed while it waits for the promotion", .faultTest)
struct LeaderLossTests {
  private static let options = TopologyOptions.quickToFailOver {
    $0.failoverTimeoutMilliseconds = 2500
    $0.keepsSentinelTimers = true
  }

  @Test(
    "After a rollback to the live old master, writes to the promoted node are reported lost",
    arguments: [true, false])
  func masterAlive(isDemotedSoon: Bool) async throws {
    try await Self.withLab { lab, daemon in
      let old = lab.initialMaster
      // Else it is demoted long after it was fenced and given up.
      if isDemotedSoon { try await lab.shortenSentinelTimers() }
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { load in
        let leader = lab.sentinels[0]
        try await Self.waitUntilJustInformed(leader)
        async let promoted = Self.killLeader(of: lab, recorder)
        try await lab.commandFailover(by: leader)
        // It may be over before anybody looks: nobody confirms it, so it does not last.
        try await daemon.waitForLog("master is \(try await promoted.endpoint), was \(old.endpoint)")
        try await daemon.waitUntilServing(old)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      #expect(try await lab.masterAgreed(with: daemon) === old)
      try await history.verify(at: old, excused: recorder.unconfirmedPromotion)
      try await Self.expectAbandoned(daemon, history, old)
    }
  }

  @Test("If the old master is dead, requests resume after a second failover")
  func masterDead() async throws {
    try await Self.withLab { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        async let promoted = Self.killLeader(of: lab, recorder)
        await old.kill()
        killed.mark()
        try await daemon.waitUntilServing(try await promoted)
        try await load.waitForProgress()
        // The survivors do not know of it: they promote one of the two, after their own time.
        try await recorder.wait(for: "+switch-master")
        try await load.waitForProgress()
        try await old.restart()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      let master = try await lab.masterAgreed(with: daemon)
      #expect(master !== old)
      try await history.verify(
        at: master, excused: recorder.unconfirmedPromotion + [killed.lag])
      let first = try #require(try await daemon.failovers().first)
      #expect(first.text("kind") == "crash")
      let lost = try await history.lostWrites(at: master).filter {
        $0.write.acknowledged > killed.time
      }
      let listed = try await daemon.failovers().reduce(0) {
        $0 + ($1.number("possibly-lost-writes") ?? 0)
      }
      #expect(Int64(lost.count) <= listed, "\(first)")
    }
  }

  @Test("earlyCutOver never: writes wait, and nothing is lost", .longTier)
  func neverEarly() async throws {
    let arguments = setting("failover.earlyCutOver=never")
    try await Self.withLab(arguments: arguments) { lab, daemon in
      let old = lab.initialMaster
      try await lab.shortenSentinelTimers()
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let history = try await Load.on(daemon) { load in
        async let promoted = Self.killLeader(of: lab, recorder, isFollowed: false)
        try await lab.commandFailover()
        _ = try await promoted
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      #expect(try await lab.masterAgreed(with: daemon) === old)
      // The leader might come back for as long as a request may wait.
      try await history.verify(at: old, mayRefuse: true)
      #expect(try await daemon.firstFailover().text("outcome") == "aborted")
    }
  }

  private struct LeaderKnew: Error {}

  /// Where the machine is busy the leader may hear of the promotion before it can be killed. That
  /// is another case than the one in question: all begins anew.
  private static func withLab(
    arguments: [String] = [], _ body: @Sendable (Topology, Daemon) async throws -> Void
  ) async throws {
    for triesLeft in (0..<5).reversed() {
      do {
        return try await FaultTests.withLab(
          options, setup: .optedOut, arguments: arguments, body)
      } catch is LeaderKnew where triesLeft > 0 {}
    }
  }

  /// The node that was promoted; its leader is gone before it knew that. It asks once a second.
  private static func killLeader(
    of lab: Topology, _ recorder: EventRecorder, isFollowed: Bool = true
  ) async throws -> Node {
    let promoted = try await LabThread.run {
      let event: SentinelEvent = try poll("+failover-state-wait-promotion") {
        recorder.first("+failover-state-wait-promotion")
      }
      let node: Node = try poll("the promotion") {
        try lab.nodes.dropFirst().first {
          try $0.queryBlocking(["ROLE"]).elements?.first == .text("master")
        }
      }
      // Holdfast has followed, and apps write there: else there is nothing to lose.
      if isFollowed {
        // Four clients send one SETEX at a time, so most of these have been acknowledged.
        let enough = try setexCount(at: node) + 12
        _ = try poll("writes at the promoted node") {
          try setexCount(at: node) >= enough ? true : nil
        }
      }
      lab.sentinels[event.sentinel].killNow()
      return node
    }
    guard recorder.first("+promoted-slave") == nil else { throw LeaderKnew() }
    return promoted
  }

  /// A leader asks replicas once a second, at once if that is due as it begins. So it must not be
  /// due soon after, or the leader hears of the promotion before anybody can kill it.
  private static func waitUntilJustInformed(_ sentinel: Node) async throws {
    try await eventually("fresh INFO of the replicas", every: 10) {
      let replicas = try await sentinel.query(["SENTINEL", "REPLICAS", "mymaster"]).elements ?? []
      let ages = replicas.compactMap { $0.dictionary?["info-refresh"]?.text.flatMap { Int($0) } }
      return ages.count == 2 && ages.allSatisfy { $0 < 400 || (1200..<9000).contains($0) }
    }
  }

  private static func setexCount(at node: Node) throws -> Int {
    let statistics = try node.queryBlocking(["INFO", "commandstats"]).text ?? ""
    let calls = statistics.split(separator: "cmdstat_setex:calls=").dropFirst().first
    return calls.flatMap { Int($0.prefix(while: \.isNumber)) } ?? 0
  }

  /// Again and again, much faster than a second has gone.
  private static func poll<T>(_ what: String, _ attempt: () throws -> T?) throws -> T {
    let end = ContinuousClock.now + .seconds(30)
    while ContinuousClock.now < end {
      if let answer = try? attempt() { return answer }
      usleep(500)
    }
    throw LabError.timeout(what)
  }

  private static func expectAbandoned(
    _ daemon: Daemon, _ history: History, _ old: Node
  ) async throws {
    let first = try await daemon.firstFailover()
    #expect(first.text("kind") == "planned" && first.text("outcome") == "abandoned", "\(first)")
    #expect(first.number("confirmed-ms") == nil)
    // It took writes for no longer than provisionalMilliseconds, and all of them are counted.
    let lost = try await history.lostWrites(at: old).count
    #expect(lost > 0, "nothing was written meanwhile: this proves nothing")
    let listed = first.number("possibly-lost-writes") ?? 0
    #expect(Int64(lost) <= listed, "\(first)")
    let list = first.fields["possibly-lost"]?.elements?.compactMap(\.text) ?? []
    #expect(list.count == min(listed, 100) && list.contains("SETEX load:*"))
    #expect(list.allSatisfy { $0.hasSuffix(":*") }, "a key is shown")
    #expect(daemon.log.contains("no majority has confirmed the promotion"))
  }
}
