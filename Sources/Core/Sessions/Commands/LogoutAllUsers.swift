// SPDX-License-Identifier: Apache-2.0
import RESP

/// `SESSION.LOGOUTALL *`, for when cookies have leaked.
///
/// A new global epoch revokes all native sessions immediately. Before the reply, a scan deletes the
/// attached keys, which have no epoch, and replaces the revoked sessions with tombstones, so that
/// they stay revoked if Redis evicts the epoch.
struct EverybodyLogout: ScanningProcedure {
  /// A high rate suits an emergency, and each step still takes Redis less than a millisecond.
  private static let keysPerSecond: Int64 = 50_000
  /// Longer than any host caches the global epoch.
  private static let waitMilliseconds = GlobalEpoch.freshMilliseconds + 50

  /// How long a retry is recognized, so that it cannot overwrite a later logout's epoch.
  private static let onceMilliseconds = bytes(86_400_000)

  /// Every scan also deletes the keys attached since the logout, so one that keeps failing, such as
  /// on a key that an ACL denies, must not be repeated forever.
  private static let failedScansMax: Int64 = 3

  var flow: Flow<Self>
  var scan: Scan
  private let nonce: [UInt8]
  /// The numbers of revoked sessions and of deleted attached keys.
  private var revoked: Int64 = 0
  private var detached: Int64 = 0
  /// Nil until the epoch has changed.
  private var revocation: PendingRevocation?
  private var isReplicated = false
  /// The epoch change to repeat, if this is the retry of a pending logout.
  private var retried: PendingRevocation.Epoch?
  private var wasComplete = false
  private var earlierEpochs: Set<[UInt8]> = []
  /// A retry is scanning, so an error from Redis counts toward ``failedScansMax``.
  private var countsFailure = false
  /// In a cluster, the placement when the scan began. Nil if slots were being migrated.
  private var placement: SlotPlacement?

  /// Also covers a command that ends early, such as at shutdown: the retry finishes its scan.
  var pendingRevocations: [PendingRevocation] { isReplicated ? [] : logouts }

  var logouts: [PendingRevocation] { revocation.map { [$0] } ?? [] }

  /// Written after the scan. A master that has this key has all of the scan's deletions.
  ///
  /// In a cluster, that holds only for the marker's own shard. Its name therefore identifies all
  /// masters, so that a retry scans again after a failover of any of them.
  private mutating func findCompletionMarker(then next: @escaping Then<[UInt8]>) -> SessionStep {
    let name = nonce + bytes(":done")
    guard keys.isCluster else { return next(&self, keys.once(name, beside: keys.globalEpoch)) }
    return send([.askingMasters("INFO", "server")]) { work, replies in
      let lines = (replies[0].text ?? "").split(whereSeparator: \.isNewline)
      let masters = bytes(lines.filter { $0.hasPrefix("run_id:") }.sorted().joined())
      let digest = bytes(masters.withUnsafeBytes { Script.digest(of: $0) })
      return next(&work, work.keys.once(name + digest, beside: work.keys.globalEpoch))
    }
  }

  private var failureCounter: [UInt8] {
    keys.once(nonce + bytes(":scans"), beside: keys.globalEpoch)
  }

  init(_ context: SessionContext, nonce: [UInt8]) {
    flow = Flow(context)
    self.nonce = nonce
    scan = Self.scan(context)
  }

  init(
    _ context: SessionContext, retrying epoch: PendingRevocation.Epoch, wasComplete: Bool,
    after earlier: Set<[UInt8]>
  ) {
    self.init(context, nonce: epoch.current)
    retried = epoch
    self.wasComplete = wasComplete
    earlierEpochs = earlier
  }

  private static func scan(_ context: SessionContext) -> Scan {
    Scan(pattern: context.keys.revocationPattern, keysPerSecond: keysPerSecond)
  }

  var name: String { "SESSION.LOGOUTALL" }

  mutating func begin() -> SessionStep {
    countsFailure = false
    if let retried {
      return restoreMarker(of: retried) { work in
        work.requireEpoch(notIn: work.earlierEpochs, at: work.keys.globalEpoch) {
          $0.wasComplete ? $0.retryIfLost(retried) : $0.retry(retried)
        }
      }
    }
    return listNamespaces { work, namespaces in
      work.send(namespaces.map { work.context.countingActive(in: $0).optional }) { work, replies in
        let counts = replies.map { ScriptAnswer($0)?.integer(0) ?? 0 }
        work.revoked = max(work.revoked, counts.reduce(0) { $0.addingClamped($1) })
        return work.changeEpoch(clearing: namespaces)
      }
    }
  }

  private mutating func changeEpoch(clearing namespaces: [Namespace]) -> SessionStep {
    let clearing = namespaces.map {
      RedisCall.command("UNLINK", [keys.active(in: $0)], .background)
    }
    let call = RedisCall(
      UserScript.logoutEverybody,
      [
        keys.globalEpoch, keys.once(nonce, beside: keys.globalEpoch), keys.logoutMarker(ofUser: []),
      ],
      [nonce, Self.onceMilliseconds, context.events.allUsers])
    return run(call) { work, answer in
      let epoch = PendingRevocation.Epoch(
        user: [], former: answer.bytes(0) ?? [], current: work.nonce)
      work.revocation = PendingRevocation(members: [], epoch: epoch)
      return work.send(clearing) { work, _ in work.scanAfterEpochSpreads() }
    }
  }

  /// Records a loss before the epoch is restored, so that an interrupted scan is retried.
  private mutating func retryIfLost(_ epoch: PendingRevocation.Epoch) -> SessionStep {
    let marker = keys.once(nonce + bytes(":lost"), beside: keys.globalEpoch)
    let marking = RedisCall(KeyScript.mark, [marker], [[], Self.onceMilliseconds], .background)
    let reads: [RedisCall] = [
      .command("GET", [keys.globalEpoch]), .command("EXISTS", [marker]),
    ]
    return send(reads) { work, replies in
      guard replies[0].bulk ?? [] == epoch.former || replies[1] == .integer(1) else {
        return work.answer(hasEvicted: false)
      }
      return work.send([marking.optional]) { work, _ in work.retry(epoch) }
    }
  }

  private mutating func retry(_ epoch: PendingRevocation.Epoch) -> SessionStep {
    let call = RedisCall(
      UserScript.logoutAgain, [keys.globalEpoch],
      [epoch.former, epoch.current, bytes(SessionKeys.lifetimeMillisecondsMax)])
    return findCompletionMarker { work, marker in
      work.send([.command("EXISTS", [marker]).optional, call]) { work, replies in
        replies[0] == .integer(1) ? work.answer(hasEvicted: false) : work.retryScan()
      }
    }
  }

  private mutating func retryScan() -> SessionStep {
    send([.command("GET", [failureCounter])]) { work, replies in
      work.countsFailure = replies[0].clampedInteger ?? 0 < Self.failedScansMax
      return work.countsFailure ? work.scanAfterEpochSpreads() : work.answer(hasEvicted: false)
    }
  }

  /// Repeats the event, because a subscriber may have checked its sessions against a cached epoch.
  private mutating func scanAfterEpochSpreads() -> SessionStep {
    let announcing = RedisCall(
      RevocationScript.announce, [keys.globalEpoch], [context.events.allUsers], .background)
    return pause(milliseconds: Self.waitMilliseconds) { work in
      work.send([announcing]) { work, _ in work.scanFromStart() }
    }
  }

  private mutating func scanFromStart() -> SessionStep {
    scan = Self.scan(context)
    guard keys.isCluster else { return beginScan() }
    return readPlacement { work, found in
      work.placement = found
      // Every scan deletes newly attached keys too, so a retry waits until one can be complete.
      if found == nil, work.retried != nil { return .contended }
      return work.beginScan()
    }
  }

  mutating func visit(_ found: [[UInt8]]) -> SessionStep {
    let sessions = found.filter { keys.stored(ofSession: $0) != nil }
    return purge(sessions[...]) { $0.visitIndexes(found) }
  }

  /// Keeps sessions of this logout's epoch, or of the current one if a later logout changed it.
  private mutating func purge(_ sessions: ArraySlice<[UInt8]>, then next: @escaping Next)
    -> SessionStep
  {
    guard !sessions.isEmpty else { return next(&self) }
    return readEpochs(of: nil) { work, _ in
      let current = work.flow.epochs.global.value ?? work.nonce
      let arguments = [work.nonce, current, work.context.tombstone]
      let calls = sessions.prefix(Fragment.pageEntries).map {
        RedisCall(RevocationScript.purge, [$0], arguments, .background)
      }
      return work.send(calls) { work, _ in
        work.purge(sessions.dropFirst(Fragment.pageEntries), then: next)
      }
    }
  }

  /// Key format 1 keeps attached keys in session indexes. Few indexes have any, so a whole batch is
  /// probed in one round trip.
  private mutating func visitIndexes(_ found: [[UInt8]]) -> SessionStep {
    let users = found.compactMap { keys.user(ofAttached: $0) }
    let scans = found.filter(keys.isSessionIndex).map { IndexScan($0) }
    return send(scans.map(\.call)) { work, replies in
      let needed = zip(scans, replies).filter { IndexScan.mayHaveEntries($1) }.map(\.0)
      return work.detach(from: needed[...], thenFrom: users)
    }
  }

  private mutating func detach(
    from scans: ArraySlice<IndexScan>, thenFrom users: [[UInt8]]
  ) -> SessionStep {
    guard let scan = scans.first else { return detach(users[...]) }
    return revoke(scan, of: [], reason: .logout, where: { _ in true }) { work, _ in
      work.detach(from: scans.dropFirst(), thenFrom: users)
    }
  }

  private mutating func detach(_ users: ArraySlice<[UInt8]>) -> SessionStep {
    detached += Int64(flow.revoked.all.count)
    flow.revoked = RevokedMembers()
    // The removals of all users would take unbounded memory, so logins prune the entries instead.
    flow.postponedRemovals = []
    guard let user = users.first else { return continueScan() }
    return detach(user) { $0.detach(users.dropFirst()) }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    // The daemon's own errors, such as those of a failover, have a code and do not count.
    guard countsFailure, word == nil else {
      return revocation != nil && word == .noMaster ? Confirmation.interrupted : nil
    }
    countsFailure = false
    let counting = RedisCall(
      RevocationScript.count, [failureCounter], [Self.onceMilliseconds], .background)
    return send([counting]) { _, _ in .reply(.error("ERR Redis returned an error during the scan"))
    }
  }

  mutating func finish() -> SessionStep {
    guard keys.isCluster else { return findCompletionMarker { $0.complete(marker: $1) } }
    return readPlacement { work, found in
      guard found != nil, found == work.placement else { return work.answerIncomplete() }
      return work.findCompletionMarker { $0.complete(marker: $1) }
    }
  }

  /// The scan may have missed keys, so the logout stays pending. A retry must fail, because one
  /// that replies `pending` is not run again.
  private func answerIncomplete() -> SessionStep {
    guard retried == nil else { return .contended }
    return .reply(Confirmation.reply(count: revoked.addingClamped(detached), isConfirmed: false))
  }

  private mutating func complete(marker: [UInt8]) -> SessionStep {
    let marking = RedisCall(KeyScript.mark, [marker], [[], Self.onceMilliseconds], .background)
    return send([marking.optional]) { work, _ in
      // A retry's reply only says whether a replica has the logout.
      guard work.retried == nil else { return work.answer(hasEvicted: false) }
      return work.checkEviction { $0.answer(hasEvicted: $1) }
    }
  }

  private mutating func answer(hasEvicted: Bool) -> SessionStep {
    confirm { work, isConfirmed in
      work.isReplicated = isConfirmed
      let count = work.revoked.addingClamped(work.detached)
      return .reply(Confirmation.reply(count: count, isConfirmed: isConfirmed && !hasEvicted))
    }
  }
}
