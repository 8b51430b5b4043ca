// SPDX-License-Identifier: Apache-2.0
import Crypto
import RESP

/// The state of a `SESSION.REGENERATE` whose new id the application chose.
///
/// Unlike a random id, that id may belong to another session. The client may also repeat the
/// command while its first run is still in progress, so two runs can work on the same copy.
struct GivenID: Sendable {
  /// The same in every run of one command. The copy stores it as `made`, and the old id's
  /// tombstone as `nonce`.
  let fingerprint: [UInt8]
  /// Identifies this run.
  private let run: [UInt8]
  private var writes = 0
  /// The copy's stamp when this run last saw it. The copy is replaced only while it still has that
  /// stamp, so a slow run cannot undo writes that followed another run's commit.
  var stamp: [UInt8] = []

  init(_ new: SessionID, replacing old: SessionID, user: [UInt8], data: [UInt8]?, run: [UInt8]) {
    var hash = SHA256()
    for part in [old.text, new.text, user] + (data.map { [$0] } ?? []) {
      hash.update(data: bytes("\(part.count):"))
      hash.update(data: part)
    }
    fingerprint = Array(Hexadecimal.text(hash.finalize()).prefix(32))
    self.run = run
  }

  /// Returns the arguments that ``RegenerationScript/claim`` needs for the next write of the copy.
  mutating func nextClaim() -> [[UInt8]] {
    writes += 1
    return [fingerprint, run + bytes(":\(writes)"), stamp]
  }

  /// See ``RegenerationScript/release``.
  func releasing(_ stored: [UInt8], _ keys: SessionKeys) -> RedisCall {
    RedisCall(
      RegenerationScript.release, [keys.session(stored), keys.lock(stored)], [run], .aside
    ).optional
  }
}

extension Procedure {
  /// Removes the copy of a regeneration that did not commit, with its lock and its index entry.
  mutating func removeCopy(
    _ stored: [UInt8], of user: [UInt8]?, given: GivenID?, then next: @escaping Next
  ) -> SessionStep {
    guard let given else {
      return send(context.discarding(stored, of: user)) { work, _ in next(&work) }
    }
    return send([given.releasing(stored, keys)]) { work, replies in
      guard let user, ScriptAnswer(replies[0])?.word == .ok else { return next(&work) }
      return work.send(work.context.dropping(IndexMember.session(stored), of: user)) { work, _ in
        next(&work)
      }
    }
  }
}
