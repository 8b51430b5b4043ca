// SPDX-License-Identifier: Apache-2.0

/// How many replicas a write waits for behind a fixed address.
///
/// Nothing says which replica a failover would promote there, so the wait is best effort: it is
/// short, ends without an error, and is not repeated for each write while a replica is stalled or
/// the server refuses `WAIT`.
struct ConnectedReplicaWait {
  static let timeout: Milliseconds = 200
  /// How long after a failed wait the missing replicas are left out.
  private static let pause: Milliseconds = 10_000

  /// How many replicas the master lists as online.
  var connectedCount = 0
  private var limit: (count: Int, until: Instant)?

  /// The count for a reply that arrived at this time.
  func count(at arrival: Instant) -> Int {
    guard let limit, arrival < limit.until else { return connectedCount }
    return min(connectedCount, limit.count)
  }

  /// Only this many replicas have confirmed a write in time.
  mutating func failed(confirmedCount: Int, at now: Instant) {
    limit = (max(0, confirmedCount), now + Self.pause)
  }
}
