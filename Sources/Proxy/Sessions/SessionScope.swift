// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// What a native command touches: one session, and nothing else.
///
/// Each native command may need a second call, which comes after all that its client has sent
/// meanwhile. Only what touches something else may be sent behind it. A session's former id counts
/// as another session: whoever still uses both ids at a time has no order among these commands.
struct SessionScope {
  /// The end of the session's id, which is random; nil: a new session, which nobody can name yet.
  private let session: UInt64?
  private let isRead: Bool

  /// Nil for a command that touches more.
  init?(_ kind: SessionCommand.Kind, _ arguments: RequestArguments) {
    // What is missing is told by whoever reads the arguments.
    guard arguments.count > 1 else { return nil }
    switch kind {
    case .get, .set, .touch:
      session = arguments[1].suffix(8).reduce(0) { $0 << 8 | UInt64($1) }
      isRead = kind == .get
    case .create:
      // An id that the app made can be named, and room for a user's session may end another one.
      guard
        !(2..<arguments.count).contains(where: { index in
          arguments.matches(index, "ID") || arguments.matches(index, "USER")
        })
      else { return nil }
      session = nil
      isRead = false
    case .regenerate, .destroy, .bind, .list, .kill, .logoutAll, .attach, .import, .login, .stats,
      .sweep, .lock, .extend, .unlock, .help:
      return nil
    }
  }

  /// Whether both may be under way at a time.
  func isApart(from other: SessionScope) -> Bool {
    isRead && other.isRead || session == nil || session != other.session
  }
}
