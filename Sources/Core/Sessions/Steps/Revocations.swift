// SPDX-License-Identifier: Apache-2.0
import RESP

/// Why a session ended, as its tombstone records it.
enum EndReason: String {
  case destroyed, killed, logout, evicted, regenerated, expired, denied, unknown

  private var text: String {
    switch self {
    case .destroyed: "the session was destroyed"
    case .killed: "the session was revoked"
    case .logout, .denied: "the user was logged out everywhere, or on all other devices"
    case .evicted: "the user logged in on too many devices"
    case .regenerated: "the session has a new ID"
    case .expired: "the session reached its maximum lifetime"
    case .unknown: "the session has expired or never existed"
    }
  }

  /// The name that clients see.
  var name: String { self == .denied ? Self.logout.rawValue : rawValue }

  var reply: SessionReply { reply(ageMilliseconds: nil) }

  func reply(ageMilliseconds: Int64?) -> SessionReply {
    let age = ageMilliseconds.map { " (\($0) ms ago)" } ?? ""
    return .error("\(ErrorWord.noSession) \(name): \(text)\(age)")
  }

  /// How long ago an id was replaced, if the reply says that it was. The age is missing, and counts
  /// as 0, if an earlier release replaced the id.
  static func regenerationAge(in reply: SessionReply) -> Int64? {
    guard case .error(let text) = reply,
      text.hasPrefix("\(ErrorWord.noSession) \(regenerated.name)")
    else { return nil }
    return Int64(text.filter(\.isNumber)) ?? 0
  }
}

/// The replies of commands whose effect must survive a failover.
enum Confirmation {
  static func value(_ isConfirmed: Bool) -> RESPValue {
    .text(isConfirmed ? "confirmed" : "pending")
  }

  static func reply(count: Int64, isConfirmed: Bool) -> SessionReply {
    .fields([.init("count", .integer(count)), .init("state", value(isConfirmed))])
  }

  /// The master was lost during a logout, so `NOMASTER` would wrongly claim that nothing was
  /// executed.
  static let interrupted = SessionStep.reply(
    .error(
      "\(ErrorWord.uncertain) the master was lost during the logout, so some sessions may still be "
        + "active; run the command again"))
}

extension Procedure {
  /// Passes whether replicas have the revocation. If they do, ``Flow/postponedRemovals`` run first.
  mutating func confirmRevocation(then next: @escaping Then<Bool>) -> SessionStep {
    confirm { work, isConfirmed in
      let removals = work.flow.postponedRemovals
      guard isConfirmed, !removals.isEmpty else { return next(&work, isConfirmed) }
      return work.send(removals) { work, _ in next(&work, true) }
    }
  }

  /// Passes whether the master reports evicted keys. An evicted index looks like an empty one, so a
  /// revocation that depends on an index cannot be confirmed on such a master.
  mutating func checkEviction(then next: @escaping Then<Bool>) -> SessionStep {
    send([Self.readingEvictions]) { next(&$0, Self.hasEvicted($1.first)) }
  }

  static var readingEvictions: RedisCall { RedisCall.askingMasters("INFO", "stats").optional }

  static func hasEvicted(_ reply: RESPValue?) -> Bool {
    let lines = (reply?.text ?? "").split(whereSeparator: \.isNewline)
    return lines.contains { $0.hasPrefix("evicted_keys:") && $0 != "evicted_keys:0" }
  }
}

extension SessionContext {
  /// Keeps a named app from adopting revoked sessions from its previous store again. A failover
  /// that has lost a revocation may also have lost the adoption before it.
  func blockingAdoption(of entries: [IndexEntry]) -> [RedisCall] {
    entries.compactMap(\.stored).filter { Namespace(ofSession: $0).isNamed }.map {
      RedisCall(
        KeyScript.mark, [keys.adoptionMarker($0)], [[], bytes(SessionKeys.markerMilliseconds)])
    }
  }
}

/// Repeats a revocation on a master that may lack it. See ``SessionOperation/retry(_:_:)``.
struct RevocationRetry: Procedure {
  var flow: Flow<Self>
  private let revocation: PendingRevocation
  private let earlierEpochs: Set<[UInt8]>

  init(
    _ revocation: PendingRevocation, _ context: SessionContext, after earlierEpochs: Set<[UInt8]>
  ) {
    self.earlierEpochs = earlierEpochs
    flow = Flow(context)
    self.revocation = revocation
  }

  /// Empty if unknown.
  private var user: [UInt8] { revocation.epoch?.user ?? revocation.user }

  mutating func begin() -> SessionStep {
    guard let epoch = revocation.epoch, !epoch.current.isEmpty else {
      return revokeMembers(from: 0)
    }
    return requireEpoch(notIn: earlierEpochs, at: keys.epoch(ofUser: epoch.user)) { work in
      work.restoreMarker(of: epoch) { work in
        guard !epoch.former.isEmpty else { return work.revokeMembers(from: 0) }
        return work.repeatLogout(epoch) { $0.revokeMembers(from: 0) }
      }
    }
  }

  /// Works a page at a time, because a logout may have revoked many keys.
  private mutating func revokeMembers(from position: Int) -> SessionStep {
    let page = revocation.members.dropFirst(position).prefix(Fragment.pageEntries)
    guard !page.isEmpty else { return revokeByHandle() }
    let entries = page.map { IndexEntry(member: $0) }
    let revocation = Revocation(user: user, index: nil, reason: .denied, nonce: bytes(0))
    return send(context.blockingAdoption(of: entries)) { work, _ in
      work.end(entries, revocation) { work, _ in work.revokeMembers(from: position + page.count) }
    }
  }

  /// The state file has only handles for entries that contain a session id, so after a restart the
  /// entries are looked up in the user's indexes.
  private mutating func revokeByHandle() -> SessionStep {
    guard !user.isEmpty, !revocation.handlesAlone.isEmpty else { return finish() }
    let indexes = [
      keys.attached(toUser: user), keys.index(ofUser: user), keys.legacyIndex(ofUser: user),
    ]
    // A new epoch has already revoked the native sessions.
    let hasNewEpoch = revocation.epoch.map { !$0.former.isEmpty } ?? false
    let scans = indexes.compactMap { $0 }.map {
      IndexScan($0, includesSessions: !hasNewEpoch)
    }
    return revoke(Set(revocation.handlesAlone), of: user, in: scans[...])
  }

  private mutating func revoke(
    _ handles: Set<String>, of user: [UInt8], in scans: ArraySlice<IndexScan>
  ) -> SessionStep {
    guard let scan = scans.first else { return finish() }
    let latest =
      scan.index == keys.attached(toUser: user) ? revocation.attachedMillisecondsMax : .max
    return revoke(scan, of: user, reason: .denied) {
      handles.contains(IndexMember.handle(of: $0.member))
        && $0.attachedMilliseconds <= latest
    } then: { work, _ in
      work.revoke(handles, of: user, in: scans.dropFirst())
    }
  }

  private mutating func finish() -> SessionStep {
    let count = Int64(revocation.members.count)
    return confirmRevocation { .reply(Confirmation.reply(count: count, isConfirmed: $1)) }
  }
}
