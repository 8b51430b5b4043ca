// SPDX-License-Identifier: Apache-2.0

/// A session store with the additional operations that ``WebSession`` needs.
///
/// ``HoldfastClient/HoldfastClient`` and ``InMemorySessions`` conform to this protocol. Unless
/// noted otherwise, every method throws ``HoldfastError`` if the store cannot be reached or
/// refuses the command.
public protocol WebSessionStore: SessionStore {
  /// Reads a session and extends its idle timeout, in one round trip.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - address: The visitor's IP address, if known.
  /// - Returns: The session.
  /// - Throws: ``HoldfastError/noSession(_:)`` with the reason if the session does not exist, or
  ///   ``HoldfastError/bindingMismatch``.
  func load(_ id: SessionID, address: String?) async throws -> Session

  /// Creates a session with a random id. If `options` has a user, this also counts a login.
  ///
  /// - Parameters:
  ///   - data: The session's data.
  ///   - options: The session's user, lifetime and other properties.
  /// - Returns: The new id. The session's version is 1.
  /// - Throws: ``HoldfastError/sessionLimit`` if the user's session limit rejects the session.
  func start(_ data: [UInt8], _ options: SessionOptions) async throws -> SessionID

  /// Gives a session a new id and invalidates the old one immediately. If `options` has a user,
  /// this also counts a login.
  ///
  /// - Parameters:
  ///   - id: The session's current id.
  ///   - options: The properties to change. Those that are `nil` keep their values.
  /// - Returns: The new id.
  /// - Throws: ``HoldfastError/noSession(_:)``, ``HoldfastError/sessionLimit`` or
  ///   ``HoldfastError/bindingMismatch``.
  func rotate(_ id: SessionID, _ options: SessionOptions) async throws -> SessionID

  /// Applies the difference between two JSON objects to a session, member by member.
  ///
  /// Concurrent changes to other top-level members are kept.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - data: The JSON object with the caller's changes.
  ///   - base: The JSON object from which the caller derived `data`.
  ///   - version: The version at which the caller read `base`.
  ///   - token: The token of a lock that must still be held, or `nil`.
  /// - Throws: ``HoldfastError/noSession(_:)``, ``HoldfastError/lockLost``, or
  ///   ``HoldfastError/conflict(version:)`` if the changes cannot be merged.
  func merge(
    _ id: SessionID, _ data: [UInt8], base: [UInt8], version: Int64, token: LockToken?
  ) async throws

  /// Extends a session's idle timeout and changes its properties.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - address: The visitor's IP address, if known.
  ///   - idle: The new idle timeout, or `nil` to keep it.
  ///   - absolute: The new maximum lifetime, counted from now, or `nil` to keep it.
  ///   - meta: The new metadata, or `nil` to keep it.
  /// - Returns: The time to live in milliseconds, or `nil` if the session does not exist.
  /// - Throws: ``HoldfastError/bindingMismatch`` if the session is bound to another address.
  @discardableResult
  func touch(
    _ id: SessionID, address: String?, idle: Duration?, absolute: Duration?, meta: String?
  ) async throws -> Int64?

  /// Reads a session's properties without extending its idle timeout.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - address: The visitor's IP address, if known.
  /// - Returns: The properties, or `nil` if the session does not exist.
  /// - Throws: ``HoldfastError/bindingMismatch`` if the session is bound to another address.
  func details(of id: SessionID, address: String?) async throws -> SessionDetails?

  /// Lists one page of a user's sessions.
  ///
  /// - Parameters:
  ///   - user: The user's id.
  ///   - cursor: `"0"` for the first page, or the cursor that the previous call returned.
  ///   - count: The requested page size, at most 1,000.
  /// - Returns: The next cursor, which is `"0"` after the last page, and the sessions.
  func list(
    _ user: String, cursor: String, count: Int
  ) async throws -> (cursor: String, rows: [SessionRow])

  /// Revokes one of a user's sessions.
  ///
  /// - Parameters:
  ///   - handle: The session's handle.
  ///   - user: The session's user. A handle of another user's session has no effect.
  /// - Returns: The number of revoked sessions, and whether the revocation survives a failover.
  @discardableResult func kill(_ handle: String, of user: String) async throws -> Ended

  /// Revokes all of a user's sessions.
  ///
  /// - Parameters:
  ///   - user: The user's id.
  ///   - id: A session to keep, or `nil`.
  /// - Returns: The number of revoked sessions, and whether the revocation survives a failover.
  @discardableResult func logoutAll(_ user: String, except id: SessionID?) async throws -> Ended
}
