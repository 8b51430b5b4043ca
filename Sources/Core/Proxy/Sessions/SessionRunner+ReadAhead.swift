// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// A read that runs on an internal client while the host is asked for a lock or a turn. Each
/// command has at most one in flight.
///
/// The read can reach Redis before the lock does. With the option `GET`, its result is therefore
/// used only if the lock found the same version on the same master.
final class ReadAhead {
  let client: ClientID
  let position: UInt64
  /// The command that waits for the result. Nil with the option `GET`.
  fileprivate let opening: SessionRun?
  private let began: SessionOpening.Moment
  fileprivate var result: (operation: SessionOperation, reply: SessionReply)?

  init(of client: ClientID, _ position: UInt64, opening: SessionRun?, at now: SessionOpening.Moment)
  {
    (self.client, self.position, self.opening, began) = (client, position, opening, now)
  }

  fileprivate func isCurrent(at now: SessionOpening.Moment) -> Bool {
    now.masterChangeCount == began.masterChangeCount
      && now.milliseconds - began.milliseconds <= SessionOpening.readAgeMillisecondsMax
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
    case .operation(let read) where split.opens:
      return open(client, locking: split, read: read, on: shard)
    case .operation(let read):
      let disposition = hostCommands.handleLock(client, split.lock, on: shard)
      // A wait would outdate the read. A refused lock is answered before its read has finished.
      if case .doneBefore = disposition, split.waitMilliseconds == 0,
        route(client).view.allowsLocks, mayReadAhead(for: client),
        backlog.readingAhead.insert(client.id).inserted
      {
        let position = client.order.issued &- 1
        let readAhead = ReadAhead(of: client.id, position, opening: nil, at: moment)
        client.sessionRuns[position]?.readAhead = readAhead
        start(read, as: readAhead, of: client)
      }
      return disposition
    }
  }

  private func reader(of client: Client) -> Client {
    ownClient(for: .readsAhead(linkChoice: client.linkChoice % configuration.linksPerGroup))
  }

  /// These reads outlive clients that disconnect, so they need their own limit.
  func mayReadAhead(for client: Client) -> Bool {
    context.budget.admits(0, configuration)
      && reader(of: client).sessionRuns.count < configuration.clientsMax
  }

  func start(_ read: SessionOperation, as readAhead: ReadAhead, of client: Client) {
    var operation = read
    let isFenced = route(client).sendVerdict(.background, of: client) != .send
    let step = operation.start(nowMilliseconds: now, isFenced: isFenced, hints: backlog.hints)
    begin(reader(of: client), operation, step, .readAhead(readAhead))
  }

  func finish(_ readAhead: ReadAhead, _ run: SessionRun, _ reply: SessionReply) {
    guard let operation = run.operation.take() else { return }
    guard let opening = readAhead.opening else {
      backlog.readingAhead.remove(readAhead.client)
      return readAhead.result = (operation, reply)
    }
    learn(from: operation, reply, isApplied: false)
    readFinished(readAhead, reply, for: opening)
  }

  /// Turns the lock table's answer into the client's reply, with the read if that is usable.
  func reply(toLock run: SessionRun, _ answer: SessionReply, _ version: RESPVersion) -> SessionReply
  {
    let outcome = LockOutcome(answer)
    guard let readAhead = run.readAhead, let (operation, read) = readAhead.result,
      readAhead.isCurrent(at: moment), let reply = outcome.reply(including: read, version)
    else { return outcome.reply }
    learn(from: operation, read, isApplied: false)
    return reply
  }
}
