// SPDX-License-Identifier: Apache-2.0
import Sessions

/// Shuts a worker down gracefully: hands clients over to the new process, or closes them between
/// requests.
struct Drainer: WorkerComponent {
  let context: WorkerContext
  let router: Router
  let sessions: SessionRunner

  /// Makes every deadline expire now.
  func expireAll() {
    for client in clients.all { context.expireDeadlines(of: client) }
    for link in links.all { link.upstream.retries.expire(link, all: true) }
    for upstream in router.upstreams { upstream.endHeld { _ in true } }
  }

  /// Ends what might not finish in time: blocking commands, scans, and waits for replicas and
  /// locks. Everything else is completed.
  func endWhatCannotFinish() {
    // No app waits for the daemon's own requests.
    for client in clients.all where client.listenerKind == .inside && !client.isInternal {
      context.expireDeadlines(of: client)
    }
    for upstream in router.upstreams {
      upstream.dedicatedLinks.endAllBlocking()
      upstream.answerWaits()
    }
    sessions.endScans()
    for link in links.all { link.upstream.retries.refuseDriverLocks(link) }
    endInputs()
  }

  /// Hands clients over to the new process if it accepts them, and closes the others.
  ///
  /// A client that does not read is cut off, because it would delay the new process' clients.
  private func endInputs() {
    for client in clients.all where !client.isInternal {
      if !client.isWritable, now - client.unwritableMilliseconds >= Self.unreadAtEndMilliseconds {
        context.abort(client)
      } else if client.block == .handOver || context.mayHandOver(client) {
        offerHandOver(client)
      } else if client.hasInputEnded {
        context.closeIfSettled(client)
      } else if !client.isInputEnding {
        closeGracefully(client)
      }
    }
  }

  /// At first, a client is handed over only between requests, so that everything it has sent is
  /// answered even if no new process starts. After the grace period it gets its pending replies,
  /// and the new process handles the rest.
  private func offerHandOver(_ client: Client) {
    if context.drain.isLate(at: now), context.beginHandOver(client) { leaveDeferred(client) }
    if client.order.isSettled { context.outbox.append(.handOver(client.id)) }
  }

  /// Leaves a client's deferred commands to the new process, if it has no other pending commands
  /// and each one is a read or was certainly not executed.
  private func leaveDeferred(_ client: Client) {
    let upstream = route(client)
    let count = client.deferred.count
    guard count > 0, client.order.outstanding == count else { return }
    let mayLeave = upstream.pool.all.allSatisfy { link in
      link.deferred.commands(of: client.id).allSatisfy { command in
        command.due.kind == .client && command.unconfirmed == nil
          && !(command.isUnknown && command.facts.isWrite)
      }
    }
    guard mayLeave else { return }
    let commands = upstream.pool.all.flatMap { $0.deferred.take(of: client.id) { _ in true } }
      .sorted {
        $0.due.position < $1.due.position
      }
    for command in commands {
      upstream.retries.releaseBudget(command)
      client.deferred.removeOne()
    }
    context.requeue(client, commands.map { ($0.due, $0.bytes) })
  }

  /// Closes a client between requests, or ends its input after the grace period. Everything it has
  /// sent is answered.
  ///
  /// A new client is served first, because its request is probably on the way. A client that waits
  /// for a reply is left for a later tick, because it may send its next command without checking
  /// the connection. A client gets more time if it is in a transaction, watches keys, or can be
  /// handed over once its dedicated link ends.
  private func closeGracefully(_ client: Client) {
    let isLate = context.drain.isLate(at: now)
    let age = now - client.connectedMilliseconds
    let isNew = age < (client.order.issued == 0 ? 500 : Self.pageViewMilliseconds)
    let isBusy = !client.order.isSettled && client.pinned.blocking == nil
    let mayStay =
      context.drain.handOversLeft > 0 && client.pinned.isInUse && client.pinned.stream == .none
      && !client.pinned.isTracking
    guard !isNew, !isBusy || isLate,
      !(client.pinned.isMidway || mayStay)
        || context.drain.elapsedMilliseconds(at: now) >= Self.transactionGraceMilliseconds
    else { return }
    if client.order.isSettled, !isLate {
      context.outbox.append(.finishDraining(client.id))
    } else {
      client.isInputEnding = true
      context.outbox.append(.endInput(client.id))
    }
  }

  /// A connection this young may belong to one page view, and closes by itself. The session handler
  /// of phpredis 5 reconnects without its database, finds no session, and writes an empty one.
  private static let pageViewMilliseconds: Int64 = 100

  /// An app computes between `WATCH` and `EXEC`, and most drivers fail if they are disconnected
  /// there.
  private static let transactionGraceMilliseconds: Int64 = 1_000

  private static let unreadAtEndMilliseconds: Int64 = 1_000
}

/// The progress of a graceful shutdown.
struct DrainState {
  /// Busy clients are left alone for this long.
  private static let graceMilliseconds: Int64 = 200

  private var beganMilliseconds: Int64?
  /// How many more clients the new process accepts.
  private(set) var handOversLeft = 0

  var isActive: Bool { beganMilliseconds != nil }

  /// Whether the grace period for busy clients is over.
  func isLate(at now: Int64) -> Bool { elapsedMilliseconds(at: now) >= Self.graceMilliseconds }

  func elapsedMilliseconds(at now: Int64) -> Int64 { now - (beganMilliseconds ?? now) }

  mutating func begin(at now: Int64, handOversMax: Int) {
    beganMilliseconds = now
    handOversLeft = handOversMax
  }

  mutating func countHandOver() { handOversLeft -= 1 }
}
