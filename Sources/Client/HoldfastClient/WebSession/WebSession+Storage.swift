// SPDX-License-Identifier: Apache-2.0

// Reading and writing. Except for `finish`, these methods run inside `exclusively`.
extension WebSession {
  private static let writesMax = 64

  var cookieSeconds: Int? { values.lifetime ?? settings.cookie.maxAgeSeconds }

  /// The maximum lifetime that starts again with a new cookie, or `nil` if the deadline is fixed.
  var renewedAbsoluteLifetime: Duration? {
    guard settings.chosenAbsoluteLifetime == nil, cookieSeconds != nil else { return nil }
    return settings.absoluteLifetime(for: values.lifetime)
  }

  func loadIfNeeded() async throws {
    guard case .unread = state else { return }
    guard let givenID else { return forget(becoming: .empty) }
    do {
      adopt(try await open(givenID), givenID)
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
    hasFormerData = false
  }

  func create(user: String?) async throws {
    await unlock()
    if cookieSeconds != nil { values.renewed = Int(WallClock.milliseconds / 1000) }
    let id = try await store.start(values.object.bytes, options(user: user))
    state = .live(Stored(id: id, user: user, base: values, version: 1))
    (sendsCookie, hasFormerData) = (true, false)
  }

  func options(user: String?) throws -> SessionOptions {
    try settings.options(
      user: user, address: address, userAgent: userAgent, lifetime: values.lifetime)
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

  func save() async throws {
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
    let hasChanges = values != stored.base
    let hasNewLifetime = values.lifetime != stored.base.lifetime
    let now = Int(WallClock.milliseconds / 1000)
    let isRenewalDue = cookieSeconds.map { now - (values.renewed ?? 0) >= max(1, $0 / 10) } ?? false
    let renewsCookie = isRenewalDue || hasNewLifetime
    guard hasChanges || renewsCookie else { return }
    do {
      if renewsCookie {
        try await extend(stored, idleSeconds: hasNewLifetime ? values.lifetime : nil)
        // A cookie must not be renewed after a concurrent login has replaced it. Recording the
        // renewal in the session proves that the id is still valid, without another read.
        values.renewed = now
      }
      try await write(stored)
    } catch HoldfastError.unreplicated where !hasChanges {
      // The request only read, and the browser's cookie is still valid.
      return
    }
    if renewsCookie || stored.id != givenID { sendsCookie = true }
  }

  /// Makes the session last as long as its renewed cookie, unless the app has chosen a maximum.
  private func extend(_ stored: Stored, idleSeconds: Int?) async throws {
    let absolute = renewedAbsoluteLifetime
    guard idleSeconds != nil || absolute != nil else { return }
    try await store.touch(
      stored.id, address: address, idle: idleSeconds.map { .seconds($0) }, absolute: absolute,
      meta: nil)
  }

  /// Saves the session. If another request has saved it meanwhile, merges the changes by key.
  private func write(_ stored: Stored) async throws {
    guard let client else { return try await writeToOtherStore(stored) }
    let check = HoldfastClient.Check(
      exemptKeys: SessionValues.reservedKeys + settings.lastWriteWins, lockWait: lockWait,
      route: route.name, label: route.label, report: report)
    try await client.save(
      stored.id, values.object.bytes, base: stored.base.object.bytes, version: stored.version,
      token: lock?.token, check: isChecked ? check : nil)
    lock = nil
  }

  /// Logs why the request fails with ``HoldfastError/lockBusy(remainingMilliseconds:)``.
  var report: HoldfastClient.Report {
    { [log, route] cause in
      let isConflict = cause.contains(" changed the key ")
      let advice = isConflict ? " Lock the route, or list the key in lastWriteWins." : ""
      log("\(cause). Route: \(route.label).\(advice)")
    }
  }

  /// Does the daemon's check here, except that a refreshed time counts as a change.
  private func writeToOtherStore(_ stored: Stored) async throws {
    let token = lock?.isExclusive == true ? lock?.token : nil
    guard isChecked, token == nil else {
      return try await store.merge(
        stored.id, values.object.bytes, base: stored.base.object.bytes, version: stored.version,
        token: token)
    }
    let busy = HoldfastError.lockBusy(remainingMilliseconds: nil)
    for _ in 0..<Self.writesMax {
      do {
        let current = try await store.load(stored.id, address: address)
        guard var data = current.data.isEmpty ? JSONObject() : JSONObject(current.data) else {
          throw busy
        }
        let keys = values.conflictingKeys(with: data, base: stored.base)
        if let key = keys.first(where: { !settings.lastWriteWins.contains($0) }) {
          report("Another request has also changed the key \(key.debugDescription)")
          throw busy
        }
        data.apply(from: stored.base.object, to: values.object)
        try await store.set(
          stored.id, data.bytes, version: current.version, token: nil, keepingTTL: false)
        return
      } catch HoldfastError.noSession(.regenerated) where values.differs(from: stored.base) {
        throw busy
      } catch HoldfastError.conflict {}
    }
    throw busy
  }
}
