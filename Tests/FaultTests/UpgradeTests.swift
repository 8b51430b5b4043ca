// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing

/// `Tests/run servers` names the versions.
@Suite(
  "A rolling upgrade of Redis and Sentinel", .faultTest,
  .runs(in: "servers suite", if: RedisServer.next != nil))
struct UpgradeTests {
  @Test("Replicas, the old master, then each sentinel, under load: no error, nothing lost")
  func rolling() async throws {
    let next = try #require(RedisServer.next)
    try await withLab { lab, daemon in
      let old = lab.initialMaster
      try await lab.shortenSentinelTimers()
      let history = try await Load.on(daemon) { load in
        for replica in lab.nodes.dropFirst() {
          try await replica.upgrade(to: next)
          try await lab.waitUntilAgreed()
        }
        try await Self.failOver(lab, daemon, by: lab.sentinels[0])
        // It could not read what a newer master sends.
        try await old.upgrade(to: next)
        try await lab.waitUntilAgreed()
        for sentinel in lab.sentinels {
          // With slower timers than the others, it would announce a promotion so late that one of
          // them undoes it.
          let timers = try await sentinel.timers()
          try await sentinel.upgrade(to: next)
          if let timers { try await sentinel.setTimers(timers) }
          try await lab.waitUntilAgreed()
          try await load.waitForProgress()
          // New ones lead among old ones, and the last among new ones.
          try await Self.failOver(lab, daemon, by: sentinel)
          try await lab.waitUntilAgreed()
        }
      }
      history.expectWork()
      try await history.verify(at: try await lab.masterAgreed(with: daemon))
    }
  }

  private static func failOver(_ lab: Topology, _ daemon: Daemon, by leader: Node) async throws {
    let old = try await lab.masterAgreed(with: daemon)
    try await lab.commandFailoverWhenAllowed(by: leader)
    try await lab.waitForPromotion(insteadOf: old)
    try await daemon.waitUntilServing(insteadOf: old)
  }
}
