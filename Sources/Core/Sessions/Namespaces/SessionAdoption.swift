// SPDX-License-Identifier: Apache-2.0
import RESP

/// Moves an unnamed session into a namespace, under the same id.
///
/// The original is claimed atomically, which ends it for all other apps, and keeps its data until
/// the copy exists. After an interruption, the next command therefore continues. The copy is
/// written together with a marker, so that it cannot be written again after a logout.
struct SessionAdoption: Procedure {
  /// The reply if this or a concurrent command may have put the session into the namespace.
  static let changed = SessionReply.value(.boolean(true))
  private static let unchanged = SessionReply.value(.boolean(false))

  private static let marginMilliseconds: Int64 = 1000

  /// The result of ``AdoptionScript/claim``. Times use Redis' clock.
  private struct Original: Sendable {
    let nowMilliseconds: Int64
    let expiryMilliseconds: Int64
    let absoluteMilliseconds: Int64
    let user: [UInt8]?
    let loginAgeMilliseconds: Int64
    /// The unnamed user's epochs in which the session is live.
    let epochs: [[UInt8]]
    /// The arguments for ``AdoptionScript/write``, without the user's fields.
    let arguments: [[UInt8]]

    init?(_ answer: ScriptAnswer) {
      guard let now = answer.integer(0), let ttl = answer.integer(1),
        let fields = answer[2].dictionary, let absolute = fields["absolute"]?.clampedInteger,
        let version = fields["claimed"]?.bulk, let lockTTL = answer.integer(4)
      else { return nil }
      (nowMilliseconds, absoluteMilliseconds) = (now, absolute)
      expiryMilliseconds = ttl < 0 ? absolute : now.addingClamped(ttl)
      loginAgeMilliseconds = now - (fields["login"]?.clampedInteger ?? 0)
      user = fields["user"]?.bulk
      epochs = ["epoch", "coming"].compactMap { fields[$0]?.bulk }.filter { !$0.isEmpty }
      let lock: [UInt8] = lockTTL > 0 ? answer.bytes(3) ?? [] : []
      let kept = fields.filter { !["user", "claimed", "epoch", "coming"].contains($0.key) }.sorted {
        $0.key < $1.key
      }
      // The zeros keep a host from using its cache: see ``SessionScript/write``.
      let versionField: [[UInt8]] = [bytes("version"), bytes("00") + version]
      arguments =
        [bytes(expiryMilliseconds), lock, bytes(lockTTL)] + versionField
        + kept.flatMap { [bytes($0.key), $0.value.bulk ?? []] }
    }
  }

  var flow: Flow<Self>
  private let old: SessionTarget
  private let new: SessionTarget
  private let rule: AdoptionRule
  private let nonce: [UInt8]
  /// This host has a pending revocation of the original.
  private var isRevoked = false
  private var claimedMilliseconds: Int64 = 0

  init(_ new: SessionTarget, _ context: SessionContext, _ rule: AdoptionRule, nonce: [UInt8]) {
    flow = Flow(context)
    old = SessionTarget(new.id, context.configuration.idStorage, in: .unnamed)
    self.new = new
    self.rule = rule
    self.nonce = nonce
  }

  var target: SessionTarget? { old }

  mutating func continuesIfRevoked() -> Bool {
    isRevoked = true
    return true
  }

  /// Starts with a read, so that an expired cookie does not wait while writes are paused.
  mutating func begin() -> SessionStep {
    let fields = [bytes("created"), bytes("gone"), bytes("adopter"), bytes("meta")]
    return send([.command("HMGET", movable: [keys.session(old.stored)], fields)]) { work, replies in
      guard let found = replies[0].elements, found.count == 4 else { return .unexpected }
      let isClaimed = found[2].bulk == work.new.namespace.name
      guard let created = found[0].clampedInteger,
        isClaimed || work.rule.covers(createdMilliseconds: created, meta: found[3].bulk),
        !work.isRevoked
      else {
        return .reply(
          found[1].text == EndReason.regenerated.rawValue ? Self.changed : Self.unchanged)
      }
      return work.claim()
    }
  }

  private mutating func claim() -> SessionStep {
    let names = [keys.session(old.stored), keys.lock(old.stored)]
    // The app's own watchers know the old handle, but now receive only the namespace's events.
    let events = [old.namespace, new.namespace].map {
      context.events.session(old.member, .regenerated, in: $0)
    }
    claimedMilliseconds = flow.nowMilliseconds
    let arguments = [new.namespace.name] + events
    return runWithEpochs {
      RedisCall(AdoptionScript.claim, names, $0.arguments + arguments, .background)
    } then: { work, answer in
      guard answer.word == .ok else { return .reply(Self.changed) }
      guard let original = Original(answer) else { return .unexpected }
      return work.afterReplication { $0.admit(original) }
    }
  }

  /// Logouts are checked after the new epoch exists, so one that is missed here revokes the copy.
  private mutating func admit(_ original: Original) -> SessionStep {
    guard let unnamedUser = original.user else { return write(original, owner: nil) }
    let user = new.namespace.stored(unnamedUser: unnamedUser)
    let life = original.absoluteMilliseconds - original.nowMilliseconds
    return ensureEpoch(of: user, candidate: nonce, lifeMilliseconds: life, isUrgent: true) {
      work, epoch in
      let marker = work.keys.logoutMarker(ofUser: user)
      let reads: [RedisCall] = [.command("PTTL", [marker]), .command("GET", [marker])]
      return work.readEpochs(of: unnamedUser, along: reads) { work, found in
        let isLive = original.epochs.contains(work.flow.epochs.ofUser ?? [])
        work.flow.epochs = Epochs(user: user, ofUser: epoch, global: work.flow.epochs.global)
        let isSpared = found[1].bulk == UserScript.marker(sparing: work.new.stored)
        guard isLive, isSpared || !work.isLoggedOut(original, markerTTL: found[0]),
          !work.context.pendingEpochs.hasLogout(of: user, revoking: work.new.stored)
        else {
          return work.retire(original)
        }
        let entry = work.context.reserving(work.new.stored, of: user, lifeMilliseconds: bytes(life))
        return work.send([entry.optional]) { work, _ in work.write(original, owner: (user, epoch)) }
      }
    }
  }

  /// Whether the namespace's last logout followed the login. Ages need no common clock.
  private func isLoggedOut(_ original: Original, markerTTL: RESPValue) -> Bool {
    guard let ttl = markerTTL.clampedInteger, ttl >= 0 else { return markerTTL != .integer(-2) }
    let loginAge = original.loginAgeMilliseconds + flow.nowMilliseconds - claimedMilliseconds
    return SessionKeys.markerMilliseconds - ttl <= loginAge + Self.marginMilliseconds
  }

  private mutating func write(_ original: Original, owner: (user: [UInt8], epoch: [UInt8])?)
    -> SessionStep
  {
    let names = [keys.session(new.stored), keys.lock(new.stored), keys.adoptionMarker(new.stored)]
    let fields = owner.map { [bytes("user"), $0.user, bytes("epoch"), $0.epoch] } ?? []
    let call = RedisCall(AdoptionScript.write, names, original.arguments + fields, .background)
    return run(call) { work, answer in
      answer.word == .ok ? work.index(original, for: owner?.user) : work.retire(original)
    }
  }

  private mutating func index(_ original: Original, for user: [UInt8]?) -> SessionStep {
    let activation = context.activating(
      new.stored, at: original.nowMilliseconds, until: original.expiryMilliseconds)
    guard let user else { return send([activation]) { work, _ in work.retire(original) } }
    var addition = IndexAddition(
      user: user, stored: new.stored, absoluteMilliseconds: original.absoluteMilliseconds,
      nonce: nonce)
    addition.effect = .background
    // The alias lets `SESSION.KILL` accept a handle that was listed before the switch.
    let alias = context.renaming(old.stored, to: new.stored, of: user)
    return addToIndex(addition, behind: [activation, alias]) { work, _ in work.retire(original) }
  }

  /// Waits for replicas first, because later revocations rely on the copy and its index entry.
  private mutating func retire(_ original: Original) -> SessionStep {
    let finishing = RedisCall(
      AdoptionScript.finish, [keys.session(old.stored)], [context.tombstone], .background)
    let dropping = original.user.map { context.dropping(old.member, of: $0) } ?? []
    let cleanup = context.deactivating([old.stored]) + dropping
    return confirm { work, isConfirmed in
      // Without a confirmation, the claimed data stays until it expires.
      work.send(cleanup + (isConfirmed ? [finishing.optional] : [])) { _, _ in .reply(Self.changed)
      }
    }
  }
}

extension SessionContext {
  /// Keeps revoked sessions from being adopted again, because a failover that has lost a revocation
  /// may also have lost the adoption before it.
  func blockingAdoption(of entries: [IndexEntry]) -> [RedisCall] {
    entries.compactMap(\.stored).filter { Namespace(ofSession: $0).isNamed }.map {
      RedisCall(
        KeyScript.mark, [keys.adoptionMarker($0)], [[], bytes(SessionKeys.markerMilliseconds)])
    }
  }
}
