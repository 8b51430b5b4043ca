// SPDX-License-Identifier: Apache-2.0
import DequeModule
import Failover
import RESP

// Delivering messages, and moving subscribers to a new connection.
extension DedicatedLinks {
  /// Handles a frame of a subscribed connection. Returns false if it is the reply to a command, or
  /// a cluster's redirect.
  func receiveStreamed(
    _ client: Client, _ link: Link, _ frame: Frame, _ reply: UnsafeRawBufferPointer
  ) -> Bool {
    if link.reauthentication?.isResubscribing == true {
      upstream.reauthenticator.receiveResubscribing(
        client, link, frame, reply, isLast: Marker.isReply(reply))
      return true
    }
    let due = link.queue.entries.first?.kind
    let isMarkerDue = due == .marker || due == .move
    if isMarkerDue, Marker.isReply(reply) {
      _ = link.queue.takeReply()
      if due == .move { endMove(client) }
      let isLast = !link.queue.entries.contains { $0.kind == .marker || $0.kind == .move }
      if isLast, client.pinned.subscriptions.isEmpty { client.pinned.unsubscribedAll() }
      if client.block == .marker { context.waiting.end(client) }
      releaseIfOver(client, link)
      return true
    }
    if isMarkerDue, frame.isError, ServerReply.isTransient(reply) {
      // A busy Redis refuses the marker too: that error would answer the client's next command.
      if due == .marker {
        context.passPush(client, reply)
        _ = link.queue.takeReply()
      }
      upstream.closeLink(link, event: nil)
      return true
    }
    if isMarkerDue, frame.isError, configuration.cluster != nil, Redirect(reply) != nil {
      return false
    }
    // Replies to the client's commands, and to those that prepared the connection, come in order.
    // In RESP2 a message looks like a reply, but there Redis answers a subscriber's command only
    // with an error.
    if !frame.isPush, due != nil, !isMarkerDue {
      guard client.version == .two, due == .client, !frame.isError else { return false }
    }
    if client.pinned.stream == .monitor,
      reply.suffix(Marker.monitorLine.count).elementsEqual(Marker.monitorLine)
    {
      return true
    }
    let confirmation = Subscriptions.Confirmation(reply, limits: configuration.replyLimits)
    if let confirmation {
      let isOnCluster = configuration.cluster != nil
      if isOnCluster, isRevocation(confirmation, on: link) {
        // The subscriptions are restored as after any lost connection, or the client is closed.
        upstream.closeLink(link, event: nil)
        return true
      }
      client.pinned.subscriptions.note(confirmation, isOnCluster: isOnCluster)
    }
    if due == .move {
      // Redis refuses a subscription that the client had: an ACL has changed, and the app should
      // notice.
      if frame.isError { context.close(client) }
      // The client got this confirmation when it subscribed.
      if frame.isError || confirmation != nil { return true }
    }
    if !client.hasListener(for: reply) { context.passPush(client, reply) }
    return true
  }

  /// Whether a cluster node has ended a subscription by itself, because it lost the channel's slot.
  private func isRevocation(_ confirmation: Subscriptions.Confirmation, on link: Link) -> Bool {
    guard confirmation.kind == "sunsubscribe", let name = confirmation.name else { return false }
    guard link.queue.entries.first?.kind == .marker, let command = reader.first(of: link) else {
      return true
    }
    return reader.withArguments(command) { arguments -> Bool in
      guard arguments.matches(0, "SUNSUBSCRIBE") else { return true }
      for position in 1..<arguments.count where arguments[position].elementsEqual(name) {
        return false
      }
      return arguments.count > 1
    }
  }

  /// Whether a subscriber can move to a new connection, which requires that it had no other state.
  func maySubscribeAgain(_ client: Client, _ entries: InFlightQueue) -> Bool {
    let isSettled = !entries.entries.contains { $0.kind == .marker }
    let hasOtherState =
      client.pinned.isTracking || client.pinned.stream == .monitor || client.pinned.isMidway
    return isSettled && !hasOtherState && !client.isClosed && client.block != .closing
      && client.pinned.subscriptions.isComplete && !context.drain.isActive
  }

  /// Makes a subscriber, and anything it sends meanwhile, wait for a new connection.
  func awaitMove(_ client: Client) {
    if client.pinned.moveDeadlineMilliseconds == nil {
      client.pinned.moveDeadlineMilliseconds = now + configuration.waitMilliseconds
    }
    context.subscriberGaps.begin(for: client)
    context.waiting.begin(client, .moving)
  }

  /// Gives the connections that are ready to subscribers that wait for one.
  func moveSubscribers() {
    let movers = upstream.waiters.take(.moving)
    guard !movers.isEmpty else { return noteMoves() }
    for id in movers {
      guard let client = clients[id], client.block == .moving else { continue }
      let deadline = client.pinned.moveDeadlineMilliseconds.map(upstream.addingGrace) ?? now
      let isOver = deadline <= now || context.drain.isActive
      guard !isOver, upstream.pool.databases.refusal(of: client.group) == nil else {
        context.close(client)
        continue
      }
      // The lost connection must have nothing left to execute, as before any dedicated link.
      guard upstream.view.isServing, client.order.isSettled, !upstream.mayStillExecute(client),
        upstream.pool.dedicated.room(in: client.pinned.budget, configuration) > 0,
        let spare = upstream.pool.takeSpare(for: client.group)
      else {
        context.waiting.keep(client, .moving)
        continue
      }
      // The commands that prepare the connection come before the subscriptions.
      _ = assign(spare, to: client)
      let bytes = client.pinned.subscriptions.commands + Marker.ping
      bytes.withUnsafeBytes { upstream.enqueue($0, client.id, 0, .move, on: spare) }
    }
    if upstream.waiters.count(.moving) > 0 { upstream.makeLinks() }
  }

  private func endMove(_ client: Client) {
    client.pinned.moveDeadlineMilliseconds = nil
    context.meter.notes.subscriberMoved()
    // The router must not report a keyspace listener's new connection again.
    if let lane = client.lane {
      clients[lane.owner]?.cluster?.keyspace?.connections[upstream.id.index] = client.dedicatedLink
    }
    context.subscriberGaps.report(to: client, at: upstream)
    if client.block == .moving { context.waiting.end(client) }
  }

  /// Writes a note to the log for all subscribers that have moved, at most once in ten seconds.
  private func noteMoves() {
    guard let count = context.meter.notes.takeMoves(at: now) else { return }
    context.outbox.append(.note(.subscribersMoved(count: count)))
  }
}
