// SPDX-License-Identifier: Apache-2.0

/// The password and optional user name for `AUTH` or `HELLO`. Printing never reveals the password.
public struct Credentials: Sendable, Equatable, CustomStringConvertible,
  CustomDebugStringConvertible, CustomReflectable
{
  /// The ACL user; nil for the default user.
  public var username: String?
  /// The password.
  public var password: String

  /// Creates credentials. Pass a nil `username` for the default user.
  public init(username: String?, password: String) {
    self.username = username
    self.password = password
  }

  /// A description with the user name but not the password.
  public var description: String { "Credentials(user: \(username ?? "default"))" }
  /// The same text as ``description``.
  public var debugDescription: String { description }
  /// An empty mirror, so that `dump` cannot reveal the password.
  public var customMirror: Mirror { Mirror(self, children: [:]) }
}
