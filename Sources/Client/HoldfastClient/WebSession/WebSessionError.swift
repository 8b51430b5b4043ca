// SPDX-License-Identifier: Apache-2.0

/// An error in the settings or the use of a ``WebSession``.
///
/// Errors of the store are thrown as ``HoldfastError``. No error contains a session id, a password
/// or session data.
public struct WebSessionError: Error, Sendable, Equatable, CustomStringConvertible {
  /// The problem and how to fix it.
  public let description: String

  private init(_ description: String) { self.description = description }

  /// The daemon's address has an unsupported form.
  public static let invalidURL = Self(
    "The Holdfast address is invalid. Use a socket path, unix:///path, "
      + "redis://[:password@]host[:port] or rediss://[:password@]host[:port], "
      + "and percent-encode the password.")
  /// The address starts with `rediss://`, but no TLS handler is configured.
  public static let missingTLSHandler = Self(
    "A rediss:// address requires TLS. Set HoldfastClient.Configuration.makeTLSHandler first.")
  /// The client's configuration has no namespace.
  public static let missingNamespace = Self(
    "The app has no namespace, so it would accept other apps' logins. Set "
      + "HoldfastClient.Configuration.namespace to a unique name, such as \"shop\", or to "
      + "\"-\" to keep the sessions of one existing app that had no name.")
  /// The namespace is invalid.
  public static let invalidNamespace = Self(
    "The namespace must be 1 to 64 letters, digits, dots, hyphens and underscores, starting with a "
      + "letter or digit.")
  /// IP binding is enabled, but the visitor's address is unknown.
  public static let missingAddress = Self(
    "IP binding is enabled, but the visitor's address is unknown. "
      + "Use a request context that has the remote address, or pass an address function.")
  /// The sessions were revoked, but the app has no hook that invalidates its remember-me cookies.
  public static let missingRememberMeHook = Self(
    "The sessions were revoked, but a remember-me cookie can log the user in again. "
      + "Set WebSessionSettings.invalidateRememberMeTokens.")
  /// The user id is empty, or is `*`, which the daemon interprets as all users.
  public static let invalidUser = Self("The user id must not be empty or \"*\".")
  /// The value is not valid JSON.
  public static let invalidJSON = Self("A session value must be a single valid JSON value.")
  /// The key is one of those in which the session stores its cookie's lifetime.
  public static let reservedKey = Self(
    "The session keys holdfast.lifetime and holdfast.renewed are reserved. Use another key.")
  /// The operation requires a logged-in user.
  public static let notLoggedIn = Self("The session has no user. Log a user in first.")
  /// The session was changed after its request had finished.
  public static let finished = Self(
    "The session has already been saved. Change it before the handler returns its response.")
  /// The wait for a lock is negative.
  public static let negativeLockWait = Self("The wait for a lock must not be negative.")
  /// A path in ``WebSessionSettings/lockPaths`` could never match.
  public static let invalidLockPath = Self("Each path in lockPaths must start with \"/\".")
  /// A route has chosen its lock policy after the session was read.
  public static let alreadyRead = Self(
    "The session has already been read. Choose the lock policy before anything uses the session.")
  /// ``WebSession/current`` was used outside a request.
  public static let noCurrentSession = Self(
    "This task has no session. Add the session middleware before the routes that use it.")

  static func invalidSetting(_ name: String) -> Self {
    Self("The setting \(name) must be greater than zero.")
  }
}
