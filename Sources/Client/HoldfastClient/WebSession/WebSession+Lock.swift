// SPDX-License-Identifier: Apache-2.0

extension WebSession {
  /// Whether one route locks its session, whatever the app's settings say.
  public enum LockPolicy: Sendable, Equatable {
    /// Locks the session. If `wait` is `nil`, ``WebSessionSettings/lockWait`` applies.
    case lock(wait: Duration? = nil)
    /// Takes neither the lock nor a turn. A save of a key that another request has changed still
    /// fails with ``HoldfastError/lockBusy(remainingMilliseconds:)``.
    case skip
  }

  /// What identifies a request among the app's routes.
  public struct Route: Sendable {
    let path: String
    /// The route for turns, and the same without a path, which could hold a secret.
    let name: String
    let label: String

    /// Describes a request.
    ///
    /// - Parameters:
    ///   - method: The HTTP method.
    ///   - path: The path, without the query.
    ///   - pattern: The router's pattern for the path, such as `/orders/{id}`, if it is known.
    public init(method: String, path: String, pattern: String? = nil) {
      // Routers ignore repeated slashes, which must not avoid a lock.
      self.path =
        "/" + path.split(separator: "/").joined(separator: "/") + (path.last == "/" ? "/" : "")
      name = "\(method) \(pattern ?? path)"
      label = pattern == nil ? method : name
    }
  }

  private static let inMemoryTurnWait = Duration.seconds(2)

  /// Chooses this request's lock policy.
  ///
  /// - Parameter policy: The policy.
  /// - Throws: ``WebSessionError`` if the session has already been read, or the wait is negative.
  public func setLockPolicy(_ policy: LockPolicy) async throws {
    if case .lock(let wait?) = policy, wait < .zero { throw WebSessionError.negativeLockWait }
    try await exclusively {
      guard case .unread = state else { throw WebSessionError.alreadyRead }
      lockPolicy = policy
    }
  }

  /// Saves the changes so far, and releases the session's lock or turn early.
  ///
  /// - Throws: ``HoldfastError`` if the changes cannot be saved.
  public func release() async throws {
    try await exclusively {
      mayLock = false
      if case .live = state, !isFinished {
        try await save()
        // The version stays, so that a later save is merged with other requests' changes.
        if case .live(var stored) = state {
          stored.base = values
          state = .live(stored)
        }
      }
      await unlock()
    }
  }

  /// Nil if this request takes a turn.
  private var policy: LockPolicy? {
    if let lockPolicy { return lockPolicy }
    if settings.lockPaths.contains(where: route.path.hasPrefix) { return .lock() }
    return settings.chosenLock.map { $0 ? .lock() : .skip }
  }

  var lockWait: Duration {
    if case .lock(let wait?) = policy { wait } else { settings.lockWait ?? .seconds(5) }
  }

  /// Whether a save fails rather than overwrite another request's change.
  var isChecked: Bool { settings.chosenLock != false || policy != .skip }

  /// Reads the session after the wait for the lock or the turn.
  func open(_ id: SessionID) async throws -> Session {
    let policy = mayLock && !isFinished ? policy : .skip
    guard policy != .skip else { return try await store.load(id, address: address) }
    guard let client else { return try await openInOtherStore(id, locks: policy != nil) }
    let opened =
      policy == nil
      ? try await client.open(id, address: address, takingTurnOf: route.name)
      : try await client.open(
        id, address: address, lockingFor: settings.lockTimeout, wait: lockWait,
        label: route.label, report: report)
    lock = opened.token.map { (id, $0, isExclusive: policy != nil) }
    hasFormerData = opened.isFormer
    return opened.session
  }

  /// Only the daemon has turns, so a short wait for a second lock stands in for one.
  private func openInOtherStore(_ id: SessionID, locks: Bool) async throws -> Session {
    let former = try await store.load(id, address: address)
    let otherDigit = id.text.hasPrefix("f") ? "0" : "f"
    guard let name = locks ? id : SessionID(otherDigit + id.text.dropFirst()) else { return former }
    do {
      let wait = locks ? lockWait : Self.inMemoryTurnWait
      let granted = try await store.lock(name, ttl: settings.lockTimeout, wait: wait)
      lock = (name, granted.token, locks)
    } catch HoldfastError.noSession {
      // The read tells why.
    } catch HoldfastError.lockBusy where !locks {}
    do {
      return try await store.load(id, address: address)
    } catch HoldfastError.noSession(.regenerated) where former.newID == nil {
      await unlock()
      hasFormerData = true
      return former
    }
  }

  func unlock() async {
    guard let held = lock else { return }
    lock = nil
    do {
      // An unstructured task still runs if the request was cancelled.
      try await Task { [store, client] in
        if let client { return try await client.unlockWithoutWait(held.id, held.token) }
        _ = try await store.unlock(held.id, held.token)
      }.value
    } catch {
      log("The session lock could not be released and will expire instead: \(error)")
    }
  }
}
