// SPDX-License-Identifier: Apache-2.0
import RESP

/// Which sessions without a namespace belong to an app that has switched to one. The app adopts
/// exactly these, and its revocations apply to them too, so that they stay revoked if the app's
/// namespace is removed again.
struct AdoptionRule: Sendable {
  let namespace: Namespace
  /// Sessions and attached keys from this time on belong to other apps.
  var cutoffMilliseconds: Int64
  /// The app's labels, each after a comma. Empty if the client has named none.
  let labels: [UInt8]

  func covers(createdMilliseconds: Int64, meta: [UInt8]?) -> Bool {
    guard createdMilliseconds < cutoffMilliseconds else { return false }
    guard !labels.isEmpty, let label = meta.flatMap(AppLabels.label) else { return true }
    return labels.split(separator: UInt8(ascii: ",")).contains { $0.elementsEqual(label.utf8) }
  }

  /// - Parameter status: A live entry that was examined with its details.
  func covers(_ status: EntryStatus) -> Bool {
    covers(createdMilliseconds: status.createdMilliseconds, meta: status.meta)
  }
}

extension Procedure {
  /// Revokes an unnamed user's sessions that await adoption. A new epoch would also revoke those of
  /// other apps, so each session gets a tombstone.
  ///
  /// - Parameter spared: The stored id that the session to keep has in the namespace.
  mutating func revokeUnadopted(
    of user: [UInt8], _ rule: AdoptionRule, sparing spared: [UInt8]?, nonce: [UInt8],
    from cursor: [UInt8] = bytes(0), pages: Int = 0, then next: @escaping Next
  ) -> SessionStep {
    let index = keys.index(ofUser: user)
    return run(RedisCall(LegacyScript.scan, [index], [cursor, bytes("*")], .read)) { work, answer in
      guard let cursor = answer.bytes(1) else { return .unexpected }
      let proceed: Next = { work in
        guard cursor != bytes(0), pages < Self.pagesMax else { return next(&work) }
        return work.revokeUnadopted(
          of: user, rule, sparing: spared, nonce: nonce, from: cursor, pages: pages + 1, then: next)
      }
      let sessions = IndexEntry.all(in: answer[0]).filter { $0.stored != nil }
      return work.examineWithSuccessors(sessions, of: user, withDetails: true) { work, statuses in
        // If the client has named no label, a labeled session may be that of another app's user.
        let own: [IndexEntry] = statuses.filter { $0.isLive && rule.covers($0) }
          .filter { !rule.labels.isEmpty || $0.meta.flatMap(AppLabels.label) == nil }.map(\.entry)
        let revoked = own.filter { rule.namespace.stored(unnamed: $0.stored ?? []) != spared }
        guard !revoked.isEmpty else { return proceed(&work) }
        let revocation = Revocation(user: user, index: index, reason: .logout, nonce: nonce)
        return work.end(revoked, revocation) { work, _ in proceed(&work) }
      }
    }
  }
}
