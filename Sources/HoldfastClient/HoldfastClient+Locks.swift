// SPDX-License-Identifier: Apache-2.0
import RESP

extension HoldfastClient {
  /// Acquires a session's lock. See ``SessionStore/lock(_:ttl:wait:)``.
  ///
  /// If the calling task is cancelled while it waits, a lock that is granted later is released.
  public func lock(
    _ id: SessionID, ttl: Duration = .seconds(10), wait: Duration = .zero
  ) async throws -> SessionLock {
    let asking = Task { try await askForLock(id, ttl, wait) }
    do {
      return try await withTaskCancellationHandler {
        try await asking.valueOrLeave
      } onCancel: {
        asking.cancel()
      }
    } catch let error as CancellationError {
      Task { try await unlock(id, asking.value.token) }
      throw error
    }
  }

  private func askForLock(
    _ id: SessionID, _ ttl: Duration, _ wait: Duration
  ) async throws -> SessionLock {
    let words = Words(
      "SESSION.LOCK", id.text, "TTL", "\(ttl.milliseconds)", "WAIT", "\(wait.milliseconds)")
    let reply = try await observed(words.all) { try await send(words.all, false, waiting: wait) }
    guard let fields = reply.fields(ReplyFields.lock), let token = fields["token"]?.text,
      let fencing = fields["fencing"]?.integerValue
    else { throw HoldfastError.unexpectedAnswer }
    return SessionLock(token: LockToken(text: token), fencing: fencing)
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
