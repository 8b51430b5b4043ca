// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// Clients that wait for a dedicated connection, in arrival order. They are grouped by process, so
/// that a process at its limit can be skipped.
struct DedicatedQueue {
  private struct Waiter {
    let number: UInt64
    let id: ClientID
  }

  /// The key is nil for clients whose process is unknown.
  private var waiters: [UInt64?: Deque<Waiter>] = [:]
  private var lastNumber: UInt64 = 0
  private(set) var count = 0

  func count(but process: UInt64?) -> Int {
    guard let process else { return count }
    return count - (waiters[process]?.count ?? 0)
  }

  mutating func append(_ client: Client) {
    lastNumber += 1
    count += 1
    waiters[client.peer?.processKey, default: []].append(Waiter(number: lastNumber, id: client.id))
  }

  mutating func popFirst(but process: UInt64?) -> ClientID? {
    let first = waiters.lazy.filter { process == nil || $0.key != process }
      .min { ($0.value.first?.number ?? .max) < ($1.value.first?.number ?? .max) }
    guard let first, let waiter = waiters[first.key]?.popFirst() else { return nil }
    if waiters[first.key]?.isEmpty == true { waiters[first.key] = nil }
    count -= 1
    return waiter.id
  }

  mutating func take(where isOver: (ClientID) -> Bool) -> [ClientID] {
    var taken: [Waiter] = []
    for (process, queue) in waiters {
      let over = queue.filter { isOver($0.id) }
      guard !over.isEmpty else { continue }
      taken += over
      let left = queue.filter { !isOver($0.id) }
      waiters[process] = left.isEmpty ? nil : left
    }
    count -= taken.count
    return taken.sorted { $0.number < $1.number }.map(\.id)
  }
}
