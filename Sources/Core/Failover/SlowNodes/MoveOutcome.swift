// SPDX-License-Identifier: Apache-2.0

/// Whether replacing a shard's slow master has helped. If its successor is soon slow too, the cause
/// follows the master, and another move would only add a pause.
struct MoveOutcome {
  /// Several times as long as a verdict on the successor takes.
  private static let trialMilliseconds: Int64 = 120_000
  /// A load comes and goes, so a short calm does not show that it has ended.
  private static let calmMilliseconds: Int64 = 600_000

  private var replaced: (master: NodeAddress, at: Int64)?
  private var uncuredAt: Int64?

  /// Whether the slowness has outlasted a move, and has not ended since.
  var isFutile: Bool { uncuredAt != nil }

  mutating func replaced(slowMaster: NodeAddress, at now: Int64) { replaced = (slowMaster, now) }

  mutating func observe(master: NodeAddress, isSlow: Bool, at now: Int64) {
    if let uncuredAt, now - uncuredAt >= Self.calmMilliseconds { self.uncuredAt = nil }
    let isOnTrial = replaced.map { $0.master != master && now - $0.at < Self.trialMilliseconds }
    if isSlow, isFutile || isOnTrial == true { uncuredAt = now }
  }
}
