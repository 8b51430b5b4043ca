// SPDX-License-Identifier: Apache-2.0
import RESP

extension Enrolment {
  /// The same once the former id has ended.
  var replacing: Enrolment {
    var enrolment = admitted
    enrolment.isReplacing = true
    return enrolment
  }
}

/// The steps that a regeneration had no master for. A session that no index has is not among its
/// user's devices, and a copy that nobody knows must not take one of the user's places.
struct RegenerationRemainder: Procedure {
  var flow: Flow<Self>
  let former: [UInt8]
  let new: [UInt8]
  let nonce: [UInt8]
  /// Nil for an anonymous session.
  let enrolment: Enrolment?
  let hasWon: Bool
  let given: GivenID?

  mutating func begin() -> SessionStep {
    guard !hasWon else { return finish() }
    let fields = [bytes("nonce"), bytes("version")]
    return send([.command("HMGET", movable: [keys.session(former)], fields)]) { work, replies in
      let found = (replies[0].elements ?? []).map(\.bulk)
      // Where nothing is left of the former id, the copy may be in use.
      if found.first == work.nonce || found.allSatisfy({ $0 == nil }) {
        return work.finish()
      }
      return work.removeCopy(work.new, of: work.enrolment?.user, given: work.given) { _ in
        .reply(.value(.null))
      }
    }
  }

  private mutating func finish() -> SessionStep {
    guard let enrolment else { return .reply(.value(.null)) }
    return send([context.renaming(former, to: new, of: enrolment.user)]) { work, _ in
      work.enrol(enrolment) { _, _ in .reply(.value(.null)) }
    }
  }
}
