// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func destroy(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) -> any SessionWork {
    guard let target = target(&reader) else {
      return ImmediateReply(reply: Confirmation.reply(count: 0, isConfirmed: true))
    }
    return SessionDestroy(target, self, nonce: nonce(&random))
  }
}

/// `SESSION.DESTROY`. During a grace period, it applies to the session's successor.
struct SessionDestroy: Procedure {
  var flow: Flow<Self>
  private var followed: SessionTarget
  private let nonce: [UInt8]
  private var count: Int64 = 0
  private(set) var logouts: [PendingRevocation] = []
  private(set) var pendingRevocations: [PendingRevocation] = []

  init(_ target: SessionTarget, _ context: SessionContext, nonce: [UInt8]) {
    flow = Flow(context)
    followed = target
    self.nonce = nonce
  }

  func incident(in reply: SessionReply) -> SessionIncident? {
    SessionIncident(.destroyed, of: followed.namespace.stored(user: []), endedIn: reply)
  }

  /// Nil once this command has revoked the session, so that other pending revocations are ignored.
  var target: SessionTarget? { count == 0 ? followed : nil }

  mutating func begin() -> SessionStep {
    let key = keys.session(followed.stored)
    let arguments = [nonce, context.tombstone, context.events.session(followed.member, .destroyed)]
    return runWithEpochs {
      RedisCall(SessionScript.destroy, [key], $0.arguments + arguments)
    } then: {
      $0.destroyed($1)
    }
  }

  private mutating func destroyed(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .ok:
      count = 1
      let dropping = flow.epochs.user.map { context.dropping(followed.member, of: $0) } ?? []
      return send(context.deactivating([followed.stored]) + dropping) { work, _ in work.finish() }
    case .none where count > 0:
      let blocking = context.blockingAdoption(of: [IndexEntry(member: followed.member)])
      return send(blocking) { work, _ in work.finish() }
    // Confirmed too, because an earlier command may have revoked the session and got `pending`.
    case .none: return finish()
    case .moved: return followed.follow(answer) ? begin() : followed.limitError ?? finish()
    case .mismatch, .conflict, .lockLost, .limit, .taken, .more, .epoch, .wait: return .unexpected
    }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    count == 0 ? nil : answer(isConfirmed: false)
  }

  private mutating func finish() -> SessionStep { confirm { $0.answer(isConfirmed: $1) } }

  private mutating func answer(isConfirmed: Bool) -> SessionStep {
    let revocation = PendingRevocation(
      members: [followed.member], hasPlainIDs: context.storesPlainIDs)
    if !isConfirmed { pendingRevocations = [revocation] }
    if count > 0 { logouts = [revocation] }
    return .reply(Confirmation.reply(count: count, isConfirmed: isConfirmed))
  }
}
