// SPDX-License-Identifier: Apache-2.0
import Failover

/// Decides which rounds of the ``Barrier`` renew the ``WriteLease``.
struct ReplicaRenewal {
  private enum State {
    /// Becomes `failing` when a round times out unconfirmed.
    case healthy
    /// Becomes `healthy` with a confirmation, or `returned` if that takes a whole write lease.
    case failing(since: Instant)
    /// A replica is back, but another may have been promoted before this one was reconfigured.
    /// Becomes `healthy` when the voters or all replicas confirm, or one does after the probation.
    case returned(at: Instant)
  }

  private static let probation: Milliseconds = 1000
  /// How long rounds are skipped after Redis has rejected one, as it does for an ACL.
  private static let pauseAfterRejection: Milliseconds = 1000

  private var state = State.healthy
  /// Whether the last round was rejected, or timed out before a replica confirmed it.
  private(set) var hasRoundFailed = false
  private var rejectedAt: Instant?
  /// The count for the next `WAIT`. It grows if unpromotable replicas satisfy the last one.
  private var nextCount = 1
  /// The oldest unconfirmed round. A slow replica reaches its offset during a later one.
  private var pending: (offset: UInt64, askedAt: Instant)?

  func wasJustRejected(at now: Instant) -> Bool {
    now.isWithin(Self.pauseAfterRejection, of: rejectedAt)
  }

  func awaitsVoters(at now: Instant) -> Bool {
    if case .returned(let time) = state { now - time < Self.probation } else { false }
  }

  func wantedCount(_ view: MasterView, at now: Instant) -> Int? {
    awaitsVoters(at: now) ? (view.hasUnpromotableReplica ? nil : view.replicaCount) : nextCount
  }

  mutating func votersConfirmed() { state = .healthy }

  mutating func roundRejected(at now: Instant) { (hasRoundFailed, rejectedAt) = (true, now) }

  /// Returns the time from which the round renews the write lease, if it does.
  mutating func roundEnded(
    _ answer: Barrier.Answer, askedAt: Instant, _ view: MasterView, leaseLength: Milliseconds,
    at now: Instant
  ) -> Instant? {
    let hasUnpromotable = view.hasUnpromotableReplica
    guard answer.progress != nil || !hasUnpromotable else { return nil }
    func holds(_ offset: UInt64) -> Bool {
      view.hasPromotableHolder(of: offset, answer.progress?.replicas ?? [])
    }
    let isConfirmed =
      answer.count > 0 && !hasUnpromotable || answer.progress.map { holds($0.offset) } == true
    hasRoundFailed = !isConfirmed && answer.hasTimedOut
    nextCount = isConfirmed ? 1 : min(max(0, answer.count), Int(Int32.max)) + 1
    let confirmed = isConfirmed ? askedAt : pending.flatMap { holds($0.offset) ? $0.askedAt : nil }
    if confirmed != nil {
      let interruption: Milliseconds =
        switch state {
        case .healthy: now - askedAt
        case .failing(let since): now - since
        case .returned: 0
        }
      if interruption >= leaseLength, view.replicaCount > 1 { state = .returned(at: now) }
      // If all replicas still follow this master, none has been promoted.
      let isUnanimous = !hasUnpromotable && answer.count >= view.replicaCount
      guard isUnanimous || !awaitsVoters(at: now) else { return nil }
      (pending, state) = (nil, .healthy)
    }
    if hasRoundFailed, case .healthy = state { state = .failing(since: askedAt) }
    if !isConfirmed { pending = pending ?? answer.progress.map { ($0.offset, askedAt) } }
    return confirmed
  }
}
