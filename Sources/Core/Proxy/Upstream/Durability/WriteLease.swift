// SPDX-License-Identifier: Apache-2.0
import Failover

/// The time until which writes may be acknowledged, because this master was recently not cut off.
///
/// The replicas renew the lease in a round of the ``Barrier`` (see ``ReplicaRenewal``). If they do
/// not, a majority of the voters renews it through the view. A renewal counts from when it was
/// requested, so a late answer or a stall cannot extend the lease. Only writes and session reads
/// cause renewals.
struct WriteLease {
  enum Term: Equatable {
    /// The write lease is off, or nothing could replace or confirm the master.
    case unlimited
    /// Becomes `running` with the first confirmation.
    case unconfirmed
    /// A write from `renewal` on starts a renewal, and replies from `end` on are held.
    case running(renewal: Instant, end: Instant)

    @inline(__always) func covers(_ time: Instant) -> Bool {
      switch self {
      case .unlimited: true
      case .unconfirmed: false
      case .running(_, let end): time < end
      }
    }

    @inline(__always) func isRenewalDue(at now: Instant) -> Bool {
      switch self {
      case .unlimited: false
      case .unconfirmed: true
      case .running(let renewal, _): now >= renewal
      }
    }
  }

  /// How often the control plane is asked while it has not answered.
  private static let requestInterval: Milliseconds = 100
  /// The voters get the last quarter of the write lease to answer, but no more than this.
  private static let votingMax: Milliseconds = 250

  private let length: Milliseconds
  private let renewalInterval: Milliseconds
  private var replicas = ReplicaRenewal()
  private var isNeeded = false
  private var mayBeCutOff = false
  /// Whether the master has replaced another one, and has not been confirmed yet.
  private var isSuccessor: Bool
  private var confirmedAt: Instant?
  /// When a write was last sent while a renewal was due.
  private var wantedAt: Instant?
  /// Since when a session read has wanted the renewal that is due.
  private var readWantedSince: Instant?
  /// When the master was first used, if that was before a majority had confirmed it.
  private var provisionalSince: Instant?
  private var votersAskedAt: Instant?

  init(_ timing: HostLossTiming, isSuccessor: Bool = false) {
    length = Milliseconds(timing.writeLeaseMilliseconds)
    renewalInterval = Milliseconds(timing.leaseRenewalMilliseconds)
    self.isSuccessor = isSuccessor
  }

  var term: Term {
    guard isNeeded else { return .unlimited }
    return confirmedAt.map { .running(renewal: $0 + renewalInterval, end: $0 + length) }
      ?? .unconfirmed
  }

  /// The same confirmations allow session reads, for a longer time.
  func sessionTerm(lasting wanted: Milliseconds) -> Term {
    // A shorter session lease could end before a renewal starts, because none starts while the
    // write lease has plenty of time left.
    let length = max(wanted, Milliseconds(3 * self.length.count))
    guard isNeeded || provisionalSince != nil else { return .unlimited }
    return (confirmedAt ?? provisionalSince).map {
      .running(renewal: $0 + Milliseconds(length.count / 2), end: $0 + length)
    } ?? .unconfirmed
  }

  /// Applies a view of the same master.
  mutating func follow(_ view: MasterView, at now: Instant) {
    // Nothing can confirm a provisional master yet, and a fence follows if that takes too long.
    isNeeded = view.mayBeReplaced && !view.isProvisional
    if view.isServing { provisionalSince = view.isProvisional ? provisionalSince ?? now : nil }
    if mayBeCutOff, !view.mayBeCutOff { replicas.votersReturned() }
    mayBeCutOff = view.mayBeCutOff
    if view.confirmedMilliseconds > confirmedAt?.milliseconds ?? .min {
      replicas.votersReturned()
      renew(from: Instant(view.confirmedMilliseconds))
    }
    // The promotion itself confirms a new master, whose replicas have yet to follow it.
    if isSuccessor, view.isServing, !view.isProvisional {
      isSuccessor = false
      renew(from: now)
    }
  }

  private mutating func renew(from time: Instant) {
    (confirmedAt, readWantedSince) = (max(confirmedAt ?? time, time), nil)
  }

  /// A write is sent while a renewal is due.
  mutating func want(at now: Instant) { wantedAt = now }

  mutating func wantForSessions(at now: Instant) {
    (wantedAt, readWantedSince) = (now, readWantedSince ?? now)
  }

  private func isWanted(at now: Instant) -> Bool {
    term.isRenewalDue(at: now) && now.isWithin(renewalInterval, of: wantedAt)
  }

  /// Whether a round would have to wait for a slow replica, and so delay the writes behind it.
  private func isLeftToVoters(_ view: MasterView, at now: Instant) -> Bool {
    !term.covers(now) && view.slowReplicaCount > 0 && !view.mayBeCutOff
      && !view.isConfirmationOverdue
  }

  /// Returns the replica count for a round, or nil if the write lease needs none.
  ///
  /// - Parameter isAwaited: Whether a reply is held for the write lease.
  func wantedReplicas(isAwaited: Bool, _ view: MasterView, at now: Instant) -> Int? {
    guard isAwaited || isWanted(at: now) && !replicas.wasJustRejected(at: now) else { return nil }
    if isLeftToVoters(view, at: now) { return nil }
    return replicas.wantedCount(view, hasLapsed: !term.covers(now))
  }

  /// Whether the next round must read the replicas' offsets, because their count will not do.
  func needsIdentities(_ view: MasterView, at now: Instant) -> Bool {
    term.isRenewalDue(at: now) && (view.hasUnpromotableReplica || replicas.hasRoundFailed)
      || (!term.covers(now) || replicas.trustsSubset) && view.availableReplicaCount != nil
  }

  /// Applies any round, whatever it was started for. `answer` is nil if Redis rejected it.
  mutating func roundEnded(
    _ answer: Barrier.Answer?, askedAt: Instant, _ view: MasterView, probation: Milliseconds,
    at now: Instant
  ) {
    guard let answer else { return replicas.roundRejected(at: now) }
    let confirmed = replicas.roundEnded(
      answer, askedAt: askedAt, view, hasLapsed: !term.covers(now), leaseLength: length,
      probation: probation, at: now)
    if let confirmed { renew(from: confirmed) }
  }

  /// Whether to ask the control plane for the voters' confirmation. All hosts share the voters, so
  /// they are asked only if the replicas fail and the write lease is about to end.
  ///
  /// - Parameter awaitedSince: When the oldest reply that is held for the write lease arrived.
  mutating func shouldAskVoters(awaitedSince: Instant?, _ view: MasterView, at now: Instant) -> Bool
  {
    guard awaitedSince != nil || isWanted(at: now),
      !term.covers(now + min(Milliseconds(length.count / 4), Self.votingMax)),
      !now.isWithin(Self.requestInterval, of: votersAskedAt),
      // The barrier's connection may be down, or its `WAIT` may be one for more replicas.
      view.availableReplicaCount == 0 || replicas.hasRoundFailed || replicas.needsVoters
        || isLeftToVoters(view, at: now)
        || (now - (awaitedSince ?? readWantedSince ?? now)).count > Barrier.sliceMilliseconds
    else { return false }
    (votersAskedAt, replicas.needsVoters) = (now, true)
    return true
  }
}
