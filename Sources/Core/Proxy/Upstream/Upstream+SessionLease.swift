// SPDX-License-Identifier: Apache-2.0
import Failover
import Sessions

// A master that is cut off does not receive the logouts that its successor confirms. Sessions are
// therefore read from it only for a limited time after its last confirmation.
extension Upstream {
  private var sessionLease: WriteLease.Term {
    let length = Milliseconds(configuration.sessionLeaseMilliseconds)
    return length > 0 ? held.writeLease?.sessionTerm(lasting: length) ?? .unlimited : .unlimited
  }

  /// Returns whether the session lease allows a run's next call, and starts a renewal if one is
  /// due.
  func checkSessionLease(for run: SessionRun) -> Bool {
    let lease = sessionLease
    guard lease.isRenewalDue(at: Instant(now)), needsSessionLease(run) else { return true }
    held.wantSessionLease(at: Instant(now))
    askReplicas()
    if lease.covers(Instant(now)) { return true }
    awaitsSessionLease = true
    return false
  }

  func resumeIfSessionLeaseIsRenewed() {
    guard awaitsSessionLease, sessionLease.covers(Instant(now)) else { return }
    awaitsSessionLease = false
    delegate?.availabilityChanged()
  }

  /// Why a call is not sent to a verified master; nil unless the session lease is the reason.
  func sessionLeaseReason(for run: SessionRun) -> String? {
    guard view.isServing, awaitsSessionLease, !sessionLease.covers(Instant(now)),
      needsSessionLease(run)
    else { return nil }
    return "neither a replica nor a majority confirms the master, so it may lack recent logouts "
      + "(failover.sessionLeaseMilliseconds)"
  }

  /// Clients' session commands need the lease, with three exceptions: a revocation grants no
  /// access, a command that has begun to write must finish, and a call with a fallback does not
  /// wait for its shard.
  private func needsSessionLease(_ run: SessionRun) -> Bool {
    if case .part(let part) = run.purpose, part.fallback != nil { return false }
    if case .readAhead = run.origin.purpose { return true }
    guard case .client = run.origin.purpose else { return false }
    guard run.origin.operation?.command.isRevocation == false else { return false }
    guard let written = run.origin.writtenMaster else { return true }
    // In a cluster, a write to one shard says nothing about what a read finds on another.
    return written.upstream != id && run.call?.isWrite == false
  }
}
