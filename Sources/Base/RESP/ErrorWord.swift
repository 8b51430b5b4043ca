// SPDX-License-Identifier: Apache-2.0

/// The codes of the daemon's own errors. reference/errors.md in the manual explains each one, and
/// what an app should do about it.
public enum ErrorWord: String, CaseIterable, Sendable, CustomStringConvertible {
  /// No verified master became available before the wait timed out.
  case noMaster = "NOMASTER"
  /// The command was sent, and may or may not have been executed.
  case uncertain = "UNCERTAIN"
  /// The command was executed, but the replicas did not confirm it in time.
  case unreplicated = "UNREPLICATED"
  /// A limit has been reached.
  case overloaded = "OVERLOADED"
  /// One of the daemon's rules denied the command.
  case denied = "DENIED"
  /// There is no such session.
  case noSession = "NOSESSION"
  /// Another client has changed the session.
  case conflict = "CONFLICT"
  /// Another client holds the lock.
  case lockBusy = "LOCKBUSY"
  /// The lock has expired.
  case lockLost = "LOCKLOST"
  /// The session is bound to a different client address.
  case bindingMismatch = "BINDMISMATCH"
  /// The user already has the maximum number of sessions.
  case sessionLimit = "SESSIONLIMIT"
  /// The session id that the app chose is in use, or was used by another session.
  case idTaken = "IDTAKEN"
  /// The data or the reply exceeds a size limit.
  case tooBig = "TOOBIG"
  /// The key to attach does not exist.
  case noKey = "NOKEY"

  /// Whether a command that failed with an error code was executed.
  public enum Execution: String, Sendable {
    /// It was not executed, so it can be retried.
    case no
    /// It may have been executed.
    case perhaps
    /// It was executed on the node that was the master then.
    case yes
  }

  /// How the message of a ``tooBig`` error begins if it is about the reply to an executed command.
  package static let executedPrefix = "the command was executed"

  /// The code of an error message; nil if it is not one of the daemon's codes.
  public init?(of text: String) { self.init(rawValue: String(text.prefix { $0 != " " })) }

  /// Whether the command was executed. The exception is ``tooBig`` for a reply: see its message.
  public var wasExecuted: Execution {
    switch self {
    case .noMaster, .overloaded, .denied, .noSession, .conflict, .lockBusy, .lockLost,
      .bindingMismatch, .sessionLimit, .idTaken, .tooBig, .noKey:
      .no
    case .uncertain: .perhaps
    case .unreplicated: .yes
    }
  }

  /// The code as it appears in an error.
  public var description: String { rawValue }
}
