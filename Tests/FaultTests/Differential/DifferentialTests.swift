// SPDX-License-Identifier: Apache-2.0
import Glibc
import RedisLab
import TestSupport
import Testing

/// Random commands, sent to a plain Redis and through the daemon to another one: the replies are
/// the same bytes, but for what ``Differences`` and ``VersionDifferences`` list.
@Suite(
  "The same replies as from Redis itself", .faultTest(.cpuBound),
  .fullTier)
struct DifferentialTests {
  @Test("Data of all types, scripts, mistakes")
  func data() async throws { try await Self.check(.data, count: 525) }

  @Test("MULTI, EXEC, WATCH")
  func transactions() async throws { try await Self.check(.transactions, count: 210) }

  @Test("HELLO, AUTH, CLIENT, COMMAND, CONFIG")
  func connection() async throws { try await Self.check(.connection, count: 210) }

  @Test("Subscriptions, with messages of another client")
  func subscribers() async throws { try await Self.check(.subscribers, count: 105) }

  @Test("Administrative commands with the permissive profile: CONFIG, DEBUG, ACL, FLUSHALL")
  func administration() async throws { try await Self.check(.administration, count: 63) }

  @Test(arguments: [SequenceKind.data, .transactions])
  func exactlyOnce(kind: SequenceKind) async throws {
    try await Self.check(kind, count: 90, isExactlyOnce: true)
  }

  private static let regressions: [UInt64] = [
    36_257_035,  // HELLO's error for a huge option is shorter than that of Redis.
    77_163_037,  // Redis also invalidates keys that were read before a RESET.
  ]

  private static func seeds(_ count: UInt64) -> [UInt64] {
    TestRun.seeds(
      1...(TestRun.isLong ? count : count / 3), regressions: regressions, exploring: 13 * count)
  }

  private static func check(_ kind: SequenceKind, count: UInt64, isExactlyOnce: Bool = false)
    async throws
  {
    var arguments = kind == .administration ? setting("commands.profile=permissive") : []
    if isExactlyOnce {
      arguments += setting("durability.mode=replicated", "durability.exactlyOnce=true")
    }
    let configure: @Sendable (inout TopologyOptions) -> Void = {
      ($0.extraRedis, $0.replicas) = (ServerPair.configuration, isExactlyOnce ? 1 : 0)
    }
    try await withFixed(configure, arguments: arguments) {
      lab, daemon in
      // `HELLO` says the master's version once it is known.
      try await daemon.waitUntilServing()
      let plain = try await Topology.single { $0.extraRedis = ServerPair.configuration }
      let differences = await differences(
        of: kind, seeds(count), plain: plain.initialMaster, behind: lab.initialMaster, daemon)
      await plain.stop()
      for difference in try differences.get() { Issue.record("\(difference)") }
      #expect(daemon.isRunning)
    }
  }

  /// The first few, for people.
  private static func differences(
    of kind: SequenceKind, _ seeds: [UInt64], plain: Node, behind: Node, _ daemon: Daemon
  ) async -> Result<[String], any Error> {
    do {
      let found = try await LabThread.run {
        let pair = try ServerPair(plain: plain, behind: behind, daemon: daemon.endpoint)
        var found: [String] = []
        for seed in seeds where found.count < 5 {
          let difference = try TestRun.namingErrors(seed) {
            try pair.firstDifference(of: kind, seed: seed)
          }
          if let difference { found.append("HOLDFAST_SEED=\(seed): \(difference)") }
        }
        return found
      }
      return .success(found)
    } catch {
      return .failure(error)
    }
  }
}
