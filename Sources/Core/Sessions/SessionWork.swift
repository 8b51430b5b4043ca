// SPDX-License-Identifier: Apache-2.0
import RESP

/// The state machine behind a ``SessionOperation``, which documents the members without a comment.
protocol SessionWork: Sendable {
  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep
  /// Passes the cache before the first step.
  mutating func expect(_ hints: SessionHints)
  /// Handles a reply that is not an error.
  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep
  mutating func receivedLead(_ reply: UnsafeRawBufferPointer)
  var learned: SessionHint? { get }
  /// Handles an error reply. Returns nil to pass the error to the client. No call can follow
  /// `NOMASTER`.
  ///
  /// - Parameter word: The error code, if it is one of the daemon's own.
  mutating func failed(_ word: ErrorWord?) -> SessionStep?
  /// Handles leading replies that are missing or came from another master. Returns nil to ignore
  /// that.
  mutating func missedLead() -> SessionStep?
  mutating func writeReplyWasLost()
  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep
  mutating func resumed(nowMilliseconds: Int64) -> SessionStep
  /// Reports a pending revocation of the session. Returns whether the command continues.
  mutating func continuesIfRevoked() -> Bool
  mutating func masterChanged()
  var isOutdated: Bool { get }
  var needsVersionCheck: Bool { get }
  /// The session that it currently applies to.
  var target: SessionTarget? { get }
  var isKeyspaceScan: Bool { get }
  var convertsKeys: Bool { get }
  var isLogin: Bool { get }
  var isUndoing: Bool { get }
  var confirmsEarlierRevocations: Bool { get }
  var notes: [SessionNote] { get }
  var pendingRevocations: [PendingRevocation] { get }
  var logouts: [PendingRevocation] { get }
  var activation: Activation? { get }
  var remainder: (any SessionWork)? { get }
  var lockRelease: LockRelease? { get }
  var turnOption: TurnOption? { get }
  func outcome(of reply: SessionReply) -> SaveOutcome
  func incident(in reply: SessionReply) -> SessionIncident?
  var lockWait: BlockedSave.Wait? { get }
}

extension SessionWork {
  mutating func expect(_ hints: SessionHints) {}
  var needsVersionCheck: Bool { false }
  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) {}
  var learned: SessionHint? { nil }
  mutating func failed(_ word: ErrorWord?) -> SessionStep? { nil }
  mutating func missedLead() -> SessionStep? { nil }
  mutating func writeReplyWasLost() {}
  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep { .unexpected }
  mutating func resumed(nowMilliseconds: Int64) -> SessionStep { .unexpected }
  mutating func continuesIfRevoked() -> Bool { false }
  mutating func masterChanged() {}
  var isOutdated: Bool { false }
  var target: SessionTarget? { nil }
  var isKeyspaceScan: Bool { false }
  var convertsKeys: Bool { false }
  var isLogin: Bool { false }
  var isUndoing: Bool { false }
  var confirmsEarlierRevocations: Bool { false }
  var notes: [SessionNote] { [] }
  var pendingRevocations: [PendingRevocation] { [] }
  var logouts: [PendingRevocation] { [] }
  var activation: Activation? { nil }
  var remainder: (any SessionWork)? { nil }
  var lockRelease: LockRelease? { nil }
  var turnOption: TurnOption? { nil }
  func incident(in reply: SessionReply) -> SessionIncident? { nil }
  var lockWait: BlockedSave.Wait? { nil }
  func outcome(of reply: SessionReply) -> SaveOutcome {
    SaveOutcome(writingRoute: nil, turnEnd: nil)
  }
}

extension SessionStep {
  static let unexpected = SessionStep.reply(
    .error("ERR Redis sent an unexpected reply to a session command"))
  /// The master was lost between steps, so `NOMASTER` would wrongly claim that nothing was
  /// executed.
  static let interruptedError =
    "\(ErrorWord.uncertain) the master was lost during this command, so it may have been partly "
    + "executed; run it again"
  static let interrupted = SessionStep.reply(.error(interruptedError))
  static let contended = SessionStep.reply(
    .error("ERR too many concurrent changes to the same sessions; try again"))
}

func flag(_ isSet: Bool) -> [UInt8] { [UInt8(ascii: isSet ? "1" : "0")] }

extension RESPValue {
  var bulk: [UInt8]? { if case .bulk(let bytes) = self { bytes } else { nil } }
}

/// A command that replies without Redis.
struct ImmediateReply: SessionWork {
  let reply: SessionReply

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep { .reply(reply) }
  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep { .unexpected }
}

/// The session that a command names, or its successor during a grace period.
struct SessionTarget: Sendable, Equatable {
  private(set) var id: SessionID
  /// See ``Namespace/stored(_:as:)``.
  private(set) var stored: [UInt8]
  /// The number of successors followed.
  private(set) var hops = 0
  /// The stored id before the last hop. Nil before the first one.
  private(set) var previous: [UInt8]?
  private let storage: SessionConfiguration.IDStorage
  /// Spares unnamed sessions the search for a name in ``stored``.
  private let isNamed: Bool

  /// Maximum number of regenerations that one command follows. It also ends a cyclic chain.
  static let hopsMax = 1000

  static let tooManyHops =
    "ERR the session was regenerated more than \(hopsMax) times; use its current ID"

  /// The reply if following failed at ``hopsMax``. The session may still be live then.
  var limitError: SessionStep? { hops < Self.hopsMax ? nil : .reply(.error(Self.tooManyHops)) }

  init(_ id: SessionID, _ storage: SessionConfiguration.IDStorage, in namespace: Namespace) {
    self.id = id
    self.storage = storage
    isNamed = namespace.isNamed
    stored = namespace.stored(id, as: storage)
  }

  /// Follows a sealed successor. Returns false if it cannot be opened or the chain is too long.
  mutating func follow(_ sealed: [UInt8]) -> Bool {
    guard hops < Self.hopsMax, let next = Seal.open(sealed, under: id) else { return false }
    previous = stored
    id = next
    stored = namespace.stored(next, as: storage)
    hops += 1
    return true
  }

  /// Follows the successor that a script returned.
  mutating func follow(_ answer: ScriptAnswer) -> Bool { follow(answer.bytes(0) ?? []) }

  var namespace: Namespace { isNamed ? Namespace(ofSession: stored) : .unnamed }
  var member: [UInt8] { IndexMember.session(stored) }
  var handle: String { IndexMember.handle(of: member) }
}

/// A script's reply: a status, followed by values.
struct ScriptAnswer {
  enum Word: String {
    case ok = "OK"
    case none = "NONE"
    case moved = "MOVED"
    case mismatch = "MISMATCH"
    case conflict = "CONFLICT"
    case lockLost = "LOCKLOST"
    case limit = "LIMIT"
    case taken = "TAKEN"
    case more = "MORE"
    /// The session does not match the epochs that the script was given.
    case epoch = "EPOCH"
    /// The session is frozen.
    case wait = "WAIT"
  }

  /// An epoch change has revoked the session.
  static let loggedOut = ScriptAnswer(.none, [.null, .text(EndReason.logout.rawValue)])

  let word: Word
  private let values: ArraySlice<RESPValue>

  init?(_ answer: RESPValue) {
    guard let elements = answer.elements, let word = elements.first?.text.flatMap(Word.init)
    else { return nil }
    self.init(word, elements)
  }

  private init(_ word: Word, _ elements: [RESPValue]) {
    self.word = word
    values = elements.dropFirst()
  }

  /// The value at this position after the status, or null.
  subscript(_ position: Int) -> RESPValue {
    position + 1 < values.endIndex ? values[position + 1] : .null
  }

  func bytes(_ position: Int) -> [UInt8]? { self[position].bulk }

  /// Within `RESPValue.clampedIntegerMax`.
  func integer(_ position: Int) -> Int64? { self[position].clampedInteger }

  var rest: [RESPValue] { Array(values) }
}
