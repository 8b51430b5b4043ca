// SPDX-License-Identifier: Apache-2.0
import RESP

// The epoch of a user who logs in, and what the login leaves in the cache.
extension Procedure {
  /// Reads the user's epoch, and creates it if there is none.
  ///
  /// - Parameter isUrgent: Whether to create it even at `maxmemory`.
  /// - Parameter others: Calls that need not wait for the epoch.
  mutating func ensureEpoch(
    of user: [UInt8], candidate: [UInt8], lifeMilliseconds: Int64, isUrgent: Bool,
    along others: [RedisCall] = [], then next: @escaping Then<[UInt8]>
  ) -> SessionStep {
    let call = ensuringEpoch(
      of: user, candidate: candidate, lifeMilliseconds: lifeMilliseconds, isUrgent: isUrgent)
    return readEpochs(of: nil, along: [call] + others) { $0.useEpoch($1[0], of: user, then: next) }
  }

  func ensuringEpoch(of user: [UInt8], candidate: [UInt8], lifeMilliseconds: Int64, isUrgent: Bool)
    -> RedisCall
  {
    RedisCall(
      UserScript.epoch, [keys.epoch(ofUser: user)],
      [candidate, bytes(max(1, lifeMilliseconds)), flag(isUrgent)], .background)
  }

  /// Handles the reply to ``ensuringEpoch(of:candidate:lifeMilliseconds:isUrgent:)``.
  mutating func useEpoch(_ reply: RESPValue, of user: [UInt8], then next: Then<[UInt8]>)
    -> SessionStep
  {
    guard let stored = ScriptAnswer(reply)?.bytes(0) else { return .unexpected }
    let epoch = context.pendingEpochs.resolve(stored, of: user)
    (flow.epochs.user, flow.epochs.ofUser, flow.epochs.storedOfUser) = (user, epoch, stored)
    return next(&self, epoch)
  }

  /// The hint for a user's session under a new id, so that its next command needs no extra read.
  ///
  /// - Parameter globalEpoch: The session's own copy. The command may have read a later one since.
  func loginHint(
    _ stored: [UInt8], user: [UInt8], _ content: SessionHint.Content?, globalEpoch: [UInt8]?,
    ttlMilliseconds: Int64
  ) -> SessionHint? {
    guard var hint = flow.epochs.hint else { return nil }
    (hint.stored, hint.user) = (stored, user)
    if globalEpoch == hint.globalEpoch.value { hint.content = content }
    // Half of the TTL allows for the time since the session was written.
    let expiry = flow.nowMilliseconds + ttlMilliseconds / 2
    hint.prunedUntilMilliseconds = min(flow.prunedUntilMilliseconds, expiry)
    return hint
  }
}
