// SPDX-License-Identifier: Apache-2.0

/// Evidence that `redis.address` may no longer mean the master in use, although that still answers.
package struct AddressDoubt: Hashable, Sendable {
  /// The minimum time between routine checks of the address. It limits new connections while
  /// failing data connections trigger many probes.
  package static let checkMilliseconds: Int64 = 250

  let reason: String
  /// How long the address must lead only to the master in use before writes resume.
  let settleMilliseconds: Int64

  /// The name resolves to an IP address that has not been checked yet.
  package static func newAddress(_ address: NodeAddress) -> Self {
    Self(reason: "redis.address now resolves to \(address)", settleMilliseconds: 0)
  }

  /// DNS caches disagree while a name moves, so one answer for the master in use proves little.
  package static func otherMaster(_ address: NodeAddress) -> Self {
    Self(reason: "redis.address leads to another master at \(address)", settleMilliseconds: 2000)
  }

  /// Stale DNS answers are expected after a move, so one answer for the master in use is enough.
  package static func previousMaster(_ address: NodeAddress) -> Self {
    Self(reason: "redis.address leads to the previous master at \(address)", settleMilliseconds: 0)
  }

  /// A data connection found another run id. An earlier probe might skip the check of the address.
  static let otherProcess = Self(
    reason: "redis.address leads to another Redis process", settleMilliseconds: checkMilliseconds)
}

/// Pauses writes while there is an ``AddressDoubt``, because a move would lose them.
struct AddressFence {
  private(set) var fence: Fence?
  private var raisedCount: UInt64 = 0
  private var settledAt = Int64.min

  mutating func raise(_ doubt: AddressDoubt, at now: Int64) {
    settledAt = max(settledAt, now + doubt.settleMilliseconds)
    if fence == nil {
      raisedCount += 1
      fence = Fence(number: raisedCount, reason: doubt.reason, sinceMilliseconds: now)
    }
    fence?.reason = doubt.reason
  }

  /// A probe that was started at this time found the master in use, and no other.
  mutating func confirm(probedAt: Int64) { if probedAt >= settledAt { lift() } }

  mutating func lift() { (fence, settledAt) = (nil, .min) }
}
