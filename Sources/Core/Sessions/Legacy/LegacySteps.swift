// SPDX-License-Identifier: Apache-2.0
import RESP

/// A scan of one index for the entries that a revocation applies to.
struct IndexScan: Sendable {
  let index: [UInt8]
  var script = LegacyScript.scan
  /// Whether native sessions are returned as well as attached keys.
  var includesSessions = false
  fileprivate var cursor = bytes(0)
  fileprivate var pageCount = 0
  fileprivate var entryCount: Int64 = 0

  init(_ index: [UInt8], script: Script = LegacyScript.scan, includesSessions: Bool = false) {
    self.index = index
    self.script = script
    self.includesSessions = includesSessions
  }

  /// Requests the next page.
  var call: RedisCall {
    RedisCall(script, [index], [cursor, bytes(includesSessions ? "*" : "k*")], .read)
  }

  /// Whether the reply to the first ``call`` leaves open that the index has such entries.
  static func mayHaveEntries(_ reply: RESPValue) -> Bool {
    guard let answer = ScriptAnswer(reply) else { return false }
    return answer[0].elements?.isEmpty == false || answer.bytes(1) != bytes(0)
  }
}

// Key format 1 is read in place. Migrating it would hide it from daemons that still use that
// format, and would turn reads into writes.
extension Procedure {
  /// Reads that all return 0 if the user has no attached key outside the session index.
  func checkingAttachedKeys(of user: [UInt8]) -> [RedisCall] {
    let indexes: [[UInt8]?] = [keys.attached(toUser: user), keys.legacyIndex(ofUser: user)]
    return indexes.compactMap { $0 }.map { RedisCall.command("EXISTS", [$0]) }
  }

  /// Finds the user's index in key format 1 if it still has attached keys although Redis uses key
  /// format 2. Such an index is left behind when Redis has no native session, because the format is
  /// detected from native sessions. Passes nil if there is none.
  mutating func findStrandedIndex(
    of user: [UInt8], then next: @escaping Then<[UInt8]?>
  ) -> SessionStep {
    guard let index = keys.legacyIndex(ofUser: user) else { return next(&self, nil) }
    let layout: [RedisCall] =
      flow.epochs.global.layout == .braces ? [] : [.command("GET", movable: [keys.layout])]
    return send(layout + [IndexScan(index).call]) { work, replies in
      let isInUse = replies.dropLast().first?.text == KeyLayout.former.rawValue
      return next(&work, !isInUse && IndexScan.mayHaveEntries(replies.last ?? .null) ? index : nil)
    }
  }

  /// See ``LegacyScript/mirror``.
  func mirroring(_ member: [UInt8], of user: [UInt8], ttlMilliseconds: Int64) -> RedisCall {
    let index = keys.index(ofUser: user)
    let life = min(
      max(ttlMilliseconds, context.configuration.absoluteSeconds * 1000),
      SessionKeys.lifetimeMillisecondsMax)
    return RedisCall(LegacyScript.mirror, [index], [member, bytes(life), index], .background)
      .optional
  }

  /// Removes attached keys from the user's session index, under both of its names. A copy left
  /// there would let this user's logout delete the key after it was reused for someone else.
  func droppingCopies(_ members: [[UInt8]], of user: [UInt8]) -> [RedisCall] {
    [keys.legacyIndex(ofUser: user), keys.index(ofUser: user)].compactMap { $0 }.map {
      RedisCall.command("ZREM", [$0] + members, .background).optional
    }
  }

  /// Scans an index, and revokes and removes the entries that `isRevoked` selects. Passes the
  /// number of entries scanned, selected or not.
  mutating func revoke(
    _ scan: IndexScan, of user: [UInt8], reason: EndReason,
    where isRevoked: @escaping @Sendable (IndexEntry) -> Bool, then next: @escaping Then<Int64>
  ) -> SessionStep {
    run(scan.call) { work, answer in
      guard let cursor = answer.bytes(1) else { return .unexpected }
      let entries = IndexEntry.all(in: answer[0])
      var rest = scan
      rest.cursor = cursor
      rest.pageCount += 1
      rest.entryCount += Int64(entries.count)
      let proceed: Next = { [rest] work in
        guard cursor != bytes(0), rest.pageCount < Self.pagesMax else {
          return next(&work, rest.entryCount)
        }
        return work.revoke(rest, of: user, reason: reason, where: isRevoked, then: next)
      }
      let revoked = entries.filter(isRevoked)
      guard !revoked.isEmpty else { return proceed(&work) }
      let revocation = Revocation(user: user, index: scan.index, reason: reason, nonce: bytes(0))
      return work.end(revoked, revocation) { work, _ in proceed(&work) }
    }
  }

  /// Handles a script's `LOCKLOST`. A session regenerated in key format 1 names its previous id in
  /// the field `former`, and a lock under that id remains valid for its holder. That lock is in
  /// another hash slot, so the script is run again with the lock's expiry as its last argument.
  ///
  /// - Parameter next: Receives that argument, or nil if the token holds no such lock.
  mutating func checkFormerLock(
    _ refusal: ScriptAnswer, token: [UInt8], then next: @escaping Then<[UInt8]?>
  ) -> SessionStep {
    guard let former = refusal.bytes(0) else { return next(&self, nil) }
    return run(RedisCall(LegacyScript.lockExpiry, [keys.lock(former)], [token], .read)) {
      next(&$0, $1.integer(0).map { bytes($0) })
    }
  }
}
