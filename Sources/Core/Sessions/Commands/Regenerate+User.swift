// SPDX-License-Identifier: Apache-2.0
import RESP

// The keys of the session's user: the epoch and the index.
extension SessionRegenerate {
  /// The new session's lifetime, as far as it is known before the old session is read.
  var expectedLifeMilliseconds: Int64 {
    (request.options.absoluteSeconds ?? context.configuration.absoluteSeconds) * 1000
  }

  mutating func preparing(_ copy: SessionCopy) -> [RedisCall] {
    guard let user = copy.user else { return [] }
    return preparing(user, isNew: copy.keptUser == nil, lifeMilliseconds: copy.lifeMilliseconds)
  }

  /// The calls that must precede the copy: a new user's epoch, and then the index entry.
  mutating func preparing(_ user: [UInt8], isNew: Bool, lifeMilliseconds life: Int64)
    -> [RedisCall]
  {
    let epoch = ensuringEpoch(
      of: user, candidate: request.epoch, lifeMilliseconds: life, isUrgent: true)
    let calls = isNew ? [epoch] : []
    // The client knows a given id even if this command is interrupted, so the id is indexed first.
    // With `REJECT` it is not, because an existing entry counts as admitted.
    guard given != nil, !request.options.isRejecting else { return calls }
    reservedUser = user
    var entry = context.reserving(new.stored, of: user, lifeMilliseconds: bytes(life)).optional
    // A cluster waits for that shard's replicas anyway, which saves a confirmation later.
    entry.acknowledgesWrite = isNew && keys.isCluster
    return calls + [entry]
  }

  mutating func rename(for user: [UInt8]?, then next: @escaping Next) -> SessionStep {
    let calls = user.map { [context.renaming(followed.stored, to: new.stored, of: $0)] }
    return send(calls ?? []) { work, _ in next(&work) }
  }

  /// Updates the indexes with the new id.
  mutating func updateIndexes(_ copy: SessionCopy) -> SessionStep {
    var calls = context.deactivating([followed.stored])
    calls.append(
      context.activating(new.stored, at: copy.nowMilliseconds, until: copy.expiryMilliseconds))
    if let former = copy.formerUser, former != copy.user {
      calls += context.dropping(followed.member, of: former)
    }
    guard let addition = addition(of: copy) else {
      return send(calls) { work, _ in work.finish() }
    }
    let login = request.loginNonce.map { Login(user: addition.user, isSuccess: true, nonce: $0) }
    return addToIndex(
      addition.replacing, behind: calls, counting: login, at: copy.nowMilliseconds,
      indexed: { $0.phase = .indexed }, then: { $0.finish() })
  }

  func addition(of copy: SessionCopy) -> IndexAddition? {
    guard let user = copy.user else { return nil }
    var addition = request.options.addition(
      of: new.stored, copy.absoluteMilliseconds, nonce: request.nonce)
    (addition.user, addition.former) = (user, followed.member)
    return addition
  }
}
