// SPDX-License-Identifier: Apache-2.0
import RESP

// A key's TTL runs while its reply is held. An app that took a lock with `SET NX` would believe
// that it had the whole TTL, although another client may already hold the lock.
extension Upstream {
  /// An app must allow for a shorter delay on plain Redis too.
  private static let grantDelayMax: Milliseconds = 250

  /// Whether the reply was held for so long that a lock that it grants may have to be refused.
  @inline(__always) func isLate(_ item: HeldReply) -> Bool {
    Instant(now) - item.answered > Self.grantDelayMax
  }

  /// Whether a single reply grants a lock of which at most a third of the TTL is left.
  func isExpiredGrant(_ item: HeldReply) -> Bool {
    guard isLate(item), item.reply.starts(with: "+OK".utf8) else { return false }
    let grant = reader.withArguments(item.command) {
      $0.matches(0, "SET") ? DriverLocks.grant($0) : nil
    }
    return grant.map { 3 * (Instant(now) - item.answered).count >= 2 * $0.milliseconds } ?? false
  }
}
