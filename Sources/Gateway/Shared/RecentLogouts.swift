// SPDX-License-Identifier: Apache-2.0
import Sessions

/// This host's last logouts, to repeat if Redis loses writes that replicas had confirmed.
struct RecentLogouts {
  /// Leaves most of the limit on pending revocations to those that were never confirmed.
  private static let countMax = 2000
  /// Much shorter than the life of a logout marker, which makes a needless repeat harmless.
  private static let ageMillisecondsMax: Int64 = 86_400_000
  /// A user's epoch revokes the other sessions.
  private static let membersMax = 4

  private var entries: ArraySlice<(logout: PendingRevocation, time: Int64)> = []

  mutating func add(_ revocation: PendingRevocation, at now: Int64) {
    var logout = revocation
    // A framework may have stored a new session under the name of a deleted attached key.
    logout.members = Array(
      logout.members.lazy.filter(IndexMember.isSession).prefix(Self.membersMax))
    // A late retry could not tell adopted copies from the named user's later logins.
    logout.adoptingUser = []
    guard logout.isRetryable else { return }
    if entries.count == Self.countMax { entries.removeFirst() }
    entries.append((logout, now))
  }

  /// Oldest first.
  func all(at now: Int64) -> [PendingRevocation] {
    entries.filter { now - $0.time <= Self.ageMillisecondsMax }.map(\.logout)
  }
}
