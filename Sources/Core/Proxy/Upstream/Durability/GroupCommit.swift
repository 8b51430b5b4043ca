// SPDX-License-Identifier: Apache-2.0

/// Decides whether the next round of the ``Barrier`` waits for the clients of the last one.
///
/// Clients that write in a loop would just miss the next round. They would form two groups that
/// take turns, so that each write takes two rounds. The delay affects only when writes are sent,
/// never a verdict.
struct GroupCommit {
  /// A client's state: the last round that answered it, until it writes again.
  struct Member { fileprivate var round: UInt16 = 0 }

  /// A shorter round is not worth a delay, because the event loop's timer counts milliseconds.
  private static let roundMicrosecondsMin: Int64 = 2000
  private static let windowMicrosecondsMax: Int64 = 2000
  private static let scoreMin = 8

  /// The round's number, which is never 0. It wraps around, which can only shorten a delay.
  private var round: UInt16 = 1
  private var startMicroseconds: Int64 = 0
  private var endMicroseconds: Int64 = 0
  /// For how long after the last round's end a write counts as a return.
  private var windowMicroseconds: Int64 = 0
  private var answeredCount = 0
  private var returnedCount = 0
  private var writeCount = 0
  /// Grows with each round after which three quarters of the clients wrote again, and is halved
  /// after any other round. Independent requests therefore cause no delay.
  private var score = 0
  private(set) var isDelaying = false

  mutating func roundStarted(atMicroseconds now: Int64) { startMicroseconds = now }

  /// - Parameter isPrompt: See ``Barrier/isPrompt``.
  mutating func roundEnded(isPrompt: Bool, atMicroseconds now: Int64) {
    if answeredCount > 0 {
      // Pipelining clients do not count, because they gain from taking turns: one group prepares
      // its writes while the other group's writes run.
      let isLoop = 4 * returnedCount >= 3 * answeredCount && writeCount <= 4 * answeredCount
      score = isLoop ? min(score + 1, 2 * Self.scoreMin) : score / 2
    }
    let length = now &- startMicroseconds
    let isWorthwhile = isPrompt && length >= Self.roundMicrosecondsMin
    windowMicroseconds = isWorthwhile ? min(length / 2, Self.windowMicrosecondsMax) : 0
    (round, endMicroseconds) = (max(1, round &+ 1), now)
    (answeredCount, returnedCount, writeCount) = (0, 0, 0)
  }

  mutating func answered(_ member: inout Member, count: Int, atMicroseconds now: Int64) {
    writeCount += count
    guard member.round != round, isInWindow(now) else { return }
    member.round = round
    answeredCount += 1
    if score >= Self.scoreMin { isDelaying = true }
  }

  mutating func wrote(_ member: inout Member, atMicroseconds now: Int64) {
    if member.round == round, isInWindow(now) { returnedCount += 1 }
    member.round = 0
  }

  /// Ends the delay if all clients have returned or the time is up. Returns whether it did.
  mutating func endDelayIfDue(atMicroseconds now: Int64) -> Bool {
    guard isDelaying, returnedCount >= answeredCount || !isInWindow(now) else { return false }
    isDelaying = false
    return true
  }

  private func isInWindow(_ now: Int64) -> Bool {
    (0..<windowMicroseconds).contains(now &- endMicroseconds)
  }
}
