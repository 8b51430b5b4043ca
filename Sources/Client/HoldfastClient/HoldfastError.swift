// SPDX-License-Identifier: Apache-2.0
import RESP

/// The reason why a command failed. No case contains a session id, a lock token or session data.
public enum HoldfastError: Error, Sendable, Equatable {
  /// The session does not exist. The value is the reason, if the daemon reported one.
  case noSession(SessionEnd)
  /// The session was changed after it was read. The value is its current version, if known.
  case conflict(version: Int64?)
  /// The lock is no longer held, so nothing was written.
  case lockLost
  /// Another client holds the lock. The value is the lock's remaining time, if known.
  case lockBusy(remainingMilliseconds: Int64?)
  /// The session is bound to another IP address or network.
  case bindingMismatch
  /// The user has reached the session limit, and the policy rejects new sessions.
  case sessionLimit
  /// The id that the app generated belongs or belonged to another session.
  case idTaken
  /// The data or the reply is too large. For a reply, ``mayHaveRun`` is `true`.
  case tooBig(String)
  /// No master became available in time, and the command did not run.
  case noMaster(String)
  /// The command was sent to Redis, but its outcome is unknown.
  case uncertain(String)
  /// The command ran, but too few replicas acknowledged it in time.
  case unreplicated(String)
  /// A limit of the client or the daemon was reached, and the command did not run.
  case overloaded(String)
  /// The daemon does not allow this client to run the command.
  case denied(String)
  /// Any other error reply from the daemon or Redis, with its error code and message.
  case other(word: String, message: String)
  /// The client cannot connect to the daemon. The value names the address and the cause.
  case unreachable(String)
  /// The connection was lost or timed out before the reply arrived.
  case connectionLost(mayHaveRun: Bool)
  /// The reply does not have the form that the command specifies.
  case unexpectedAnswer

  /// Whether the error is transient. Respond with status 503 and keep the visitor's cookie.
  public var isTemporary: Bool {
    switch self {
    case .noMaster, .uncertain, .unreplicated, .overloaded, .unreachable, .connectionLost: true
    case .noSession, .conflict, .lockLost, .lockBusy, .bindingMismatch, .sessionLimit, .idTaken,
      .tooBig, .denied, .other, .unexpectedAnswer:
      false
    }
  }

  /// Whether the command may have run, so that a retry could apply it twice.
  public var mayHaveRun: Bool {
    switch self {
    case .uncertain, .unreplicated, .connectionLost(mayHaveRun: true), .unexpectedAnswer: true
    case .tooBig(let message): message.hasPrefix(ErrorWord.executedPrefix)
    case .noSession, .conflict, .lockLost, .lockBusy, .bindingMismatch, .sessionLimit, .idTaken,
      .noMaster, .overloaded, .denied, .other, .unreachable, .connectionLost(mayHaveRun: false):
      false
    }
  }

  /// False for expected outcomes, such as a missing session or a conflict.
  var isFailure: Bool {
    switch self {
    case .noSession, .conflict, .lockLost, .lockBusy, .bindingMismatch, .sessionLimit, .idTaken:
      false
    case .tooBig, .noMaster, .uncertain, .unreplicated, .overloaded, .denied, .other, .unreachable,
      .connectionLost, .unexpectedAnswer:
      true
    }
  }

  /// The error code, such as `NOMASTER`. The codes `UNREACHABLE`, `CONNECTIONLOST` and `UNEXPECTED`
  /// come from this library rather than the daemon.
  public var word: String {
    switch self {
    case .noSession: ErrorWord.noSession.rawValue
    case .conflict: ErrorWord.conflict.rawValue
    case .lockLost: ErrorWord.lockLost.rawValue
    case .lockBusy: ErrorWord.lockBusy.rawValue
    case .bindingMismatch: ErrorWord.bindingMismatch.rawValue
    case .sessionLimit: ErrorWord.sessionLimit.rawValue
    case .idTaken: ErrorWord.idTaken.rawValue
    case .tooBig: ErrorWord.tooBig.rawValue
    case .noMaster: ErrorWord.noMaster.rawValue
    case .uncertain: ErrorWord.uncertain.rawValue
    case .unreplicated: ErrorWord.unreplicated.rawValue
    case .overloaded: ErrorWord.overloaded.rawValue
    case .denied: ErrorWord.denied.rawValue
    // A script's error can start with any text, including user data.
    case .other(let word, _): word.utf8.allSatisfy { (0x41...0x5a).contains($0) } ? word : "ERR"
    case .unreachable: "UNREACHABLE"
    case .connectionLost: "CONNECTIONLOST"
    case .unexpectedAnswer: "UNEXPECTED"
    }
  }

  /// Parses an error reply.
  init(reply text: String) {
    let word = text.prefix { $0 != " " }
    let message = String(text.dropFirst(word.count + 1))
    let number = message.split(separator: " ").lazy.compactMap { Int64($0) }.first
    switch ErrorWord(of: text) {
    case .noSession:
      let end = message.prefix { $0.isLetter }
      self = .noSession(SessionEnd(rawValue: String(end)) ?? .unknown)
    case .conflict: self = .conflict(version: number)
    case .lockLost: self = .lockLost
    case .lockBusy: self = .lockBusy(remainingMilliseconds: number)
    case .bindingMismatch: self = .bindingMismatch
    case .sessionLimit: self = .sessionLimit
    case .idTaken: self = .idTaken
    case .tooBig: self = .tooBig(message)
    case .noMaster: self = .noMaster(message)
    case .uncertain: self = .uncertain(message)
    case .unreplicated: self = .unreplicated(message)
    case .overloaded: self = .overloaded(message)
    case .denied: self = .denied(message)
    case .noKey, nil: self = .other(word: String(word), message: message)
    }
  }
}

extension HoldfastError: CustomStringConvertible {
  /// The error code, the problem and, if there is one, the fix.
  public var description: String {
    let detail =
      switch self {
      case .noSession(let end): "the session does not exist (\(end.rawValue))"
      case .conflict: "another request changed the session; read it again and retry"
      case .lockLost: "the session lock is no longer held, so nothing was written"
      case .lockBusy: "another request holds the session lock, or has made a conflicting change"
      case .bindingMismatch: "the session is bound to another IP address"
      case .sessionLimit: "the user has reached the session limit"
      case .idTaken: "the session id is or was in use; generate another one"
      case .other(let word, let message) where word == "NOAUTH" || word == "WRONGPASS":
        "\(message) (check the password in the URL or in Configuration.password)"
      case .tooBig(let message), .noMaster(let message), .uncertain(let message),
        .unreplicated(let message), .overloaded(let message), .denied(let message),
        .other(_, let message):
        message
      case .unreachable(let message): "cannot connect to holdfastd at \(message)"
      case .connectionLost(let mayHaveRun):
        "the connection to holdfastd was lost or timed out, and the command "
          + (mayHaveRun ? "may have run" : "did not run")
      case .unexpectedAnswer: "the reply has an unexpected form; check that the server is holdfastd"
      }
    return "\(word) \(detail)"
  }

  /// Whether a middleware answers with status 503. This includes a busy or lost lock.
  package var isUnavailable: Bool {
    switch self {
    case .lockBusy, .lockLost: true
    default: isTemporary
    }
  }
}
