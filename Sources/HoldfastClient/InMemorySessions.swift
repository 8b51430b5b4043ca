// SPDX-License-Identifier: Apache-2.0

/// Sessions in this process' memory, for apps' unit tests: they answer as a daemon does, and end
/// with the process. Nothing of them expires, and neither addresses nor sizes are checked.
public actor InMemorySessions: SessionStore {
  private struct Entry {
    var data: [UInt8]
    var version: Int64 = 1
    var user: String?
    let number: UInt64
  }

  private var entries: [SessionID: Entry] = [:]
  private var ends: [SessionID: SessionEnd] = [:]
  private var locks: [SessionID: LockToken] = [:]
  /// Where sessions with another id are.
  private var successors: [SessionID: SessionID] = [:]
  /// Former ids that still lead to their sessions.
  private var graces: Set<SessionID> = []
  private var logins: [String: (good: Int, failed: Int)] = [:]
  private var made: UInt64 = 0

  /// None yet.
  public init() {}

  /// How many there are: a visitor who has nothing to keep must have none.
  public var count: Int { entries.count }

  /// The session's user; nil: there is none, or nobody has logged in.
  public func user(of id: SessionID) -> String? { entries[id]?.user }

  /// See ``SessionStore/create(_:id:_:)``.
  public func create(
    _ data: [UInt8], id: SessionID?, _ options: SessionOptions
  ) async throws -> NewSession {
    let new = try id ?? nextID()
    guard entries[new] == nil, ends[new] == nil else { throw HoldfastError.idTaken }
    let ended = try makeRoom(options)
    made += 1
    entries[new] = Entry(data: data, user: options.user, number: made)
    return session(new, ended)
  }

  /// See ``SessionStore/get(_:address:isTouching:)``.
  public func get(
    _ id: SessionID, address: String? = nil, isTouching: Bool = true
  ) async throws -> Session? {
    let now = living(id)
    return entries[now].map {
      Session(
        data: $0.data, version: $0.version, user: $0.user, ttlMilliseconds: 7_200_000,
        newID: now == id ? nil : now)
    }
  }

  /// See ``SessionStore/end(of:)``.
  public func end(of id: SessionID) async throws -> SessionEnd? {
    let id = living(id)
    return entries[id] == nil ? ends[id] ?? .unknown : nil
  }

  /// See ``SessionStore/set(_:_:version:token:keepingTTL:)``.
  @discardableResult
  public func set(
    _ id: SessionID, _ data: [UInt8], version: Int64?, token: LockToken?, keepingTTL: Bool
  ) async throws -> Int64 {
    let id = living(id)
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

  /// See ``SessionStore/regenerate(_:data:grace:countsLogin:_:)``.
  public func regenerate(
    _ id: SessionID, data: [UInt8]?, grace: Duration?, countsLogin: Bool, _ options: SessionOptions
  ) async throws -> NewSession {
    guard !countsLogin || options.user != nil else {
      throw HoldfastError.other(word: "ERR", message: "a login that is counted needs its user")
    }
    let old = living(id)
    if old != id, entries[old] != nil, options.user == nil {
      var winner = session(old)
      winner.hasWon = false
      return winner
    }
    guard var entry = entries[old] else { throw HoldfastError.noSession(.unknown) }
    let ended = try makeRoom(options, besides: old)
    entries[old] = nil
    if countsLogin, let user = options.user { _ = try await countLogin(of: user, isGood: true) }
    let new = try nextID()
    entry.data = data ?? entry.data
    entry.user = options.user ?? entry.user
    entries[new] = entry
    locks[new] = locks.removeValue(forKey: old)
    ends[old] = .regenerated
    successors[old] = new
    // After a login the old id leads nowhere.
    if options.user == nil, grace != .zero { graces.insert(old) }
    return session(new, ended)
  }

  /// See ``SessionStore/destroy(_:)``.
  @discardableResult public func destroy(_ id: SessionID) async throws -> Ended {
    let id = living(id)
    guard entries.removeValue(forKey: id) != nil else {
      return Ended(count: 0, confirmation: .confirmed)
    }
    ends[id] = .destroyed
    return Ended(count: 1, confirmation: .confirmed)
  }

  /// See ``SessionStore/lock(_:ttl:wait:)``.
  public func lock(
    _ id: SessionID, ttl: Duration = .seconds(10), wait: Duration = .zero
  ) async throws -> SessionLock {
    // After a login the old id leads nowhere.
    if ends[living(id)] == .regenerated { throw HoldfastError.noSession(.regenerated) }
    let end = ContinuousClock.now + wait
    while locks[latest(id)] != nil {
      guard ContinuousClock.now < end else {
        throw HoldfastError.lockBusy(remainingMilliseconds: nil)
      }
      try await Task.sleep(for: .milliseconds(1))
    }
    made += 1
    let token = LockToken(text: "\(made)")
    locks[latest(id)] = token
    return SessionLock(token: token, fencing: Int64(made))
  }

  /// See ``SessionStore/extend(_:_:ttl:)``.
  public func extend(_ id: SessionID, _ token: LockToken, ttl: Duration) async throws -> Bool {
    locks[latest(id)] == token
  }

  /// See ``SessionStore/unlock(_:_:)``.
  @discardableResult
  public func unlock(_ id: SessionID, _ token: LockToken) async throws -> Bool {
    let id = latest(id)
    guard locks[id] == token else { return false }
    locks[id] = nil
    return true
  }

  /// See ``SessionStore/countLogin(of:isGood:address:)``.
  @discardableResult
  public func countLogin(
    of user: String, isGood: Bool, address: String? = nil
  ) async throws -> (good: Int, failed: Int) {
    var count = logins[user] ?? (0, 0)
    if isGood { count.good += 1 } else { count.failed += 1 }
    logins[user] = count
    return count
  }

  private func living(_ id: SessionID) -> SessionID {
    var id = id
    while graces.contains(id), let next = successors[id] { id = next }
    return id
  }

  /// A lock moves with its session.
  private func latest(_ id: SessionID) -> SessionID {
    var id = id
    while let next = successors[id] { id = next }
    return id
  }

  private func nextID() throws -> SessionID {
    made += 1
    let digits = String(made, radix: 16)
    guard let id = SessionID(String(repeating: "0", count: 64 - digits.count) + digits) else {
      throw HoldfastError.unexpectedAnswer
    }
    return id
  }

  /// Ends a user's oldest sessions, or refuses another one, as the options say.
  private func makeRoom(
    _ options: SessionOptions, besides known: SessionID? = nil
  ) throws -> [String] {
    guard let limit = options.limit, let user = options.user else { return [] }
    let others = entries.filter { $0.value.user == user && $0.key != known }
      .sorted { $0.value.number < $1.value.number }.map(\.key)
    guard others.count >= limit.count else { return [] }
    guard limit.policy == .evict else { throw HoldfastError.sessionLimit }
    return others.prefix(others.count - max(0, limit.count - 1)).map { id in
      entries[id] = nil
      ends[id] = .evicted
      return handle(of: id)
    }
  }

  private func session(_ id: SessionID, _ ended: [String] = []) -> NewSession {
    NewSession(id: id, handle: handle(of: id), ended: ended)
  }

  private func handle(of id: SessionID) -> String { String(id.text.suffix(24)) }
}
