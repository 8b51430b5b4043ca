// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RedisLab
import Synchronization
import TestSupport
import Testing

/// Fast failover at several hosts, and a service that crashes again and again. The killed
/// master comes back at any moment, also in the middle of its replacement.
@Suite("Repeated crashes with fast failover on several hosts", .faultTest)
struct CrashSeriesTests {
  private static let hastened = setting("failover.fastFailover=true")
  private static let options = TopologyOptions {
    $0.downAfterMilliseconds = 3000
    $0.failoverTimeoutMilliseconds = 4000
    // A master that is back before it was replaced must have its data, or all replicas lose theirs.
    $0.appendOnly = true
  }

  @Test(
    "Three crashes with three hosts cause no extra failover and lose no replicated write",
    arguments: TestRun.seeds([1], exploring: 1))
  func three(seed: UInt64) async throws { try await series(of: 3, hosts: 3, seed: seed) }

  @Test(
    "A hundred crashes, ten hosts", .longTier,
    arguments: TestRun.seeds([], exploring: 1))
  func hundred(seed: UInt64) async throws { try await series(of: 100, hosts: 10, seed: seed) }

  private func series(of count: Int, hosts: Int, seed: UInt64) async throws {
    try await Topology.with(Self.options) { lab in
      try await lab.shortenSentinelTimers()
      try await Self.withDaemons(hosts, for: lab) { daemons in
        let recorder = try await EventRecorder.start(lab)
        defer { recorder.stop() }
        let excused = Mutex<[TimeSpan]>([])
        let histories = Mutex<[History]>([])
        // Two hosts have clients; all of them watch the master, and would command a failover.
        let far = try await Load.on(daemons[hosts - 1], name: "far") { _ in
          let near = try await Load.on(daemons[0], name: "near") { load in
            var random = SimulationRandom(state: seed)
            for _ in 0..<count {
              let span = try await Self.crash(lab, daemons, &random)
              excused.withLock { $0.append(span) }
              try await load.waitForProgress(50)
            }
          }
          histories.withLock { $0.append(near) }
        }
        let master = try await lab.masterAgreed(with: daemons[0])
        for history in histories.withLock({ $0 }) + [far] {
          history.expectWork()
          try await history.verify(at: master, excused: excused.withLock { $0 })
        }
        let promotions = recorder.events.count { $0.channel == "+promoted-slave" }
        #expect(promotions <= count, "HOLDFAST_SEED=\(seed)")
        #expect(promotions > 0, "no master was ever replaced: this proves nothing")
      }
    }
  }

  /// One crash, and the way back to a whole topology.
  /// - Returns: when acknowledged writes may not have been replicated.
  private static func crash(
    _ lab: Topology, _ daemons: [Daemon], _ random: inout SimulationRandom
  ) async throws -> TimeSpan {
    let old = try await lab.masterAgreed(with: daemons[0])
    let isEmpty = random.chance(30)
    let pause = Duration.milliseconds(random.number(0...2000))
    let killed = RecordedTime()
    await old.kill()
    killed.mark()
    // A master that comes back without data, and is one still, takes them from its replicas: no
    // failover has to do with that.
    if isEmpty { try await lab.waitForPromotion(insteadOf: old) }
    try await Task.sleep(for: pause)
    try await old.restart(empty: isEmpty)
    try await lab.waitUntilAgreed()
    let master = try await lab.currentMaster()
    for daemon in daemons { try await daemon.waitUntilServing(master) }
    return killed.lag
  }

  private static func withDaemons(
    _ count: Int, for lab: Topology, _ daemons: [Daemon] = [],
    _ body: @Sendable ([Daemon]) async throws -> Void
  ) async throws {
    guard daemons.count < count else { return try await body(daemons) }
    try await withDaemon(
      try await Daemon.start(for: lab, setup: .optedOut, arguments: hastened)
    ) { daemon in
      try await withDaemons(count, for: lab, daemons + [daemon], body)
    }
  }
}
