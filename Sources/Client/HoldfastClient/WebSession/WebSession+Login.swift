// SPDX-License-Identifier: Apache-2.0

extension WebSession {
  /// Returns the logged-in user.
  ///
  /// - Returns: The user's id, or `nil` for an anonymous visitor.
  /// - Throws: ``HoldfastError`` if the session cannot be read.
  public func user() async throws -> String? {
    try await reading { stored?.user }
  }

  /// Logs a user in and gives the session a new id. Call this after checking the credentials.
  ///
  /// The visitor's values are kept, unless they belong to another user or to a login that has been
  /// revoked. A change of user also deletes the remember-me cookies. The old id stops working
  /// immediately.
  ///
  /// - Parameter user: The user's id.
  /// - Throws: ``HoldfastError/sessionLimit`` if the session limit rejects the login, which leaves
  ///   the visitor logged out; another ``HoldfastError`` if the store fails; or ``WebSessionError``
  ///   for an invalid user id, a missing address or a finished request.
  public func login(_ user: String) async throws {
    try WebSessionManager.validate(user: user)
    try await changing {
      if let previous = stored?.user, !previous.utf8.elementsEqual(user.utf8) {
        try await destroy()
        deletesRememberMeCookies = true
      }
      guard let stored else { return try await create(user: user) }
      do {
        if try await changeID(of: stored, options(user: user)) { return }
      } catch HoldfastError.sessionLimit where stored.user != nil {
        try await destroy()
        throw HoldfastError.sessionLimit
      }
      if stored.user == nil { state = .superseded } else { forget(becoming: .superseded) }
      try await create(user: user)
    }
  }

  /// Gives the session a new id and keeps its user and values. The old id stops working
  /// immediately.
  ///
  /// This never creates a session. If the session was revoked during this request, the request
  /// continues with an empty session and stores nothing.
  ///
  /// - Returns: Whether a session existed and now has a new id.
  /// - Throws: ``HoldfastError`` if the store fails, or ``WebSessionError/finished``.
  @discardableResult public func rotateID() async throws -> Bool {
    try await changing {
      if hasFormerData, stored?.user == nil { forget(becoming: .empty) }
      startOverIfSuperseded()
      guard let stored else { return false }
      let options = SessionOptions(absolute: renewedAbsoluteLifetime, address: address)
      if try await changeID(of: stored, options) { return true }
      // If another request has replaced the id, the save must fail rather than drop a change.
      if isChecked, try await store.end(of: stored.id) == .regenerated { return false }
      forget(becoming: .superseded)
      return false
    }
  }

  /// Removes all values and the login, and revokes the id. A later write starts a new session.
  ///
  /// - Throws: ``HoldfastError`` if the store fails, or ``WebSessionError/finished``.
  public func clear() async throws {
    try await changing {
      guard let id = stored?.id else { return forget(becoming: state) }
      if try await !destroy(), try await store.end(of: id) == .regenerated { state = .superseded }
    }
  }

  /// Revokes the session, and deletes its cookie and the remember-me cookies. A later write starts
  /// a new anonymous session.
  ///
  /// - Throws: ``HoldfastError`` if the store fails, or ``WebSessionError/finished``.
  public func logout() async throws {
    try await changing {
      startOverIfSuperseded()
      try await destroy()
      deletesRememberMeCookies = true
    }
  }

  /// Counts a failed login from the visitor's address, without reading the session.
  ///
  /// - Parameter user: The user id that the visitor entered.
  /// - Returns: The user's failed logins today (UTC), including this one.
  /// - Throws: ``HoldfastError`` if the store fails.
  @discardableResult public func countFailedLogin(of user: String) async throws -> Int {
    try await manager.countFailedLogin(of: user, address: address)
  }

  /// Lets a browser that missed the cookie of its login start a new anonymous session.
  private func startOverIfSuperseded() {
    if arrivedSuperseded, case .superseded = state { forget(becoming: .empty) }
    arrivedSuperseded = false
  }

  /// Returns false if the session no longer exists.
  private func changeID(of stored: Stored, _ options: SessionOptions) async throws -> Bool {
    var changed = stored
    do {
      changed.id = try await store.rotate(stored.id, options)
    } catch HoldfastError.noSession, HoldfastError.bindingMismatch {
      return false
    }
    changed.user = options.user ?? stored.user
    state = .live(changed)
    if lock?.id == stored.id { lock?.id = changed.id }
    sendsCookie = true
    return true
  }

  /// Returns whether the store still had the session.
  @discardableResult private func destroy() async throws -> Bool {
    guard let stored else {
      forget(becoming: state)
      return false
    }
    // Another request has moved the login to a new id, so only a retry of this request can end it.
    if hasFormerData, stored.user != nil {
      throw HoldfastError.lockBusy(remainingMilliseconds: nil)
    }
    let ended = try await store.destroy(stored.id)
    await didEnd()
    return ended.count > 0
  }

  /// Records that this request ended its own session.
  func didEnd() async {
    forget(becoming: .empty)
    deletesCookie = true
    await unlock()
  }
}
