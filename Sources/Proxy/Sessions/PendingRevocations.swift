// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Sessions

/// Ends of sessions that no replica has confirmed.
///
/// Each is applied once per master: a second deletion of an attached key could hit a new session.
/// Replicas get all writes in their order: once one has the last of them, it has all. So one
/// question is enough, however many ends there are.
struct PendingEnds {
  /// A command that makes ends certain.
  struct Attempt {
    let denial: PendingDenial
    let failures: Int
    /// The master has the end already: this only asks for a replica.
    fileprivate let isProbe: Bool
    /// The master has had all ends up to this number.
    fileprivate let lastTold: UInt64
    fileprivate let master: UInt64
  }

  private struct Untold {
    let denial: PendingDenial
    let failures: Int
    var dueMilliseconds: Int64
  }

  /// What the master in use is to be told.
  private var untold: [Untold] = []
  /// What it has, the oldest first, and how many ends have left this list.
  private var told: Deque<PendingDenial> = []
  private var leftCount: UInt64 = 0
  private var probe = (isUnderWay: false, failures: 0, dueMilliseconds: Int64.min)
  /// Rises with each master.
  private var master: UInt64 = 0

  var isEmpty: Bool { untold.isEmpty && told.isEmpty }

  /// Returns the revocation that is dropped if there are more than `countMax`: the oldest one of a
  /// single session, or else the oldest logout.
  ///
  /// - Parameter isApplied: The current master has executed the whole revocation.
  mutating func add(
    _ denial: PendingDenial, isApplied: Bool = false, failures: Int = 0, countMax: Int,
    at now: Int64
  ) -> PendingDenial? {
    guard denial.isRetryable else { return nil }
    let pause = max(Self.backoff(failures), denial.delayMilliseconds)
    if isApplied, denial.delayMilliseconds == 0 {
      told.append(denial)
    } else {
      untold.append(Untold(denial: denial, failures: failures, dueMilliseconds: now + pause))
    }
    guard untold.count + told.count > countMax else { return nil }
    let (applied, unapplied) = (
      told.firstIndex { $0.epoch == nil }, untold.firstIndex { $0.denial.epoch == nil }
    )
    guard applied != nil || unapplied == nil && !told.isEmpty else {
      return untold.remove(at: unapplied ?? 0).denial
    }
    // At worst, another revocation is confirmed one probe later.
    leftCount += 1
    return told.remove(at: applied ?? 0)
  }

  /// The next command that is due; nil: none is.
  mutating func take(at now: Int64) -> Attempt? {
    if let place = untold.firstIndex(where: { $0.dueMilliseconds <= now }) {
      let due = untold.remove(at: place)
      return attempt(due.denial, failures: due.failures, isProbe: false)
    }
    guard !probe.isUnderWay, probe.dueMilliseconds <= now, !told.isEmpty else { return nil }
    probe.isUnderWay = true
    return attempt(PendingDenial(members: []), failures: probe.failures, isProbe: true)
  }

  private func attempt(_ denial: PendingDenial, failures: Int, isProbe: Bool) -> Attempt {
    Attempt(
      denial: denial, failures: failures, isProbe: isProbe,
      lastTold: leftCount + UInt64(told.count), master: master)
  }

  /// A replica has what a command wrote, and with it all that the master had before. Returns the
  /// ends that are certain now.
  mutating func confirmed(_ attempt: Attempt) -> [PendingDenial] {
    if attempt.isProbe { probe = (false, 0, .min) }
    var certain = attempt.isProbe ? [] : [attempt.denial]
    while leftCount < attempt.lastTold, let denial = told.popFirst() {
      leftCount += 1
      certain.append(denial)
    }
    return certain
  }

  /// No replica has confirmed a command. Returns what is given up.
  ///
  /// - Parameter isWritten: The master has answered that it has it.
  mutating func failed(
    _ attempt: Attempt, isWritten: Bool, countMax: Int, at now: Int64
  ) -> PendingDenial? {
    if attempt.isProbe {
      let failures = attempt.failures + 1
      probe = (false, failures, now + Self.backoff(failures))
    } else if isWritten, attempt.master == master {
      told.append(attempt.denial)
    } else {
      return add(attempt.denial, failures: attempt.failures + 1, countMax: countMax, at: now)
    }
    return nil
  }

  /// Another master may not have heard of the last ends: it is told at once.
  mutating func masterChanged(at now: Int64) {
    master += 1
    for place in untold.indices where untold[place].denial.delayMilliseconds == 0 {
      untold[place].dueMilliseconds = now
    }
    untold += told.map { Untold(denial: $0, failures: 0, dueMilliseconds: now) }
    // Logouts of a user or of all go first: they are about many sessions.
    untold = untold.filter { $0.denial.epoch != nil } + untold.filter { $0.denial.epoch == nil }
    leftCount += UInt64(told.count)
    told = []
    (probe.failures, probe.dueMilliseconds) = (0, .min)
  }

  private static func backoff(_ failures: Int) -> Int64 {
    min(10_000, Int64(1000) << Int64(min(failures, 6)))
  }
}
