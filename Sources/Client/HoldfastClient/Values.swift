// SPDX-License-Identifier: Apache-2.0
import RESP

/// A session's id, which is the secret in its cookie. Printing or dumping it does not reveal it.
public struct SessionID: Sendable, Hashable, CustomStringConvertible, CustomReflectable {
  /// The id as 64 lowercase hex digits. Never log it.
  public let text: String

  /// Parses an id, or returns `nil` if the text is not one.
  ///
  /// - Parameter text: 64 lowercase hex digits.
  public init?(_ text: String) {
    guard text.utf8.count == 64,
      text.utf8.allSatisfy({ (0x30...0x39).contains($0) || (0x61...0x66).contains($0) })
    else { return nil }
    self.text = text
  }

  /// The type's name, without the id.
  public var description: String { "SessionID" }
  /// An empty mirror, which hides the id from `dump` and debuggers.
  public var customMirror: Mirror { Mirror(self, children: [:]) }
}

/// Proof that a lock is held. Printing or dumping it does not reveal it.
public struct LockToken: Sendable, Hashable, CustomStringConvertible, CustomReflectable {
  let text: String

  /// The type's name, without the token.
  public var description: String { "LockToken" }
  /// An empty mirror, which hides the token from `dump` and debuggers.
  public var customMirror: Mirror { Mirror(self, children: [:]) }
}

/// The properties of a new or regenerated session.
///
/// A property that is `nil` gets the daemon's default in a new session, and keeps its value in a
/// regenerated one.
public struct SessionOptions: Sendable {
  /// What happens when a user exceeds the session limit.
  public enum LimitPolicy: String, Sendable {
    /// The user's oldest sessions are revoked.
    case evict = "EVICT"
    /// The new session is rejected with ``HoldfastError/sessionLimit``.
    case reject = "REJECT"
  }

  /// The id of the session's user.
  public var user: String?
  /// The idle timeout, which is rounded up to seconds.
  public var idle: Duration?
  /// The maximum lifetime, which is rounded up to seconds.
  public var absolute: Duration?
  /// The visitor's IP address, for session lists and the binding check.
  public var address: String?
  /// The IP address or CIDR range to which the session is bound.
  public var network: String?
  /// Whether use from outside ``network`` is refused. If `false`, it is only reported.
  public var isBindingEnforced = true
  /// JSON metadata for session lists, such as the user agent.
  public var meta: String?
  /// The maximum number of the user's sessions, and the policy that enforces it.
  public var limit: (count: Int, policy: LimitPolicy)?

  /// Creates session options.
  ///
  /// - Parameters:
  ///   - user: The id of the session's user.
  ///   - idle: The idle timeout.
  ///   - absolute: The maximum lifetime.
  ///   - address: The visitor's IP address.
  ///   - network: The IP address or CIDR range to bind the session to.
  ///   - isBindingEnforced: Whether use from outside `network` is refused or only reported.
  ///   - meta: JSON metadata for session lists.
  ///   - limit: The maximum number of the user's sessions, and the policy that enforces it.
  public init(
    user: String? = nil, idle: Duration? = nil, absolute: Duration? = nil, address: String? = nil,
    network: String? = nil, isBindingEnforced: Bool = true, meta: String? = nil,
    limit: (count: Int, policy: LimitPolicy)? = nil
  ) {
    self.user = user
    self.idle = idle
    self.absolute = absolute
    self.address = address
    self.network = network
    self.isBindingEnforced = isBindingEnforced
    self.meta = meta
    self.limit = limit
  }
}

/// The result of creating or regenerating a session.
public struct NewSession: Sendable, Equatable {
  /// The id to send in the cookie.
  public var id: SessionID
  /// Identifies the session in lists and for revocation, without granting access to it.
  public var handle: String
  /// The handles of the sessions that the session limit evicted.
  public var ended: [String]
  /// Whether this call generated the id. If `false`, a concurrent regeneration did.
  public var hasWon = true
  /// Whether the revocation of the old id survives a failover.
  public var confirmation = Confirmation.confirmed
}

/// A lock that is held on a session.
public struct SessionLock: Sendable {
  /// The token for writing under the lock, extending it and releasing it.
  public let token: LockToken
  /// The fencing number, which increases each time the lock is granted, even across failovers.
  public let fencing: Int64
}

/// A session as it was read.
public struct Session: Sendable, Equatable {
  /// The app's data.
  public var data: [UInt8]
  /// The version of the data, which changes whenever the data does.
  public var version: Int64
  /// The logged-in user, or `nil` for an anonymous session.
  public var user: String?
  /// The time until the session expires if it is not used, in milliseconds.
  public var ttlMilliseconds: Int64
  /// The session's new id, if it was read by an old id during the grace period.
  public var newID: SessionID?
}

/// A session's properties, without its data.
public struct SessionDetails: Sendable, Equatable {
  /// Identifies the session in lists and for revocation, without granting access to it.
  public var handle: String
  /// The logged-in user, or `nil` for an anonymous session.
  public var user: String?
  /// The creation time, in milliseconds since 1970.
  public var createdMilliseconds: Int64
  /// The login time in milliseconds since 1970, or `nil` for an anonymous session.
  public var authenticatedMilliseconds: Int64?
  /// When the idle timeout was last extended, in milliseconds since 1970.
  public var seenMilliseconds: Int64
  /// The end of the maximum lifetime, in milliseconds since 1970.
  public var absoluteMilliseconds: Int64
  /// The visitor's last recorded IP address, if the app provided one.
  public var address: String?
  /// The app's JSON metadata, if any.
  public var meta: String?
}

/// The reason why a session ended.
public enum SessionEnd: String, Sendable {
  /// The session was revoked by its id, as at a logout.
  case destroyed
  /// The session was revoked by its handle, as from a device list.
  case killed
  /// All of the user's sessions were revoked.
  case logout
  /// The session limit evicted the session in favor of a newer one.
  case evicted
  /// The session continues under a new id.
  case regenerated
  /// The session reached its maximum lifetime.
  case expired
  /// The idle timeout passed, the session never existed, or no reason was reported.
  case unknown
}

/// An entry in the list of a user's sessions.
public struct SessionRow: Sendable, Equatable {
  /// Identifies the session for revocation, without granting access to it.
  public var handle: String
  /// The creation time, in milliseconds since 1970.
  public var createdMilliseconds: Int64
  /// When the idle timeout was last extended, in milliseconds since 1970.
  public var seenMilliseconds: Int64
  /// The time until the session expires if it is not used, in milliseconds.
  public var ttlMilliseconds: Int64
  /// The visitor's last recorded IP address, if the app provided one.
  public var address: String?
  /// The app's JSON metadata, if any.
  public var meta: String?
}

/// Whether a revocation survives a failover.
public enum Confirmation: String, Sendable {
  /// The revocation has been replicated and survives a failover.
  case confirmed
  /// The revocation applies on this host, and the daemon retries it until it is confirmed.
  case pending
}

/// The result of revoking sessions.
public struct Ended: Sendable, Equatable {
  /// The number of revoked sessions.
  public var count: Int
  /// Whether the revocation survives a failover.
  public var confirmation: Confirmation
}
