// SPDX-License-Identifier: Apache-2.0
import Cryptography
import RESP

/// The epochs that a live session must match. They are in other hash slots, so they are read first
/// and passed to the session's script.
///
/// A session that matches was live when they were read, during its command. One that does not match
/// is revoked only if the epochs are still the same afterwards, because a logout that spares it may
/// have run in between.
struct Epochs: Sendable {
  /// The user whose epoch is needed, if any.
  var user: [UInt8]?
  /// That user's epoch. Nil if not read, and empty if there is none.
  var ofUser: [UInt8]?
  var global = GlobalEpoch()
  /// The user's epoch as Redis has it, if ``PendingEpochs`` was applied to ``ofUser``.
  var storedOfUser: [UInt8]?

  var arguments: [[UInt8]] { [global.value ?? [], ofUser ?? []] }

  /// The global epoch, for later commands to reuse.
  var hint: SessionHint? {
    global.sentMilliseconds.map { _ in SessionHint(stored: [], globalEpoch: global) }
  }

  func isKnown(at now: Int64) -> Bool { global.isFresh(at: now) && (user == nil || ofUser != nil) }

  func isSame(as other: Epochs) -> Bool { user == other.user && arguments == other.arguments }

  /// The user's next epoch. It differs for each attempt and is never the nonce itself, so that a
  /// session that was to be spared cannot match the epoch of a logout that does not spare it.
  func successor(nonce: [UInt8]) -> [UInt8] {
    Array(Hexadecimal.text(Digest.sha256(nonce + (ofUser ?? []))).prefix(16))
  }

  /// Discards the values, because a new master may have different ones.
  mutating func forget() { self = Epochs(user: user) }

  /// Reads the user's epoch. `withGlobal` adds the global epoch.
  func call(_ keys: SessionKeys, withGlobal: Bool = true) -> RedisCall {
    .multiGet(
      (user.map { [keys.epoch(ofUser: $0)] } ?? []) + (withGlobal ? [keys.globalEpoch] : []))
  }

  /// Handles the reply to ``call(_:withGlobal:)``. Returns false if it is malformed.
  mutating func receive(_ reply: RESPValue, withGlobal: Bool = true, sentMilliseconds: Int64)
    -> Bool
  {
    guard var values = reply.elements?.map(\.bulk)[...],
      values.count == (user == nil ? 0 : 1) + (withGlobal ? 1 : 0)
    else { return false }
    if user != nil { ofUser = values.removeFirst() ?? [] }
    if withGlobal {
      global = GlobalEpoch(value: values.removeFirst(), sentMilliseconds: sentMilliseconds)
    }
    return true
  }
}

extension Procedure {
  /// Maximum attempts while the epochs keep changing or the session is frozen.
  static var attemptsMax: Int { 200 }
  /// Attempts without a pause. A regeneration takes a few round trips, but a pause lasts a whole
  /// tick.
  private static var immediateAttemptsMax: Int { 10 }

  /// Reads the global epoch and a user's epoch.
  mutating func readEpochs(
    of user: [UInt8]?, along calls: [RedisCall] = [], then next: @escaping Then<[RESPValue]>
  ) -> SessionStep {
    (flow.epochs.user, flow.epochs.ofUser, flow.epochs.storedOfUser) = (user, nil, nil)
    let sent = flow.nowMilliseconds
    return send([flow.epochs.call(keys)] + calls) { work, replies in
      guard work.flow.epochs.receive(replies[0], sentMilliseconds: sent) else { return .unexpected }
      let pending = work.context.pendingEpochs
      if !pending.isEmpty {
        let session = work.target?.stored
        pending.apply(to: &work.flow.epochs, session: session)
      }
      return next(&work, Array(replies.dropFirst()))
    }
  }

  /// Reads the epochs unless this command already has them.
  mutating func readEpochsIfNeeded(of user: [UInt8]?, then next: @escaping Next) -> SessionStep {
    if flow.epochs.user == user, flow.epochs.isKnown(at: flow.nowMilliseconds) {
      return next(&self)
    }
    return readEpochs(of: user) { work, _ in next(&work) }
  }

  /// Sends these calls, together with a read of the epochs unless this command already has them.
  mutating func readEpochsIfNeeded(
    of user: [UInt8]?, along calls: [RedisCall], then next: @escaping Then<[RESPValue]>
  ) -> SessionStep {
    flow.epochs.user == user && flow.epochs.isKnown(at: flow.nowMilliseconds)
      ? send(calls, then: next) : readEpochs(of: user, along: calls, then: next)
  }

  /// Passes whether the global epoch in ``Flow/epochs`` is current, and corrects it otherwise.
  ///
  /// In a cluster, other reads return the last known value while the epoch's shard is down. This
  /// one waits for the shard.
  mutating func verifyGlobalEpoch(then next: @escaping Then<Bool>) -> SessionStep {
    guard keys.isCluster else { return next(&self, true) }
    var call = RedisCall.multiGet([keys.globalEpoch])
    call.needsCurrentEpoch = true
    return send([call]) { work, replies in
      guard let stored = replies[0].elements?.first else { return .unexpected }
      let current = work.context.pendingEpochs.resolve(stored.bulk ?? [], of: [])
      let used: [UInt8] = work.flow.epochs.global.value ?? []
      work.flow.epochs.global.value = current.isEmpty ? nil : current
      return next(&work, current == used)
    }
  }

  /// Passes whether a session that does not match ``Flow/epochs`` is revoked. It may instead belong
  /// to a global epoch that this worker has not seen yet.
  mutating func verifyMismatch(then next: @escaping Then<Bool>) -> SessionStep {
    // Without a global epoch, scripts compare only the user's.
    guard flow.epochs.global.value != nil else { return next(&self, true) }
    return verifyGlobalEpoch(then: next)
  }

  /// Runs a session's script with the right epochs. A session that an epoch has revoked yields
  /// `NONE`.
  ///
  /// - Parameter call: Builds the call, whose arguments begin with the epochs.
  mutating func runWithEpochs(
    _ call: @escaping @Sendable (Epochs) -> RedisCall, then next: @escaping Then<ScriptAnswer>
  ) -> SessionStep {
    readEpochsIfNeeded(of: flow.epochs.user) { $0.runWithEpochs(call, tries: 1, then: next) }
  }

  /// ``runWithEpochs(_:then:)`` for a script that is harmless with outdated epochs. It first tries
  /// the cached ones, in the round trip that reads them.
  ///
  /// - Parameter others: Calls for the same round trip. Their replies are passed too.
  mutating func runWithCachedEpochs(
    ofUser cached: [UInt8]?, _ call: @escaping @Sendable (Epochs) -> RedisCall,
    along others: [RedisCall], then next: @escaping Then<(ScriptAnswer, [RESPValue])>
  ) -> SessionStep {
    let guess = Epochs(
      user: flow.epochs.user, ofUser: flow.epochs.ofUser ?? cached, global: flow.epochs.global)
    return readEpochsIfNeeded(of: guess.user, along: others + [call(guess)]) { work, replies in
      let rest = Array(replies.dropLast())
      guard work.flow.epochs.isSame(as: guess),
        let answer = replies.last.flatMap(ScriptAnswer.init),
        answer.word != .epoch, answer.word != .wait
      else { return work.runWithEpochs(call) { next(&$0, ($1, rest)) } }
      return next(&work, (answer, rest))
    }
  }

  private mutating func runWithEpochs(
    _ call: @escaping @Sendable (Epochs) -> RedisCall, tries: Int,
    then next: @escaping Then<ScriptAnswer>
  ) -> SessionStep {
    guard tries <= Self.attemptsMax else { return .contended }
    let used = flow.epochs
    return run(call(used)) { work, answer in
      if answer.word == .wait {
        guard tries >= Self.immediateAttemptsMax else {
          return work.runWithEpochs(call, tries: tries + 1, then: next)
        }
        return work.pause(milliseconds: 2) { $0.runWithEpochs(call, tries: tries + 1, then: next) }
      }
      guard answer.word == .epoch else { return next(&work, answer) }
      return work.readEpochs(of: answer.bytes(0)) { work, _ in
        guard work.flow.epochs.isSame(as: used) else {
          return work.runWithEpochs(call, tries: tries + 1, then: next)
        }
        return work.verifyMismatch { work, isRevoked in
          if isRevoked { return next(&work, .loggedOut) }
          return work.runWithEpochs(call, tries: tries + 1, then: next)
        }
      }
    }
  }
}
