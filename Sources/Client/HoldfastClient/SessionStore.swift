// SPDX-License-Identifier: Apache-2.0

/// The operations of a session store: the daemon's client, or ``InMemorySessions`` in tests.
///
/// In addition to the errors that it lists, every method throws ``HoldfastError`` if the store
/// cannot be reached or refuses the command.
public protocol SessionStore: Sendable {
  /// Creates a session.
  ///
  /// - Parameters:
  ///   - data: The session's data.
  ///   - id: An id that the app generated, or `nil` to let the store generate one. Never pass an id
  ///     that a browser sent.
  ///   - options: The session's user, lifetime and other properties.
  /// - Returns: The new session's id and handle.
  /// - Throws: ``HoldfastError/idTaken``, ``HoldfastError/sessionLimit`` or
  ///   ``HoldfastError/tooBig(_:)``.
  func create(
    _ data: [UInt8], id: SessionID?, _ options: SessionOptions
  ) async throws -> NewSession

  /// Reads a session.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - address: The visitor's IP address. It is required if the session is bound to an address.
  ///   - isTouching: Whether the read extends the idle timeout.
  /// - Returns: The session, or `nil` if it does not exist.
  /// - Throws: ``HoldfastError/bindingMismatch`` if the session is bound to another address.
  func get(_ id: SessionID, address: String?, isTouching: Bool) async throws -> Session?

  /// Returns the reason why a session ended, so that the app can tell its user.
  ///
  /// - Parameter id: The session's id.
  /// - Returns: The reason, or `nil` if the session is live.
  func end(of id: SessionID) async throws -> SessionEnd?

  /// Replaces a session's data. This never creates a session.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - data: The new data.
  ///   - version: The version that the session must have, or `nil` to write unconditionally.
  ///   - token: The token of a lock that must still be held, or `nil`.
  ///   - keepingTTL: If `true`, the write does not extend the idle timeout.
  /// - Returns: The session's version, which changes only if the data did.
  /// - Throws: ``HoldfastError/noSession(_:)``, ``HoldfastError/conflict(version:)``,
  ///   ``HoldfastError/lockLost`` or ``HoldfastError/tooBig(_:)``.
  @discardableResult func set(
    _ id: SessionID, _ data: [UInt8], version: Int64?, token: LockToken?, keepingTTL: Bool
  ) async throws -> Int64

  /// Gives a session a new id and atomically applies the options. Call this with a user at every
  /// login.
  ///
  /// - Parameters:
  ///   - id: The session's current id.
  ///   - data: New data, or `nil` to keep the data.
  ///   - grace: How long the old id still leads to the session, or `nil` for the daemon's default.
  ///     A change of user has no grace period.
  ///   - countsLogin: Whether to count a successful login of the user in `options`.
  ///   - options: The properties to change. Those that are `nil` keep their values.
  /// - Returns: The session's new id and handle.
  /// - Throws: ``HoldfastError/noSession(_:)``, ``HoldfastError/sessionLimit`` or
  ///   ``HoldfastError/bindingMismatch``.
  func regenerate(
    _ id: SessionID, data: [UInt8]?, grace: Duration?, countsLogin: Bool, _ options: SessionOptions
  ) async throws -> NewSession

  /// Revokes a session.
  ///
  /// - Parameter id: The session's id.
  /// - Returns: The number of revoked sessions (0 or 1), and whether the revocation survives a
  ///   failover.
  @discardableResult func destroy(_ id: SessionID) async throws -> Ended

  /// Counts a successful or failed login, for statistics or a lockout.
  ///
  /// - Parameters:
  ///   - user: The user's id.
  ///   - isGood: Whether the login succeeded.
  ///   - address: The visitor's IP address, by which failures are also counted.
  /// - Returns: The user's successful and failed logins today (UTC).
  @discardableResult func countLogin(
    of user: String, isGood: Bool, address: String?
  ) async throws -> (good: Int, failed: Int)

  /// Acquires a session's lock for this process.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - ttl: The time after which the lock expires, unless it is extended.
  ///   - wait: How long to wait if another client holds the lock.
  /// - Returns: The lock's token and fencing number.
  /// - Throws: ``HoldfastError/lockBusy(remainingMilliseconds:)`` if the wait times out, or
  ///   ``HoldfastError/noSession(_:)`` if a login has replaced the id.
  func lock(_ id: SessionID, ttl: Duration, wait: Duration) async throws -> SessionLock

  /// Extends a lock.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - token: The lock's token.
  ///   - ttl: The lock's new time to live, counted from now.
  /// - Returns: `false` if the lock is no longer held.
  func extend(_ id: SessionID, _ token: LockToken, ttl: Duration) async throws -> Bool

  /// Releases a lock.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - token: The lock's token.
  /// - Returns: `false` if the lock was no longer held.
  @discardableResult func unlock(_ id: SessionID, _ token: LockToken) async throws -> Bool
}

extension SessionStore {
  /// Creates a session with an id that the store generates.
  ///
  /// - Parameters:
  ///   - data: The session's data.
  ///   - options: The session's user, lifetime and other properties.
  /// - Returns: The new session's id and handle.
  /// - Throws: ``HoldfastError/sessionLimit`` or ``HoldfastError/tooBig(_:)``.
  public func create(
    _ data: [UInt8], _ options: SessionOptions = SessionOptions()
  ) async throws -> NewSession {
    try await create(data, id: nil, options)
  }

  /// Reads a session and extends its idle timeout.
  ///
  /// - Parameter id: The session's id.
  /// - Returns: The session, or `nil` if it does not exist.
  /// - Throws: ``HoldfastError/bindingMismatch`` if the session is bound to an address.
  public func get(_ id: SessionID) async throws -> Session? {
    try await get(id, address: nil, isTouching: true)
  }

  /// Replaces a session's data, overwriting any concurrent change.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - data: The new data.
  /// - Returns: The session's version.
  /// - Throws: ``HoldfastError/noSession(_:)`` if the session does not exist.
  @discardableResult public func set(_ id: SessionID, _ data: [UInt8]) async throws -> Int64 {
    try await set(id, data, version: nil, token: nil, keepingTTL: false)
  }

  /// Replaces a session's data if it has not changed since it was read.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - data: The new data.
  ///   - version: The version that was read.
  /// - Returns: The session's version.
  /// - Throws: ``HoldfastError/conflict(version:)`` or ``HoldfastError/noSession(_:)``.
  @discardableResult
  public func set(_ id: SessionID, _ data: [UInt8], version: Int64) async throws -> Int64 {
    try await set(id, data, version: version, token: nil, keepingTTL: false)
  }

  /// Replaces a session's data if its lock is still held.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - data: The new data.
  ///   - token: The lock's token.
  /// - Returns: The session's version.
  /// - Throws: ``HoldfastError/lockLost`` or ``HoldfastError/noSession(_:)``.
  @discardableResult
  public func set(_ id: SessionID, _ data: [UInt8], token: LockToken) async throws -> Int64 {
    try await set(id, data, version: nil, token: token, keepingTTL: false)
  }

  /// Gives a session a new id, with the default grace period, and keeps its data.
  ///
  /// - Parameters:
  ///   - id: The session's current id.
  ///   - options: The properties to change, such as the user at a login.
  /// - Returns: The session's new id and handle.
  /// - Throws: ``HoldfastError/noSession(_:)``, ``HoldfastError/sessionLimit`` or
  ///   ``HoldfastError/bindingMismatch``.
  public func regenerate(
    _ id: SessionID, _ options: SessionOptions = SessionOptions()
  ) async throws -> NewSession {
    try await regenerate(id, data: nil, grace: nil, countsLogin: false, options)
  }

  /// Reads, changes and writes a session's data, and starts over after a conflict.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - change: Changes the data. It is called again with the current data after each conflict.
  /// - Returns: The data that was written, or `nil` if the session does not exist.
  /// - Throws: The error of `change`, or ``HoldfastError/conflict(version:)`` after 20 retries.
  @discardableResult
  public func update(
    _ id: SessionID, _ change: (inout [UInt8]) throws -> Void
  ) async throws -> [UInt8]? {
    var triesLeft = 20
    while true {
      guard let session = try await get(id) else { return nil }
      var data = session.data
      try change(&data)
      do {
        try await set(session.newID ?? id, data, version: session.version)
        return data
      } catch HoldfastError.conflict where triesLeft > 0 {
        triesLeft -= 1
      }
    }
  }

  /// Runs a closure while holding a session's lock.
  ///
  /// The lock is extended while the closure runs, and released however it ends. If the lock is
  /// lost, the closure is cancelled.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - ttl: How long the lock lasts after each extension.
  ///   - wait: How long to wait if another client holds the lock.
  ///   - body: The closure to run.
  /// - Returns: The closure's result.
  /// - Throws: The closure's error, ``HoldfastError/lockBusy(remainingMilliseconds:)`` or
  ///   ``HoldfastError/lockLost``.
  public func withLock<Result: Sendable>(
    _ id: SessionID, ttl: Duration = .seconds(10), wait: Duration = .seconds(10),
    _ body: @escaping @Sendable (SessionLock) async throws -> Result
  ) async throws -> Result {
    let lock = try await lock(id, ttl: ttl, wait: wait)
    let outcome: Swift.Result<Result, any Error>
    do {
      outcome = .success(
        try await withThrowingTaskGroup(of: Result.self) { tasks in
          defer { tasks.cancelAll() }
          tasks.addTask { try await body(lock) }
          tasks.addTask { try await hold(id, lock.token, ttl) }
          guard let result = try await tasks.next() else { throw CancellationError() }
          return result
        })
    } catch {
      outcome = .failure(error)
    }
    // An unstructured task releases the lock even after a cancellation.
    _ = try? await Task { try await unlock(id, lock.token) }.valueOrLeave
    return try outcome.get()
  }

  /// Keeps extending a lock until it is lost or the task is cancelled.
  private func hold(_ id: SessionID, _ token: LockToken, _ ttl: Duration) async throws -> Never {
    var heldUntil = ContinuousClock.now + ttl
    while true {
      try await Task.sleep(until: min(.now + ttl / 3, heldUntil), clock: .continuous)
      let now = ContinuousClock.now
      guard now < heldUntil else { throw HoldfastError.lockLost }
      // An extension can fail during a failover, but the lock remains valid until it expires.
      if try await tryExtend(id, token, ttl, before: heldUntil) { heldUntil = now + ttl }
    }
  }

  /// Extends a lock. Returns false if the store was unavailable.
  ///
  /// - Throws: ``HoldfastError/lockLost`` if the lock is no longer held or `end` passes.
  private func tryExtend(
    _ id: SessionID, _ token: LockToken, _ ttl: Duration, before end: ContinuousClock.Instant
  ) async throws -> Bool {
    try await withThrowingTaskGroup(of: Bool.self) { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask {
        do {
          guard try await extend(id, token, ttl: ttl) else { throw HoldfastError.lockLost }
          return true
        } catch HoldfastError.lockLost {
          throw HoldfastError.lockLost
        } catch {
          return false
        }
      }
      tasks.addTask {
        try await Task.sleep(until: end, clock: .continuous)
        throw HoldfastError.lockLost
      }
      return try await tasks.next() ?? false
    }
  }
}
