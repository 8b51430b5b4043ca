// SPDX-License-Identifier: Apache-2.0

/// The times of one handover's `CLIENT PAUSE` commands, in milliseconds. It does no I/O.
///
/// A pause also blocks the sentinels' pings, so all renewals must end before their timeout.
package struct WritePause: Sendable {
  private let length: Int64
  private let total: Int64
  private var limit = Int64.max
  /// The earliest time at which the pause can expire.
  private var end: Int64

  package init(wanted: Int64, downAfter: Int64, now: Int64) {
    (length, total, end) = (min(wanted, downAfter / 5 * 3), downAfter / 10 * 9, now)
  }

  /// The latest time to request the failover. The rest of the pause covers the request's timeout
  /// and the daemons' fences.
  package var requestDeadline: Int64 { end - length * 2 / 5 }
  package var isRenewable: Bool { end < limit }
  package func isExpiring(at now: Int64) -> Bool { end - now < length / 2 }

  /// The total counts from the first reply, because a stalled master begins its pause late.
  package mutating func answered(at now: Int64) { limit = min(limit, now + total) }

  /// Returns the duration for a command that is sent now.
  package mutating func renew(at now: Int64) -> Int64 {
    end = min(now + length, limit)
    return max(0, end - now)
  }
}
