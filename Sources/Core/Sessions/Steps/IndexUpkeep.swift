// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionKeys {
  /// The index entry that replaced the one with this handle in a regeneration.
  func alias(ofHandle handle: [UInt8], user: [UInt8]) -> [UInt8] {
    once(bytes("renamed:") + handle, beside: index(ofUser: user))
  }

  /// The set of index entries that a login has chosen to evict.
  func evicting(ofUser user: [UInt8]) -> [UInt8] { userEpochs.head + user + bytes("}:evicting") }
}

extension SessionContext {
  /// See ``IndexScript/reserve``.
  func reserving(_ stored: [UInt8], of user: [UInt8], lifeMilliseconds: [UInt8]) -> RedisCall {
    RedisCall(
      IndexScript.reserve, [keys.index(ofUser: user), keys.epoch(ofUser: user)],
      [IndexMember.session(stored), lifeMilliseconds], .background)
  }

  /// See ``IndexScript/rename``. Both ids are stored ids.
  func renaming(_ old: [UInt8], to new: [UInt8], of user: [UInt8], mayWait: Bool = true)
    -> RedisCall
  {
    let member = IndexMember.session(old)
    let alias = keys.alias(ofHandle: bytes(IndexMember.handle(of: member)), user: user)
    return RedisCall(
      IndexScript.rename, [keys.index(ofUser: user), alias],
      [member, IndexMember.session(new), flag(mayWait)], .background
    ).optional
  }

  /// Completes the regenerations that have not yet updated these entries.
  func renaming(_ statuses: [EntryStatus], of user: [UInt8]) -> [RedisCall] {
    statuses.compactMap { status in
      guard let old = status.entry.stored, let new = status.successor?.stored else {
        return nil
      }
      return renaming(old, to: new, of: user)
    }
  }
}

extension Procedure {
  /// Examines entries, and appends the successors of regenerated sessions. Writes nothing.
  mutating func examineWithSuccessors(
    _ entries: [IndexEntry], of user: [UInt8], withDetails: Bool = false, seen: Set<[UInt8]> = [],
    hops: Int = 0, then next: @escaping Then<[EntryStatus]>
  ) -> SessionStep {
    examine(entries, of: user, withDetails: withDetails) { work, statuses in
      let seen = seen.union(entries.map(\.member))
      let successors = statuses.compactMap(\.successor).filter { !seen.contains($0.member) }
      guard !successors.isEmpty, hops < SessionTarget.hopsMax else { return next(&work, statuses) }
      return work.examineWithSuccessors(
        successors, of: user, withDetails: withDetails, seen: seen, hops: hops + 1
      ) { work, more in next(&work, statuses + more) }
    }
  }

  /// Removes the entries of attached keys that no longer exist, one page at a time.
  ///
  /// This bounds the index, so in a cluster it proceeds even if replicas do not confirm in time.
  /// After one such timeout, it no longer waits for them.
  mutating func pruneAttached(
    of user: [UInt8], from cursor: [UInt8] = bytes(0), pages: Int = 0, waits: Bool = true,
    then next: @escaping Next
  ) -> SessionStep {
    let index = keys.attached(toUser: user)
    let words = [index, cursor, bytes("COUNT"), bytes(Fragment.pageEntries)]
    return send([.command("ZSCAN", words)]) { work, replies in
      guard let parts = replies[0].elements, parts.count == 2, let cursor = parts[0].bulk else {
        return .unexpected
      }
      return work.examine(IndexEntry.all(in: parts[1]), of: user) { work, statuses in
        let dead = statuses.filter { !$0.isLive }.map(\.entry)
        let revocation = Revocation(user: user, index: index, reason: .evicted, nonce: bytes(0))
        let drop: Then<Bool> = { work, waits in
          work.send(work.dropping([], dead: dead, revocation)) { work, _ in
            guard cursor != bytes(0), pages < Self.pagesMax else { return next(&work) }
            return work.pruneAttached(
              of: user, from: cursor, pages: pages + 1, waits: waits, then: next)
          }
        }
        guard work.keys.isCluster, waits, !dead.isEmpty else { return drop(&work, waits) }
        return work.confirm(then: drop)
      }
    }
  }
}
