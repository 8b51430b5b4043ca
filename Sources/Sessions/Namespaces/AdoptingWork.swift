// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  /// Returns nil if a parsed command can run as it is, because no adoption can affect it.
  func adopting(
    _ work: any SessionWork, _ reader: ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> AdoptingWork? {
    if let cutoff = reader.request.adoptionCutoffMilliseconds {
      return AdoptingWork(work, self, cutoffMilliseconds: cutoff, nonce: nonce(&random))
    }
    guard let request = reader.request.afterSwitch, work.target != nil else { return nil }
    var later = try ArgumentReader(reader.command, request, clientDatabase: reader.clientDatabase)
    later.packed = reader.packed
    let named = try self.work(for: reader.command, &later, &random)
    return try adopting(named, later, &random)?.preceded(by: work)
  }
}

/// Runs a command, and if its session is missing, adopts the session and runs the command again.
/// A session that is already in the namespace therefore costs nothing extra.
struct AdoptingWork: SessionWork {
  private enum Stage { case unnamed, command, adoption }

  /// Both are copied for each run.
  private let command: any SessionWork
  private let adoption: SessionAdoption
  private var current: any SessionWork
  private var stage = Stage.command
  /// False after an adoption, until a failover that may have lost it.
  private var mayAdopt = true
  /// The first run that found no session. It gives the reply unless a later run finds one.
  private var firstMiss: (work: any SessionWork, reply: SessionReply)?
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
    if command.target == nil { (current, stage) = (adoption, .adoption) }
  }

  /// Runs the unnamed form of the command first. Just before the switch, that can miss a session
  /// which a later command has already adopted.
  fileprivate func preceded(by unnamed: any SessionWork) -> AdoptingWork {
    var work = self
    (work.current, work.stage) = (unnamed, .unnamed)
    return work
  }

  private mutating func follow(_ step: SessionStep) -> SessionStep {
    guard case .reply(let reply) = step else { return step }
    switch stage {
    case .unnamed, .command:
      guard command.target != nil, reply.meansMissingSession else { return step }
      if firstMiss == nil { firstMiss = (current, reply) }
      if stage == .unnamed { return run(command, as: .command) }
      return mayAdopt ? run(adoption, as: .adoption) : giveUp() ?? step
    case .adoption:
      if case .error = reply { return step }
      mayAdopt = false
      return (reply == SessionAdoption.changed ? nil : giveUp()) ?? run(command, as: .command)
    }
  }

  private mutating func giveUp() -> SessionStep? {
    guard let firstMiss else { return nil }
    current = firstMiss.work
    return .reply(firstMiss.reply)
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
