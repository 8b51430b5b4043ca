// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// Passes commands to the host: to its lock queue, or to the operator's console.
struct HostCommands: WorkerComponent {
  let context: WorkerContext

  private var access: AccessControl { AccessControl(context: context) }

  /// Passes a command to the lock queue, after the client's earlier commands and before its later
  /// ones.
  ///
  /// - Parameter lockUpstream: In a cluster, the lock's shard.
  func handleLock(
    _ client: Client, _ arguments: [[UInt8]], on lockUpstream: Upstream? = nil
  ) -> Disposition {
    if let delay = delay(of: client, on: lockUpstream) { return delay }
    ask(.command(arguments), of: client, beginHostAsk(client, arguments))
    return .doneBefore(.settle)
  }

  /// Returns nil if the client may ask for a lock or a turn now.
  func delay(of client: Client, on lockUpstream: Upstream? = nil) -> Disposition? {
    let upstream = route(client)
    guard client.order.isSettled else { return .wait(.settle) }
    guard !upstream.mayStillExecute(client) else { return upstream.awaitMaster(client) }
    // Without a master, a lock without `WAIT` is refused. Right after startup the master is not
    // known yet, and clients from the old process must not notice the restart.
    if (lockUpstream ?? upstream).isFirstMasterAwaited, context.waitsBriefly(client) {
      return .wait(.retry)
    }
    return nil
  }

  /// Passes a question of a client's command at this position to the lock queue.
  func ask(_ question: HostQuestion, of client: Client, _ position: UInt64) {
    if case .command = question { client.hasLocks = true }
    context.outbox.append(.lock(HostAsk(question, of: client, at: position)))
  }

  /// Passes the lock release of a `SESSION.SET` to the lock queue. The reply waits for the release,
  /// or the client's next request could find the lock busy.
  func finish(_ release: LockRelease, of client: Client, _ position: UInt64, _ run: SessionRun) {
    (run.wait, run.call) = (.host, nil)
    // A release must be as durable as the grant, which ignores the connection's own durability
    // setting. So the lock table repeats the release.
    let isFinal = release.isExecuted && !client.hasOwnDurability
    let question: HostQuestion =
      isFinal ? .executedUnlock(release.arguments) : .command(release.arguments)
    context.outbox.append(.lock(HostAsk(question, of: client, at: position)))
  }

  func handleConsole(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    guard client.order.isSettled else { return .wait(.settle) }
    if client.isApp { context.meter.askedConsole() }
    return askConsole(arguments.copied, of: client)
  }

  /// `CLIENT LIST` shows the connections of the client's user, or all of them to an administrator.
  /// Only the host knows the connections of other workers.
  func handleClientList(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    let mayAll = configuration.access.map { access.isAdministrator(client, $0) } ?? true
    var filter = ClientFilter(uid: mayAll ? nil : client.peer?.uid ?? .max)
    if let complaint = filter.read(arguments) {
      context.reply(client) { $0 += complaint }
      return .done
    }
    guard client.order.isSettled else { return .wait(.settle) }
    let question = ["CLIENT", "LIST", filter.text].map { Array($0.utf8) }
    return askConsole(arguments.copied, as: question, of: client)
  }

  private func askConsole(_ arguments: [[UInt8]], as question: [[UInt8]]? = nil, of client: Client)
    -> Disposition
  {
    let position = beginHostAsk(client, arguments)
    context.outbox.append(
      .console(HostAsk(.command(question ?? arguments), of: client, at: position)))
    return .doneBefore(.settle)
  }

  /// Registers a command that the host answers, and returns its position. Without a scope, later
  /// commands must wait for it.
  func beginHostAsk(_ client: Client, _ arguments: [[UInt8]], scope: SessionScope? = nil) -> UInt64
  {
    let position = client.order.issue()
    context.meter.sent()
    let run = SessionRun(
      operation: nil, purpose: .asked(isSilent: context.consumeReplyMode(client)), scope: scope)
    run.wait = .host
    run.arguments = arguments
    client.sessionRuns.append(run, at: position)
    return position
  }

  /// Hands over a client whose last command the host has not answered. Returns false if it cannot.
  func handOverPending(_ client: Client, _ position: UInt64, _ leftMilliseconds: Int64) -> Bool {
    guard let run = client.sessionRuns[position], case .asked(isSilent: false) = run.purpose,
      context.beginHandOver(client)
    else { return false }
    var command: [UInt8] = []
    command.writeCommand(LockTable.waiting(run.arguments, milliseconds: leftMilliseconds))
    client.sessionRuns.remove(position)
    client.order.withdrawLast()
    context.meter.withdrew(reader.index(of: command))
    client.unread(command)
    context.budget.inputChanged(client)
    return true
  }
}
