// SPDX-License-Identifier: Apache-2.0
import RESP

/// A scan of one index for the entries that a revocation applies to.
struct IndexScan: Sendable {
  /// Scans an index from the cursor `ARGV[1]` for entries that match `ARGV[2]`. Returns the entries
  /// and the next cursor. An application's key of the same name counts as empty.
  static let script = Script(
    "scanindex",
    """
    local call, key = redis.call, KEYS[1]
    local first = call('TYPE', key).ok == 'zset' and call('ZRANGE', key, 0, 0)[1] or ''
    if not (first:match('^s:') or first:match('^k%d+:')) then return {'OK', {}, '0'} end
    local cursor, page = unpack(call('ZSCAN', key, ARGV[1], 'MATCH', ARGV[2], 'COUNT', 250))
    return {'OK', page, cursor}
    """)

  let index: [UInt8]
  /// Whether native sessions are returned as well as attached keys.
  var includesSessions = false
  fileprivate var cursor = bytes(0)
  fileprivate var pageCount = 0
  fileprivate var entryCount: Int64 = 0

  init(_ index: [UInt8], includesSessions: Bool = false) {
    self.index = index
    self.includesSessions = includesSessions
  }

  /// Requests the next page.
  var call: RedisCall {
    RedisCall(Self.script, [index], [cursor, bytes(includesSessions ? "*" : "k*")], .read)
  }

  /// Whether the reply to the first ``call`` leaves open that the index has such entries.
  static func mayHaveEntries(_ reply: RESPValue) -> Bool {
    guard let answer = ScriptAnswer(reply) else { return false }
    return answer[0].elements?.isEmpty == false || answer.bytes(1) != bytes(0)
  }
}

// Key format 1 kept attached keys in the session index, and those entries are read in place until
// they expire. Moving one could hide it from another host's logout that is reading both indexes.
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
    return send([IndexScan(index).call]) {
      next(&$0, IndexScan.mayHaveEntries($1[0]) ? index : nil)
    }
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
}
