// SPDX-License-Identifier: Apache-2.0

/// Clients whose password check or reply is delayed, in arrival order.
struct PasswordQueue {
  struct Waiter {
    let id: ClientID
    let source: GuessSource
    let dueMilliseconds: Int64
    /// Whether the delay ends with an error reply. Otherwise the command is handled again.
    let isWrong: Bool
  }

  private var waiters: [Waiter] = []

  var isEmpty: Bool { waiters.isEmpty }

  mutating func add(_ waiter: Waiter) { waiters.append(waiter) }

  /// The first client of a source whose password is not checked yet.
  func firstUnseen(of source: GuessSource) -> Waiter? {
    waiters.first { !$0.isWrong && $0.source == source }
  }

  mutating func takeDue(at now: Int64) -> [Waiter] {
    guard waiters.contains(where: { $0.dueMilliseconds <= now }) else { return [] }
    let due = waiters.filter { $0.dueMilliseconds <= now }
    waiters.removeAll { $0.dueMilliseconds <= now }
    return due
  }
}
