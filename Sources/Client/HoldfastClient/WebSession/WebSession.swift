// SPDX-License-Identifier: Apache-2.0

/// The session of one HTTP request, as a JSON object with keys and values.
///
/// The session is read on first use and written once, at the end of the request, if it changed.
/// Concurrent requests take turns, and a save that would lose another request's change fails. A
/// visitor with nothing to store gets neither a session nor a cookie.
///
/// ```swift
/// let session = try WebSession.current
/// try await session.login("ann")
/// let devices = try await session.devices()
/// ```
///
/// Import `HoldfastClientCodable` to store `Codable` values. For data that is not a JSON object,
/// use ``RequestScope``.
public actor WebSession {
  /// A session that exists in the store.
  struct Stored {
    var id: SessionID
    var user: String?
    /// The data as last read or written, and its version.
    var base: SessionValues
    let version: Int64
  }

  enum State {
    case unread
    /// There is no session. A write creates one.
    case empty
    case live(Stored)
    /// Another request replaced or revoked the session. The browser may have a newer cookie, so
    /// this request stores nothing and sends no cookie, unless it logs a user in.
    case superseded
  }

  /// How long a replaced id counts as superseded. After that, the browser has missed its cookie.
  static let protectionMilliseconds: Int64 = 10_000

  @TaskLocal private static var active: WebSession?

  /// The session of the request that the current task handles.
  ///
  /// - Throws: ``WebSessionError/noCurrentSession`` outside a request.
  public static var current: WebSession {
    get throws {
      guard let active else { throw WebSessionError.noCurrentSession }
      return active
    }
  }

  let manager: WebSessionManager
  let givenID: SessionID?
  let address: String?
  let userAgent: String?
  let route: Route
  let log: @Sendable (String) -> Void

  var state = State.unread
  /// The id was already superseded when it was read, so this request has seen no data.
  var arrivedSuperseded = false
  var values = SessionValues()
  /// The lock, or else the turn.
  var lock: (id: SessionID, token: LockToken, isExclusive: Bool)?
  var mayLock = true
  var lockPolicy: LockPolicy?
  /// Whether the data was read before a wait, during which another request changed the id.
  var hasFormerData = false
  var sendsCookie = false
  /// Applies only if the request ends without a session.
  var deletesCookie = false
  var deletesRememberMeCookies = false
  var isFinished = false

  private var isBusy = false
  private var waiters: [CheckedContinuation<Void, Never>] = []

  var store: any WebSessionStore { manager.store }
  /// The store, if it is the daemon. Combined commands save round trips only with that store.
  var client: HoldfastClient? { store as? HoldfastClient }
  var settings: WebSessionSettings { manager.settings }
  var stored: Stored? { if case .live(let stored) = state { stored } else { nil } }

  /// Creates the session of a request without reading it. A middleware calls this.
  ///
  /// - Parameters:
  ///   - manager: The app's store and settings.
  ///   - cookieHeaders: The values of the request's `Cookie` headers.
  ///   - address: The visitor's IP address, for device lists and IP binding.
  ///   - userAgent: The request's `User-Agent` header, for device lists.
  ///   - route: The request's route. Without it, all requests count as one route, and so those that
  ///     only read take turns too.
  ///   - log: Receives a warning about a problem that does not fail the request.
  public init(
    _ manager: WebSessionManager, cookieHeaders: [String], address: String? = nil,
    userAgent: String? = nil, route: Route? = nil, log: @escaping @Sendable (String) -> Void
  ) {
    self.manager = manager
    givenID = manager.settings.cookie.id(in: cookieHeaders)
    self.address = address
    self.userAgent = userAgent
    self.route = route ?? Route(method: "ANY", path: "")
    if let warning = manager.warning.take() { log(warning) }
    self.log = log
  }

  /// Runs a request handler with this session as ``current``, then saves the session.
  ///
  /// If the handler throws, its changes to values are discarded. In either case, the lock is
  /// released, and the response must include ``setCookieHeaders``.
  ///
  /// - Parameters:
  ///   - isolation: The actor on which `handler` runs. The default is the caller's.
  ///   - handler: The request handler.
  /// - Returns: The handler's result.
  /// - Throws: The handler's error, or ``HoldfastError`` if the session cannot be saved.
  public func run<Result>(
    isolation: isolated (any Actor)? = #isolation, _ handler: () async throws -> Result
  ) async throws -> Result {
    let result: Result
    do {
      result = try await Self.$active.withValue(self, operation: handler)
    } catch {
      try? await finish(saving: false)
      throw error
    }
    try await finish(saving: true)
    return result
  }

  /// The values of the `Set-Cookie` headers that the response needs, also after an error.
  ///
  /// Send them before the app's own, so that a new remember-me cookie overrides a deletion. A
  /// response with any of them needs `Cache-Control: private`.
  public var setCookieHeaders: [String] {
    var headers = deletesRememberMeCookies ? settings.rememberMeCookies.map(\.deletion) : []
    switch state {
    case .live(let stored) where sendsCookie:
      headers.append(settings.cookie.header(for: stored.id, maxAgeSeconds: cookieSeconds))
    case .empty where deletesCookie: headers.append(settings.cookie.deletion)
    default: break
    }
    return headers
  }

  /// Returns the session's keys.
  ///
  /// - Returns: The keys, in the order in which they were added.
  /// - Throws: ``HoldfastError`` if the session cannot be read.
  public func keys() async throws -> [String] {
    try await reading { values.keys }
  }

  /// Returns a value as JSON text.
  ///
  /// - Parameter key: The value's key.
  /// - Returns: The UTF-8 encoded JSON, or `nil` if the key does not exist.
  /// - Throws: ``HoldfastError`` if the session cannot be read.
  public func json(forKey key: String) async throws -> [UInt8]? {
    try await reading { SessionValues.isReserved(key) ? nil : values.object[key] }
  }

  /// Sets a value from JSON text. The change is saved at the end of the request.
  ///
  /// - Parameters:
  ///   - json: One UTF-8 encoded JSON value.
  ///   - key: The value's key.
  /// - Throws: ``WebSessionError`` for invalid JSON, a reserved key or a finished request, or
  ///   ``HoldfastError`` if the session cannot be read.
  public func setJSON(_ json: [UInt8], forKey key: String) async throws {
    guard let value = JSONText.value(json) else { throw WebSessionError.invalidJSON }
    try await change(key, to: value)
  }

  /// Removes a value. The change is saved at the end of the request.
  ///
  /// - Parameter key: The value's key. It does not have to exist.
  /// - Throws: ``WebSessionError`` for a reserved key or a finished request, or ``HoldfastError``
  ///   if the session cannot be read.
  public func removeValue(forKey key: String) async throws {
    try await change(key, to: nil)
  }

  /// Sets this session's idle timeout and its cookie's `Max-Age`, as for "keep me logged in".
  ///
  /// The lifetime is saved at the end of the request and applies to later requests too.
  ///
  /// - Parameter lifetime: How long the session lasts without use. It is rounded up to seconds and
  ///   limited to ``WebSessionSettings/absoluteLifetime`` if the app has set that.
  /// - Throws: ``WebSessionError`` if the lifetime is not positive or the request has finished, or
  ///   ``HoldfastError`` if the session cannot be read.
  public func setLifetime(_ lifetime: Duration) async throws {
    guard lifetime > .zero else { throw WebSessionError.invalidSetting("lifetime") }
    let limit = settings.chosenAbsoluteLifetime ?? WebSessionSettings.lifetimeMax
    try await changing {
      values.lifetime = max(1, Int(clamping: min(lifetime, limit).wholeSeconds))
    }
  }

  private func change(_ key: String, to value: [UInt8]?) async throws {
    guard !SessionValues.isReserved(key) else { throw WebSessionError.reservedKey }
    try await changing { values.object[key] = value }
  }

  func reading<Value: Sendable>(_ body: () async throws -> Value) async throws -> Value {
    try await exclusively {
      try await loadIfNeeded()
      return try await body()
    }
  }

  func changing<Value: Sendable>(_ body: () async throws -> Value) async throws -> Value {
    try await reading {
      guard !isFinished else { throw WebSessionError.finished }
      return try await body()
    }
  }

  /// Runs one operation at a time. Actors are reentrant, so child tasks of a request could
  /// otherwise read the session twice, or write it in the middle of a login.
  func exclusively<Value: Sendable>(_ body: () async throws -> Value) async rethrows -> Value {
    if isBusy { await withCheckedContinuation { waiters.append($0) } }
    isBusy = true
    defer {
      if waiters.isEmpty { isBusy = false } else { waiters.removeFirst().resume() }
    }
    return try await body()
  }
}
