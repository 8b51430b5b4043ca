// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers

// Declarations of earlier releases. `@_disfavoredOverload` makes a call that matches both forms,
// such as `lock(id)`, resolve to the current one without a warning.

extension HoldfastClient.Configuration {
  /// The connection timeout in milliseconds.
  @available(*, deprecated, message: "Use connectTimeout.")
  public var connectMilliseconds: Int64 {
    get { connectTimeout.milliseconds }
    set { connectTimeout = .milliseconds(newValue) }
  }
}

extension HoldfastClient {
  /// What happens when a user exceeds the session limit.
  @available(*, deprecated, renamed: "SessionOptions.LimitPolicy")
  public typealias LimitPolicy = SessionOptions.LimitPolicy

  /// Creates a session and returns its id.
  @available(*, deprecated, message: "Use create(_:_:) with SessionOptions.")
  @_disfavoredOverload
  public func create(
    _ data: [UInt8], user: String? = nil, idleSeconds: Int? = nil, absoluteSeconds: Int? = nil,
    address: String? = nil, bindTo network: String? = nil, meta: String? = nil,
    limit: (count: Int, policy: SessionOptions.LimitPolicy)? = nil
  ) async throws -> SessionID {
    let options = SessionOptions(
      user: user, idle: idleSeconds.map { .seconds($0) },
      absolute: absoluteSeconds.map { .seconds($0) }, address: address, network: network,
      meta: meta, limit: limit)
    return try await create(data, id: nil, options).id
  }

  /// Gives a session a new id and, at a login, its user.
  @available(*, deprecated, message: "Use regenerate(_:data:grace:countsLogin:_:).")
  @_disfavoredOverload
  public func regenerate(
    _ id: SessionID, user: String? = nil, graceMilliseconds: Int? = nil,
    bindTo network: String? = nil
  ) async throws -> (id: SessionID, hasWon: Bool, confirmation: Confirmation) {
    let session = try await regenerate(
      id, data: nil, grace: graceMilliseconds.map { .milliseconds($0) }, countsLogin: false,
      SessionOptions(user: user, network: network))
    return (session.id, session.hasWon, session.confirmation)
  }

  /// Counts a successful or failed login.
  @available(*, deprecated, renamed: "countLogin(of:isGood:)")
  public func login(_ user: String, isGood: Bool) async throws {
    try await countLogin(of: user, isGood: isGood)
  }

  /// Acquires a session's lock.
  @available(*, deprecated, message: "Use lock(_:ttl:wait:).")
  @_disfavoredOverload
  public func lock(
    _ id: SessionID, ttlMilliseconds: Int = 10_000, waitMilliseconds: Int = 0
  ) async throws -> SessionLock {
    try await lock(id, ttl: .milliseconds(ttlMilliseconds), wait: .milliseconds(waitMilliseconds))
  }

  /// Extends a lock. Returns false if the lock is no longer held.
  @available(*, deprecated, message: "Use extend(_:_:ttl:).")
  public func extend(_ id: SessionID, _ token: LockToken, milliseconds: Int) async throws -> Bool {
    try await extend(id, token, ttl: .milliseconds(milliseconds))
  }

  /// Runs `body` while holding a session's lock.
  @available(*, deprecated, message: "Use withLock(_:ttl:wait:_:).")
  @_disfavoredOverload
  public func withLock<Result: Sendable>(
    _ id: SessionID, ttlMilliseconds: Int = 10_000, waitMilliseconds: Int = 10_000,
    _ body: @Sendable (SessionLock) async throws -> Result
  ) async throws -> Result {
    try await withEscapable(body) { body in
      try await withLock(
        id, ttl: .milliseconds(ttlMilliseconds), wait: .milliseconds(waitMilliseconds), body)
    }
  }
}

extension RequestScope {
  /// Creates a scope whose `merge` receives this request's data and the conflicting data.
  @available(*, deprecated, message: "Pass a merge function that takes (read, mine, theirs).")
  @_disfavoredOverload
  public init(
    _ client: HoldfastClient, id: SessionID?, address: String? = nil,
    merge: (@Sendable (_ mine: [UInt8], _ theirs: [UInt8]) throws -> [UInt8])?
  ) {
    var threeWay: Merge?
    if let merge { threeWay = { _, mine, theirs in try merge(mine, theirs) } }
    self.init(client, id: id, address: address, merge: threeWay)
  }

  /// Gives the session a new id and, at a login, its user.
  @available(*, deprecated, message: "Use regenerate(_:countsLogin:) with SessionOptions.")
  public func regenerate(user: String?) async throws {
    try await regenerate(SessionOptions(user: user))
  }

  /// Runs `body` while holding the session's lock, and writes its changes under that lock.
  @available(*, deprecated, message: "Use withLock(ttl:wait:_:).")
  @_disfavoredOverload
  public func withLock<Value: Sendable>(
    waitMilliseconds: Int = 10_000, _ body: @Sendable (RequestScope) async throws -> Value
  ) async throws -> Value {
    try await withEscapable(body) { body in
      try await self.withLock(wait: .milliseconds(waitMilliseconds), body)
    }
  }
}

/// Passes a non-escaping closure to an API that runs it in a child task.
///
/// A finished task can retain its closure briefly, which makes `withoutActuallyEscaping` trap. The
/// task therefore only captures a box, and the box is emptied before this function returns.
private func withEscapable<Input, Output>(
  _ body: @Sendable (Input) async throws -> Output,
  _ use: @Sendable (@escaping @Sendable (Input) async throws -> Output) async throws -> Output
) async throws -> Output {
  try await withoutActuallyEscaping(body) { body in
    let box = NIOLockedValueBox<(@Sendable (Input) async throws -> Output)?>(body)
    defer { box.withLockedValue { $0 = nil } }
    return try await use { input in
      guard let body = box.withLockedValue({ $0 }) else { throw CancellationError() }
      return try await body(input)
    }
  }
}
