// SPDX-License-Identifier: Apache-2.0

/// A notice that sessions were revoked on any host. An event can arrive more than once.
public enum RevocationEvent: Sendable, Equatable {
  /// One session has ended or has a new id.
  case session(handle: String, reason: SessionEnd)
  /// All of a user's sessions have ended, except for the one with the handle `except`.
  case user(String, except: String?)
  /// The sessions of all users have ended.
  case all
  /// Events may have been missed. Check every session that has an open connection.
  case missed

  /// Parses the daemon's message. One that this client does not understand counts as missed.
  init(json: [UInt8]) {
    let object = JSONObject(json)
    func field(_ name: String) -> String? { object?[name].flatMap(JSONText.string) }
    switch (field("type"), field("handle"), field("user")) {
    case ("session", let handle?, _):
      self = .session(handle: handle, reason: field("reason").flatMap(SessionEnd.init) ?? .unknown)
    case ("user", _, let user?): self = .user(user, except: field("except"))
    case ("all", _, _): self = .all
    default: self = .missed
    }
  }

  func mayAffect(_ session: SessionDetails) -> Bool {
    switch self {
    case .session(let handle, _): handle == session.handle
    case .user(let user, _): user == session.user
    case .all, .missed: true
    }
  }
}

/// A store that reports revocations.
protocol RevocationSource {
  /// - Parameter session: If set, the stream has only the latest event that may affect it.
  func revocations(affecting session: SessionDetails?) -> AsyncStream<RevocationEvent>
}
