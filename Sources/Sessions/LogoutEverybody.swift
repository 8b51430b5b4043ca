// SPDX-License-Identifier: Apache-2.0
import RESP

/// `SESSION.LOGOUTALL *`: what to do when cookies have leaked.
///
/// A new global epoch ends all sessions of all users at once. Frameworks' own keys know no epoch:
/// they are looked for and deleted, before the answer.
struct EverybodyLogout: ScanningProcedure {
  /// It is an emergency, and a step of Redis still takes less than a millisecond.
  private static let keysPerSecond: Int64 = 50_000
  /// More than any host takes the former epoch for the present one.
  private static let waitMilliseconds = GlobalEpoch.freshMilliseconds + 50

  /// For so long a repeat is known as one. It must not take the place of a later logout's epoch.
  private static let onceMilliseconds = bytes(86_400_000)

  var flow: Flow<Self>
  var scan: Scan
  private let nonce: [UInt8]
  /// Sessions that lived, and attached keys that were deleted.
  private var ended: Int64 = 0
  private var detached: Int64 = 0
  /// Nil: the epoch is not changed yet.
  private var denial: PendingDenial?
  private(set) var pendingDenials: [PendingDenial] = []

  init(_ context: SessionContext, nonce: [UInt8]) {
    flow = Flow(context)
    self.nonce = nonce
    scan = Self.scan(context)
  }

  private static func scan(_ context: SessionContext) -> Scan {
    Scan(pattern: context.keys.indexPattern, keysPerSecond: keysPerSecond)
  }

  var name: String { "SESSION.LOGOUTALL" }

  mutating func begin() -> SessionStep {
    let counting = RedisCall(StatisticsScript.active, [keys.active], [], .read).optional
    // The layout may still have to be read from the sessions that live.
    return send([.command("GET", movable: [keys.layout]), counting]) { work, replies in
      work.ended = max(work.ended, ScriptAnswer(replies[1])?.integer(0) ?? 0)
      return work.changeEpoch()
    }
  }

  private mutating func changeEpoch() -> SessionStep {
    let call = RedisCall(
      UserScript.logoutEverybody, [keys.globalEpoch, keys.once(nonce, beside: keys.globalEpoch)],
      [nonce, Self.onceMilliseconds])
    return run(call) { work, answer in
      let epoch = PendingDenial.Epoch(user: [], former: answer.bytes(0) ?? [], current: work.nonce)
      work.denial = PendingDenial(members: [], epoch: epoch)
      return work.send([.command("UNLINK", [work.keys.active], .aside)]) { work, _ in
        work.pause(milliseconds: Self.waitMilliseconds) { work in
          work.scan = Self.scan(work.context)
          return work.beginScan()
        }
      }
    }
  }

  /// Key format 1 keeps attached keys in session indexes. Few indexes have any, so a whole batch is
  /// probed in one round trip.
  mutating func visit(_ found: [[UInt8]]) -> SessionStep {
    let users = found.compactMap { keys.user(ofAttached: $0) }
    let scans = found.filter(keys.isSessionIndex).map {
      IndexScan($0, script: LegacyScript.scanExactKey)
    }
    return send(scans.map(\.call)) { work, replies in
      let needed = zip(scans, replies).filter { IndexScan.mayHaveEntries($1) }.map(\.0)
      return work.detach(from: needed[...], thenFrom: users)
    }
  }

  private mutating func detach(
    from scans: ArraySlice<IndexScan>, thenFrom users: [[UInt8]]
  ) -> SessionStep {
    guard let scan = scans.first else { return detach(users[...]) }
    return revoke(scan, of: [], why: .logout, where: { _ in true }) { work, _ in
      work.detach(from: scans.dropFirst(), thenFrom: users)
    }
  }

  private mutating func detach(_ users: ArraySlice<[UInt8]>) -> SessionStep {
    detached += Int64(flow.ended.all.count)
    flow.ended = EndedMembers()
    guard let user = users.first else { return scanOn() }
    return detach(user, isOptional: true) { $0.detach(users.dropFirst()) }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    guard let denial else { return nil }
    pendingDenials = [denial]
    return word == .noMaster ? Confirmation.interrupted : nil
  }

  mutating func finish() -> SessionStep {
    confirm { work, isConfirmed in
      if !isConfirmed, let denial = work.denial { work.pendingDenials = [denial] }
      let count = work.ended.addingClamped(work.detached)
      return .reply(Confirmation.reply(count: count, isConfirmed: isConfirmed))
    }
  }
}
