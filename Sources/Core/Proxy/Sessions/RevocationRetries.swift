// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Sessions

/// Revocations that no replica has confirmed.
///
/// Each is applied once per master, because deleting an attached key twice could hit a new session.
/// Replication preserves order, so one probe confirms all revocations that the master has applied.
struct RevocationRetries {
  /// A command that applies a revocation or probes for a replica's confirmation.
  struct Attempt {
    let revocation: PendingRevocation
    let failures: Int
    /// Whether it only probes, because the master already has the revocations.
    let isProbe: Bool
    /// The master has applied all revocations up to this number.
    fileprivate let lastApplied: UInt64
    fileprivate let master: UInt64
  }

  private struct Unapplied {
    let revocation: PendingRevocation
    let failures: Int
    var dueMilliseconds: Int64
  }

  /// Revocations that the current master has yet to apply.
  private var pending: [Unapplied] = []
  /// Applied revocations, oldest first, and how many have left this list.
  private var confirming: Deque<PendingRevocation> = []
  private var leftCount: UInt64 = 0
  private var probe = (isUnderWay: false, failures: 0, dueMilliseconds: Int64.min)
  /// Incremented for each new master.
  private var master: UInt64 = 0

  var isEmpty: Bool { pending.isEmpty && confirming.isEmpty }

  /// Returns the revocation that is dropped if there are more than `countMax`: the oldest one of a
  /// single session, or else the oldest logout.
  ///
  /// - Parameter isApplied: The current master has executed the whole revocation.
  mutating func add(
    _ revocation: PendingRevocation, isApplied: Bool = false, failures: Int = 0, countMax: Int,
    at now: Int64
  ) -> PendingRevocation? {
    guard revocation.isRetryable else { return nil }
    let pause = max(Self.backoff(failures), revocation.delayMilliseconds)
    if isApplied, revocation.delayMilliseconds == 0 {
      confirming.append(revocation)
    } else {
      pending.append(
        Unapplied(revocation: revocation, failures: failures, dueMilliseconds: now + pause))
    }
    guard pending.count + confirming.count > countMax else { return nil }
    let (applied, unapplied) = (
      confirming.firstIndex { !$0.hasPriority }, pending.firstIndex { !$0.revocation.hasPriority }
    )
    guard applied != nil || unapplied == nil && !confirming.isEmpty else {
      return pending.remove(at: unapplied ?? 0).revocation
    }
    // At worst, another revocation is confirmed one probe later.
    leftCount += 1
    return confirming.remove(at: applied ?? 0)
  }

  /// Returns the next attempt that is due, if any.
  mutating func take(at now: Int64) -> Attempt? {
    if let index = pending.firstIndex(where: { $0.dueMilliseconds <= now }) {
      let due = pending.remove(at: index)
      return attempt(due.revocation, failures: due.failures, isProbe: false)
    }
    guard !probe.isUnderWay, probe.dueMilliseconds <= now, !confirming.isEmpty else { return nil }
    probe.isUnderWay = true
    return attempt(PendingRevocation(members: []), failures: probe.failures, isProbe: true)
  }

  private func attempt(_ revocation: PendingRevocation, failures: Int, isProbe: Bool) -> Attempt {
    Attempt(
      revocation: revocation, failures: failures, isProbe: isProbe,
      lastApplied: leftCount + UInt64(confirming.count), master: master)
  }

  /// A replica has the attempt's write, and therefore all earlier ones. Returns the revocations
  /// that this confirms.
  ///
  /// - Parameter isSharded: Earlier writes may be on other shards, which only a probe covers.
  mutating func confirmed(_ attempt: Attempt, isSharded: Bool = false) -> [PendingRevocation] {
    if isSharded, !attempt.isProbe { return [attempt.revocation] }
    if attempt.isProbe { probe = (false, 0, .min) }
    var certain = attempt.isProbe ? [] : [attempt.revocation]
    while leftCount < attempt.lastApplied, let revocation = confirming.popFirst() {
      leftCount += 1
      certain.append(revocation)
    }
    return certain
  }

  /// No replica has confirmed the attempt. Returns a revocation that is dropped, if any.
  ///
  /// - Parameter isWritten: Whether the master has acknowledged the write.
  mutating func failed(
    _ attempt: Attempt, isWritten: Bool, countMax: Int, at now: Int64
  ) -> PendingRevocation? {
    if attempt.isProbe {
      let failures = attempt.failures + 1
      probe = (false, failures, now + Self.backoff(failures))
    } else if isWritten, attempt.master == master {
      confirming.append(attempt.revocation)
    } else {
      // Failures on an earlier master say nothing about the current one.
      let failures = attempt.master == master ? attempt.failures + 1 : 0
      return add(attempt.revocation, failures: failures, countMax: countMax, at: now)
    }
    return nil
  }

  /// A new master may lack the recent revocations, so they are applied again immediately.
  mutating func masterChanged(at now: Int64) {
    master += 1
    for index in pending.indices where pending[index].revocation.delayMilliseconds == 0 {
      pending[index].dueMilliseconds = now
    }
    pending += confirming.map { Unapplied(revocation: $0, failures: 0, dueMilliseconds: now) }
    // Logouts of a user or of everyone go first, because they affect many sessions.
    pending =
      pending.filter { $0.revocation.epoch != nil } + pending.filter { $0.revocation.epoch == nil }
    leftCount += UInt64(confirming.count)
    confirming = []
    (probe.failures, probe.dueMilliseconds) = (0, .min)
  }

  private static func backoff(_ failures: Int) -> Int64 {
    min(10_000, Int64(1000) << Int64(min(failures, 6)))
  }
}
