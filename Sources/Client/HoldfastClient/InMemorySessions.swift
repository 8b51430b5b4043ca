// SPDX-License-Identifier: Apache-2.0

/// A session store in this process's memory, for tests and development.
///
/// It behaves like the daemon, with these exceptions: only sessions that ``WebSession`` creates
/// expire or are bound to an address, locks do not expire, login counts are not reset daily, and
/// sizes are not limited. It remembers every id until the process exits, so do not use it in
/// production.
public actor InMemorySessions: SessionStore, RevocationSource {
  struct Entry {
    var data: [UInt8]
    var version: Int64 = 1
    var user: String?
    /// The position in creation order.
    let number: UInt64
    let created = WallClock.milliseconds
    var seen = WallClock.milliseconds
    var authenticated: Int64?
    var idle: Duration?
    var deadline: Int64?
    var address: String?
    var boundAddress: String?
    var meta: String?

    var handle: String { "00000000" + number.paddedHex }

    /// A session without an idle timeout always reports the daemon's default.
    var ttlMilliseconds: Int64 {
      let now = WallClock.milliseconds
      return min(idle.map { seen + $0.milliseconds } ?? now + 7_200_000, deadline ?? .max) - now
    }
  }

  var entries: [SessionID: Entry] = [:]
  private(set) var ends: [SessionID: SessionEnd] = [:]
  /// When each regenerated id was replaced.
  private(set) var replacedMilliseconds: [SessionID: Int64] = [:]
  private let broadcast = RevocationBroadcast()
  private var locks: [SessionID: LockToken] = [:]
  /// Maps each regenerated id to the id that replaced it.
  private var successors: [SessionID: SessionID] = [:]
  /// The regenerated ids that still lead to their sessions.
  private var graces: Set<SessionID> = []
  private var logins: [String: (good: Int, failed: Int)] = [:]
  private var counter: UInt64 = 0

  /// Creates an empty store.
  public init() {}

  /// The number of live sessions.
  public var count: Int { entries.values.count { $0.ttlMilliseconds > 0 } }

  /// Returns this store's revocations, as one ``RevocationEvent`` per session.
  public nonisolated func revocations() -> AsyncStream<RevocationEvent> { broadcast.stream() }

  nonisolated func revocations(affecting session: SessionDetails?) -> AsyncStream<RevocationEvent> {
    broadcast.stream(affecting: session)
  }

  /// Returns a session's user.
  ///
  /// - Parameter id: The session's current id.
  /// - Returns: The user, or `nil` if the session does not exist or is anonymous.
  public func user(of id: SessionID) -> String? {
    resolve(id) == id ? entries[id]?.user : nil
  }

  /// Creates a session. See ``SessionStore/create(_:id:_:)``.
  public func create(
    _ data: [UInt8], id: SessionID?, _ options: SessionOptions
  ) async throws -> NewSession {
    try insert(data, id ?? nextID(), options)
  }

  /// Reads a session. See ``SessionStore/get(_:address:isTouching:)``.
  public func get(
    _ id: SessionID, address: String? = nil, isTouching: Bool = true
  ) async throws -> Session? {
    let current = resolve(id)
    if isTouching { entries[current]?.seen = WallClock.milliseconds }
    return entries[current].map {
      Session(
        data: $0.data, version: $0.version, user: $0.user, ttlMilliseconds: $0.ttlMilliseconds,
        newID: current == id ? nil : current)
    }
  }

  /// Returns the reason why a session ended. See ``SessionStore/end(of:)``.
  public func end(of id: SessionID) async throws -> SessionEnd? {
    let id = resolve(id)
    return entries[id] == nil ? ends[id] ?? .unknown : nil
  }

  /// Replaces a session's data. See ``SessionStore/set(_:_:version:token:keepingTTL:)``.
  @discardableResult
  public func set(
    _ id: SessionID, _ data: [UInt8], version: Int64?, token: LockToken?, keepingTTL: Bool
  ) async throws -> Int64 {
    try write(resolve(id), data, version: version, token: token)
  }

  /// Changes a session's id. See ``SessionStore/regenerate(_:data:grace:countsLogin:_:)``.
  public func regenerate(
    _ id: SessionID, data: [UInt8]?, grace: Duration?, countsLogin: Bool, _ options: SessionOptions
  ) async throws -> NewSession {
    guard !countsLogin || options.user != nil else {
      throw HoldfastError.other(word: "ERR", message: "countsLogin requires a user in the options")
    }
    let old = resolve(id)
    if old != id, let entry = entries[old], options.user == nil {
      return NewSession(id: old, handle: entry.handle, ended: [], hasWon: false)
    }
    let session = try move(old, to: nextID(), options)
    if let data { entries[session.id]?.data = data }
    if countsLogin, let user = options.user { _ = recordLogin(of: user, isGood: true) }
    // A login has no grace period.
    if options.user == nil, grace != .zero { graces.insert(old) }
    return session
  }

  /// Revokes a session. See ``SessionStore/destroy(_:)``.
  @discardableResult public func destroy(_ id: SessionID) async throws -> Ended {
    let id = resolve(id)
    return revoke(entries[id] == nil ? [] : [id], .destroyed)
  }

  /// Acquires a session's lock. See ``SessionStore/lock(_:ttl:wait:)``.
  public func lock(
    _ id: SessionID, ttl: Duration = .seconds(10), wait: Duration = .zero
  ) async throws -> SessionLock {
    if ends[resolve(id)] == .regenerated { throw HoldfastError.noSession(.regenerated) }
    let end = ContinuousClock.now + wait
    while locks[latest(id)] != nil {
      guard ContinuousClock.now < end else {
        throw HoldfastError.lockBusy(remainingMilliseconds: nil)
      }
      try await Task.sleep(for: .milliseconds(1))
    }
    counter += 1
    let token = LockToken(text: "\(counter)")
    locks[latest(id)] = token
    return SessionLock(token: token, fencing: Int64(counter))
  }

  /// Returns whether a lock is still held. See ``SessionStore/extend(_:_:ttl:)``.
  public func extend(_ id: SessionID, _ token: LockToken, ttl: Duration) async throws -> Bool {
    locks[latest(id)] == token
  }

  /// Releases a lock. See ``SessionStore/unlock(_:_:)``.
  @discardableResult
  public func unlock(_ id: SessionID, _ token: LockToken) async throws -> Bool {
    let id = latest(id)
    guard locks[id] == token else { return false }
    locks[id] = nil
    return true
  }

  /// Counts a login. See ``SessionStore/countLogin(of:isGood:address:)``.
  @discardableResult
  public func countLogin(
    of user: String, isGood: Bool, address: String? = nil
  ) async throws -> (good: Int, failed: Int) {
    recordLogin(of: user, isGood: isGood)
  }

  // MARK: Atomic steps

  func insert(_ data: [UInt8], _ id: SessionID, _ options: SessionOptions) throws -> NewSession {
    guard entries[id] == nil, ends[id] == nil else { throw HoldfastError.idTaken }
    let evicted = try enforceLimit(options)
    counter += 1
    let entry = Entry(data: data, user: options.user, number: counter)
    entries[id] = entry
    return NewSession(id: id, handle: entry.handle, ended: evicted)
  }

  func write(_ id: SessionID, _ data: [UInt8], version: Int64?, token: LockToken?) throws -> Int64 {
    guard var entry = entries[id] else { throw HoldfastError.noSession(.unknown) }
    if let token, locks[id] != token { throw HoldfastError.lockLost }
    if let version, version != entry.version {
      throw HoldfastError.conflict(version: entry.version)
    }
    if entry.data != data {
      entry.data = data
      entry.version += 1
      entries[id] = entry
    }
    return entry.version
  }

  func move(_ old: SessionID, to new: SessionID, _ options: SessionOptions) throws -> NewSession {
    guard var entry = entries[old] else { throw HoldfastError.noSession(.unknown) }
    let evicted = try enforceLimit(options, besides: old)
    entry.user = options.user ?? entry.user
    entries[old] = nil
    entries[new] = entry
    locks[new] = locks.removeValue(forKey: old)
    ends[old] = .regenerated
    successors[old] = new
    replacedMilliseconds[old] = WallClock.milliseconds
    broadcast.send(.session(handle: entry.handle, reason: .regenerated))
    return NewSession(id: new, handle: entry.handle, ended: evicted)
  }

  @discardableResult func revoke(_ ids: [SessionID], _ reason: SessionEnd) -> Ended {
    for id in ids {
      if let entry = entries.removeValue(forKey: id), reason != .expired {
        broadcast.send(.session(handle: entry.handle, reason: reason))
      }
      ends[id] = reason
    }
    return Ended(count: ids.count, confirmation: .confirmed)
  }

  func recordLogin(of user: String, isGood: Bool) -> (good: Int, failed: Int) {
    var count = logins[user] ?? (0, 0)
    if isGood { count.good += 1 } else { count.failed += 1 }
    logins[user] = count
    return count
  }

  /// Follows grace periods to the session's current id, and removes the session if it has expired.
  func resolve(_ id: SessionID) -> SessionID {
    var id = id
    while graces.contains(id), let next = successors[id] { id = next }
    if let entry = entries[id], entry.ttlMilliseconds <= 0 { revoke([id], .expired) }
    return id
  }

  /// A user's live sessions, oldest first.
  func sessions(of user: String) -> [SessionID] {
    entries.filter { $0.value.user == user && $0.value.ttlMilliseconds > 0 }
      .sorted { $0.value.number < $1.value.number }.map(\.key)
  }

  /// The id that holds the lock, which moves with a regenerated session.
  private func latest(_ id: SessionID) -> SessionID {
    var id = id
    while let next = successors[id] { id = next }
    return id
  }

  private func nextID() -> SessionID {
    counter += 1
    return SessionID(words: [0, 0, 0, counter])
  }

  /// Evicts the user's oldest sessions and returns their handles, or rejects another session.
  private func enforceLimit(
    _ options: SessionOptions, besides known: SessionID? = nil
  ) throws -> [String] {
    guard let limit = options.limit, let user = options.user else { return [] }
    let others = sessions(of: user).filter { $0 != known }
    guard others.count >= limit.count else { return [] }
    guard limit.policy == .evict else { throw HoldfastError.sessionLimit }
    let evicted = Array(others.dropLast(max(0, limit.count - 1)))
    defer { revoke(evicted, .evicted) }
    return evicted.compactMap { entries[$0]?.handle }
  }
}
