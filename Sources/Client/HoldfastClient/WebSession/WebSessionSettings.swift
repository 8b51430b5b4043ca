// SPDX-License-Identifier: Apache-2.0

/// The cookie, lifetimes and login policies of an app's sessions.
public struct WebSessionSettings: Sendable {
  /// How a session is tied to the IP address from which its user logged in.
  public enum Binding: Sendable {
    /// The session works from any address.
    case off
    /// The session works from any address, and the daemon reports use from another one.
    case report
    /// A request from another address is treated as having no session.
    case enforce
  }

  /// The session cookie. The default is named `session`, is `Secure`, `HttpOnly` and
  /// `SameSite=Lax`, and lasts until the browser closes.
  public var cookie = SessionCookie.standard
  /// How long an unused session lasts. If `nil`, this is the cookie's `maxAgeSeconds`, or else the
  /// daemon's default.
  public var idleTimeout: Duration?
  /// The maximum lifetime of a session, however often it is used.
  ///
  /// Unless you set it, it is the longest of 30 days, the idle timeout and the cookie's lifetime,
  /// and starts again whenever a cookie with `Max-Age` is renewed.
  public var absoluteLifetime: Duration {
    get { absoluteLifetime(for: nil) }
    set { chosenAbsoluteLifetime = newValue }
  }
  private(set) var chosenAbsoluteLifetime: Duration?
  /// The maximum number of sessions per user, or `nil` for only the daemon's limit.
  public var limit: Int?
  /// What happens when a login exceeds ``limit``. The default evicts the oldest session.
  public var limitPolicy = SessionOptions.LimitPolicy.evict
  /// Whether a login binds the session to the visitor's IP address. The default is off.
  public var binding = Binding.off
  /// Whether every request locks its session.
  ///
  /// Unless you set it, requests take turns, and a save that would lose another request's change
  /// fails. If you set it to `false`, the last write to a key wins instead. The lock is acquired on
  /// first use and expires after ``lockTimeout``.
  public var locksSessions: Bool {
    get { chosenLock ?? false }
    set { chosenLock = newValue }
  }
  private(set) var chosenLock: Bool?
  /// Requests whose path starts with one of these lock their session.
  public var lockPaths: [String] = []
  /// The keys for which concurrent changes are no conflict.
  public var lastWriteWins: [String] = []
  /// How long a request may hold the lock. The default is 30 seconds.
  public var lockTimeout = Duration.seconds(30)
  /// How long a request waits for another request's lock before it fails with
  /// ``HoldfastError/lockBusy(remainingMilliseconds:)``. If `nil`, this is 5 seconds.
  ///
  /// With zero, a busy session fails immediately. A failover still only pauses the request.
  public var lockWait: Duration?
  /// The app's remember-me cookies, which a logout deletes.
  ///
  /// Without ``invalidateRememberMeTokens``, revoking other sessions then throws
  /// ``WebSessionError/missingRememberMeHook``.
  public var rememberMeCookies: [SessionCookie] = []
  /// Invalidates a user's remember-me tokens, which would otherwise log a revoked device in again.
  ///
  /// It is called with the user's id before any of the user's other sessions is revoked. If it
  /// throws, nothing is revoked.
  public var invalidateRememberMeTokens: (@Sendable (_ user: String) async throws -> Void)?

  /// The longest lifetime that the daemon accepts.
  static let lifetimeMax = Duration.seconds(3650 * 86_400)

  /// Creates the default settings.
  public init() {}

  func validate() throws {
    if let idleTimeout, idleTimeout <= .zero { throw WebSessionError.invalidSetting("idleTimeout") }
    if absoluteLifetime <= .zero { throw WebSessionError.invalidSetting("absoluteLifetime") }
    if let limit, limit <= 0 { throw WebSessionError.invalidSetting("limit") }
    if lockTimeout.milliseconds <= 0 { throw WebSessionError.invalidSetting("lockTimeout") }
    if let lockWait, lockWait < .zero { throw WebSessionError.negativeLockWait }
    if !lockPaths.allSatisfy({ $0.hasPrefix("/") }) { throw WebSessionError.invalidLockPath }
  }

  /// The maximum lifetime of one session. `lifetime` is the session's own, in seconds.
  func absoluteLifetime(for lifetime: Int?) -> Duration {
    let cookieLifetime = Duration.seconds(lifetime ?? cookie.maxAgeSeconds ?? 0)
    return chosenAbsoluteLifetime
      ?? min(max(.seconds(30 * 86_400), idleTimeout ?? .zero, cookieLifetime), Self.lifetimeMax)
  }

  /// The options for a new session or a login. `lifetime` is the session's own, in seconds.
  func options(
    user: String?, address: String?, userAgent: String?, lifetime: Int?
  ) throws -> SessionOptions {
    let idle =
      lifetime.map { Duration.seconds($0) } ?? idleTimeout
      ?? cookie.maxAgeSeconds.map { Duration.seconds($0) }
    let absolute = absoluteLifetime(for: lifetime)
    var options = SessionOptions(
      user: user, idle: idle.map { min($0, absolute) }, absolute: absolute, address: address)
    guard user != nil else { return options }
    let hasRememberMe = !rememberMeCookies.isEmpty || invalidateRememberMeTokens != nil
    options.meta = SessionDevice.meta(userAgent: userAgent, hasRememberMe: hasRememberMe)
    options.limit = limit.map { ($0, limitPolicy) }
    if binding != .off {
      guard let address else { throw WebSessionError.missingAddress }
      options.network = address
      options.isBindingEnforced = binding == .enforce
    }
    return options
  }
}
