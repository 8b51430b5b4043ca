// SPDX-License-Identifier: Apache-2.0
import Failover

// Timers: deadlines, backoffs and idle checks.
extension Worker {
  /// Runs the timers. Call it every 100 ms, every 20 ms while ``isRestless``, and every 2 s when
  /// idle.
  package func tick(nowMilliseconds: Int64) {
    context.now = nowMilliseconds
    if let view = cluster?.handovers.pendingView { clusterChanged(view, nowMilliseconds: now) }
    for upstream in router.upstreams {
      upstream.repeatStallReport()
      endWaits(at: upstream)
    }
    endRetries()
    endThrottledWaits()
    authenticator.endPasswordWaits(resume: resume)
    endUnfinished()
    for client in context.budget.stuck(clients, configuration, at: now) {
      client.isStuck = true
      resume(client)
    }
    context.meter.rotate(nowMilliseconds: now)
    for upstream in router.upstreams { upstream.tickReplies() }
    if !locks.driverLocks.isEmpty { locks.orderDriverWaiters() }
    for upstream in router.upstreams {
      reviewAskers(at: upstream)
      upstream.tickConnections()
    }
    if let cluster {
      cluster.resendParked()
      cluster.rerouteSubscribers()
      cluster.updateListeners()
      cluster.releaseIdleLanes()
    }
    sessions.resumeWaiting()
    locks.settleExits()
    admission.closeExpired()
    context.subscriberGaps.closeQuietSubscribers()
    if configuration.idleClientMilliseconds > 0 { closeIdleClients() }
    if context.drain.isActive { drainer.endWhatCannotFinish() }
    for upstream in router.upstreams { upstream.tickCleanup() }
    runResumeQueue()
  }

  /// Extends the running timeouts by the time since the last event. This thread was stalled, so the
  /// replies that they wait for may be unread in a socket.
  func suspendTimeouts(until end: Int64) {
    let stall = Milliseconds(max(0, end - now))
    context.now = end
    for upstream in router.upstreams {
      for link in upstream.pool.all {
        link.progressMilliseconds += stall.count
        link.deferred.extendDeadlines(by: stall)
      }
      upstream.held.extendTimeouts(by: stall)
    }
    for client in clients.all {
      client.activeMilliseconds += stall.count
      context.extendDeadlines(of: client, by: stall)
      context.budget.extendUnfinished(of: client, by: stall)
    }
  }

  private func closeIdleClients() {
    let since = now - configuration.idleClientMilliseconds
    for client in clients.all
    where client.activeMilliseconds <= since && client.order.isSettled && client.block == nil
      && client.pinned.stream == .none && !client.isInternal
      && !(client.hasLocks && context.host.holdsLock(client.id))
    { context.close(client) }
  }

  private func endWaits(at upstream: Upstream) {
    if context.meter.notes.isPoolExhausted || upstream.waiters.count(.dedicatedLink) > 0 {
      upstream.notePool()
    }
    for client in upstream.takeWaiters(where: upstream.isWaitOver) {
      context.noteWait(client)
      failFast(client)
    }
    // A client that was skipped may be eligible now, although no connection was returned.
    if upstream.waiters.count(.dedicatedLink) > 0, upstream.view.isServing,
      let spare = upstream.pool.takeSpare()
    {
      upstream.dedicatedLinks.offer(spare)
    }
  }

  /// Fails everything that a client has sent while waiting, because those commands share one
  /// deadline.
  private func failFast(_ client: Client) {
    context.waiting.endImmediately(client)
    client.isFailingFast = true
    resume(client)
    client.isFailingFast = false
  }

  private func endRetries() {
    for id in context.waiting.take(.retry) {
      guard let client = clients[id], client.block == .retry else { continue }
      if client.deadline.milliseconds <= now {
        failFast(client)
      } else if client.retryMilliseconds <= now {
        context.waiting.end(client)
      } else {
        context.waiting.keep(client, .retry)
      }
    }
  }

  /// Lets throttled reads try again. The list is reversed because the resume queue is a stack.
  private func endThrottledWaits() {
    for id in context.waiting.take(.throttle).reversed() {
      if let client = clients[id], client.block == .throttle { context.waiting.end(client) }
    }
  }

  private func endUnfinished() {
    for client in context.budget.overdue(clients, at: now) {
      context.noteClientRefused(
        client, "the timeout for an incomplete request (\(Budget.unfinishedMilliseconds) ms)")
      refuseInput(client, ErrorReply.unfinished(milliseconds: Budget.unfinishedMilliseconds))
    }
  }

  /// Ends waits for a shared reply whose connection is lost or whose deadline has passed.
  private func reviewAskers(at upstream: Upstream) {
    guard !upstream.answers.askers.isEmpty else { return }
    if upstream.answers.dropLost(isCurrent: { links[$0] != nil }) || !upstream.view.isServing {
      return upstream.wakeAskers()
    }
    for id in upstream.answers.takeAskers() {
      guard let client = clients[id], client.block == .answer else { continue }
      let isOver = upstream.addingGrace(to: client.deadline.milliseconds) <= now
      if isOver { failFast(client) } else { upstream.answers.wait(id) }
    }
  }
}
