// SPDX-License-Identifier: Apache-2.0

// Reading, writing and locking. Except for `finish`, these methods run inside `exclusively`.
extension WebSession {
  var cookieSeconds: Int? { values.lifetime ?? settings.cookie.maxAgeSeconds }

  func loadIfNeeded() async throws {
    guard case .unread = state else { return }
    guard let givenID else { return forget(becoming: .empty) }
    do {
      if settings.locksSessions, lock == nil, !isFinished {
        let timeout = settings.lockTimeout
        do {
          let token = try await store.lock(givenID, ttl: timeout, wait: timeout).token
          lock = (givenID, token)
        } catch HoldfastError.noSession(let end) {
          // Only a read tells whether the id is still superseded.
          _ = try await store.load(givenID, address: address)
          throw HoldfastError.noSession(end)
        }
      }
      adopt(try await store.load(givenID, address: address), givenID)
    } catch HoldfastError.noSession(let end) {
      arrivedSuperseded = end == .regenerated
      forget(becoming: arrivedSuperseded ? .superseded : .empty)
    } catch HoldfastError.bindingMismatch {
      forget(becoming: .empty)
    }
    if stored == nil { await unlock() }
  }

  private func adopt(_ session: Session, _ id: SessionID) {
    // `RequestScope` stores no bytes for a login without data.
    guard let object = session.data.isEmpty ? JSONObject() : JSONObject(session.data) else {
      log("The stored session is not a JSON object. It was left unchanged and will be ignored.")
      return forget(becoming: .empty)
    }
    values = SessionValues(object: object)
    state = .live(
      Stored(id: session.newID ?? id, user: session.user, base: values, version: session.version))
  }

  /// Drops the data, so that nothing of an ended session can reach a new one.
  func forget(becoming next: State) {
    state = next
    values = SessionValues()
  }

  func create(user: String?) async throws {
    await unlock()
    if cookieSeconds != nil { values.renewed = Int(WallClock.milliseconds / 1000) }
    let id = try await store.start(values.object.bytes, options(user: user))
    state = .live(Stored(id: id, user: user, base: values, version: 1))
    sendsCookie = true
  }

  func options(user: String?) throws -> SessionOptions {
    try settings.options(
      user: user, address: address, userAgent: userAgent, label: manager.label,
      lifetime: values.lifetime)
  }

  func finish(saving: Bool) async throws {
    try await exclusively {
      guard !isFinished else { return }
      isFinished = true
      do {
        if saving { try await save() }
      } catch {
        await unlock()
        throw error
      }
      await unlock()
    }
  }

  private func save() async throws {
    switch state {
    case .unread, .superseded: break
    case .empty: if !values.keys.isEmpty { try await create(user: nil) }
    case .live(let stored):
      do {
        try await update(stored)
      } catch HoldfastError.noSession {
        forget(becoming: .superseded)
      }
    }
  }

  private func update(_ stored: Stored) async throws {
    let hasNewLifetime = values.lifetime != stored.base.lifetime
    if hasNewLifetime, let seconds = values.lifetime {
      try await ignoringUnreplicated {
        try await store.touch(
          stored.id, address: address, idle: .seconds(seconds), absolute: nil, meta: nil)
      }
    }
    // A cookie with `Max-Age` must be renewed, but never after a concurrent login has replaced it.
    // Recording the renewal in the session proves that the id is still valid, without another read.
    let now = Int(WallClock.milliseconds / 1000)
    let isRenewalDue = cookieSeconds.map { now - (values.renewed ?? 0) >= max(1, $0 / 10) } ?? false
    if isRenewalDue || hasNewLifetime { values.renewed = now }
    guard values != stored.base else { return }
    try await ignoringUnreplicated {
      try await store.merge(
        stored.id, values.object.bytes, base: stored.base.object.bytes, version: stored.version,
        token: lock?.token)
    }
    if isRenewalDue || hasNewLifetime || stored.id != givenID { sendsCookie = true }
  }

  /// `UNREPLICATED` counts as success, because the master has the write.
  private func ignoringUnreplicated(_ write: () async throws -> Void) async throws {
    do { try await write() } catch HoldfastError.unreplicated {}
  }

  func unlock() async {
    guard let held = lock else { return }
    lock = nil
    do {
      // An unstructured task still runs if the request was cancelled.
      _ = try await Task { [store] in try await store.unlock(held.id, held.token) }.value
    } catch {
      log("The session lock could not be released and will expire instead: \(error)")
    }
  }
}
