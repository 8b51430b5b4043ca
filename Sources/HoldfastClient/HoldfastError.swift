// SPDX-License-Identifier: Apache-2.0
import RESP

/// Why a command failed. No case holds an id, a token or data.
public enum HoldfastError: Error, Sendable, Equatable {
  /// There is no such session (any more); why, where the daemon says it.
  case noSession(SessionEnd)
  /// Somebody else has written since this version was read; the version is this one now.
  case conflict(version: Int64?)
  /// The lock is no longer held; nothing was written.
  case lockLost
  /// Another holds the lock, as far as is known for so many milliseconds more.
  case lockBusy(remainingMilliseconds: Int64?)
  /// The session is bound to other addresses.
  case bindingMismatch
  /// The user has as many sessions as allowed.
  case sessionLimit
  /// The id that the app made is or was another session's.
  case idTaken
  /// The data or the reply is too large. If it is the reply, ``mayHaveRun`` is true.
  case tooBig(String)
  /// No master within the daemon's wait: nothing was done. Try again, or answer 503.
  case noMaster(String)
  /// It was sent, and nobody knows whether it was done.
  case uncertain(String)
  /// It was done, but not confirmed by enough replicas in time.
  case unreplicated(String)
  /// Too much at a time, here or in the daemon; nothing was done.
  case overloaded(String)
  /// Not allowed.
  case denied(String)
  /// Any other error of the daemon or of Redis.
  case other(word: String, message: String)
  /// The daemon cannot be reached.
  case unreachable(String)
  /// The connection broke before the reply; whether the command may have been done.
  case connectionLost(mayHaveRun: Bool)
  /// The daemon's answer is not what was asked for.
  case unexpectedAnswer

  /// Whether it passes by itself: the app answers 503, and nobody is logged out.
  public var isTemporary: Bool {
    switch self {
    case .noMaster, .uncertain, .overloaded, .unreachable, .connectionLost: true
    case .noSession, .conflict, .lockLost, .lockBusy, .bindingMismatch, .sessionLimit, .idTaken,
      .tooBig, .unreplicated, .denied, .other, .unexpectedAnswer:
      false
    }
  }

  /// Whether the command may have been done: whoever repeats it may do it twice.
  public var mayHaveRun: Bool {
    switch self {
    case .uncertain, .unreplicated, .connectionLost(mayHaveRun: true), .unexpectedAnswer: true
    case .tooBig(let message): message.hasPrefix(ErrorWord.executedPrefix)
    case .noSession, .conflict, .lockLost, .lockBusy, .bindingMismatch, .sessionLimit, .idTaken,
      .noMaster, .overloaded, .denied, .other, .unreachable, .connectionLost(mayHaveRun: false):
      false
    }
  }

  /// Whether something is broken or forbidden, and not just an answer about a session.
  var isFailure: Bool {
    switch self {
    case .noSession, .conflict, .lockLost, .lockBusy, .bindingMismatch, .sessionLimit, .idTaken:
      false
    case .tooBig, .noMaster, .uncertain, .unreplicated, .overloaded, .denied, .other, .unreachable,
      .connectionLost, .unexpectedAnswer:
      true
    }
  }

  /// Its first word, as the daemon says it; `UNREACHABLE`, `CONNECTIONLOST` and `UNEXPECTED` are
  /// this library's own.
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
    // A script may begin its errors with anything.
    case .other(let word, _): word.utf8.allSatisfy { (0x41...0x5a).contains($0) } ? word : "ERR"
    case .unreachable: "UNREACHABLE"
    case .connectionLost: "CONNECTIONLOST"
    case .unexpectedAnswer: "UNEXPECTED"
    }
  }

  /// Reads an error reply.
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
