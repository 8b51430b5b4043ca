// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// An app's session store and settings, and the operations that need no current session.
///
/// Create one manager for the whole app. A middleware uses it to create a ``WebSession`` for each
/// request.
public struct WebSessionManager: Sendable {
  /// The store that holds the sessions.
  public let store: any WebSessionStore
  /// The settings that apply to every session.
  public let settings: WebSessionSettings

  let warning: PendingWarning

  /// Bounds a device list at 100,000 sessions.
  private static let pagesMax = 100

  /// Creates a manager for an existing store.
  ///
  /// - Parameters:
  ///   - store: A client of the daemon, or ``InMemorySessions``.
  ///   - settings: The cookie, lifetimes and login policies.
  /// - Throws: ``WebSessionError`` if a setting is invalid, or the client has no namespace.
  public init(store: any WebSessionStore, settings: WebSessionSettings = .init()) throws {
    try settings.validate()
    try store.validateNamespace()
    let database = (store as? HoldfastClient)?.configuration.ignoredDatabase
    warning = PendingWarning(
      database.map {
        "Holdfast ignores the database number \($0) in its URL. Only "
          + "HoldfastClient.Configuration.namespace keeps the sessions of apps apart."
      })
    self.store = store
    self.settings = settings
  }

  /// Creates a manager for the daemon at an address. It connects on first use.
  ///
  /// - Parameters:
  ///   - url: A socket path, `unix:///path`, `redis://[:password@]host[:port]`, `rediss://…`, or
  ///     `memory://` for an in-memory store.
  ///   - configuration: The namespace, which is required, and the password, timeouts and protocol.
  ///     A password in `url` takes precedence.
  ///   - settings: The cookie, lifetimes and login policies.
  /// - Throws: ``WebSessionError`` for an invalid address or setting, or a missing namespace.
  public init(
    url: String, configuration: HoldfastClient.Configuration = .init(),
    settings: WebSessionSettings = .init()
  ) throws {
    if url == "memory://" {
      try configuration.validateNamespace()
      try self.init(store: InMemorySessions(), settings: settings)
    } else {
      var configuration = configuration
      try configuration.setURL(url)
      try self.init(store: HoldfastClient(configuration), settings: settings)
    }
  }

  /// Lists a user's sessions. None of them is marked as current.
  ///
  /// - Parameter user: The user's id.
  /// - Returns: One entry per session.
  /// - Throws: ``HoldfastError`` if the store fails.
  public func devices(of user: String) async throws -> [SessionDevice] {
    try await devices(of: user, currentHandle: nil)
  }

  func devices(of user: String, currentHandle: String?) async throws -> [SessionDevice] {
    var (cursor, devices, handles) = ("0", [SessionDevice](), Set<String>())
    for _ in 0..<Self.pagesMax {
      let page = try await store.list(user, cursor: cursor, count: 1000)
      devices += page.rows.filter { handles.insert($0.handle).inserted }
        .map { SessionDevice($0, currentHandle: currentHandle) }
      cursor = page.cursor
      if cursor == "0" { break }
    }
    return devices
  }

  /// Invalidates a user's remember-me tokens and revokes one of the user's sessions.
  ///
  /// - Parameters:
  ///   - handle: The handle from a device list.
  ///   - user: The session's user. A handle of another user's session revokes nothing.
  /// - Returns: The number of revoked sessions, and whether the revocation survives a failover.
  /// - Throws: ``HoldfastError`` if the store fails, the error of the remember-me hook, or
  ///   ``WebSessionError/missingRememberMeHook`` after the revocation.
  @discardableResult
  public func revoke(_ handle: String, of user: String) async throws -> Ended {
    try await settings.invalidateRememberMeTokens?(user)
    return try reporting(await store.kill(handle, of: user))
  }

  /// Invalidates a user's remember-me tokens and revokes all of the user's sessions.
  ///
  /// - Parameter user: The user's id.
  /// - Returns: The number of revoked sessions, and whether the revocation survives a failover.
  /// - Throws: ``WebSessionError/invalidUser``, ``HoldfastError`` if the store fails, the error of
  ///   the remember-me hook, or ``WebSessionError/missingRememberMeHook`` after the revocation.
  @discardableResult public func logoutEverywhere(_ user: String) async throws -> Ended {
    try reporting(await logoutAll(user, except: nil))
  }

  /// Returns a revocation's result, unless a remember-me cookie can undo the revocation.
  func reporting(_ ended: Ended) throws -> Ended {
    guard settings.rememberMeCookies.isEmpty || settings.invalidateRememberMeTokens != nil else {
      throw WebSessionError.missingRememberMeHook
    }
    return ended
  }

  func logoutAll(_ user: String, except id: SessionID?) async throws -> Ended {
    try Self.validate(user: user)
    try await settings.invalidateRememberMeTokens?(user)
    return try await store.logoutAll(user, except: id)
  }

  /// Returns the revocations of all hosts, starting with ``RevocationEvent/missed``.
  ///
  /// To close one connection with its session, use ``WebSession/waitUntilRevoked()``. A store of
  /// your own reports no further events.
  public func revocations() -> AsyncStream<RevocationEvent> { revocations(affecting: nil) }

  func revocations(affecting session: SessionDetails?) -> AsyncStream<RevocationEvent> {
    (store as? any RevocationSource)?.revocations(affecting: session)
      ?? AsyncStream { $0.yield(.missed) }
  }

  /// Counts a failed login.
  ///
  /// - Parameters:
  ///   - user: The user id that the visitor entered.
  ///   - address: The visitor's IP address, if known.
  /// - Returns: The user's failed logins today (UTC), including this one.
  /// - Throws: ``HoldfastError`` if the store fails.
  @discardableResult
  public func countFailedLogin(of user: String, address: String? = nil) async throws -> Int {
    try await store.countLogin(of: user, isGood: false, address: address).failed
  }

  /// Closes the connections to the daemon. Later operations fail, except on an in-memory store.
  public func close() async { await (store as? HoldfastClient)?.close() }

  static func validate(user: String) throws {
    if user.isEmpty || user == "*" { throw WebSessionError.invalidUser }
  }
}

/// A warning that is logged once, by a request, because only requests have a logger.
final class PendingWarning: Sendable {
  private let text: Mutex<String?>

  init(_ text: String?) { self.text = Mutex(text) }

  func take() -> String? { text.withLock { $0.take() } }
}
