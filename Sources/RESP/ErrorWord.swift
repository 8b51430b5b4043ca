// SPDX-License-Identifier: Apache-2.0

/// The codes of the daemon's own errors. reference/errors.md in the manual explains each one, and
/// what an app should do about it.
public enum ErrorWord: String, CaseIterable, Sendable, CustomStringConvertible {
  /// No verified master within the wait.
  case noMaster = "NOMASTER"
  /// It was sent, and nobody knows whether it was executed.
  case uncertain = "UNCERTAIN"
  /// Executed, and not confirmed by replicas in time.
  case unreplicated = "UNREPLICATED"
  /// A limit is reached.
  case overloaded = "OVERLOADED"
  /// Refused by a rule of the daemon's.
  case denied = "DENIED"
  /// There is no such session.
  case noSession = "NOSESSION"
  /// Somebody else has written.
  case conflict = "CONFLICT"
  /// Another holds the lock.
  case lockBusy = "LOCKBUSY"
  /// The lock's time was over.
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

  /// Whether a command that is answered so was executed.
  public enum Execution: String, Sendable {
    /// Not at all: it may be sent again.
    case no
    /// Nobody knows.
    case perhaps
    /// On the master of that time.
    case yes
  }

  /// How the message of a ``tooBig`` error begins if it is about the reply to an executed command.
  package static let executedPrefix = "the command was executed"

  /// The word of an error's text; nil: it is none of the daemon's own.
  public init?(of text: String) { self.init(rawValue: String(text.prefix { $0 != " " })) }

  /// Whether the command was executed. ``tooBig`` about a reply is the exception, and says so.
  public var wasExecuted: Execution {
    switch self {
    case .noMaster, .overloaded, .denied, .noSession, .conflict, .lockBusy, .lockLost,
      .bindingMismatch, .sessionLimit, .idTaken, .tooBig, .noKey:
      .no
    case .uncertain: .perhaps
    case .unreplicated: .yes
    }
  }

  /// As it stands in an error.
  public var description: String { rawValue }
}
