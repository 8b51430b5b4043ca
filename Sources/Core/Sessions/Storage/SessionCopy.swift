// SPDX-License-Identifier: Apache-2.0
import RESP

/// A session as it will be under its new id, with a login's changes applied. Times use Redis'
/// clock.
struct SessionCopy: Sendable {
  /// When the session was read.
  let nowMilliseconds: Int64
  /// Detects changes to the session since it was read.
  let stamp: [UInt8]
  let formerUser: [UInt8]?
  let user: [UInt8]?
  let absoluteMilliseconds: Int64
  let expiryMilliseconds: Int64
  let idleMilliseconds: Int64
  let version: Int64
  /// How long the old id leads to the new one.
  var graceMilliseconds: Int64
  /// The lock's value and TTL. The value is empty if there is no lock.
  private let lock: [UInt8]
  private let lockMilliseconds: Int64
  private var fields: [String: [UInt8]] = [:]

  /// Parses the reply of ``RegenerationScript/read``. Returns nil if it is malformed.
  init?(_ answer: ScriptAnswer, _ request: SessionRegenerate.Request) {
    guard let now = answer.integer(0), let stamp = answer.bytes(1),
      let found = answer[2].dictionary, let formerVersion = answer.integer(3),
      let formerIdle = answer.integer(4), let formerAbsolute = answer.integer(5),
      let formerLife = answer.integer(6), let lockLeft = answer.integer(8)
    else { return nil }
    let options = request.options
    (nowMilliseconds, self.stamp) = (now, stamp)
    fields = found.compactMapValues(\.bulk)
    formerUser = fields["user"]
    user = options.user.isEmpty ? formerUser : options.user
    // A change of user restarts the absolute lifetime. A grace period would allow session fixation.
    let isNewUser = user != formerUser
    graceMilliseconds = isNewUser ? 0 : request.graceMilliseconds
    let life = options.absoluteSeconds.map { $0 * 1000 } ?? (isNewUser ? formerLife : nil)
    let idle = options.idleSeconds.map { $0 * 1000 } ?? formerIdle
    (idleMilliseconds, version) = (idle, formerVersion + (request.data == nil ? 0 : 1))
    absoluteMilliseconds = life.map { now.addingClamped($0) } ?? formerAbsolute
    expiryMilliseconds = min(now.addingClamped(idle), absoluteMilliseconds)
    (lock, lockMilliseconds) = (lockLeft > 0 ? answer.bytes(7) ?? [] : [], lockLeft)

    (fields["user"], fields["seen"]) = (user, bytes(now))
    (fields["idle"], fields["absolute"]) = (bytes(idle), bytes(absoluteMilliseconds))
    if isNewUser { (fields["created"], fields["coming"]) = (bytes(now), nil) }
    if let seconds = options.absoluteSeconds { fields["life"] = bytes(seconds * 1000) }
    if !options.user.isEmpty { fields["login"] = bytes(now) }
    for (name, value) in options.fields { fields[name] = value }
    if let data = request.data {
      (fields["data"], fields["size"]) = (data.bytes, data.expandedBytes.map { bytes($0) })
      fields["version"] = SessionSet.text(of: version, isCompressed: data.expandedBytes != nil)
    }
  }

  /// The session's user, unless it has none or the regeneration changes it.
  var keptUser: [UInt8]? { user == formerUser ? user : nil }

  var lifeMilliseconds: Int64 { absoluteMilliseconds - nowMilliseconds }
  var epoch: [UInt8]? { fields["epoch"] }
  var globalEpoch: [UInt8]? { fields["all"] }

  var data: StoredData {
    let size = fields["size"].flatMap { RESPValue.bulk($0).clampedInteger }
    return StoredData(bytes: fields["data"] ?? [], expandedBytes: size.map { Int($0) })
  }

  /// When the copied lock expires.
  var lockEndsMilliseconds: Int64 { nowMilliseconds.addingClamped(lockMilliseconds) }

  /// A copy with its new user's epoch.
  func with(epoch: [UInt8]) -> SessionCopy {
    var copy = self
    copy.fields["epoch"] = epoch
    return copy
  }

  /// - Parameter mayBeKnown: Clients may already have written to the copy, so an existing one is
  ///   kept.
  /// - Parameter claim: ``GivenID/nextClaim()`` if the application chose the id.
  func writing(_ stored: [UInt8], _ keys: SessionKeys, mayBeKnown: Bool, claim: [[UInt8]]?)
    -> RedisCall
  {
    var arguments = claim ?? []
    arguments += [flag(mayBeKnown), bytes(expiryMilliseconds), lock, bytes(lockMilliseconds)]
    arguments += fields.sorted { $0.key < $1.key }.flatMap { [bytes($0), $1] }
    return RedisCall(
      claim == nil ? RegenerationScript.copy : RegenerationScript.claim,
      keys.outsideMigration([keys.session(stored), keys.lock(stored)]), arguments, .background)
  }
}
