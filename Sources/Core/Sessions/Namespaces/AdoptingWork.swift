// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  /// Returns nil if a parsed command can run as it is, because no adoption can affect it.
  func adopting(
    _ work: any SessionWork, _ reader: ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> (any SessionWork)? {
    if let rule = reader.request.adoption {
      return AdoptingWork(work, self, rule, nonce: nonce(&random))
    }
    guard let next = reader.request.afterSwitch, var rule = next.adoption else { return nil }
    var early = PreSwitchWork(work, reader.command, self, joining: next.namespace)
    guard reader.request.isSwitchImminent else { return early }
    var later = try ArgumentReader(reader.command, next, clientDatabase: reader.clientDatabase)
    later.packed = reader.packed
    let named = try self.work(for: reader.command, &later, &random)
    let cutoff = rule.cutoffMilliseconds
    // Before the switch, only a logout starts an adoption, for the session that it spares.
    if named.target != nil { rule.cutoffMilliseconds = 0 }
    let adopting = AdoptingWork(named, self, rule, nonce: nonce(&random))
    early.overlap = (adopting ?? named, cutoff)
    return early
  }
}

/// Runs a command, and if its session is missing, adopts the session and runs the command again.
/// A session that is already in the namespace therefore costs nothing extra.
struct AdoptingWork: WorkSequence {
  private enum Stage { case command, adoption }

  /// Both are copied for each run.
  private let command: any SessionWork
  private let adoption: SessionAdoption
  var current: any SessionWork
  private var stage = Stage.command
  /// False after an adoption, until a failover that may have lost it.
  private var mayAdopt = true
  /// The last run that found no session. It gives the reply unless a later run finds one.
  private var miss: (work: any SessionWork, reply: SessionReply)?
  var nowMilliseconds: Int64 = 0

  /// Returns nil if the command names no session.
  init?(
    _ command: any SessionWork, _ context: SessionContext, _ rule: AdoptionRule, nonce: [UInt8]
  ) {
    guard let session = command.target ?? command.sparedSession else { return nil }
    self.command = command
    adoption = SessionAdoption(session, context, rule, nonce: nonce)
    current = command
    // A logout blocks later adoptions, so the session that it spares is adopted first.
    if command.target == nil { (current, stage) = (adoption, .adoption) }
  }

  mutating func finished(_ reply: SessionReply) -> SessionStep {
    switch stage {
    case .command:
      guard command.target != nil, reply.meansMissingSession, mayAdopt else { return .reply(reply) }
      (miss, stage) = ((current, reply), .adoption)
      return run(adoption)
    case .adoption:
      if case .error = reply { return .reply(reply) }
      (mayAdopt, stage) = (false, .command)
      guard reply != SessionAdoption.changed, let miss else { return run(command) }
      current = miss.work
      return .reply(miss.reply)
    }
  }

  mutating func masterChanged() {
    mayAdopt = true
    current.masterChanged()
  }

  var isLogin: Bool { command.isLogin }
  var notes: [SessionNote] { current.notes }
  var pendingRevocations: [PendingRevocation] { current.pendingRevocations }
  var logouts: [PendingRevocation] { current.logouts }
  var remainder: (any SessionWork)? { current.remainder }
}
