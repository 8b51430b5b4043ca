// SPDX-License-Identifier: Apache-2.0

extension InMemorySessions: WebSessionStore {
  /// The daemon's default idle timeout and absolute lifetime.
  private static let defaults = (idle: Duration.seconds(7200), absolute: Duration.seconds(86_400))

  /// Reads a session. See ``WebSessionStore/load(_:address:)``.
  public func load(_ id: SessionID, address: String?) async throws -> Session {
    let current = try checked(id, address)
    guard let entry = entries[current] else {
      let age = replacedMilliseconds[current].map { WallClock.milliseconds - $0 } ?? 0
      let end = age < WebSession.protectionMilliseconds ? ends[current] : nil
      throw HoldfastError.noSession(end ?? .unknown)
    }
    apply(SessionOptions(address: address), to: current)
    return Session(
      data: entry.data, version: entry.version, user: entry.user,
      ttlMilliseconds: entries[current]?.ttlMilliseconds ?? 0, newID: current == id ? nil : current)
  }

  /// Creates a session. See ``WebSessionStore/start(_:_:)``.
  public func start(_ data: [UInt8], _ options: SessionOptions) async throws -> SessionID {
    let id = SessionID.random()
    _ = try insert(data, id, options)
    entries[id]?.idle = Self.defaults.idle
    entries[id]?.deadline = WallClock.milliseconds + Self.defaults.absolute.milliseconds
    apply(options, to: id)
    return id
  }

  /// Changes a session's id. See ``WebSessionStore/rotate(_:_:)``.
  public func rotate(_ id: SessionID, _ options: SessionOptions) async throws -> SessionID {
    let new = SessionID.random()
    _ = try move(checked(id, options.address), to: new, options)
    apply(options, to: new)
    return new
  }

  /// Merges changes into a session. See ``WebSessionStore/merge(_:_:base:version:token:)``.
  public func merge(
    _ id: SessionID, _ data: [UInt8], base: [UInt8], version: Int64, token: LockToken?
  ) async throws {
    let id = resolve(id)
    var merged = data
    if let entry = entries[id], entry.version != version, entry.data != base {
      guard var object = JSONObject(entry.data), let base = JSONObject(base),
        let changed = JSONObject(data)
      else { throw HoldfastError.conflict(version: entry.version) }
      object.apply(from: base, to: changed)
      merged = object.bytes
    }
    _ = try write(id, merged, version: nil, token: token)
    apply(SessionOptions(), to: id)
  }

  /// Extends a session. See ``WebSessionStore/touch(_:address:idle:absolute:meta:)``.
  @discardableResult
  public func touch(
    _ id: SessionID, address: String?, idle: Duration?, absolute: Duration?, meta: String?
  ) async throws -> Int64? {
    let id = try checked(id, address)
    apply(SessionOptions(idle: idle, absolute: absolute, address: address, meta: meta), to: id)
    return entries[id]?.ttlMilliseconds
  }

  /// Reads a session's properties. See ``WebSessionStore/details(of:address:)``.
  public func details(of id: SessionID, address: String?) async throws -> SessionDetails? {
    entries[try checked(id, address)].map {
      SessionDetails(
        handle: $0.handle, user: $0.user, createdMilliseconds: $0.created,
        authenticatedMilliseconds: $0.authenticated, seenMilliseconds: $0.seen,
        absoluteMilliseconds: $0.deadline ?? .max, address: $0.address, meta: $0.meta)
    }
  }

  /// Lists all of a user's sessions as one page. See ``WebSessionStore/list(_:cursor:count:)``.
  public func list(
    _ user: String, cursor: String, count: Int
  ) async throws -> (cursor: String, rows: [SessionRow]) {
    let rows = sessions(of: user).compactMap { entries[$0] }.map {
      SessionRow(
        handle: $0.handle, createdMilliseconds: $0.created, seenMilliseconds: $0.seen,
        ttlMilliseconds: $0.ttlMilliseconds, address: $0.address, meta: $0.meta)
    }
    return ("0", rows)
  }

  /// Revokes one session. See ``WebSessionStore/kill(_:of:)``.
  @discardableResult public func kill(_ handle: String, of user: String) async throws -> Ended {
    revoke(sessions(of: user).filter { entries[$0]?.handle == handle }, .killed)
  }

  /// Revokes a user's sessions. See ``WebSessionStore/logoutAll(_:except:)``.
  @discardableResult
  public func logoutAll(_ user: String, except id: SessionID?) async throws -> Ended {
    let kept = id.map { resolve($0) }
    return revoke(sessions(of: user).filter { $0 != kept }, .logout)
  }

  /// Resolves an id and checks its session's binding.
  private func checked(_ id: SessionID, _ address: String?) throws -> SessionID {
    let id = resolve(id)
    if let bound = entries[id]?.boundAddress, bound != address {
      throw HoldfastError.bindingMismatch
    }
    return id
  }

  /// Records activity and applies the options that are set. A user counts as a login.
  private func apply(_ options: SessionOptions, to id: SessionID) {
    guard var entry = entries[id] else { return }
    entry.seen = WallClock.milliseconds
    entry.idle = options.idle ?? entry.idle
    entry.deadline = options.absolute.map { entry.seen + $0.milliseconds } ?? entry.deadline
    entry.address = options.address ?? entry.address
    entry.meta = options.meta ?? entry.meta
    if let network = options.network {
      entry.boundAddress = options.isBindingEnforced ? network : nil
    }
    if let user = options.user {
      entry.authenticated = entry.seen
      _ = recordLogin(of: user, isGood: true)
    }
    entries[id] = entry
  }
}
