// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// Clients that wait for a dedicated connection, in arrival order. They are grouped by claim, so
/// that those at a limit can be skipped.
struct DedicatedQueue {
  private struct Waiter {
    let number: UInt64
    let id: ClientID
  }

  private var waiters: [DedicatedClaim: Deque<Waiter>] = [:]
  private var lastNumber: UInt64 = 0
  private(set) var count = 0

  func count(where isIncluded: (DedicatedClaim) -> Bool) -> Int {
    waiters.reduce(0) { isIncluded($1.key) ? $0 + $1.value.count : $0 }
  }

  mutating func append(_ client: Client) {
    lastNumber += 1
    count += 1
    waiters[DedicatedClaim(client), default: []].append(Waiter(number: lastNumber, id: client.id))
  }

  /// Short uses go first, because hundreds of idle workers reconnect together after a failover.
  mutating func popFirst(where isAdmitted: (DedicatedClaim) -> Bool) -> ClientID? {
    var first: (key: DedicatedClaim, rank: (Int, UInt64))?
    for (claim, queue) in waiters {
      let rank = (claim.budget == .short ? 0 : 1, queue.first?.number ?? .max)
      if first.map({ rank < $0.rank }) ?? true, isAdmitted(claim) { first = (claim, rank) }
    }
    guard let first, let waiter = waiters[first.key]?.popFirst() else { return nil }
    if waiters[first.key]?.isEmpty == true { waiters[first.key] = nil }
    count -= 1
    return waiter.id
  }

  mutating func take(where isOver: (ClientID) -> Bool) -> [ClientID] {
    var taken: [Waiter] = []
    for (claim, queue) in waiters {
      let over = queue.filter { isOver($0.id) }
      guard !over.isEmpty else { continue }
      taken += over
      let left = queue.filter { !isOver($0.id) }
      waiters[claim] = left.isEmpty ? nil : left
    }
    count -= taken.count
    return taken.sorted { $0.number < $1.number }.map(\.id)
  }
}
