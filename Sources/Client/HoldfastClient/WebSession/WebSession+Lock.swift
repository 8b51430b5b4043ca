// SPDX-License-Identifier: Apache-2.0

extension WebSession {
  /// Whether one route locks its session, whatever the app's settings say.
  public enum LockPolicy: Sendable, Equatable {
    /// Locks the session. If `wait` is `nil`, ``WebSessionSettings/lockWait`` applies.
    case lock(wait: Duration? = nil)
    /// Neither takes the lock nor waits for it. In an app that locks, a save of a key that another
    /// request has changed fails with ``HoldfastError/lockBusy(remainingMilliseconds:)``.
    case skip
  }

  /// How long a failover may pause a request, as in the daemon's default settings.
  private static let outageTime = Duration.seconds(15)
  private static let outagePoll = Duration.milliseconds(100)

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

  /// Nil if this request does not lock.
  var lockWait: Duration? {
    switch lockPolicy ?? (settings.locksSessions ? .lock() : .skip) {
    case .lock(let wait): wait ?? settings.lockWait ?? settings.lockTimeout
    case .skip: nil
    }
  }

  /// Takes no lock if the id has been replaced.
  ///
  /// - Parameter willWait: Called once if the lock is not granted immediately.
  /// - Returns: The session, if it was read together with the lock.
  func acquireLock(_ id: SessionID, wait: Duration, willWait: () async throws -> Void) async throws
    -> Session?
  {
    var deadline = ContinuousClock.now + wait
    var outageEnd: ContinuousClock.Instant? = .now + Self.outageTime
    var slice = Duration.zero
    while true {
      do {
        if slice == .zero, let client {
          let grant = try await client.lockAndLoad(id, ttl: settings.lockTimeout, address: address)
          lock = (id, grant.lock.token)
          return grant.session
        }
        let token = try await store.lock(id, ttl: settings.lockTimeout, wait: slice).token
        lock = (id, token)
        return nil
      } catch HoldfastError.noSession {
        return nil
      } catch let error as HoldfastError {
        switch error {
        case .lockBusy where .now < deadline: outageEnd = nil
        case .noMaster, .uncertain, .unreplicated:
          outageEnd = outageEnd ?? .now + Self.outageTime
          guard let outageEnd, .now < outageEnd else { throw error }
          // A failover delays the lock's holder too, so the wait starts again.
          deadline = .now + max(wait, Self.outagePoll)
        default: throw error
        }
      }
      if slice == .zero { try await willWait() }
      let end = min(deadline, outageEnd ?? .now + Self.outageTime)
      slice = max(.milliseconds(1), ContinuousClock.now.duration(to: end))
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
