// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Verifying a new connection, and priming a new master with scripts and keyspace events.
extension Upstream {
  func connected(_ link: Link, credentials: Credentials?) {
    rotation.update(credentials)
    // While Redis rejects the new password, attempts alternate with the last accepted one, because
    // either may be the one that works by now.
    let isFallback = rotation.rejection != nil && link.failureCount.isMultiple(of: 2)
    link.credentials = isFallback ? rotation.accepted ?? credentials : credentials
    startHandshake(link, credentials: link.credentials, isReset: false)
  }

  func startHandshake(_ link: Link, credentials: Credentials?, isReset: Bool) {
    var request: [UInt8] = []
    var steps = LinkHandshake(
      name: configuration.connectionName, version: link.prepared.version,
      database: link.prepared.database, credentials: credentials, expectedRunID: view.runID,
      staleConnections: link.staleConnections.toEnd(runID: view.runID), isReset: isReset,
      request: &request)
    steps.acceptsBusyNode = ["SCRIPT|KILL", "FUNCTION|KILL"].contains(
      where: configuration.opened.contains)
    link.phase = .handshake(Link.Handshake(steps, unsent: request))
    link.progressMilliseconds = now
    context.outbox.queue(link)
  }

  func receiveHandshakeReply(
    _ link: Link, _ handshake: Link.Handshake, _ reply: UnsafeRawBufferPointer
  ) {
    var value = RESPValue(reply: reply, limits: configuration.replyLimits)
    if link.credentials != nil, handshake.steps.isHelloReplyDue {
      value = value.map { Redaction.loginReply($0, command: "HELLO") }
    }
    guard let value else { return closeLink(link, event: .closed) }
    switch handshake.steps.receive(value) {
    case .more: break
    case .send(let request):
      handshake.unsent += request
      context.outbox.queue(link)
    case .ready(let facts): activateLink(link, facts)
    case .failed(let failure): failHandshake(link, failure)
    }
  }

  private func activateLink(_ link: Link, _ facts: LinkFacts) {
    primed.connected(version: facts.redisVersion)
    link.facts = facts
    // A busy Redis does not reveal its run id.
    link.facts.runID = facts.runID ?? view.runID
    link.phase = .ready
    pool.refusal = nil
    rotation.recordSuccess(link.credentials)
    if link.credentials != rotation.latest { rotation.isPending = true }
    if isRequired(link) { (pool.problem, pool.hasConnected) = (nil, true) }
    report(link, .ready)
    if !facts.areStaleConnectionsKilled {
      retries.giveUpUnknown(link)
      for client in routedClients
      where [client.group, client.group.forWrites].contains(link.prepared) {
        abandonRetry(of: client)
      }
    }
    link.staleConnections.removeAll()
    switch link.purpose {
    case .shared(let key):
      if pool.databases.recordSelection(key) {
        context.outbox.append(.database(key.database, refusal: nil))
      }
      context.outbox.queue(link)
      // The group's other links have waited to see whether Redis allows the database.
      makeLinks()
      scriptLoader.loadAll(on: link)
      sendKeyspaceEvents(on: link)
      retries.retrySuspects(link)
      stamps.maintain(on: link)
      resolveLostAttempts()
      retries.resendDue(link, isNew: true)
      wakeMasterWaiters()
      delegate?.availabilityChanged()
    case .spare: dedicatedLinks.offer(link)
    case .barrier: askReplicas()
    case .dedicated: break
    }
  }

  private func failHandshake(_ link: Link, _ failure: LinkHandshake.Failure) {
    let event: LinkEvent
    switch failure {
    case .authentication(let text): event = .authenticationFailed(text)
    case .notMaster(let role): event = .notMaster(role: role)
    case .runIDChanged(let runID): event = .runIDChanged(runID)
    case .loading: event = .loading
    case .busy: event = .busy
    case .refused: event = .closed
    case .database(let text): return failDatabase(link, text)
    }
    pool.refusal = failure.text
    if case .runIDChanged = failure {
      // This is a new process, so the stale connections ended with the old one.
      link.staleConnections.removeAll()
    }
    closeLink(link, event: event)
  }

  /// Sets the apps' keyspace events on a new master. If none are known, reads them for the next
  /// one.
  private func sendKeyspaceEvents(on link: Link) {
    guard configuration.areKeyspaceEventsOpen,
      let (command, kind) = primed.takeEventsCommand(for: view.generation)
    else { return }
    command.withUnsafeBytes { enqueue($0, .nobody, 0, kind, on: link) }
  }

  /// Closes a link whose database Redis refuses. The node is healthy, so it is not reported.
  private func failDatabase(_ link: Link, _ text: String) {
    refuseDatabase(link.prepared, text)
    if case .shared(let key) = link.purpose {
      dropGroup(key, text)
    } else {
      closeLink(link, event: nil)
    }
  }

  /// Removes a group whose database Redis refuses, and passes the error to its clients.
  private func dropGroup(_ key: LinkGroupKey, _ text: String) {
    for link in pool.removeGroup(key) {
      closeLink(link, event: nil)
      retries.refuseDeferred(link, text)
    }
    for client in routedClients where client.database == key.database { unbindLink(of: client) }
    wakeMasterWaiters()
  }

  /// Remembers the keyspace events that a client has set, if Redis has accepted them.
  func rememberKeyspaceEvents(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard reply.first == UInt8(ascii: "+"), let command = reader.first(of: link) else { return }
    primed.setEvents(reader.withArguments(command) { $0.argument(3).map { Array($0) } })
    answers.forgetSettings()
    // Their pending questions were just discarded.
    wakeAskers()
  }

  func learnKeyspaceEvents(_ reply: UnsafeRawBufferPointer) {
    let value = RESPValue(reply: reply, limits: configuration.replyLimits)
    if case .bulk(let flags)? = value?.elements?.last { primed.learnedEvents(flags) }
  }
}
