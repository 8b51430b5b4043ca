// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

// Carries out a `SessionOpening`, and tells the host how the request has ended.
extension SessionRunner {
  var moment: SessionOpening.Moment {
    SessionOpening.Moment(milliseconds: now, masterChangeCount: backlog.masterChangeCount)
  }

  /// Commands for other sessions may follow, so that many requests can share one connection.
  func open(
    _ client: Client, taking turn: TurnOption, read: SessionOperation, _ scope: SessionScope?
  )
    -> Disposition
  {
    if clusterCalls == nil, client.sessionLink == nil {
      client.sessionLink = route(client).sessionLink(of: client)
    }
    let opening = SessionOpening(
      turn, read: read, backlog.context.keys, at: moment, random: &context.host.random)
    return begin(opening, of: client, arguments: [], scope)
  }

  func open(
    _ client: Client, locking lock: LockWithRead, read: SessionOperation, on shard: Upstream?
  ) -> Disposition {
    if let delay = hostCommands.delay(of: client, on: shard) { return delay }
    let opening = SessionOpening(
      lock, read: read, failoverMilliseconds: configuration.waitMilliseconds, at: moment)
    return begin(opening, of: client, arguments: lock.arguments)
  }

  /// - Parameter arguments: The command with which the new process continues after a restart.
  private func begin(
    _ opening: SessionOpening, of client: Client, arguments: [[UInt8]], _ scope: SessionScope? = nil
  ) -> Disposition {
    guard mayReadAhead(for: client) else { return context.refuseOverload(client) }
    let position = hostCommands.beginHostAsk(client, arguments, scope: scope)
    guard let run = client.sessionRuns[position] else { preconditionFailure("it was just added") }
    run.opening = opening
    for action in opening.firstActions { carryOut(action, client, position, run) }
    return scope == nil ? .doneBefore(.settle) : .done
  }

  func hostAnswered(_ client: Client, _ position: UInt64, _ run: SessionRun, _ answer: SessionReply)
  {
    if var refusal = run.refusal {
      refusal.explain(answer)
      report(refusal, of: client)
    }
    guard run.opening != nil else { return finishRun(client, position, run, answer) }
    carryOut(run.opening?.answered(answer, at: moment), client, position, run)
  }

  func readFinished(_ read: ReadAhead, _ reply: SessionReply, for run: SessionRun) {
    guard let client = clients[read.client], client.sessionRuns[read.position] === run else {
      return
    }
    if run.lockUser == nil, run.opening?.isForLock == true {
      run.lockUser = run.opening?.read.lockUser(in: reply, backlog.context.keys)
      if let user = run.lockUser { hostCommands.ask(.user(user), of: client, read.position) }
    }
    carryOut(run.opening?.readFinished(reply, at: moment), client, read.position, run)
  }

  private func carryOut(
    _ action: SessionOpening.Action?, _ client: Client, _ position: UInt64, _ run: SessionRun
  ) {
    switch action {
    case nil: break
    case .ask(let question): hostCommands.ask(question, of: client, position)
    case .read:
      guard let read = run.opening?.read else { return }
      start(read, as: ReadAhead(of: client.id, position, opening: run, at: moment), of: client)
    case .reply(let reply, let release):
      (run.opening, run.savedReply) = (nil, reply)
      if let release { hostCommands.ask(release, of: client, position) }
      // The client's next command must not find the lock busy.
      if case .command = release { return }
      finishRun(client, position, run, reply)
    }
  }

  // MARK: The end of a request

  func noteSave(_ outcome: SaveOutcome, of client: Client) {
    if let route = outcome.writingRoute { backlog.routes.record(route, hasChanged: true) }
    if let end = outcome.turnEnd { endTurn(end, of: client) }
  }

  /// No reply waits for this, because the next request waits for the turn anyway.
  func endTurn(_ end: TurnRequest, of client: Client) {
    backlog.routes.record(end.token.route, hasChanged: end.kind != .end(savedVersion: nil))
    hostCommands.ask(.turn(end), of: client, .max)
  }
}
