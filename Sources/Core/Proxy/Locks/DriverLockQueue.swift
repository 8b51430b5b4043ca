// SPDX-License-Identifier: Apache-2.0
import Sessions

/// Drivers' commands that wait for a lock, in arrival order. Only the first for each lock retries.
struct DriverLockQueue {
  private struct Waiter {
    let client: ClientID
    let position: UInt64
    let deadlineMilliseconds: Int64
  }

  private var waiters: [LockName: [Waiter]] = [:]

  var isEmpty: Bool { waiters.isEmpty }

  func hasWaiters(_ name: LockName) -> Bool { waiters[name] != nil }

  func isFirst(_ client: ClientID, for name: LockName) -> Bool {
    waiters[name]?.first?.client == client
  }

  mutating func add(_ due: DueReply, for name: LockName, deadlineMilliseconds: Int64) -> Int64 {
    let queue = waiters[name] ?? []
    if let known = queue.first(where: { $0.client == due.client && $0.position == due.position }) {
      return known.deadlineMilliseconds
    }
    waiters[name, default: []].append(
      Waiter(
        client: due.client, position: due.position, deadlineMilliseconds: deadlineMilliseconds))
    return deadlineMilliseconds
  }

  mutating func remove(_ due: DueReply) {
    guard due.kind == .driverLock, !waiters.isEmpty else { return }
    remove { $0.client == due.client && $0.position == due.position }
  }

  mutating func remove(of client: ClientID) {
    guard !waiters.isEmpty else { return }
    remove { $0.client == client }
  }

  private mutating func remove(where isOver: (Waiter) -> Bool) {
    for (name, queue) in waiters where queue.contains(where: isOver) {
      let left = queue.filter { !isOver($0) }
      waiters[name] = left.isEmpty ? nil : left
    }
  }

  /// Returns a function that schedules each waiter's next attempt. The first waiter for `freed`
  /// retries immediately, other first waiters keep their time, and the rest wait until they are
  /// first.
  func retries(
    freed: LockName? = nil, at now: Int64
  ) -> (DeferredCommand) -> Int64 {
    var firsts: [Place: Bool] = [:]
    for (name, queue) in waiters {
      guard let first = queue.first else { continue }
      firsts[Place(client: first.client, position: first.position)] = name == freed
    }
    return { command in
      let place = Place(client: command.due.client, position: command.due.position)
      guard let isFreed = firsts[place] else { return .max }
      return isFreed || command.retryMilliseconds == .max ? now : command.retryMilliseconds
    }
  }

  private struct Place: Hashable {
    let client: ClientID
    let position: UInt64
  }
}
