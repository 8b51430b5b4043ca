// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// A new connection is verified, and then the clients that waited for it go on.
extension Shard {
  func shakeHands(_ link: Link, _ reply: UnsafeRawBufferPointer) {
    var value = try? RESPValue.parse(reply, from: 0, limits: configuration.replyLimits)?.value
    if link.credentials != nil, link.handshake?.isHelloReplyDue == true {
      value = value.map { Redaction.loginReply($0, command: "HELLO") }
    }
    guard let value, let outcome = link.handshake?.receive(value) else {
      return closeLink(link, event: .closed)
    }
    switch outcome {
    case .more: break
    case .send(let request):
      link.greeting += request
      outbox.queue(link)
    case .ready(let facts): activateLink(link, facts)
    case .failed(let failure): fail(link, failure)
    }
  }

  func activateLink(_ link: Link, _ facts: LinkFacts) {
    memory.connected(version: facts.redisVersion)
    link.facts = facts
    // A busy Redis does not tell it.
    link.facts.runID = facts.runID ?? view.runID
    link.handshake = nil
    link.state = .ready
    links.refusal = nil
    links.rotation.recordSuccess(link.credentials)
    if link.credentials != links.rotation.latest { links.rotation.isPending = true }
    if isRequired(link) { (links.problem, links.hasConnected) = (nil, true) }
    report(link, .ready)
    if !facts.isPredecessorVoid {
      giveUpUnknown(link)
      for client in clients.all where client.group == link.prepared { abandonRetry(of: client) }
    }
    link.predecessors.removeAll()
    switch link.purpose {
    case .shared(let key):
      if links.databases.recordSelection(key) {
        outbox.append(.database(key.database, refusal: nil))
      }
      outbox.queue(link)
      // The group's other links have waited to see whether Redis allows the database.
      makeLinks()
      loadScripts(on: link)
      sendKeyspaceEvents(on: link)
      retrySuspects(link)
      resendDue(link, isNew: true)
      wakeMasterWaiters()
      resumeNatives()
    case .spare: offer(link)
    case .barrier: askReplicas()
    case .leased: break
    }
  }

  private func loadScripts(on link: Link) {
    for load in memory.takeLoadCommands(for: view.generation) {
      load.withUnsafeBytes { enqueue($0, .nobody, 0, .own, on: link) }
    }
  }

  func fail(_ link: Link, _ failure: LinkHandshake.Failure) {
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
    links.refusal = failure.text
    if case .runIDChanged = failure {
      // Another process: whatever the given-up connections held is gone with the old one.
      link.predecessors.removeAll()
    }
    closeLink(link, event: event)
  }

  /// Tells a new master which keyspace events apps have set. If none are known, the master is
  /// asked, so that the next one can be told.
  private func sendKeyspaceEvents(on link: Link) {
    guard configuration.areKeyspaceEventsOpen,
      let (command, kind) = memory.takeEventsCommand(for: view.generation)
    else { return }
    command.withUnsafeBytes { enqueue($0, .nobody, 0, kind, on: link) }
  }

  // MARK: Databases that Redis refuses

  /// Gives up a link whose database Redis refuses. The node itself is well, and is not reported.
  private func failDatabase(_ link: Link, _ text: String) {
    refuseDatabase(link.prepared, text)
    if case .shared(let key) = link.purpose {
      dropGroup(key, text)
    } else {
      closeLink(link, event: nil)
    }
  }

  /// Ends a group whose database Redis refuses by this text; its clients are told so.
  private func dropGroup(_ key: LinkGroupKey, _ text: String) {
    for link in links.removeGroup(key) {
      closeLink(link, event: nil)
      refuseDeferred(link, text)
    }
    for client in clients.all where client.database == key.database { client.link = nil }
    wakeMasterWaiters()
  }

  /// Closes the links of databases and protocol versions that no client uses any more. Those of the
  /// configured databases stay.
  func closeIdleGroups() {
    var used: Set<LinkGroupKey> = [home, nativeGroup]
    for client in clients.all {
      used.insert(client.group)
      if client.block == .master, let awaited = client.awaitedGroup { used.insert(awaited) }
    }
    for link in links.takeIdleGroups(but: used, at: now) { closeLink(link, event: nil) }
  }
}
