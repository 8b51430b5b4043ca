// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// The single session that a command touches.
///
/// A session command may need a second call, which follows everything that its client has sent
/// meanwhile. So only commands for other sessions may be pipelined after it. A session's former id
/// counts as a different session, so commands that mix both ids have no guaranteed order.
struct SessionScope {
  /// The random suffix of the session id; nil for a new session, which no command can name yet.
  private let session: UInt64?
  private let isRead: Bool

  /// Returns nil for a command that touches more than one session.
  init?(_ kind: SessionCommand.Kind, _ arguments: RequestArguments) {
    // The parser reports missing arguments.
    guard arguments.count > 1 else { return nil }
    switch kind {
    case .get, .set, .touch:
      session = arguments[1].suffix(8).reduce(0) { $0 << 8 | UInt64($1) }
      isRead = kind == .get
    case .create:
      // An id chosen by the app can be named, and a user's new session may evict another one.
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

  func isApart(from other: SessionScope) -> Bool {
    isRead && other.isRead || session == nil || session != other.session
  }
}
