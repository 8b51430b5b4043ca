// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

extension ClusterRig {
  /// Runs a fault under two loads, one on all slots and one on a single affected slot, and checks
  /// their histories. The only error allowed is `UNCERTAIN` for a non-idempotent command.
  ///
  /// - Parameters:
  ///   - name: A prefix for keys, unique within the cluster.
  ///   - failedShard: The shard whose master fails when `fault` starts. Only that shard may lose
  ///     writes, and only those that its replica had not yet received. Omit it with durability.
  ///   - fault: Its argument waits until both loads make progress.
  /// - Returns: How many commands were answered `UNCERTAIN`.
  @discardableResult
  func underLoad(
    _ name: String, slot: HashSlot, failedShard: RedisCluster.Shard? = nil,
    fault: @Sendable (_ progress: @Sendable () async throws -> Void) async throws -> Void
  ) async throws -> Int {
    let began = RecordedTime()
    let spread = try Load(daemon, name: name, sessions: 3, counters: 2, lists: 1)
    let pinned = try Load(daemon, name: slot.key(name), sessions: 2, counters: 1, lists: 1)
    let progress: @Sendable () async throws -> Void = {
      for load in [spread, pinned] { try await load.waitForProgress(100) }
    }
    var failure: (any Error)?
    do {
      try await progress()
      began.mark()
      try await fault(progress)
      try await progress()
    } catch {
      failure = error
    }
    let histories = [try await spread.stop(), try await pinned.stop()]
    if let failure {
      throw LabError.failed("\(name): \(failure); errors: \(histories.flatMap(\.errors).prefix(5))")
    }

    let owner = try await cluster.keyOwner()
    for history in histories {
      history.expectWork(atLeast: 200)
      try await history.verify(owner: owner, excused: failedShard == nil ? [] : [began.lag])
      let codes = Set(history.errorCounts.keys)
      #expect(codes.isSubset(of: ["UNCERTAIN", "NOMASTER"]), "\(name)")
      expectInTime(!codes.contains("NOMASTER"), "\(name): requests timed out")
      guard let failedShard else { continue }
      let lost = try await history.lostWrites(owner: owner).map(\.write.key)
      let lostElsewhere = lost.filter { !failedShard.owns(HashSlot(key: $0.utf8)) }
      #expect(lostElsewhere == [], "\(name): writes were lost on healthy shards")
    }
    return histories.reduce(0) { $0 + $1.uncertain }
  }
}
