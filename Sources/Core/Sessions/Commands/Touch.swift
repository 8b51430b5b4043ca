// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func touch(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    let target = target(&reader)
    var address: Address?
    var changes = SessionTouch.Changes()
    while let option = try reader.option() {
      switch option {
      case "IP": address = try reader.address()
      case "IDLE": changes.idle = bytes(try reader.seconds(of: option) * 1000)
      case "ABSOLUTE": changes.absolute = bytes(try reader.seconds(of: option) * 1000)
      case "META": changes.meta = try reader.meta(configuration)
      default: throw reader.unknown("IP, IDLE, ABSOLUTE, META")
      }
    }
    guard let target else { return ImmediateReply(reply: .value(.null)) }
    let isChanging = !(changes.idle + changes.absolute + changes.meta).isEmpty
    return SessionTouch(target, self, address, changes: isChanging ? changes : nil)
  }
}

/// `SESSION.TOUCH`. It always slides the expiry, so unlike `SESSION.GET` it waits for a write
/// fence.
struct SessionTouch: Procedure {
  /// New values, as the script takes them. An empty value changes nothing.
  struct Changes {
    var idle: [UInt8] = []
    var absolute: [UInt8] = []
    var meta: [UInt8] = []
  }

  var flow: Flow<Self>
  private var followed: SessionTarget
  private(set) var notes: [SessionNote] = []
  private let address: Address?
  private let changes: Changes?
  private var isFenced = false
  /// The session has a new deadline, and its user's index may not have it yet.
  private var hasNewDeadline = false

  init(_ target: SessionTarget, _ context: SessionContext, _ address: Address?, changes: Changes?) {
    // Only a new deadline takes several steps that depend on each other.
    flow = Flow(context, canRestart: changes?.absolute.isEmpty == false)
    followed = target
    self.address = address
    self.changes = changes
  }

  var target: SessionTarget? { followed }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    self.isFenced = isFenced
    return begin(nowMilliseconds: nowMilliseconds)
  }

  /// The index entry is extended before the deadline is, so that the session cannot outlive it.
  mutating func begin() -> SessionStep {
    guard let life = changes?.absolute, !life.isEmpty else { return touch() }
    let (context, stored, address) = (context, followed.stored, address)
    return runWithEpochs {
      context.reading(.ttl, of: stored, $0, from: address, isSliding: false)
    } then: { work, answer in
      guard answer.word == .ok else { return work.touched(answer) }
      guard let user = work.flow.epochs.user else { return work.touch() }
      let call = context.reserving(stored, of: user, lifeMilliseconds: life)
      return work.send([call]) { work, _ in work.touch() }
    }
  }

  private mutating func touch() -> SessionStep {
    let (context, stored, address, changes) = (context, followed.stored, address, changes)
    return runWithEpochs { epochs in
      guard let changes else {
        return context.reading(.ttl, of: stored, epochs, from: address, isSliding: true)
      }
      let client = [address?.hexadecimal ?? [], address.map { bytes($0.text) } ?? []]
      return RedisCall(
        SessionScript.change, [context.keys.session(stored)],
        epochs.arguments + client + [changes.idle, changes.absolute, changes.meta])
    } then: {
      $0.touched($1)
    }
  }

  private mutating func touched(_ answer: ScriptAnswer) -> SessionStep {
    notes += answer.bindingNotes(of: followed, from: address)
    switch answer.word {
    case .ok: return finish(answer)
    case .none: return .reply(.value(.null))
    case .moved:
      return followed.follow(answer) ? begin() : followed.limitError ?? .reply(.value(.null))
    case .mismatch: return .reply(.bindingMismatch(hasAddress: address != nil))
    case .conflict, .lockLost, .limit, .taken, .more, .epoch, .wait: return .unexpected
    }
  }

  /// After a new deadline, the user's index and epoch must last as long as the session.
  private mutating func finish(_ answer: ScriptAnswer) -> SessionStep {
    let result = SessionReply.value(answer[0])
    let calls = upkeep(of: followed, after: answer, isFenced: isFenced)
    guard changes?.absolute.isEmpty == false, let user = answer.bytes(2),
      let absolute = answer.integer(3)
    else { return reply(result, after: calls) }
    hasNewDeadline = true
    let addition = IndexAddition(
      user: user, stored: followed.stored, absoluteMilliseconds: absolute, nonce: bytes(0))
    return addToIndex(addition, behind: calls) { _, _ in .reply(result) }
  }

  mutating func interrupted(by word: ErrorWord?) -> SessionStep? {
    if let outcome = flow.outcome { return .reply(outcome) }
    return hasNewDeadline && word == .noMaster ? .interrupted : nil
  }
}
