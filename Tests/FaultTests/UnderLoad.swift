// SPDX-License-Identifier: Apache-2.0
import RedisLab
import Testing

/// What happens to a master under load, and what must be true of it whoever speaks how to whom.
extension Topology {
  /// kill -9. A pause, no error, and nothing is lost.
  /// - Parameter afterwards: Runs under the load once the promoted node serves.
  func killMasterUnderLoad(
    _ daemon: Daemon, afterwards: @Sendable (_ old: Node, Load) async throws -> Void = { _, _ in }
  ) async throws {
    let old = initialMaster
    let recorder = try await EventRecorder.start(self)
    defer { recorder.stop() }
    let history = try await Load.on(daemon) { load in
      await old.kill()
      try await self.waitForPromotion(insteadOf: old)
      try await daemon.waitUntilServing(insteadOf: old)
      try await load.waitForProgress()
      try await afterwards(old, load)
    }
    history.expectWork()
    try await history.verify(at: try await masterAgreed(with: daemon), replacing: old, recorder)
    let refused = history.counters.values.flatMap(\.refused)
    expectInTime(refused.isEmpty, "requests timed out: \(refused)")
  }

  /// SIGSTOP until another one is promoted, then SIGCONT. No error, nothing lost.
  func freezeMasterUnderLoad(_ daemon: Daemon) async throws {
    let old = initialMaster
    let recorder = try await EventRecorder.start(self)
    defer { recorder.stop() }
    let history = try await Load.on(daemon) { load in
      old.freeze()
      try await self.waitForPromotion(insteadOf: old)
      try await daemon.waitUntilServing(insteadOf: old)
      try await load.waitForProgress()
      old.thaw()
      try await self.waitUntilAgreed()
      try await load.waitForProgress()
    }
    history.expectWork()
    try await history.verify(
      at: try await masterAgreed(with: daemon), replacing: old, recorder)
  }
}
