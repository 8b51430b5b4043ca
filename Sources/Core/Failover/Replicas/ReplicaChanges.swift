// SPDX-License-Identifier: Apache-2.0

/// Finds the replicas whose eligibility for promotion has changed since it was last logged.
struct ReplicaChanges {
  private var logged: [NodeAddress: Bool] = [:]

  /// - Parameters:
  ///   - current: Whether each replica can be promoted.
  ///   - includesNew: Whether to log a new replica that can be promoted.
  mutating func notes(_ current: [NodeAddress: Bool], includesNew: Bool) -> [TrackerNote] {
    guard current != logged else { return [] }
    defer { logged = current }
    return current.filter { address, isPromotable in
      logged[address].map { $0 != isPromotable } ?? (includesNew || !isPromotable)
    }
    .sorted { $0.key.description < $1.key.description }
    .map { .replicaChanged($0.key, isPromotable: $0.value) }
  }
}
