// SPDX-License-Identifier: Apache-2.0
import RESP

/// Runs a command of an app that has yet to switch to its name, so that the result still holds
/// after the switch.
///
/// Each daemon applies `namespace_since` by its own clock. Logins and logouts allow for a
/// difference of five minutes, but on a host whose clock is behind, locked writes to adopted
/// sessions get `LOCKLOST` until that host switches.
///
/// The switch ends the grace periods of regenerated IDs, and a request that holds a lock then can
/// get `LOCKLOST`.
///
/// If a failover loses a `pending` logout everywhere from before the switch, its retry also revokes
/// the sessions that the user has created or regenerated in the namespace since. So can the retry
/// of a logout that was not lost, if another unnamed logout of that user precedes it.
struct PreSwitchWork: WorkSequence {
  private enum Stage { case unnamed, backdating, findingUser, named }

  private let command: SessionCommand
  private let context: SessionContext
  private let namespace: Namespace
  /// Set if other hosts may already have switched: the command as they run it, and their cutoff.
  var overlap: (named: any SessionWork, cutoffMilliseconds: Int64)?
  var current: any SessionWork
  var nowMilliseconds: Int64 = 0
  private var stage = Stage.unnamed
  private var first: (work: any SessionWork, reply: SessionReply)?

  init(
    _ work: any SessionWork, _ command: SessionCommand, _ context: SessionContext,
    joining namespace: Namespace
  ) {
    (current, self.command, self.context, self.namespace) = (work, command, context, namespace)
  }

  mutating func finished(_ reply: SessionReply) -> SessionStep {
    guard let overlap else { return .reply(reply) }
    guard let first else {
      first = (current, reply)
      return followUp(reply, overlap.named, overlap.cutoffMilliseconds) ?? .reply(reply)
    }
    switch (stage, reply) {
    case (.findingUser, .value(.integer(1))): return run(overlap.named, as: .named)
    case (.findingUser, .error): return Confirmation.interrupted
    case (.named, _):
      return .reply(
        reply.meansMissingSession ? first.reply.adding(reply) : reply.adding(first.reply))
    case (.unnamed, _), (.backdating, _), (.findingUser, _): return .reply(first.reply)
    }
  }

  private mutating func followUp(
    _ reply: SessionReply, _ named: any SessionWork, _ cutoffMilliseconds: Int64
  ) -> SessionStep? {
    if named.target != nil, reply.meansMissingSession { return run(named, as: .named) }
    if case .error = reply { return nil }
    if let logout = current as? UserLogout {
      // A named logout blocks all later adoptions, so it runs only once one has begun.
      let user = namespace.stored(unnamedUser: logout.user)
      return run(.command("EXISTS", movable: [context.keys.epoch(ofUser: user)]), as: .findingUser)
    }
    guard command.kind != .get, let id = reply.field("id")?.bulk.flatMap({ SessionID($0) }) else {
      return nil
    }
    let key = context.keys.session(id.stored(as: context.configuration.idStorage))
    return run(
      RedisCall(AdoptionScript.backdate, [key], [bytes(cutoffMilliseconds - 1)]), as: .backdating)
  }

  private mutating func run(_ call: RedisCall, as stage: Stage) -> SessionStep {
    run(SimpleQuery(context, [call]) { .value($0[0]) }, as: stage)
  }

  private mutating func run(_ work: any SessionWork, as stage: Stage) -> SessionStep {
    self.stage = stage
    return run(work)
  }

  /// The new session's id must reach its client even if backdating fails.
  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    switch stage {
    case .unnamed, .named: current.failed(word).map { follow($0) }
    case .backdating: first.map { .reply($0.reply) }
    case .findingUser: Confirmation.interrupted
    }
  }

  mutating func masterChanged() { current.masterChanged() }

  private var unnamed: any SessionWork { first?.work ?? current }
  private var named: (any SessionWork)? { stage == .named ? current : nil }

  var isLogin: Bool { unnamed.isLogin }
  var isKeyspaceScan: Bool { unnamed.isKeyspaceScan }
  var activation: Activation? { unnamed.activation }
  var notes: [SessionNote] { unnamed.notes + (named?.notes ?? []) }
  var remainder: (any SessionWork)? { unnamed.remainder ?? named?.remainder }

  var logouts: [PendingRevocation] {
    unnamed.logouts.flatMap { $0.includingCopies(in: namespace) } + (named?.logouts ?? [])
  }

  var pendingRevocations: [PendingRevocation] {
    unnamed.pendingRevocations.flatMap { $0.includingCopies(in: namespace) }
      + (named?.pendingRevocations ?? [])
  }
}
