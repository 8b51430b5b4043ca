// SPDX-License-Identifier: Apache-2.0
import Cryptography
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
  let run: [UInt8]
  private var writes = 0
  /// The copy's stamp when this run last saw it. The copy is replaced only while it still has that
  /// stamp, so a slow run cannot undo writes that followed another run's commit.
  var stamp: [UInt8] = []

  init(_ new: SessionID, replacing old: SessionID, user: [UInt8], data: [UInt8]?, run: [UInt8]) {
    let parts: [[UInt8]] = [old.text, new.text, user] + (data.map { [$0] } ?? [])
    let digest = Digest.sha256(parts.flatMap { bytes("\($0.count):") + $0 })
    fingerprint = Array(Hexadecimal.text(digest).prefix(32))
    self.run = run
  }

  /// Returns the arguments that ``RegenerationScript/claim`` needs for the next write of the copy.
  mutating func nextClaim() -> [[UInt8]] {
    writes += 1
    return [fingerprint, run + bytes(":\(writes)"), stamp]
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
    return releaseCopy(stored, of: user, writtenBy: given.run, then: next)
  }

  /// Removes the copy that an interrupted run of the same command left under a given id. The caller
  /// must know that no run has committed, and that none still can.
  mutating func removeAbandonedCopy(
    _ stored: [UInt8], madeBy fingerprint: [UInt8], then next: @escaping Next
  ) -> SessionStep {
    let fields = ["made", "draft", "user"].map { bytes($0) }
    return send([.command("HMGET", [keys.session(stored)] + fields)]) { work, replies in
      guard let found = replies[0].elements?.map(\.bulk), found.count == 3, found[0] == fingerprint,
        let run = found[1]?.prefix(while: { $0 != UInt8(ascii: ":") })
      else { return next(&work) }
      return work.releaseCopy(stored, of: found[2], writtenBy: Array(run), then: next)
    }
  }

  private mutating func releaseCopy(
    _ stored: [UInt8], of user: [UInt8]?, writtenBy run: [UInt8], then next: @escaping Next
  ) -> SessionStep {
    let names = keys.outsideMigration([keys.session(stored), keys.lock(stored)])
    let release = RedisCall(RegenerationScript.release, names, [run], .background)
    return send([release.optional]) { work, replies in
      guard let user, ScriptAnswer(replies[0]) != nil else { return next(&work) }
      return work.cancelReservation(of: stored, for: user, then: next)
    }
  }

  /// Replies `IDTAKEN`, after removing the id from the index of the user who reserved it, if any.
  mutating func refuseTakenID(_ stored: [UInt8], reservedFor user: [UInt8]?) -> SessionStep {
    guard let user else { return .reply(.idTaken) }
    flow.outcome = .idTaken
    return cancelReservation(of: stored, for: user) { _ in .reply(.idTaken) }
  }

  /// Removes an id from the user's index unless it leads to one of that user's sessions.
  mutating func cancelReservation(
    of stored: [UInt8], for user: [UInt8], then next: @escaping Next
  ) -> SessionStep {
    let member = IndexMember.session(stored)
    return examineWithSuccessors([IndexEntry(member: member)], of: user) { work, statuses in
      let isOwned = statuses.contains { $0.isLive || $0.state == .loggedOut }
      return work.send(isOwned ? [] : work.context.dropping(member, of: user)) { work, _ in
        next(&work)
      }
    }
  }
}
