// SPDX-License-Identifier: Apache-2.0
import Failover

/// Decides which rounds of the ``Barrier`` renew the ``WriteLease``.
///
/// An acknowledgement proves only that the replica that sent it was not promoted. One replica
/// therefore extends a running lease, but a lease that has lapsed needs the whole in-sync set or
/// the voters.
struct ReplicaRenewal {
  /// Whether a subset of the replicas may restart the lease while the voters stay silent.
  private enum Trust: Equatable {
    /// Becomes `probation` when only a subset of the replicas confirms a lapsed lease.
    case none
    /// Becomes `granted` if that subset keeps confirming, and starts again after an interruption.
    case probation(since: Instant, last: Instant)
    /// Lasts until the subset's confirmations are interrupted, or the voters or the other replicas
    /// are back.
    case granted
  }

  private typealias Round = (offset: UInt64, askedAt: Instant)

  /// Longer than the control plane takes to reach the voters after a partition has healed.
  private static let probationMax: Milliseconds = 3000
  private static let probationMargin: Milliseconds = 500
  /// The shortest probation after no replica has answered for a whole lease, which is when a
  /// promotion is most likely.
  private static let probationAfterSilenceMin: Milliseconds = 1000
  /// How long rounds are skipped after Redis has rejected one, as it does for an ACL.
  private static let pauseAfterRejection: Milliseconds = 1000

  private var trust = Trust.none
  /// Whether the last round was rejected, or timed out before a replica confirmed it.
  private(set) var hasRoundFailed = false
  /// Set when the voters are asked to renew the lease. They keep renewing it until the whole
  /// in-sync set confirms a round before that round ends.
  var needsVoters = false
  private var followsSilence = false
  private var failingSince: Instant?
  private var rejectedAt: Instant?
  /// The count for the next `WAIT`. It grows if the wrong replicas satisfy the last one.
  private var nextCount = 1
  /// The oldest round that no replica has confirmed, and the oldest that some replica has not. A
  /// slow replica reaches their offsets during a later round.
  private var pending: (any: Round?, all: Round?)

  /// The length of the probation. It ends before a held reply's `timeout`, so that no write fails
  /// if a replica and the voters are lost together. ``probationAfterSilenceMin`` can extend it past
  /// a short timeout.
  static func probation(within timeout: Milliseconds?) -> Milliseconds {
    timeout.map { min(probationMax, Milliseconds($0.count - probationMargin.count)) }
      ?? probationMax
  }

  var trustsSubset: Bool { trust == .granted }

  func wasJustRejected(at now: Instant) -> Bool {
    now.isWithin(Self.pauseAfterRejection, of: rejectedAt)
  }

  func wantedCount(_ view: MasterView, hasLapsed: Bool) -> Int {
    guard hasLapsed, !trustsSubset else { return nextCount }
    return max(nextCount, view.availableReplicaCount ?? 0)
  }

  mutating func votersReturned() { (trust, nextCount) = (.none, 1) }

  mutating func roundRejected(at now: Instant) { (hasRoundFailed, rejectedAt) = (true, now) }

  /// Returns the time from which the round renews the write lease, if it does.
  mutating func roundEnded(
    _ answer: Barrier.Answer, askedAt: Instant, _ view: MasterView, hasLapsed: Bool,
    leaseLength: Milliseconds, probation: Milliseconds, at now: Instant
  ) -> Instant? {
    guard answer.progress != nil || !view.hasUnpromotableReplica else { return nil }
    let byAny = confirmationByAny(answer, askedAt: askedAt, view)
    if !hasLapsed { followsSilence = false }
    if now - (failingSince ?? askedAt) >= leaseLength { (trust, followsSilence) = (.none, true) }
    failingSince = byAny == nil ? failingSince ?? askedAt : nil
    if !hasLapsed, !trustsSubset { pending.all = nil }
    guard hasLapsed || needsVoters || trustsSubset else { return byAny }
    let byAll = confirmationByAll(answer, askedAt: askedAt, view)
    if byAll == askedAt { needsVoters = false }
    if now.isWithin(leaseLength, of: byAll) { trust = .none }
    guard hasLapsed else { return byAny }
    if byAny != nil, byAll == nil { continueProbation(probation, gapMax: leaseLength, at: now) }
    if trustsSubset { return byAny }
    if byAll != askedAt { nextCount = Self.count(after: answer) }
    return byAll
  }

  private static func count(after answer: Barrier.Answer) -> Int {
    min(max(0, answer.count), Int(Int32.max)) + 1
  }

  private mutating func confirmationByAny(
    _ answer: Barrier.Answer, askedAt: Instant, _ view: MasterView
  ) -> Instant? {
    let isCounted = answer.count > 0 && !view.hasUnpromotableReplica
    if isCounted { pending.any = nil }
    let time =
      isCounted
      ? askedAt : Self.confirmation(answer, askedAt, &pending.any, view.hasPromotableHolder)
    hasRoundFailed = time != askedAt && answer.hasTimedOut
    nextCount = time == askedAt ? 1 : Self.count(after: answer)
    return time
  }

  private mutating func confirmationByAll(
    _ answer: Barrier.Answer, askedAt: Instant, _ view: MasterView
  ) -> Instant? {
    if view.availableReplicaCount == nil, !view.hasUnpromotableReplica {
      return answer.count >= max(1, view.replicaCount) ? askedAt : nil
    }
    return Self.confirmation(answer, askedAt, &pending.all) { offset, replicas in
      // Unlike a write, this renewal also needs the slow replicas, because a promoted replica looks
      // like a slow one until the master drops its connection.
      (view.slowReplicaCount == 0 || replicas.allSatisfy { $0.offset ?? offset >= offset })
        && view.inSyncCoverage(of: offset, replicas, earlierOffset: 0)?.isSufficient(minReplicas: 1)
          == true
    }
  }

  /// Returns the start of this round, or else of the pending one, if its offset has been reached.
  private static func confirmation(
    _ answer: Barrier.Answer, _ askedAt: Instant, _ pending: inout Round?,
    _ isReached: (UInt64, [ConnectedReplica]) -> Bool
  ) -> Instant? {
    guard let (offset, replicas) = answer.progress else { return nil }
    if isReached(offset, replicas) {
      pending = nil
      return askedAt
    }
    if let pending, !isReached(pending.offset, replicas) { return nil }
    defer { pending = (offset, askedAt) }
    return pending?.askedAt
  }

  private mutating func continueProbation(
    _ length: Milliseconds, gapMax: Milliseconds, at now: Instant
  ) {
    let length = followsSilence ? max(length, Self.probationAfterSilenceMin) : length
    switch trust {
    case .probation(let since, let last) where now - last < gapMax:
      trust = now - since < length ? .probation(since: since, last: now) : .granted
    case .none, .probation: trust = .probation(since: now, last: now)
    case .granted: break
    }
  }
}
