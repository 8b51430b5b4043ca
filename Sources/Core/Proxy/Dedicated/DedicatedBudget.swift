// SPDX-License-Identifier: Apache-2.0

/// A limit on dedicated connections. Job workers keep theirs indefinitely, so they have their own.
package enum DedicatedBudget: CaseIterable, Sendable {
  /// Transactions and other short uses.
  case short
  /// Blocking commands, subscriptions and client tracking.
  case blocking

  /// The setting with its limit.
  package var setting: String { self == .short ? "pool.leasedPerWorker" : "pool.blockingPerWorker" }
}

/// One process' use of a budget.
struct DedicatedClaim: Hashable {
  let budget: DedicatedBudget
  /// Nil if the process is unknown.
  let process: UInt64?

  init(_ client: Client) { (budget, process) = (client.pinned.budget, client.peer?.processKey) }
}

/// Counts one upstream's dedicated connections against their limits.
struct DedicatedUsage {
  private(set) var total = 0
  private var blockingCount = 0
  private var byClaim: [DedicatedClaim: Int] = [:]

  subscript(budget: DedicatedBudget) -> Int {
    budget == .blocking ? blockingCount : total - blockingCount
  }

  /// A negative count returns connections.
  mutating func add(_ count: Int, to claim: DedicatedClaim) {
    total += count
    if claim.budget == .blocking { blockingCount += count }
    let own = byClaim[claim, default: 0] + count
    byClaim[claim] = own == 0 ? nil : own
  }

  func room(in budget: DedicatedBudget, _ limits: ProxyConfiguration) -> Int {
    max(0, limits.limit(of: budget) - self[budget])
  }

  /// One process gets at most three quarters of a budget, so that it cannot starve the others.
  func admits(_ claim: DedicatedClaim, _ limits: ProxyConfiguration) -> Bool {
    let limit = limits.limit(of: claim.budget)
    guard self[claim.budget] < limit else { return false }
    return limit < 8 || claim.process == nil || byClaim[claim, default: 0] < limit - limit / 4
  }
}

extension ProxyConfiguration {
  package func limit(of budget: DedicatedBudget) -> Int {
    budget == .short ? dedicatedMax : blockingMax
  }

  func budget(for reason: PinReason) -> DedicatedBudget {
    switch reason {
    case .blocking, .subscription, .tracking: blockingMax > 0 ? .blocking : .short
    case .transaction, .watch, .interrupt: .short
    }
  }
}
