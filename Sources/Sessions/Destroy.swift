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
      "\(ErrorWord.uncertain) the master was lost in the middle of it: some sessions have ended, others "
        + "perhaps not; log out again"))
}

extension SessionContext {
  var storesPlainIDs: Bool { configuration.idStorage == .plain }

  var confirm: SessionStep {
    .confirm(timeoutMilliseconds: configuration.confirmationMilliseconds)
  }
}

/// `SESSION.DESTROY`. Within a grace period the successor is what the caller means.
struct SessionDestroy: SessionWork {
  private var followed: SessionTarget
  private let context: SessionContext
  private let nonce: [UInt8]
  private var count: Int64 = 0
  private(set) var pendingDenials: [PendingDenial] = []

  init(_ target: SessionTarget, _ context: SessionContext, nonce: [UInt8]) {
    followed = target
    self.context = context
    self.nonce = nonce
  }

  var target: SessionTarget? { followed }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep { call() }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    guard let answer = ScriptAnswer(answer) else { return .unexpected }
    switch answer.word {
    case .ok:
      count = answer.integer(0) ?? 0
      // Also for none: an earlier try may have ended it, and was told `pending`.
      return context.confirm
    case .moved: return followed.follow(answer.bytes(0) ?? []) ? call() : context.confirm
    case .none, .mismatch, .conflict, .lockLost, .limit, .taken, .more: return .unexpected
    }
  }

  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    if !isConfirmed {
      pendingDenials = [
        PendingDenial(members: [followed.member], hasPlainIDs: context.storesPlainIDs)
      ]
    }
    return .reply(Confirmation.reply(count: count, isConfirmed: isConfirmed))
  }

  private func call() -> SessionStep {
    .call(
      SessionScript.destroy, keys: [context.keys.session(followed.stored)],
      [context.prefix, followed.stored, nonce, context.tombstone])
  }
}

/// What ``SessionOperation/retry(_:_:)`` runs.
struct DenialRetry: SessionWork {
  private let denial: PendingDenial
  private let context: SessionContext
  /// What the master is still to be told: a logout may have ended very many keys.
  private var untold: ArraySlice<[UInt8]> = []

  init(_ denial: PendingDenial, _ context: SessionContext) {
    self.denial = denial
    self.context = context
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    untold = denial.members[...]
    return tellPage()
  }

  mutating func masterChanged() { untold = denial.members[...] }

  private mutating func tellPage() -> SessionStep {
    let (epoch, page) = (denial.epoch, untold.prefix(Fragment.pageEntries))
    untold.removeFirst(page.count)
    return .call(
      UserScript.retry, keys: [],
      [
        context.prefix, epoch?.user ?? [], context.database, context.erased, context.tombstone,
        epoch?.former ?? [], epoch?.current ?? [], epoch?.spared ?? [],
      ] + page)
  }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    guard ScriptAnswer(answer)?.word == .ok else { return .unexpected }
    return untold.isEmpty ? context.confirm : tellPage()
  }

  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    .reply(Confirmation.reply(count: Int64(denial.members.count), isConfirmed: isConfirmed))
  }
}
