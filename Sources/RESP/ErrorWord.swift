// SPDX-License-Identifier: Apache-2.0

/// The codes of the daemon's own errors. reference/errors.md in the manual explains each one, and
/// what an app should do about it.
public enum ErrorWord: String, CaseIterable, Sendable, CustomStringConvertible {
  /// No verified master within the wait.
  case noMaster = "NOMASTER"
  /// The command was sent, and may or may not have been executed.
  case uncertain = "UNCERTAIN"
  /// Executed, and not confirmed by replicas in time.
  case unreplicated = "UNREPLICATED"
  /// A limit is reached.
  case overloaded = "OVERLOADED"
  /// Refused by a rule of the daemon's.
  case denied = "DENIED"
  /// There is no such session.
  case noSession = "NOSESSION"
  /// Another client has changed the session.
  case conflict = "CONFLICT"
  /// Another client holds the lock.
  case lockBusy = "LOCKBUSY"
  /// The lock has expired.
  case lockLost = "LOCKLOST"
  /// The session is bound to other addresses.
  case bindingMismatch = "BINDMISMATCH"
  /// The user has as many sessions as allowed.
  case sessionLimit = "SESSIONLIMIT"
  /// The id that the application made is or was another session's.
  case idTaken = "IDTAKEN"
  /// Data or a reply above a limit.
  case tooBig = "TOOBIG"
  /// The key that was to be attached is not there.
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
