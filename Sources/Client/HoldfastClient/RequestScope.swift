// SPDX-License-Identifier: Apache-2.0

/// The session of one request, as opaque bytes.
///
/// The session is read on first use and written once, at the end, if it changed. A visitor with
/// nothing to store gets no session. For key-value data, device lists and login policies, use
/// ``WebSession``.
public actor RequestScope {
  /// A function that resolves a write conflict.
  ///
  /// It receives the data that this request read, the data that it wants to write, and the data
  /// that another request has written since. It returns the data to write instead.
  public typealias Merge =
    @Sendable (
      _ read: [UInt8], _ mine: [UInt8], _ theirs: [UInt8]
    ) throws -> [UInt8]

  /// The scope of the current task's request, or `nil` outside ``run(isolation:_:)``.
  @TaskLocal public static var current: RequestScope?

  private enum Loaded {
    case not
    case none
    case session(Session)
  }

  private let store: any SessionStore
  private let address: String?
  private let merge: Merge?
  private var loaded = Loaded.not
  private var loading: Task<Session, any Error>?
  private var change: [UInt8]?
  private var token: LockToken?
  /// Another request replaced or revoked the session. The browser may have a newer cookie, which
  /// this request must not overwrite.
  private var isOver = false
  /// This request destroyed the session.
  private var isDestroyed = false
  /// This request created the id, rather than following another request's regeneration.
  private var isOwnID = false
  /// Another request revoked or replaced the session, so only a login may force a new one.
  private var isRevoked = false
  /// The id that the cookie should contain, or `nil` if there is no session.
  public private(set) var id: SessionID?
  /// The id in the request's cookie, if any.
  public nonisolated let givenID: SessionID?

  /// The daemon's own limit. Each conflict means that another request has succeeded.
  static let mergesMax = 512

  /// Creates the scope of a request without reading its session.
  ///
  /// - Parameters:
  ///   - store: The store that holds the sessions.
  ///   - id: The id in the request's cookie, if any.
  ///   - address: The visitor's IP address. It is required if sessions are bound to addresses.
  ///   - merge: Resolves write conflicts. If `nil`, a conflict fails the write.
  public init(
    _ store: any SessionStore, id: SessionID?, address: String? = nil, merge: Merge? = nil
  ) {
    self.store = store
    self.id = id
    self.address = address
    self.merge = merge
    givenID = id
  }

  /// Runs a request handler with this scope as ``current``, then writes its changes.
  ///
  /// If the handler throws, nothing is written.
  ///
  /// - Parameters:
  ///   - isolation: The actor on which `request` runs. The default is the caller's.
  ///   - request: The request handler.
  /// - Returns: The handler's result.
  /// - Throws: The handler's error, or an error of ``finish()``.
  public func run<Result>(
    isolation: isolated (any Actor)? = #isolation, _ request: () async throws -> Result
  ) async throws -> Result {
    let result = try await Self.$current.withValue(self, operation: request)
    try await finish()
    return result
  }

  /// How the response changes the browser's cookie.
  enum CookieChange {
    case none
    case new(SessionID)
    /// A concurrent request gave the session this id.
    case followed(SessionID)
    /// The session was used, which extended its idle timeout.
    case renewal(SessionID)
    case deletion
  }

  var cookieChange: CookieChange {
    if isOver { return .none }
    // An expired cookie is not deleted, because a concurrent login may have replaced it.
    guard let id else { return isDestroyed && givenID != nil ? .deletion : .none }
    if id != givenID { return isOwnID ? .new(id) : .followed(id) }
    // If the session was not read, its id may have changed.
    return if case .session = loaded { .renewal(id) } else { .none }
  }

  /// Whether the session still has this id, which a concurrent login may have replaced.
  func isCurrent(_ id: SessionID) async -> Bool {
    guard let now = try? await store.get(id, address: address, isTouching: false) else {
      return false
    }
    return now.newID == nil
  }

  /// Returns the session's data, including this request's changes.
  ///
  /// - Returns: The data, or `nil` if there is no session and nothing has been set.
  /// - Throws: ``HoldfastError`` if the session cannot be read.
  public func data() async throws -> [UInt8]? {
    if let change { return change }
    return try await session()?.data
  }

  /// Returns the stored session, without unsaved changes. Only the first call reads the store.
  ///
  /// - Returns: The session, or `nil` if it does not exist or is bound to another address.
  /// - Throws: ``HoldfastError`` if the session cannot be read.
  public func session() async throws -> Session? {
    switch loaded {
    case .session(let session): return session
    case .none: return nil
    case .not: break
    }
    guard let id else {
      loaded = .none
      return nil
    }
    let task =
      loading
      ?? Task { [store, address] in
        if let session = try await store.get(id, address: address, isTouching: true) {
          return session
        }
        throw HoldfastError.noSession(try await store.end(of: id) ?? .unknown)
      }
    loading = task
    var found: Session?
    var end = SessionEnd.unknown
    do {
      found = try await task.valueOrLeave
    } catch HoldfastError.noSession(let why) {
      end = why
    } catch HoldfastError.bindingMismatch {
      // Treated as a missing session, so that the user can log in again.
    } catch {
      // If only this caller was cancelled, others may still be waiting for the read.
      if loading == task, !Task.isCancelled { loading = nil }
      throw error
    }
    // Another caller has already stored the result, or a regeneration or lock has made it stale.
    guard loading == task else { return try await self.session() }
    loading = nil
    if let found {
      loaded = .session(found)
      follow(found.newID)
    } else {
      loseSession(isOver: end == .regenerated)
      isRevoked = end != .unknown && end != .expired
    }
    return found
  }

  /// Adopts the id that a concurrent request gave the session.
  private func follow(_ newID: SessionID?) {
    guard let newID else { return }
    id = newID
    isOwnID = false
  }

  private func loseSession(isOver: Bool) {
    self.isOver = isOver
    loaded = .none
    id = nil
  }

  /// Replaces the session's data. ``finish()`` writes it.
  ///
  /// - Parameter data: The new data.
  public func set(_ data: [UInt8]) { change = data }

  /// Gives the session a new id. Call this with a user at every login.
  ///
  /// If the visitor has no session, one is created. If the session was revoked, that happens only
  /// if `options` has a user. Otherwise, a request that had already read the session stores
  /// nothing.
  ///
  /// - Parameters:
  ///   - options: The properties to change, such as the user.
  ///   - countsLogin: Whether to count a successful login of the user.
  /// - Throws: ``HoldfastError/sessionLimit``, or another ``HoldfastError`` if the store fails.
  public func regenerate(
    _ options: SessionOptions = SessionOptions(), countsLogin: Bool = false
  ) async throws {
    var options = options
    options.address = options.address ?? address
    guard let result = try await renewed(options, countsLogin) else {
      guard options.user != nil || !(isRevoked || isOver) else { return }
      // A new session has a new id anyway.
      try await write(isForced: true, options)
      guard countsLogin, let user = options.user else { return }
      _ = try await store.countLogin(of: user, isGood: true, address: options.address)
      return
    }
    id = result.id
    isOwnID = true
    loading = nil
    // The version is kept, so that a concurrent write is still detected as a conflict.
    guard case .session(var known) = loaded else { return }
    known.user = options.user ?? known.user
    known.newID = nil
    loaded = .session(known)
  }

  /// Regenerates the session. Returns nil if it does not exist.
  private func renewed(
    _ options: SessionOptions, _ countsLogin: Bool
  ) async throws -> NewSession? {
    // If a concurrent login replaces the id first, this login keeps the anonymous visitor's data. A
    // rotation must not, because the data may record a login that has been revoked.
    let data = try await session().flatMap { $0.user == nil && options.user != nil ? $0.data : nil }
    guard let id else { return nil }
    do {
      return try await store.regenerate(
        id, data: nil, grace: nil, countsLogin: countsLogin, options)
    } catch HoldfastError.noSession {
      // Without a user, pending data could carry a revoked login into a new session.
      isOver = options.user == nil
      change = isOver ? nil : change ?? data
    } catch HoldfastError.bindingMismatch {}
    self.id = nil
    loaded = .none
    loading = nil
    return nil
  }

  /// Revokes the session and discards unsaved changes.
  ///
  /// - Throws: ``HoldfastError`` if the store fails.
  public func destroy() async throws {
    if let id { try await store.destroy(id) }
    id = nil
    isDestroyed = true
    change = nil
    loaded = .none
    loading = nil
  }

  /// Runs a closure while holding the session's lock.
  ///
  /// Earlier changes are written first. The closure sees the current data, and its changes are
  /// written before the lock is released, or discarded if it throws.
  ///
  /// - Parameters:
  ///   - ttl: How long the lock lasts after each automatic extension.
  ///   - wait: How long to wait if another request holds the lock.
  ///   - body: The closure to run.
  /// - Returns: The closure's result.
  /// - Throws: The closure's error, ``HoldfastError/lockBusy(remainingMilliseconds:)``,
  ///   ``HoldfastError/lockLost``, or ``HoldfastError/noSession(_:)`` if the session ends before
  ///   the write.
  public func withLock<Value: Sendable>(
    ttl: Duration = .seconds(10), wait: Duration = .seconds(10),
    _ body: @escaping @Sendable (RequestScope) async throws -> Value
  ) async throws -> Value {
    try await finish()
    guard let id else {
      // A session that does not exist yet needs no lock.
      guard !isOver else { throw HoldfastError.noSession(.regenerated) }
      return try await outcome(of: body).get()
    }
    return try await store.withLock(id, ttl: ttl, wait: wait) { lock in
      // Setting the token also discards data that was read without the lock.
      await self.setLockToken(lock.token)
      let result = await self.outcome(of: body)
      await self.setLockToken(nil)
      return try result.get()
    }
  }

  private func outcome<Value: Sendable>(
    of body: @Sendable (RequestScope) async throws -> Value
  ) async -> Result<Value, any Error> {
    do {
      let value = try await body(self)
      try await finish()
      return .success(value)
    } catch {
      // The change must not be written after the lock is released.
      change = nil
      return .failure(error)
    }
  }

  private func setLockToken(_ token: LockToken?) {
    self.token = token
    if token != nil {
      loaded = .not
      loading = nil
    }
  }

  /// Writes the session if it changed. If another request has ended it, the changes are discarded.
  ///
  /// - Returns: The id for the cookie, or `nil` if there is no session.
  /// - Throws: ``HoldfastError/conflict(version:)`` if a conflict cannot be merged, the merge
  ///   function's error, or another ``HoldfastError`` if the store fails.
  @discardableResult public func finish() async throws -> SessionID? {
    try await write(isForced: false, SessionOptions(address: address))
    return id
  }

  private func write(isForced: Bool, _ options: SessionOptions) async throws {
    guard let data = change ?? (isForced ? [] : nil) else { return }
    if let known = try await session() {
      try await overwrite(known, with: data)
    } else if isForced || !(data.isEmpty || isOver) {
      try await create(data, options)
    } else if isOver, token != nil {
      throw HoldfastError.noSession(.regenerated)
    }
    // Data that was set during this write is left for the next one.
    if change == data { change = nil }
  }

  /// Writes with a version check, and resolves conflicts with `merge` if there is one.
  private func overwrite(_ read: Session, with asked: [UInt8]) async throws {
    var (known, data) = (read, asked)
    for _ in 0..<Self.mergesMax {
      // This request may have destroyed the session in the meantime.
      guard let id else { return }
      guard data != known.data else { break }
      do {
        known.version = try await store.set(
          id, data, version: known.version, token: token, keepingTTL: false)
        known.data = data
      } catch HoldfastError.noSession(let end) {
        loseSession(isOver: true)
        // A caller that holds the lock relies on the write, so it must not be dropped silently.
        guard token == nil else { throw HoldfastError.noSession(end) }
        return
      } catch HoldfastError.conflict where merge != nil {
        guard let merge, let theirs = try await store.get(id, address: address, isTouching: true)
        else { return loseSession(isOver: true) }
        data = try merge(known.data, data, theirs.data)
        known = theirs
        follow(theirs.newID)
      }
    }
    guard data == known.data else { throw HoldfastError.conflict(version: nil) }
    loaded = .session(known)
  }

  private func create(_ data: [UInt8], _ options: SessionOptions) async throws {
    id = try await store.create(data, options).id
    isOwnID = true
    isDestroyed = false
    isRevoked = false
    // Any lock belongs to the previous session.
    token = nil
    isOver = false
    loaded = .session(
      Session(data: data, version: 1, user: options.user, ttlMilliseconds: 0, newID: nil))
  }
}
