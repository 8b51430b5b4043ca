// SPDX-License-Identifier: Apache-2.0

/// Whether a sentinel may lead a failover. Daemons share this through the sentinel's quorum.
package enum QuorumRestriction: Int, Sendable {
  case lifted = 0
  /// The sentinel only votes, so writes may skip the replica on its host.
  case active = 1000
  /// The sentinel still only votes, until every daemon has stopped skipping that replica.
  case ending = 2000

  /// The longest time from reading a sentinel's quorum to having changed it.
  package static let changeMillisecondsMax: Int64 = 4000

  /// Decodes a sentinel's current quorum, which is the configured quorum plus the raw value. Any
  /// daemon can therefore restore the configured one.
  package init(quorum: Int) {
    self = Self(rawValue: (max(quorum, 1) - 1) / 1000 * 1000) ?? .lifted
  }

  package var isVoteOnly: Bool { self != .lifted }
}

/// How long one daemon may rely on a sentinel's restriction, which another daemon can end.
struct RestrictionLease {
  private static let durationMilliseconds: Int64 = 15_000
  /// Allows for a change in flight, and for a daemon's next tick.
  private static let marginMilliseconds = QuorumRestriction.changeMillisecondsMax + 1000
  /// How long a restriction must have been ending for all leases to have expired.
  static let endingMilliseconds = durationMilliseconds + marginMilliseconds

  /// Sentinel saves its quorum, so this is kept while the sentinel is unreachable.
  private(set) var restriction = QuorumRestriction.lifted
  private var expiresAt = Int64.min
  private var renewableAt = Int64.min

  mutating func observe(_ restriction: QuorumRestriction, askedAt: Int64, now: Int64) {
    // Sentinel has no compare-and-set, so another daemon that has read `ending` may still lift the
    // restriction.
    if self.restriction == .ending { renewableAt = now + Self.marginMilliseconds }
    self.restriction = restriction
    let isRenewed = restriction == .active && askedAt >= renewableAt
    expiresAt = isRenewed ? askedAt + Self.durationMilliseconds : .min
  }

  func isValid(at now: Int64) -> Bool { now < expiresAt }
}
