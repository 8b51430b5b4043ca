// SPDX-License-Identifier: Apache-2.0

// The remember-me hook is the app's code and may use the session, so these methods must not call
// the manager from inside `exclusively`.
extension WebSession {
  /// Lists the logged-in user's sessions.
  ///
  /// - Returns: One entry per session, or an empty list for an anonymous visitor.
  /// - Throws: ``HoldfastError`` if the store fails.
  public func devices() async throws -> [SessionDevice] {
    guard let user = try await user() else { return [] }
    return try await manager.devices(of: user, currentHandle: handle())
  }

  /// Revokes one of the logged-in user's sessions. Revoking the current one is a logout.
  ///
  /// - Parameter handle: The handle from ``devices()``.
  /// - Returns: Whether the user had such a session.
  /// - Throws: ``WebSessionError/notLoggedIn``, ``HoldfastError`` if the store fails, the error of
  ///   the remember-me hook, or ``WebSessionError/missingRememberMeHook`` after the revocation.
  @discardableResult public func revoke(_ handle: String) async throws -> Bool {
    guard let user = try await user() else { throw WebSessionError.notLoggedIn }
    guard try await handle == self.handle() else {
      return try await manager.revoke(handle, of: user).count > 0
    }
    try await logout()
    return true
  }

  /// Revokes all of the logged-in user's sessions except this one, as after a password change.
  ///
  /// - Returns: The number of revoked sessions, and whether the revocation survives a failover.
  /// - Throws: ``WebSessionError/notLoggedIn``, ``HoldfastError`` if the store fails, the error of
  ///   the remember-me hook, or ``WebSessionError/missingRememberMeHook`` after the revocation.
  @discardableResult public func logoutOthers() async throws -> Ended {
    guard let user = try await user(), let id = stored?.id else {
      throw WebSessionError.notLoggedIn
    }
    return try manager.reporting(await manager.logoutAll(user, except: id))
  }

  /// Revokes all of the logged-in user's sessions, including this one.
  ///
  /// To log out another user, call ``WebSessionManager/logoutEverywhere(_:)``.
  ///
  /// - Returns: The number of revoked sessions, and whether the revocation survives a failover.
  /// - Throws: ``WebSessionError/notLoggedIn``, ``HoldfastError`` if the store fails, the error of
  ///   the remember-me hook, or ``WebSessionError/missingRememberMeHook`` after the revocation.
  @discardableResult public func logoutEverywhere() async throws -> Ended {
    guard let user = try await user() else { throw WebSessionError.notLoggedIn }
    let ended = try await manager.logoutAll(user, except: nil)
    await exclusively {
      await didEnd()
      deletesRememberMeCookies = true
    }
    return try manager.reporting(ended)
  }

  private func handle() async throws -> String? {
    try await reading {
      guard let stored else { return nil }
      return try await store.details(of: stored.id, address: address)?.handle
    }
  }
}
