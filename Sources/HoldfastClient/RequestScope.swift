// SPDX-License-Identifier: Apache-2.0

/// A session for the length of one request of the app: read at its first use and not before, kept,
/// and written once, at the end, if it changed. An empty session is never created.
public actor RequestScope {
  /// Resolves a conflict. Takes what was read, what is to be written and what somebody else has
  /// written since; returns what is to be written instead.
  public typealias Merge =
    @Sendable (
      _ read: [UInt8], _ mine: [UInt8], _ theirs: [UInt8]
    ) throws -> [UInt8]

  /// The session of the request that the present task is about (`run`).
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
  /// The session got another id by a login, or ended, while this request went on: the browser has
  /// another cookie by now, which this request must not replace.
  private var isOver = false
  /// The request itself has ended the session.
  private var isDestroyed = false
  /// The id is one that this request was given for the session, not one that it has learnt.
  private var isOwnID = false
  /// The id that the cookie should carry; nil: there is no session.
  public private(set) var id: SessionID?
  /// The id that the request came with.
  public nonisolated let givenID: SessionID?

  /// How often a conflict is merged before it is given up.
  static let mergesMax = 5

  /// A request that came with this id. `address` is the app user's, where sessions are bound to
  /// addresses.
  public init(
    _ store: any SessionStore, id: SessionID?, address: String? = nil, merge: Merge? = nil
  ) {
    self.store = store
    self.id = id
    self.address = address
    self.merge = merge
    givenID = id
  }

  /// Runs a request, in which ``current`` is this scope; then writes what it has changed. Where the
  /// request throws nothing is written.
  public func run<Result>(
    isolation: isolated (any Actor)? = #isolation, _ request: () async throws -> Result
  ) async throws -> Result {
    let result = try await Self.$current.withValue(self, operation: request)
    try await finish()
    return result
  }

  /// What becomes of the browser's cookie.
  enum CookieChange {
    case none
    case new(SessionID)
    /// A parallel request has given the session this id.
    case learnt(SessionID)
    /// The session was used, so that it lives longer.
    case renewal(SessionID)
    case deletion
  }

  var cookieChange: CookieChange {
    if isOver { return .none }
    // Where the session has ended by itself, a parallel request may have logged in.
    guard let id else { return isDestroyed && givenID != nil ? .deletion : .none }
    if id != givenID { return isOwnID ? .new(id) : .learnt(id) }
    // A session that this request did not read may have another id by now.
    return if case .session = loaded { .renewal(id) } else { .none }
  }

  /// Whether the session still has this id: a login in a parallel request may have given it another
  /// one.
  func isCurrent(_ id: SessionID) async -> Bool {
    guard let now = try? await store.get(id, address: address, isTouching: false) else {
      return false
    }
    return now.newID == nil
  }

  /// The data; nil where there is no session. The first call reads them, later ones and parallel
  /// ones do not.
  public func data() async throws -> [UInt8]? {
    if let change { return change }
    return try await session()?.data
  }

  /// The session as it was read.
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
      // Used from elsewhere it is no session: its user can log in again.
    } catch {
      // Where only this caller was cancelled, others still wait for the session.
      if loading == task, !Task.isCancelled { loading = nil }
      throw error
    }
    // Another caller was first; or the session has got another id or a lock meanwhile, and what was
    // read is out of date.
    guard loading == task else { return try await self.session() }
    loading = nil
    if let found {
      loaded = .session(found)
      follow(found.newID)
    } else {
      loseSession(isOver: end == .regenerated)
    }
    return found
  }

  /// A parallel request has given the session another id.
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

  /// What is to be in the session from now on. Written by ``finish()``.
  public func set(_ data: [UInt8]) { change = data }

  /// Gives the session another id: at each login, with its user among the options.
  public func regenerate(
    _ options: SessionOptions = SessionOptions(), countsLogin: Bool = false
  ) async throws {
    var options = options
    options.address = options.address ?? address
    guard let result = try await renewed(options, countsLogin) else {
      // A new session has a new id anyway.
      try await write(isForced: true, options)
      guard countsLogin, let user = options.user else { return }
      _ = try await store.countLogin(of: user, isGood: true, address: options.address)
      return
    }
    id = result.id
    isOwnID = true
    loading = nil
    // Data and version stay: what others write meanwhile is still a conflict.
    guard case .session(var known) = loaded else { return }
    known.user = options.user ?? known.user
    known.newID = nil
    loaded = .session(known)
  }

  /// Nil: there is no session, or none any more.
  private func renewed(
    _ options: SessionOptions, _ countsLogin: Bool
  ) async throws -> NewSession? {
    // A parallel login may end the session in the next step: what a visitor had stays. Only at a
    // login, since otherwise the data may be all that says who was logged in before a logout.
    let data = try await session().flatMap { $0.user == nil && options.user != nil ? $0.data : nil }
    guard let id else { return nil }
    do {
      return try await store.regenerate(
        id, data: nil, grace: nil, countsLogin: countsLogin, options)
    } catch HoldfastError.noSession {
      change = change ?? data
    } catch HoldfastError.bindingMismatch {}
    self.id = nil
    loaded = .none
    loading = nil
    return nil
  }

  /// Ends the session.
  public func destroy() async throws {
    if let id { try await store.destroy(id) }
    id = nil
    isDestroyed = true
    change = nil
    loaded = .none
    loading = nil
  }

  /// Runs a body under the session's lock; what is set in it is written in it, and what was set
  /// before is written first.
  public func withLock<Value: Sendable>(
    ttl: Duration = .seconds(10), wait: Duration = .seconds(10),
    _ body: @escaping @Sendable (RequestScope) async throws -> Value
  ) async throws -> Value {
    try await finish()
    guard let id else {
      // A first visitor's session does not exist before it is written: nobody else can change it.
      guard !isOver else { throw HoldfastError.noSession(.regenerated) }
      return try await outcome(of: body).get()
    }
    return try await store.withLock(id, ttl: ttl, wait: wait) { lock in
      // What was read before may be old.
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
      // Without the lock it must not be written later.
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

  /// Writes what changed; answers the id for the cookie, nil where there is no session.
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
    // What was set meanwhile is written by the next call.
    if change == data { change = nil }
  }

  /// Writes data over what was read. Where others have written since, both changes are merged if
  /// the app can do that.
  private func overwrite(_ read: Session, with asked: [UInt8]) async throws {
    var (known, data) = (read, asked)
    for _ in 0..<Self.mergesMax {
      // Nil: the request itself has ended the session meanwhile.
      guard let id else { return }
      guard data != known.data else { break }
      do {
        known.version = try await store.set(
          id, data, version: known.version, token: token, keepingTTL: false)
        known.data = data
      } catch HoldfastError.noSession(let end) {
        loseSession(isOver: true)
        // Under a lock the caller relies on its write.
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
    // A lock that is held belongs to the session before this one.
    token = nil
    isOver = false
    loaded = .session(
      Session(data: data, version: 1, user: options.user, ttlMilliseconds: 0, newID: nil))
  }
}
