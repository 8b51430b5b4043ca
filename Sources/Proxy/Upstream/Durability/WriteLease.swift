// SPDX-License-Identifier: Apache-2.0
import Failover

/// The time until which writes may be acknowledged, because this master was recently not cut off.
///
/// A promotable replica renews it by confirming a round of the ``Barrier``. If none does, a
/// majority of the voters renews it through the view. Either counts from when it was asked, so a
/// late answer or a stall cannot extend it. Only writes cause renewals.
struct WriteLease {
  /// How often the control plane is asked while it has not answered.
  private static let requestIntervalMilliseconds: Int64 = 100
  /// The voters get the last quarter of the write lease to answer, but no more than this.
  private static let votingMillisecondsMax: Int64 = 250
  /// How long rounds are skipped after Redis has rejected one, as it does for an ACL.
  private static let rejectedPauseMilliseconds: Int64 = 1000
  /// How long only the voters can renew the write lease once a replica is back after an
  /// interruption. Another replica may have been promoted before this one was reconfigured.
  private static let returnMilliseconds: Int64 = 1000

  /// Replies that arrive from this time on are held. `Int64.max` if no write lease is needed.
  private(set) var endMilliseconds = Int64.max
  /// A write from this time on starts a renewal. `Int64.max` if no write lease is needed.
  private(set) var renewalMilliseconds = Int64.max

  private let timing: HostLossTiming?
  private var isNeeded = false
  private var confirmedAt = Int64.min / 2
  /// Whether the master has replaced another one, and has not been confirmed yet.
  private var isSuccessor = false
  private var wantedUntil = Int64.min
  private var requestedAt = Int64.min / 2
  private var rejectedAt = Int64.min / 2

  private var hasUnpromotable = false
  private var replicaCount = 0
  /// Whether the view shows that rounds cannot succeed.
  private var lacksReplica = false
  /// Whether the last round was rejected, or timed out before a replica confirmed it.
  private var hasRoundFailed = false
  /// When the first round since the last renewal that failed was started.
  private var failingSince: Int64?
  /// When a replica first confirmed a round after an interruption.
  private var returnedAt: Int64?
  /// The count for the next `WAIT`. It grows if unpromotable replicas satisfy the last one.
  private var wantedCount = 1
  /// The oldest unconfirmed round. A slow replica reaches its offset during a later one.
  private var pending: (offset: UInt64, askedAt: Int64)?

  /// - Parameter timing: Nil turns the write lease off.
  init(_ timing: HostLossTiming?) { self.timing = timing }

  var isEnabled: Bool { timing != nil }

  mutating func follow(_ view: MasterView, after previous: MasterView, at now: Int64) {
    guard isEnabled else { return }
    if view.generation != previous.generation {
      self = WriteLease(timing)
      isSuccessor = previous.address != nil
    }
    // Nothing can confirm a provisional master yet, and a fence follows if that takes too long.
    isNeeded = view.mayBeReplaced && !view.isProvisional
    (hasUnpromotable, replicaCount) = (view.hasUnpromotableReplica, view.replicaCount)
    lacksReplica = view.availableReplicaCount == 0
    if view.confirmedMilliseconds > confirmedAt { (failingSince, returnedAt) = (nil, nil) }
    renew(from: view.confirmedMilliseconds)
    // The promotion itself confirms a new master, whose replicas have yet to follow it.
    if isSuccessor, view.isServing, !view.isProvisional {
      isSuccessor = false
      renew(from: now)
    }
  }

  private mutating func renew(from time: Int64) {
    guard let timing else { return }
    confirmedAt = max(confirmedAt, time)
    endMilliseconds = isNeeded ? confirmedAt + timing.writeLeaseMilliseconds : .max
    renewalMilliseconds = isNeeded ? confirmedAt + timing.leaseRenewalMilliseconds : .max
  }

  /// A write is sent while a renewal is due.
  mutating func want(at now: Int64) { wantedUntil = now + (timing?.leaseRenewalMilliseconds ?? 0) }

  private func isWanted(at now: Int64) -> Bool { now >= renewalMilliseconds && now < wantedUntil }

  // MARK: Replicas

  /// Returns the replica count for a round, or nil if the write lease needs none.
  ///
  /// - Parameter isAwaited: Whether a reply is held for the write lease.
  func wantedReplicas(isAwaited: Bool, at now: Int64) -> Int? {
    guard isAwaited || isWanted(at: now) && now - rejectedAt >= Self.rejectedPauseMilliseconds
    else { return nil }
    return awaitsVoters(at: now) ? (hasUnpromotable ? nil : replicaCount) : wantedCount
  }

  /// Whether the next round must read the replicas' offsets, because their count will not do.
  func needsIdentities(at now: Int64) -> Bool {
    now >= renewalMilliseconds && (hasUnpromotable || hasRoundFailed)
  }

  /// Applies any round, whatever it was started for. `answer` is nil if Redis rejected it.
  mutating func roundEnded(
    _ answer: Barrier.Answer?, askedAt: Int64, _ view: MasterView, at now: Int64
  ) {
    guard let timing else { return }
    guard let answer else { return (hasRoundFailed, rejectedAt) = (true, now) }
    guard answer.progress != nil || !hasUnpromotable else { return }
    let holds = { (offset: UInt64) in
      view.hasPromotableHolder(of: offset, answer.progress?.replicas ?? [])
    }
    let isConfirmed =
      answer.count > 0 && !hasUnpromotable || answer.progress.map { holds($0.offset) } == true
    hasRoundFailed = !isConfirmed && answer.hasTimedOut
    wantedCount = isConfirmed ? 1 : min(max(0, answer.count), Int(Int32.max)) + 1
    let confirmed = isConfirmed ? askedAt : pending.flatMap { holds($0.offset) ? $0.askedAt : nil }
    if let confirmed {
      let wasInterrupted = now - (failingSince ?? askedAt) >= timing.writeLeaseMilliseconds
      if wasInterrupted, view.replicaCount > 1 { returnedAt = returnedAt ?? now }
      // If all replicas still follow this master, none has been promoted.
      let isUnanimous = !hasUnpromotable && answer.count >= replicaCount
      guard isUnanimous || !awaitsVoters(at: now) else { return }
      (pending, failingSince, returnedAt) = (nil, nil, nil)
      renew(from: confirmed)
    }
    guard !isConfirmed else { return }
    if hasRoundFailed { failingSince = failingSince ?? askedAt }
    pending = pending ?? answer.progress.map { ($0.offset, askedAt) }
  }

  // MARK: Voters

  private func awaitsVoters(at now: Int64) -> Bool {
    returnedAt.map { now - $0 < Self.returnMilliseconds } ?? false
  }

  /// Whether to ask the control plane for the voters' confirmation. All hosts share the voters, so
  /// they are asked only if the replicas fail and the write lease is about to end.
  ///
  /// - Parameter awaitedSince: When the oldest reply that is held for the write lease arrived.
  mutating func shouldAskVoters(awaitedSince: Int64?, at now: Int64) -> Bool {
    guard let timing, awaitedSince != nil || isWanted(at: now),
      endMilliseconds - now <= min(timing.writeLeaseMilliseconds / 4, Self.votingMillisecondsMax),
      now - requestedAt >= Self.requestIntervalMilliseconds,
      // The barrier's connection may be down, or its `WAIT` may be one for more replicas.
      lacksReplica || hasRoundFailed || awaitsVoters(at: now)
        || now - (awaitedSince ?? now) > Barrier.sliceMilliseconds
    else { return false }
    requestedAt = now
    return true
  }
}
