// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func destroy(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) -> any SessionWork {
    guard let target = target(&reader) else {
      return Settled(reply: Confirmation.reply(count: 0, isConfirmed: true))
    }
    return SessionDestroy(target, self, nonce: nonce(&random))
  }
}

/// The end of commands whose effect must survive a failover.
enum Confirmation {
  static func value(_ isConfirmed: Bool) -> RESPValue {
    .text(isConfirmed ? "confirmed" : "pending")
  }

  static func reply(count: Int64, isConfirmed: Bool) -> SessionReply {
    .fields([.init("count", .integer(count)), .init("state", value(isConfirmed))])
  }

  /// There is no master for the next step of a logout: "nothing was executed" would be untrue.
  static let interrupted = SessionStep.reply(
    .error(
      "\(ErrorWord.uncertain) the master was lost during the logout, so some sessions may still be "
        + "active; run the command again"))
}

extension SessionContext {
  var storesPlainIDs: Bool { configuration.idStorage == .plain }
}

/// `SESSION.DESTROY`. Within a grace period the successor is what the caller means.
struct SessionDestroy: Procedure {
  var flow: Flow<Self>
  private var followed: SessionTarget
  private let nonce: [UInt8]
  private var count: Int64 = 0
  private(set) var pendingDenials: [PendingDenial] = []

  init(_ target: SessionTarget, _ context: SessionContext, nonce: [UInt8]) {
    flow = Flow(context)
    followed = target
    self.nonce = nonce
  }

  /// Nil once it has ended here: another command's denial of it changes nothing any more.
  var target: SessionTarget? { count == 0 ? followed : nil }

  mutating func begin() -> SessionStep {
    let (key, arguments) = (keys.session(followed.stored), [nonce, context.tombstone])
    return ask {
      RedisCall(SessionScript.destroy, [key], $0.arguments + arguments)
    } then: {
      $0.destroyed($1)
    }
  }

  private mutating func destroyed(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .ok:
      count = 1
      let dropping = flow.epochs.user.map { context.dropping(followed.member, of: $0) } ?? []
      return send(context.deactivating([followed.stored]) + dropping) { work, _ in work.finish() }
    // Also for none: an earlier try may have ended it, and was told `pending`.
    case .none: return finish()
    case .moved: return followed.follow(answer) ? begin() : followed.limitError ?? finish()
    case .mismatch, .conflict, .lockLost, .limit, .taken, .more, .epoch, .wait: return .unexpected
    }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    count == 0 ? nil : answer(isConfirmed: false)
  }

  private mutating func finish() -> SessionStep { confirm { $0.answer(isConfirmed: $1) } }

  private mutating func answer(isConfirmed: Bool) -> SessionStep {
    if !isConfirmed {
      pendingDenials = [
        PendingDenial(members: [followed.member], hasPlainIDs: context.storesPlainIDs)
      ]
    }
    return .reply(Confirmation.reply(count: count, isConfirmed: isConfirmed))
  }
}

/// What ``SessionOperation/retry(_:_:)`` runs: what was ended, once more, at a master that may not
/// have heard of it.
struct DenialRetry: Procedure {
  var flow: Flow<Self>
  private let denial: PendingDenial
  private let earlierEpochs: Set<[UInt8]>

  init(_ denial: PendingDenial, _ context: SessionContext, after earlierEpochs: Set<[UInt8]>) {
    self.earlierEpochs = earlierEpochs
    flow = Flow(context)
    self.denial = denial
  }

  mutating func begin() -> SessionStep {
    guard let epoch = denial.epoch, !epoch.current.isEmpty else { return tell(from: 0) }
    return restoreMarker(of: epoch) { work in
      guard !epoch.former.isEmpty else { return work.tell(from: 0) }
      let key = work.keys.epoch(ofUser: epoch.user)
      return work.requireEpoch(notIn: work.earlierEpochs, at: key) { work in
        work.repeatLogout(epoch) { $0.tell(from: 0) }
      }
    }
  }

  /// A logout may have ended very many keys: a page at a time.
  private mutating func tell(from place: Int) -> SessionStep {
    let page = denial.members.dropFirst(place).prefix(Fragment.pageEntries)
    guard !page.isEmpty else { return revokeByHandle() }
    let ending = Ending(user: [], index: nil, why: .denied, nonce: bytes(0))
    return end(page.map { IndexEntry(member: $0) }, ending) { work, _ in
      work.tell(from: place + page.count)
    }
  }

  /// The state file has only handles for entries that contain a session id, so after a restart the
  /// entries are looked up in the user's indexes.
  private mutating func revokeByHandle() -> SessionStep {
    let user = denial.epoch?.user ?? denial.user
    guard !user.isEmpty, !denial.handlesAlone.isEmpty else { return finish() }
    let indexes = [
      keys.attached(toUser: user), keys.index(ofUser: user), keys.formerIndex(ofUser: user),
    ]
    // A new epoch has already revoked the native sessions.
    let hasNewEpoch = denial.epoch.map { !$0.former.isEmpty } ?? false
    let scans = indexes.compactMap { $0 }.map {
      IndexScan($0, includesSessions: !hasNewEpoch)
    }
    return revoke(Set(denial.handlesAlone), of: user, in: scans[...])
  }

  private mutating func revoke(
    _ handles: Set<String>, of user: [UInt8], in scans: ArraySlice<IndexScan>
  ) -> SessionStep {
    guard let scan = scans.first else { return finish() }
    return revoke(scan, of: user, why: .denied) {
      handles.contains(IndexMember.handle(of: $0.member))
    } then: { work, _ in
      work.revoke(handles, of: user, in: scans.dropFirst())
    }
  }

  private mutating func finish() -> SessionStep {
    let count = Int64(denial.members.count)
    return confirm { .reply(Confirmation.reply(count: count, isConfirmed: $1)) }
  }
}
