// SPDX-License-Identifier: Apache-2.0
import RESP

extension IndexAddition {
  /// A copy for use after the former id is retired.
  var replacing: IndexAddition {
    var addition = admitted
    addition.isReplacing = true
    return addition
  }
}

/// Finishes a regeneration that lost its master. An unindexed session would be missing from its
/// user's list, and an uncommitted copy must neither count toward a limit nor stay usable.
struct RegenerationCleanup: Procedure {
  var flow: Flow<Self>
  let former: [UInt8]
  let new: [UInt8]
  let nonce: [UInt8]
  /// Nil for an anonymous session.
  let addition: IndexAddition?
  let hasWon: Bool
  let given: GivenID?

  mutating func begin() -> SessionStep {
    guard !hasWon else { return finish() }
    let fields = [bytes("nonce"), bytes("version")]
    return send([.command("HMGET", [keys.session(former)] + fields)]) { work, replies in
      let found = (replies[0].elements ?? []).map(\.bulk)
      // If nothing is left of the former id, the copy may be in use.
      if found.first == work.nonce || found.allSatisfy({ $0 == nil }) {
        return work.finish()
      }
      return work.removeCopy(work.new, of: work.addition?.user, given: work.given) { _ in
        .reply(.value(.null))
      }
    }
  }

  private mutating func finish() -> SessionStep {
    guard let addition else { return .reply(.value(.null)) }
    return send([context.renaming(former, to: new, of: addition.user)]) { work, _ in
      work.addToIndex(addition) { _, _ in .reply(.value(.null)) }
    }
  }
}

/// Removes the index entry of a regeneration that ended before it wrote a copy.
struct ReservationCleanup: Procedure {
  var flow: Flow<Self>
  let new: [UInt8]
  let user: [UInt8]

  mutating func begin() -> SessionStep {
    cancelReservation(of: new, for: user) { _ in .reply(.value(.null)) }
  }
}
