// SPDX-License-Identifier: Apache-2.0
import RESP

extension HoldfastClient {
  typealias Grant = (lock: SessionLock, session: Session?)

  /// Acquires a session's lock. See ``SessionStore/lock(_:ttl:wait:)``.
  ///
  /// If the calling task is cancelled while it waits, a lock that is granted later is released.
  public func lock(
    _ id: SessionID, ttl: Duration = .seconds(10), wait: Duration = .zero
  ) async throws -> SessionLock {
    try await lock(id, ttl, wait, reading: []).lock
  }

  /// Acquires the lock without waiting. The session is included if the daemon could read it in the
  /// same round trip.
  func lockAndLoad(_ id: SessionID, ttl: Duration, address: String?) async throws -> Grant {
    var read = Words("GET", "SLIDE", Self.slideSeconds)
    read.add("IP", address)
    return try await lock(id, ttl, .zero, reading: read.all)
  }

  private func lock(
    _ id: SessionID, _ ttl: Duration, _ wait: Duration, reading read: [[UInt8]]
  ) async throws -> Grant {
    let asking = Task { try await askForLock(id, ttl, wait, read) }
    do {
      return try await withTaskCancellationHandler {
        try await asking.valueOrLeave
      } onCancel: {
        asking.cancel()
      }
    } catch let error as CancellationError {
      Task { try await unlock(id, asking.value.lock.token) }
      throw error
    }
  }

  private func askForLock(
    _ id: SessionID, _ ttl: Duration, _ wait: Duration, _ read: [[UInt8]]
  ) async throws -> Grant {
    let words =
      Words("SESSION.LOCK", id.text, "TTL", "\(ttl.milliseconds)", "WAIT", "\(wait.milliseconds)")
      .all + read
    let reply = try await observed(words) { try await send(words, false, waiting: wait) }
    guard let fields = reply.fields(ReplyFields.lock), let token = fields["token"]?.text,
      let fencing = fields["fencing"]?.integerValue
    else { throw HoldfastError.unexpectedAnswer }
    return (
      SessionLock(token: LockToken(text: token), fencing: fencing),
      try fields["session"].map(Self.session)
    )
  }

  /// Writes a session and releases its lock.
  func setAndUnlock(_ id: SessionID, _ data: [UInt8], version: Int64, token: LockToken) async throws
  {
    var words = Words("SESSION.SET", id.text)
    words.add(data)
    words.add("VERSION", "\(version)")
    words.add("TOKEN", token.text)
    words.add("UNLOCK", if: true)
    try await command(words.all, isRepeatable: true)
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
