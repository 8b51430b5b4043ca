// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionReply {
  /// The session no longer has the expected version.
  static func conflict(_ version: Int64) -> SessionReply {
    .error(
      "\(ErrorWord.conflict) \(version) is the current version; read the session and try again")
  }

  static func tooManyMembers(_ version: Int64) -> SessionReply {
    .error(
      "\(ErrorWord.conflict) \(version) is the current version, and MERGE supports at most "
        + "\(JSONMembers.countMax) top-level members; read the session and try again")
  }

  static func overlap(name: [UInt8]) -> SessionReply {
    let name = SessionIncident.label(Array(name.prefix(64)))
    return busy("another request has also changed the key \"\(name)\"")
  }

  static func stillLocked(holder: String = "") -> SessionReply {
    busy("the lock is held by another request\(holder)")
  }

  static let idReplaced = busy("another request has given the session a new ID")

  private static func busy(_ cause: String) -> SessionReply {
    .error("\(ErrorWord.lockBusy) \(cause); nothing was written")
  }

  static let lockLost = SessionReply.error(
    "\(ErrorWord.lockLost) the lock is no longer held; nothing was written")

  static let writeUncertain = SessionReply.error(
    "\(ErrorWord.uncertain) the write may have been executed; read the session before retrying")
}
