// SPDX-License-Identifier: Apache-2.0
import RESP

/// What one family of commands does between its arguments and its answer.
protocol SessionWork: Sendable {
  /// What to do first, or again. `isFenced`: writes are fenced; only a read is sent at once.
  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep
  /// What is known of its session; comes before the first step.
  mutating func expect(_ hints: SessionHints)
  /// A script's or command's reply, which is no error.
  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep
  /// See ``SessionOperation/receivedLead(_:)``.
  mutating func receivedLead(_ reply: UnsafeRawBufferPointer)
  /// See ``SessionOperation/learned``.
  var learned: SessionHint? { get }
  /// What to do where a call was answered with an error; nil: the error is the client's. After
  /// `NOMASTER` no other call can be sent.
  ///
  /// - Parameter word: The error's, where it is the daemon's own.
  mutating func failed(_ word: ErrorWord?) -> SessionStep?
  /// What to do where the replies before that to the last call are missing, or another master's;
  /// nil: that does not matter.
  mutating func missedLead() -> SessionStep?
  /// See ``SessionOperation/writeReplyWasLost()``.
  mutating func writeReplyWasLost()
  /// Whether a replica has it.
  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep
  /// A pause is over.
  mutating func resumed(nowMilliseconds: Int64) -> SessionStep
  /// See ``SessionOperation/deny()``. Returns whether it goes on.
  mutating func asksWhyDenied() -> Bool
  /// Another master: what a scan has seen so far means nothing there.
  mutating func masterChanged()
  /// See ``SessionOperation/isOutdated``.
  var isOutdated: Bool { get }
  /// The session that it is about now.
  var target: SessionTarget? { get }
  /// See ``SessionOperation/isWalk``.
  var isWalk: Bool { get }
  /// See ``SessionOperation/isLogin``.
  var isLogin: Bool { get }
  /// See ``SessionOperation/notes``.
  var notes: [SessionNote] { get }
  /// See ``SessionOperation/pendingDenials``.
  var pendingDenials: [PendingDenial] { get }
  /// See ``SessionOperation/activation``.
  var activation: Activation? { get }
  /// See ``SessionOperation/remainder``.
  var remainder: (any SessionWork)? { get }
}

extension SessionWork {
  mutating func expect(_ hints: SessionHints) {}
  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) {}
  var learned: SessionHint? { nil }
  mutating func failed(_ word: ErrorWord?) -> SessionStep? { nil }
  mutating func missedLead() -> SessionStep? { nil }
  mutating func writeReplyWasLost() {}
  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep { .unexpected }
  mutating func resumed(nowMilliseconds: Int64) -> SessionStep { .unexpected }
  mutating func asksWhyDenied() -> Bool { false }
  mutating func masterChanged() {}
  var isOutdated: Bool { false }
  var target: SessionTarget? { nil }
  var isWalk: Bool { false }
  var isLogin: Bool { false }
  var notes: [SessionNote] { [] }
  var pendingDenials: [PendingDenial] { [] }
  var activation: Activation? { nil }
  var remainder: (any SessionWork)? { nil }
}

extension SessionStep {
  static let unexpected = SessionStep.reply(
    .error("ERR Redis sent an unexpected reply to a session command"))
  /// There is no master for the next step: "nothing was executed" would be untrue.
  static let interrupted = SessionStep.reply(
    .error(
      "\(ErrorWord.uncertain) the master was lost during this command, so it may have been partly "
        + "executed; run it again")
  )
  static let contended = SessionStep.reply(
    .error("ERR too many concurrent changes to the same sessions; try again"))
}

/// Yes or no, as scripts take it.
func flag(_ isSet: Bool) -> [UInt8] { [UInt8(ascii: isSet ? "1" : "0")] }

extension RESPValue {
  /// The bytes of a bulk string.
  var bulk: [UInt8]? { if case .bulk(let bytes) = self { bytes } else { nil } }
}

/// Answers without Redis.
struct Settled: SessionWork {
  let reply: SessionReply

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep { .reply(reply) }
  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep { .unexpected }
}

/// The session that a command names, and its successors within their grace.
struct SessionTarget: Sendable, Equatable {
  private(set) var id: SessionID
  /// `h`, see ``SessionID/stored(as:)``.
  private(set) var stored: [UInt8]
  /// How often it was followed to a successor.
  private(set) var hops = 0
  /// The stored id before the last hop. Nil before the first one.
  private(set) var previous: [UInt8]?
  private let storage: SessionConfiguration.IDStorage

  /// Maximum number of regenerations that one command follows. It also ends a cyclic chain.
  static let hopsMax = 1000

  static let tooManyHops =
    "ERR the session was regenerated more than \(hopsMax) times; use its current ID"

  /// The reply if following failed at ``hopsMax``. The session may still be live then.
  var limitError: SessionStep? { hops < Self.hopsMax ? nil : .reply(.error(Self.tooManyHops)) }

  init(_ id: SessionID, _ storage: SessionConfiguration.IDStorage) {
    self.id = id
    self.storage = storage
    stored = id.stored(as: storage)
  }

  /// Goes to the successor; false if it cannot be opened or the chain is too long.
  mutating func follow(_ sealed: [UInt8]) -> Bool {
    guard hops < Self.hopsMax, let next = Seal.open(sealed, under: id) else { return false }
    previous = stored
    id = next
    stored = next.stored(as: storage)
    hops += 1
    return true
  }

  /// Goes to the successor that a script has named.
  mutating func follow(_ answer: ScriptAnswer) -> Bool { follow(answer.bytes(0) ?? []) }

  var member: [UInt8] { IndexMember.session(stored) }
  var handle: String { IndexMember.handle(of: member) }
}

/// A script's answer: a word that says how it went, and values.
struct ScriptAnswer {
  /// How it went.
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
    /// The session does not fit the epochs that the script was given.
    case epoch = "EPOCH"
    /// The session is frozen.
    case wait = "WAIT"
  }

  /// An epoch has ended the session.
  static let loggedOut = ScriptAnswer(.none, [.null, .text(SessionEnd.logout.rawValue)])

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

  /// The value at a place behind the word; null where there is none.
  subscript(_ place: Int) -> RESPValue {
    place + 1 < values.endIndex ? values[place + 1] : .null
  }

  func bytes(_ place: Int) -> [UInt8]? { self[place].bulk }

  /// Within `RESPValue.clampedIntegerMax`.
  func integer(_ place: Int) -> Int64? { self[place].clampedInteger }

  /// All values behind the word.
  var rest: [RESPValue] { Array(values) }
}
