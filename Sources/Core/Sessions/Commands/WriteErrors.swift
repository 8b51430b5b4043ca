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

  static let lockLost = SessionReply.error(
    "\(ErrorWord.lockLost) the lock is no longer held; nothing was written")

  static let writeUncertain = SessionReply.error(
    "\(ErrorWord.uncertain) the write may have been executed; read the session before retrying")
}
