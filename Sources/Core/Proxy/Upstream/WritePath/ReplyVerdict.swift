// SPDX-License-Identifier: Apache-2.0
import Failover

/// What happens to the reply to a write.
enum ReplyVerdict: Equatable {
  enum Reason { case staleView, replicas, fence, unverifiedMaster, writeLease, lookup }

  /// What the client gets if its write is not confirmed.
  enum Fallback { case reply, uncertain, unreplicated }

  case release
  case hold(Reason)
  /// The wait has timed out.
  case expire(Fallback)
  /// The master was replaced. The write is retried if ``Replay`` allows it.
  case retry(otherwise: Fallback)
}

extension WriteConditions {
  /// The one answer to "may this reply be released?". It is asked when the reply arrives, after
  /// each round of the ``Barrier``, for each new view and on each tick.
  @inline(__always) func replyVerdict(_ reply: ReplyFacts, at now: Instant) -> ReplyVerdict {
    guard reply.generation == generation else {
      if reply.isMeasuredPop, now < reply.latestEnd { return .hold(.lookup) }
      return .retry(otherwise: reply.content.isOnlyData ? .reply : .uncertain)
    }
    guard let reason = holdReason(reply) else { return .release }
    return now < end(of: reply) ? .hold(reason) : .expire(fallback(for: reply))
  }

  @inline(__always) private func holdReason(_ reply: ReplyFacts) -> ReplyVerdict.Reason? {
    if isViewStale { return .staleView }
    if wantedReplicas(for: reply) != nil { return .replicas }
    // The replica to be promoted has a covered write, which therefore needs no write lease.
    if case .raised(let covered) = fence {
      return reply.purpose == .wait || reply.arrived < covered ? nil : .fence
    }
    // A pop that a replaced master answers is delivered twice. A hold that expires would lose it.
    if master == .unverified, reply.replicas == nil, reply.effect != .blockingPop {
      return .unverifiedMaster
    }
    return awaitsWriteLease(reply) ? .writeLease : nil
  }

  /// How many acknowledgements to wait for next; nil if the write has enough.
  @inline(__always) func wantedReplicas(for reply: ReplyFacts) -> Int? {
    guard let replicas = reply.replicas else {
      guard reply.awaitsConnected else { return nil }
      let count = connected.count(at: reply.arrived)
      return count > max(0, reply.progress.reachedCount) ? count : nil
    }
    if replicas == .inSync, isAlone || reply.effect == .touch && lacksReplicas { return nil }
    return reply.wantedCount(of: replicas, replication)
  }

  /// Whether the reply arrived after the write lease had ended. A renewal that was asked for later
  /// covers it however long the answer takes, so a slow replica only delays it.
  func awaitsWriteLease(_ reply: ReplyFacts) -> Bool {
    reply.needsWriteLease && !writeLease.covers(reply.arrived)
  }

  private func end(of reply: ReplyFacts) -> Instant {
    // For an in-sync write, the timeout applies only to a shortage of replicas. Otherwise the write
    // waits for a failover, or for a replica to leave the set, like any other request.
    if reply.isInSyncWrite, !lacksReplicas { return reply.latestEnd }
    // A revocation stays pending until a replica has it, and may take several calls.
    if reply.content == .revocation, reply.isInSyncWrite {
      return min(reply.latestEnd, reply.arrived + ReplicaGate.shortageMax)
    }
    // Such a reply is delivered even if unconfirmed, so it waits as long as a write can.
    if reply.content.acknowledgesUnconfirmed, reply.isInSyncWrite || awaitsWriteLease(reply) {
      return reply.latestEnd
    }
    return end(of: reply.timeout, for: reply)
  }

  /// A planned failover is only a pause, so a timeout starts once the replicas follow the new
  /// master. An app's `WAIT` keeps its own timeout.
  func end(of timeout: Milliseconds, for reply: ReplyFacts) -> Instant {
    switch reply.purpose == .write && reply.replicas != nil ? following : .always {
    case .always: reply.arrived + timeout
    case .notYet: reply.latestEnd
    case .since(let start): min(max(start, reply.arrived) + timeout, reply.latestEnd)
    }
  }

  func fallback(for reply: ReplyFacts) -> ReplyVerdict.Fallback {
    // The other side of a partition has neither the write nor the removal of the reply's data.
    let isProbablyLost = reply.isInSyncWrite && mayBeCutOff || awaitsWriteLease(reply)
    // Not `UNREPLICATED`: a queue's worker survives an uncertain pop, which closes its connection.
    if reply.content == .data, reply.effect != .touch, isProbablyLost { return .uncertain }
    guard reply.replicas != nil else { return reply.content.isOnlyData ? .reply : .uncertain }
    let isDelivered =
      switch reply.content {
      case .acknowledgement: false
      case .read, .data, .revocation: true
      case .sessionID: !isProbablyLost
      case .newSession: !isProbablyLost && !suggestsIsolation(reply)
      case .dataAndAcknowledgement:
        !isProbablyLost && master == .confirmed && !isFenced && !isViewStale
      }
    return isDelivered ? .reply : .unreplicated
  }

  /// Whether no replica has confirmed this in-sync write, although a promotable one is up. That is
  /// the only sign of an isolated master until the servers' timeout has passed. From then on, a
  /// quorum of the sentinels is missing or has marked it as down.
  private func suggestsIsolation(_ reply: ReplyFacts) -> Bool {
    let isUnanswered = reply.progress.reachedCount <= 0 && replication.hasCandidate
    return reply.isInSyncWrite && (isUnanswered || replication.isMasterContested)
  }
}
