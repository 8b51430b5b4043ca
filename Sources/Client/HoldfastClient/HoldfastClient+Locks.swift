// SPDX-License-Identifier: Apache-2.0
import RESP

extension HoldfastClient {
  /// Acquires a session's lock. See ``SessionStore/lock(_:ttl:wait:)``.
  ///
  /// If the calling task is cancelled while it waits, a lock that is granted later is released.
  public func lock(
    _ id: SessionID, ttl: Duration = .seconds(10), wait: Duration = .zero
  ) async throws -> SessionLock {
    try await releasingIfCancelled(id, token: \.token) { [self] in
      let words = Words(
        "SESSION.LOCK", id.text, "TTL", "\(ttl.milliseconds)", "WAIT", "\(wait.milliseconds)"
      ).all
      let reply = try await observed(words) { try await send(words, false, waiting: wait) }
      guard let fields = reply.fields(ReplyFields.lock), let token = fields["token"]?.text,
        let fencing = fields["fencing"]?.integerValue
      else { throw HoldfastError.unexpectedAnswer }
      return SessionLock(token: LockToken(text: token), fencing: fencing)
    }
  }

  /// Asks for a lock, and releases one that is granted after the calling task was cancelled.
  func releasingIfCancelled<Grant: Sendable>(
    _ id: SessionID, token: @escaping @Sendable (Grant) -> LockToken?,
    _ ask: @escaping @Sendable () async throws -> Grant
  ) async throws -> Grant {
    let asking = Task { try await ask() }
    do {
      return try await withTaskCancellationHandler {
        try await asking.valueOrLeave
      } onCancel: {
        asking.cancel()
      }
    } catch let error as CancellationError {
      Task { if let token = try await token(asking.value) { try await unlock(id, token) } }
      throw error
    }
  }

  /// Releases a lock, and leaves it to the daemon to make sure that replicas have the release.
  func unlockWithoutWait(_ id: SessionID, _ token: LockToken) async throws {
    try await command(
      Words("SESSION.UNLOCK", id.text, token.text, "NOWAIT").all, isRepeatable: true)
  }

  /// Extends a lock with `SESSION.EXTEND`. See ``SessionStore/extend(_:_:ttl:)``.
  public func extend(_ id: SessionID, _ token: LockToken, ttl: Duration) async throws -> Bool {
    let words = Words("SESSION.EXTEND", id.text, token.text, "\(ttl.milliseconds)")
    return try await command(words.all, isRepeatable: true).integerValue == 1
  }

  /// Releases a lock with `SESSION.UNLOCK`. See ``SessionStore/unlock(_:_:)``.
  @discardableResult
  public func unlock(_ id: SessionID, _ token: LockToken) async throws -> Bool {
    let words = Words("SESSION.UNLOCK", id.text, token.text)
    return try await command(words.all, isRepeatable: true).integerValue == 1
  }
}
