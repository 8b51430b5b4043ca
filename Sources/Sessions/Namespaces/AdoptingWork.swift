// SPDX-License-Identifier: Apache-2.0
import RESP

/// Runs a command, and if its session is missing, adopts the session and runs the command again.
/// A session that is already in the namespace therefore costs nothing extra.
struct AdoptingWork: SessionWork {
  private enum Stage {
    case command
    /// With the command and its reply, if it has already run.
    case adoption(missed: (work: any SessionWork, reply: SessionReply)?)
  }

  /// Both are copied for each run.
  private let command: any SessionWork
  private let adoption: SessionAdoption
  private var current: any SessionWork
  private var stage = Stage.command
  /// False after an adoption, until a failover that may have lost it.
  private var mayAdopt = true
  private var nowMilliseconds: Int64 = 0

  /// Returns nil if the command names no session.
  init?(
    _ command: any SessionWork, _ context: SessionContext, cutoffMilliseconds: Int64, nonce: [UInt8]
  ) {
    guard let session = command.target ?? command.sparedSession else { return nil }
    self.command = command
    adoption = SessionAdoption(
      session, context, cutoffMilliseconds: cutoffMilliseconds, nonce: nonce)
    current = command
    // A logout blocks later adoptions, so the session that it spares is adopted first.
    if command.target == nil { (current, stage) = (adoption, .adoption(missed: nil)) }
  }

  private mutating func follow(_ step: SessionStep) -> SessionStep {
    guard case .reply(let reply) = step else { return step }
    switch stage {
    case .command:
      guard mayAdopt, command.target != nil, reply.meansMissingSession else { return step }
      return run(adoption, as: .adoption(missed: (current, reply)))
    case .adoption(let missed):
      if case .error = reply { return step }
      mayAdopt = false
      guard let missed, reply != SessionAdoption.changed else { return run(command, as: .command) }
      current = missed.work
      return .reply(missed.reply)
    }
  }

  private mutating func run(_ work: any SessionWork, as stage: Stage) -> SessionStep {
    (current, self.stage) = (work, stage)
    return start(isFenced: false, nowMilliseconds: nowMilliseconds)
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep {
    self.nowMilliseconds = nowMilliseconds
    return follow(current.start(isFenced: isFenced, nowMilliseconds: nowMilliseconds))
  }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    self.nowMilliseconds = nowMilliseconds
    return follow(current.received(answer, nowMilliseconds: nowMilliseconds))
  }

  mutating func resumed(nowMilliseconds: Int64) -> SessionStep {
    self.nowMilliseconds = nowMilliseconds
    return follow(current.resumed(nowMilliseconds: nowMilliseconds))
  }

  mutating func masterChanged() {
    mayAdopt = true
    current.masterChanged()
  }

  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    current.failed(word).map { follow($0) }
  }
  mutating func missedLead() -> SessionStep? { current.missedLead().map { follow($0) } }
  mutating func confirmed(_ isConfirmed: Bool) -> SessionStep {
    follow(current.confirmed(isConfirmed))
  }
  mutating func expect(_ hints: SessionHints) { current.expect(hints) }
  mutating func receivedLead(_ reply: UnsafeRawBufferPointer) { current.receivedLead(reply) }
  mutating func writeReplyWasLost() { current.writeReplyWasLost() }
  mutating func continuesIfRevoked() -> Bool { current.continuesIfRevoked() }
  var learned: SessionHint? { current.learned }
  var isOutdated: Bool { current.isOutdated }
  var target: SessionTarget? { current.target }
  var isLogin: Bool { command.isLogin }
  var confirmsEarlierRevocations: Bool { current.confirmsEarlierRevocations }
  var notes: [SessionNote] { current.notes }
  var pendingRevocations: [PendingRevocation] { current.pendingRevocations }
  var remainder: (any SessionWork)? { current.remainder }
}

extension SessionReply {
  fileprivate var meansMissingSession: Bool {
    switch self {
    case .value(let value): value == .null
    case .error(let text): ErrorWord(of: text) == .noSession
    case .fields(let fields): fields.first == Field("count", .integer(0))
    case .rows: false
    }
  }
}
