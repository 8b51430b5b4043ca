// SPDX-License-Identifier: Apache-2.0
import RESP

/// Builds a command's arguments.
struct Words {
  var all: [[UInt8]]

  init(_ words: String...) { all = words.map { Array($0.utf8) } }

  mutating func add(_ name: String, _ value: String?) {
    guard let value else { return }
    all += [Array(name.utf8), Array(value.utf8)]
  }

  mutating func add(_ bytes: [UInt8]) { all.append(bytes) }
  mutating func add(_ flag: String, if isSet: Bool) { if isSet { all.append(Array(flag.utf8)) } }

  /// Adds the options that `SESSION.CREATE` and `SESSION.REGENERATE` share.
  mutating func add(_ options: SessionOptions) {
    add("USER", options.user)
    add("IDLE", options.idle.map { "\($0.wholeSeconds)" })
    add("ABSOLUTE", options.absolute.map { "\($0.wholeSeconds)" })
    add("IP", options.address)
    add("BIND", options.network)
    if options.network != nil { add("REPORT", if: !options.isBindingEnforced) }
    add("META", options.meta)
    if let limit = options.limit {
      add("LIMIT", "\(limit.count)")
      add(limit.policy.rawValue, if: true)
    }
  }
}

extension HoldfastClient {
  /// Creates a session with `SESSION.CREATE`. See ``SessionStore/create(_:id:_:)``.
  public func create(
    _ data: [UInt8], id: SessionID?, _ options: SessionOptions
  ) async throws -> NewSession {
    var words = Words("SESSION.CREATE")
    words.add(data)
    words.add("ID", id?.text)
    words.add(options)
    return try Self.new(try await command(words.all), ReplyFields.create)
  }

  /// Converts a framework's session key into a session and deletes the key.
  ///
  /// - Parameters:
  ///   - key: The Redis key. The session gets its value and its time to live.
  ///   - options: The session's user, lifetime and other properties.
  /// - Returns: The new session's id and handle.
  /// - Throws: ``HoldfastError/other(word:message:)`` with the code `NOKEY` if the key does not
  ///   exist, or ``HoldfastError/sessionLimit``.
  public func create(
    importing key: String, _ options: SessionOptions = SessionOptions()
  ) async throws -> NewSession {
    var words = Words("SESSION.IMPORT", key)
    words.add(options)
    return try Self.new(try await command(words.all), ReplyFields.create)
  }

  /// Reads a session with `SESSION.GET`. See ``SessionStore/get(_:address:isTouching:)``.
  public func get(
    _ id: SessionID, address: String? = nil, isTouching: Bool = true
  ) async throws -> Session? {
    var words = Words("SESSION.GET", id.text)
    words.add("IP", address)
    words.add("NOTOUCH", if: !isTouching)
    let reply = try await command(words.all, isRepeatable: true)
    return reply == .null ? nil : try Self.session(reply)
  }

  /// Reads a session's properties. See ``WebSessionStore/details(of:address:)``.
  public func details(of id: SessionID, address: String? = nil) async throws -> SessionDetails? {
    var words = Words("SESSION.GET", id.text, "NOTOUCH", "FULL")
    words.add("IP", address)
    let reply = try await command(words.all, isRepeatable: true)
    guard reply != .null else { return nil }
    guard let fields = reply.fields(ReplyFields.full), let handle = fields["handle"]?.text else {
      throw HoldfastError.unexpectedAnswer
    }
    return SessionDetails(
      handle: handle, user: fields["user"]?.text,
      createdMilliseconds: fields["created"]?.integerValue ?? 0,
      authenticatedMilliseconds: fields["authenticated"]?.integerValue,
      seenMilliseconds: fields["seen"]?.integerValue ?? 0,
      absoluteMilliseconds: fields["absolute"]?.integerValue ?? 0, address: fields["ip"]?.text,
      meta: fields["meta"]?.text)
  }

  /// Returns the reason why a session ended. See ``SessionStore/end(of:)``.
  public func end(of id: SessionID) async throws -> SessionEnd? {
    do {
      try await command(Words("SESSION.GET", id.text, "NOTOUCH", "REASON").all, isRepeatable: true)
      return nil
    } catch HoldfastError.noSession(let end) {
      return end
    }
  }

  /// Replaces a session's data with `SESSION.SET`. See
  /// ``SessionStore/set(_:_:version:token:keepingTTL:)``.
  @discardableResult
  public func set(
    _ id: SessionID, _ data: [UInt8], version: Int64? = nil, token: LockToken? = nil,
    keepingTTL: Bool = false
  ) async throws -> Int64 {
    var words = Words("SESSION.SET", id.text)
    words.add(data)
    words.add("VERSION", version.map { "\($0)" })
    words.add("TOKEN", token?.text)
    words.add("KEEPTTL", if: keepingTTL)
    guard let version = try await command(words.all).integerValue else {
      throw HoldfastError.unexpectedAnswer
    }
    return version
  }

  /// Extends a session with `SESSION.TOUCH`. See
  /// ``WebSessionStore/touch(_:address:idle:absolute:meta:)``.
  @discardableResult
  public func touch(
    _ id: SessionID, address: String? = nil, idle: Duration? = nil, absolute: Duration? = nil,
    meta: String? = nil
  ) async throws -> Int64? {
    var words = Words("SESSION.TOUCH", id.text)
    words.add("IP", address)
    words.add("IDLE", idle.map { "\($0.wholeSeconds)" })
    words.add("ABSOLUTE", absolute.map { "\($0.wholeSeconds)" })
    words.add("META", meta)
    return try await command(words.all, isRepeatable: true).integerValue
  }

  /// Changes a session's id with `SESSION.REGENERATE`. See
  /// ``SessionStore/regenerate(_:data:grace:countsLogin:_:)``.
  public func regenerate(
    _ id: SessionID, data: [UInt8]?, grace: Duration?, countsLogin: Bool, _ options: SessionOptions
  ) async throws -> NewSession {
    var words = Words("SESSION.REGENERATE", id.text)
    words.add("GRACE", grace.map { "\($0.milliseconds)" })
    words.add("LOGIN", if: countsLogin)
    if let data {
      words.add("DATA", if: true)
      words.add(data)
    }
    words.add(options)
    return try Self.new(try await command(words.all), ReplyFields.regenerate)
  }

  /// Revokes a session with `SESSION.DESTROY`. See ``SessionStore/destroy(_:)``.
  @discardableResult public func destroy(_ id: SessionID) async throws -> Ended {
    try Self.ended(try await command(Words("SESSION.DESTROY", id.text).all, isRepeatable: true))
  }

  /// Revokes one session with `SESSION.KILL`. See ``WebSessionStore/kill(_:of:)``.
  @discardableResult public func kill(_ handle: String, of user: String) async throws -> Ended {
    try Self.ended(
      try await command(Words("SESSION.KILL", user, handle).all, isRepeatable: true))
  }

  /// Revokes a user's sessions with `SESSION.LOGOUTALL`. See
  /// ``WebSessionStore/logoutAll(_:except:)``.
  @discardableResult
  public func logoutAll(_ user: String, except id: SessionID? = nil) async throws -> Ended {
    var words = Words("SESSION.LOGOUTALL", user)
    words.add("EXCEPT", id?.text)
    return try Self.ended(try await command(words.all, isRepeatable: true))
  }

  /// Binds a session to an IP address or network, or removes its binding.
  ///
  /// - Parameters:
  ///   - id: The session's id.
  ///   - network: An address or CIDR range, or `nil` to remove the binding.
  ///   - isEnforced: Whether use from another address is refused. If `false`, it is only reported.
  /// - Throws: ``HoldfastError/noSession(_:)`` if the session does not exist.
  public func bind(
    _ id: SessionID, to network: String?, isEnforced: Bool = true
  ) async throws {
    var words = Words("SESSION.BIND", id.text, network ?? "NONE")
    words.add("REPORT", if: network != nil && !isEnforced)
    try await command(words.all)
  }

  /// Lists a user's sessions with `SESSION.LIST`. See ``WebSessionStore/list(_:cursor:count:)``.
  public func list(
    _ user: String, cursor: String = "0", count: Int = 100
  ) async throws -> (cursor: String, rows: [SessionRow]) {
    let words = Words("SESSION.LIST", user, "CURSOR", cursor, "COUNT", "\(count)")
    let fields = try await command(words.all, isRepeatable: true).fields(ReplyFields.list)
    guard let next = fields?["cursor"]?.text, let rows = fields?["rows"]?.elements else {
      throw HoldfastError.unexpectedAnswer
    }
    return (next, try rows.map(Self.row))
  }

  /// Adds a framework's session key to a user's sessions, so that it can be listed and revoked.
  ///
  /// - Parameters:
  ///   - key: The Redis key.
  ///   - user: The user's id.
  ///   - address: The IP address to show in session lists.
  ///   - meta: JSON metadata to show in session lists.
  /// - Throws: ``HoldfastError/other(word:message:)`` with the code `NOKEY` if the key does not
  ///   exist.
  public func attach(
    _ key: String, to user: String, address: String? = nil, meta: String? = nil
  ) async throws {
    var words = Words("SESSION.ATTACH", user, key)
    words.add("IP", address)
    words.add("META", meta)
    try await command(words.all)
  }

  /// Counts a login with `SESSION.LOGIN`. See ``SessionStore/countLogin(of:isGood:address:)``.
  @discardableResult
  public func countLogin(
    of user: String, isGood: Bool, address: String? = nil
  ) async throws -> (good: Int, failed: Int) {
    var words = Words("SESSION.LOGIN", user, isGood ? "OK" : "FAIL")
    words.add("IP", address)
    let counts = try await command(words.all).dictionary
    return (
      Int(clamping: counts?["ok"]?.integerValue ?? 0),
      Int(clamping: counts?["fail"]?.integerValue ?? 0)
    )
  }

  /// Counts the live sessions of all users and anonymous visitors.
  ///
  /// - Returns: The number of sessions.
  /// - Throws: ``HoldfastError`` if the command fails.
  public func activeCount() async throws -> Int {
    let reply = try await command(Words("SESSION.STATS", "ACTIVE").all, isRepeatable: true)
    guard let count = reply.dictionary?["active"]?.integerValue else {
      throw HoldfastError.unexpectedAnswer
    }
    return Int(count)
  }

  // MARK: Replies

  static func session(_ reply: RESPValue) throws -> Session {
    guard let fields = reply.fields(ReplyFields.get), case .bulk(let data)? = fields["data"],
      let version = fields["version"]?.integerValue, let ttl = fields["ttl"]?.integerValue
    else { throw HoldfastError.unexpectedAnswer }
    return Session(
      data: data, version: version, user: fields["user"]?.text, ttlMilliseconds: ttl,
      newID: fields["id"]?.text.flatMap { SessionID($0) })
  }

  static func new(_ reply: RESPValue, _ names: [String]) throws -> NewSession {
    guard let fields = reply.fields(names), let id = fields["id"]?.text.flatMap({ SessionID($0) }),
      let handle = fields["handle"]?.text
    else { throw HoldfastError.unexpectedAnswer }
    // Only the reply to `SESSION.REGENERATE` has `won` and `state`.
    return NewSession(
      id: id, handle: handle, ended: fields["evicted"]?.elements?.compactMap(\.text) ?? [],
      hasWon: fields["won"]?.integerValue != 0,
      confirmation: fields["state"]?.text.flatMap { Confirmation(rawValue: $0) } ?? .confirmed)
  }

  static func ended(_ reply: RESPValue) throws -> Ended {
    guard let fields = reply.fields(ReplyFields.ended), let count = fields["count"]?.integerValue,
      let state = fields["state"]?.text.flatMap({ Confirmation(rawValue: $0) })
    else { throw HoldfastError.unexpectedAnswer }
    return Ended(count: Int(count), confirmation: state)
  }

  private static func row(_ value: RESPValue) throws -> SessionRow {
    guard let fields = value.fields(ReplyFields.row), let handle = fields["handle"]?.text else {
      throw HoldfastError.unexpectedAnswer
    }
    return SessionRow(
      handle: handle, createdMilliseconds: fields["created"]?.integerValue ?? 0,
      seenMilliseconds: fields["seen"]?.integerValue ?? 0,
      ttlMilliseconds: fields["ttl"]?.integerValue ?? 0, address: fields["ip"]?.text,
      meta: fields["meta"]?.text)
  }
}
