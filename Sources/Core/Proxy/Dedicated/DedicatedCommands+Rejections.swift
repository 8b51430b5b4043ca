// SPDX-License-Identifier: Apache-2.0
import RESP

// After Holdfast rejects a command that changes connection state, no command that depends on that
// state may run.
extension DedicatedCommands {
  /// A client that is still blocked after this time has probably returned its connection to a pool.
  /// Closing the connection lets it recover.
  private static let blockedMillisecondsMax: Int64 = 10_000

  func noteRejection(
    _ client: Client, _ cause: Rejection, _ index: CommandIndex?, _ arguments: RequestArguments
  ) {
    let route = index.map { reader.route(of: $0, table.facts($0), arguments, configuration) }
    if route == .local(.reset) || route == .local(.quit) {
      context.finish(client)
    } else if client.pinned.transaction == .postponed, route == .pinnedOnly(.exec) {
      // For the client, any reply to `EXEC` ends the transaction.
      client.pinned.ended()
    } else if client.pinned.transaction != .none {
      client.pinned.rejectedInTransaction()
    } else if client.pinned.rejected.multi == nil, let route {
      noteMissingState(client, cause, route, arguments)
    }
    // This may hand the client over to a new process, so the state must be recorded first.
    if let link = client.dedicatedLink.flatMap({ links[$0] }) {
      link.upstream.dedicatedLinks.releaseIfOver(client, link)
    }
  }

  private func noteMissingState(
    _ client: Client, _ cause: Rejection, _ route: Route, _ arguments: RequestArguments
  ) {
    let failure = RejectedState.Failure(cause: cause, milliseconds: now)
    switch route {
    case .pinned(.transaction): client.pinned.rejected.multi = failure
    case .pinned(.watch): client.pinned.rejected.watch = failure
    case .local(.select):
      // A database that Redis itself refuses leaves the connection as it was, as in Redis.
      guard cause != .database, arguments.integer(1) != Int64(client.database) else { return }
      client.pinned.rejected.select = failure
    case .local(.hello), .pinned(.subscription), .pinned(.tracking), .pinnedOnly(.unsubscribe),
      .pinnedOnly(.trackingOff), .pinnedOnly(.caching):
      // Every later reply depends on these. An access rule acts like Redis' `NOPERM`.
      if cause != .denied, !arguments.matches(0, "MONITOR") { context.finish(client) }
    case .pass, .local, .session, .pinned, .pinnedOnly, .refused, .forbidden: break
    }
  }

  /// Handles a command that follows a rejected `MULTI`, `SELECT` or `WATCH`. Returns nil if the
  /// command does not depend on it.
  func handleAfterRejection(_ client: Client, _ index: CommandIndex?, _ arguments: RequestArguments)
    -> Disposition?
  {
    guard !client.pinned.rejected.isEmpty, client.pinned.transaction == .none else { return nil }
    let route =
      index.map { reader.route(of: $0, table.facts($0), arguments, configuration) } ?? .pass
    switch route {
    case .local(.quit), .local(.reset), .local(.ping), .local(.echo): return nil
    default: break
    }
    if let multi = client.pinned.rejected.multi {
      let isBare = arguments.count == 1
      if route == .pinnedOnly(.exec) || route == .pinnedOnly(.discard) && isBare {
        return endRejectedTransaction(client, isExec: route == .pinnedOnly(.exec))
      }
      guard route == .pinned(.transaction), isBare, !client.pinned.rejected.hasBody else {
        client.pinned.rejected.hasBody = true
        return rejectDependent(client, on: multi, ErrorReply.afterRejectedMulti)
      }
      client.pinned.rejected.multi = nil
    }
    if route == .pinnedOnly(.unwatch), arguments.count == 1 { client.pinned.rejected.watch = nil }
    // This is probably another caller's transaction, which would not expect `EXEC` to answer nil.
    if route == .pinned(.transaction), let watch = client.pinned.rejected.watch,
      now - watch.milliseconds >= Self.blockedMillisecondsMax
    {
      return rejectDependent(client, on: watch, ErrorReply.afterRejectedWatch)
    }
    guard let select = client.pinned.rejected.select, usesDatabase(route) else { return nil }
    return rejectDependent(client, on: select, ErrorReply.afterRejectedSelect)
  }

  private func usesDatabase(_ route: Route) -> Bool {
    switch route {
    case .local(let command): command == .keys
    case .pinned(let reason): reason == .transaction || reason == .watch || reason == .blocking
    case .pass, .session: true
    case .pinnedOnly, .refused, .forbidden: false
    }
  }

  private func rejectDependent(
    _ client: Client, on failure: RejectedState.Failure, _ reason: String
  ) -> Disposition {
    if failure.cause == .noMaster { route(client).meter.noMaster() }
    if failure.cause == .overloaded { route(client).meter.overloaded() }
    let result = context.reject(client, failure.cause, "\(failure.cause.code) \(reason)")
    if now - failure.milliseconds >= Self.blockedMillisecondsMax { context.finish(client) }
    return result
  }

  private func endRejectedTransaction(_ client: Client, isExec: Bool) -> Disposition {
    guard client.order.isSettled else { return .wait(.settle) }
    if client.pinned.isWatching, let link = client.dedicatedLink.flatMap({ links[$0] }) {
      [UInt8].command(["UNWATCH"]).withUnsafeBytes {
        route(client).enqueue($0, client.id, 0, .own, on: link)
      }
    }
    client.pinned.ended()
    if isExec {
      context.replyNotExecuted(client, ErrorReply.transactionPoisoned)
    } else {
      context.reply(client) { $0.writeSimple("OK") }
    }
    return .done
  }
}
