// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// The read of a `SESSION.LOCK` with the option `GET`, which runs while the lock is requested.
///
/// The read can reach Redis before the lock does. Its result is therefore used only if the lock
/// found the same version on the same master. Otherwise, the client has to read the session itself.
final class ReadAhead {
  /// How old the result may be. The limit is needed because logging a user out everywhere changes
  /// no session's version, so comparing versions would not reveal it.
  private static let ageMillisecondsMax: Int64 = 250

  private let beganMilliseconds: Int64
  private let masterChangeCount: Int
  fileprivate var result: (operation: SessionOperation, reply: SessionReply)?

  fileprivate init(masterChangeCount: Int, at now: Int64) {
    (self.masterChangeCount, beganMilliseconds) = (masterChangeCount, now)
  }

  fileprivate func isCurrent(masterChangeCount: Int, at now: Int64) -> Bool {
    masterChangeCount == self.masterChangeCount
      && now - beganMilliseconds <= Self.ageMillisecondsMax
  }
}

extension SessionRunner {
  /// Passes a lock command to the host, and starts its read if it has one.
  func handleLock(_ client: Client, _ request: SessionRequest, on shard: Upstream?) -> Disposition {
    guard let split = LockWithRead(request) else {
      return hostCommands.handleLock(client, request.copied, on: shard)
    }
    let parsed = RequestArguments.withView(of: split.read) {
      SessionOperation.parse($0, backlog.context, random: &context.host.random)
    }
    switch parsed {
    case .refused(var answer):
      if case .error(let text) = answer { answer = .error(LockWithRead.explain(text)) }
      let version = client.version
      context.reply(client) { answer.write(into: &$0, version) }
      return .done
    case .operation(let read):
      let disposition = hostCommands.handleLock(client, split.lock, on: shard)
      if case .doneBefore = disposition, split.mayOverlap {
        client.sessionRuns[client.order.issued &- 1]?.readAhead = start(read, of: client)
      }
      return disposition
    }
  }

  private func start(_ read: SessionOperation, of client: Client) -> ReadAhead? {
    guard route(client).view.allowsLocks, context.budget.admits(0, configuration) else {
      return nil
    }
    let choice = client.linkChoice % configuration.linksPerGroup
    let reader = ownClient(for: .readsAhead(linkChoice: choice))
    // These reads outlive clients that disconnect.
    guard reader.sessionRuns.count < configuration.clientsMax else { return nil }
    let readAhead = ReadAhead(masterChangeCount: backlog.masterChangeCount, at: now)
    var operation = read
    let step = operation.start(nowMilliseconds: now, hints: backlog.hints)
    begin(reader, operation, step, .readAhead(readAhead))
    return readAhead
  }

  func finish(_ readAhead: ReadAhead, _ run: SessionRun, _ reply: SessionReply) {
    readAhead.result = run.operation.take().map { ($0, reply) }
  }

  /// Turns the lock table's answer into the client's reply, with the read if that is usable.
  func reply(toLock run: SessionRun, _ answer: SessionReply, _ version: RESPVersion) -> SessionReply
  {
    let outcome = LockOutcome(answer)
    guard let readAhead = run.readAhead, let (operation, read) = readAhead.result,
      readAhead.isCurrent(masterChangeCount: backlog.masterChangeCount, at: now),
      let reply = outcome.reply(including: read, version)
    else { return outcome.reply }
    learn(from: operation, read, isApplied: false)
    return reply
  }
}
