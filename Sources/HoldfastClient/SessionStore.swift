// SPDX-License-Identifier: Apache-2.0

/// Where sessions are: a ``HoldfastClient``, or in an app's unit tests ``InMemorySessions``.
public protocol SessionStore: Sendable {
  /// Makes a session.
  ///
  /// - Parameter id: One that the app made itself; ``HoldfastError/idTaken`` if a session has it
  ///   or had it. Never what a browser sent. Nil: the store makes one.
  func create(
    _ data: [UInt8], id: SessionID?, _ options: SessionOptions
  ) async throws -> NewSession

  /// Reads a session, and slides its expiry unless `isTouching` is false. Nil if there is none.
  ///
  /// - Parameter address: The app user's, where sessions are bound to addresses.
  func get(_ id: SessionID, address: String?, isTouching: Bool) async throws -> Session?

  /// Why there is no such session, for a page that tells its user; nil: there is one.
  func end(of id: SessionID) async throws -> SessionEnd?

  /// Writes a session that lives: if it still has this version, if this lock is still held.
  /// Returns the new version.
  @discardableResult func set(
    _ id: SessionID, _ data: [UInt8], version: Int64?, token: LockToken?, keepingTTL: Bool
  ) async throws -> Int64

  /// Gives a session another id: at each login, with a user among the options. What they name
  /// changes in the same step, the rest stays.
  ///
  /// - Parameters:
  ///   - grace: How long the old id still leads to the new one; nil: as the settings say. Never at
  ///     a login.
  ///   - countsLogin: Whether this counts as a good login of the user.
  func regenerate(
    _ id: SessionID, data: [UInt8]?, grace: Duration?, countsLogin: Bool, _ options: SessionOptions
  ) async throws -> NewSession

  /// Ends a session.
  @discardableResult func destroy(_ id: SessionID) async throws -> Ended

  /// Counts a login, and a failed one by its address too. Returns the user's logins of today: a
  /// lockout can be built on them.
  @discardableResult func countLogin(
    of user: String, isGood: Bool, address: String?
  ) async throws -> (good: Int, failed: Int)

  /// Takes a session's lock, which belongs to this process; waits for it for so long
  /// (``HoldfastError/lockBusy(remainingMilliseconds:)`` after that).
  func lock(_ id: SessionID, ttl: Duration, wait: Duration) async throws -> SessionLock

  /// Holds a lock for so long from now on. False: it is no longer held.
  func extend(_ id: SessionID, _ token: LockToken, ttl: Duration) async throws -> Bool

  /// Frees a lock. False: it was no longer held.
  @discardableResult func unlock(_ id: SessionID, _ token: LockToken) async throws -> Bool
}

extension SessionStore {
  /// Makes a session with these data.
  public func create(
    _ data: [UInt8], _ options: SessionOptions = SessionOptions()
  ) async throws -> NewSession {
    try await create(data, id: nil, options)
  }

  /// Reads a session and slides its expiry.
  public func get(_ id: SessionID) async throws -> Session? {
    try await get(id, address: nil, isTouching: true)
  }

  /// Writes a session that lives, whoever has written since it was read.
  @discardableResult public func set(_ id: SessionID, _ data: [UInt8]) async throws -> Int64 {
    try await set(id, data, version: nil, token: nil, keepingTTL: false)
  }

  /// Writes a session if it still has this version; ``HoldfastError/conflict(version:)`` if not.
  @discardableResult
  public func set(_ id: SessionID, _ data: [UInt8], version: Int64) async throws -> Int64 {
    try await set(id, data, version: version, token: nil, keepingTTL: false)
  }

  /// Writes a session while its lock is held; ``HoldfastError/lockLost`` if it is not.
  @discardableResult
  public func set(_ id: SessionID, _ data: [UInt8], token: LockToken) async throws -> Int64 {
    try await set(id, data, version: nil, token: token, keepingTTL: false)
  }

  /// Gives a session another id and, at a login, its user.
  public func regenerate(
    _ id: SessionID, _ options: SessionOptions = SessionOptions()
  ) async throws -> NewSession {
    try await regenerate(id, data: nil, grace: nil, countsLogin: false, options)
  }

  /// Changes a session's data. Where others have written meanwhile, `change` is called again with
  /// their data. Returns what was written; nil: there is no such session.
  ///
  /// - Throws: ``HoldfastError/conflict(version:)`` where others were faster 21 times.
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

  /// Runs a body under the lock, which is held for as long as it runs, and freed whatever happens.
  /// Where the lock is lost the body is cancelled: another may hold it by then.
  ///
  /// - Throws: What the body throws; ``HoldfastError/lockLost``.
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
    // The lock is freed also where the task was cancelled: others would wait until its time is
    // over.
    _ = try? await Task { try await unlock(id, lock.token) }.valueOrLeave
    return try outcome.get()
  }

  /// Extends a lock again and again; ends only by throwing.
  private func hold(_ id: SessionID, _ token: LockToken, _ ttl: Duration) async throws -> Never {
    var heldUntil = ContinuousClock.now + ttl
    while true {
      try await Task.sleep(until: min(.now + ttl / 3, heldUntil), clock: .continuous)
      let now = ContinuousClock.now
      guard now < heldUntil else { throw HoldfastError.lockLost }
      // In a failover the daemon cannot extend it: the lock is held until its time is over.
      if try await tryExtend(id, token, ttl, before: heldUntil) { heldUntil = now + ttl }
    }
  }

  /// Extends a lock. False: the daemon could not be asked.
  ///
  /// - Throws: ``HoldfastError/lockLost``, at the latest when the lock's time is over.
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
