// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

// A redirected part is parked, and sent again once that cannot reorder commands for the same key.
extension ClusterRouter {
  /// Redirects that are followed without a pause. More of them mean that nodes disagree.
  private static let immediateAttemptsMax = 3
  static let pauseMilliseconds: Int64 = 20
  private static let staleReportIntervalMilliseconds: Int64 = 20

  /// Returns false if the redirect is the part's final reply.
  func handle(
    _ redirect: Redirect, _ reply: [UInt8], to part: ClusterPart, on lane: Lane, of client: Client,
    _ state: ClusterClient
  ) -> Bool {
    // A script without keys is never redirected, so the text is its own.
    guard part.target.slot != nil else { return false }
    // The source's replicas may still have the migrated key, and a failover would bring it back.
    if case .ask = redirect { part.request.run?.noteShard(lane.client.upstream, for: part) }
    if lane.client.deferred.hasUncertainAttempts, isWrite(part) { part.mayHaveRun = true }
    guard let command = part.command, mayImitateRedirects(command, on: lane) else {
      follow(redirect, part, from: lane, of: client, state)
      return true
    }
    state.delay(part, .probing(reply))
    if !part.isProbedAhead { sendProbe(about: part, command, on: lane, of: client, state) }
    return true
  }

  func follow(
    _ redirect: Redirect, _ part: ClusterPart, from lane: Lane, of client: Client,
    _ state: ClusterClient
  ) {
    let destination = learn(from: redirect, at: lane.key.destination.shard)
    let isImmediate = destination != nil && part.attempts < Self.immediateAttemptsMax
    // A call that nothing depends on must not wait for the end of a migration or an outage.
    if !isImmediate, let fallback = part.fallback {
      return finish(part, fallback, of: client, state)
    }
    park(
      part, of: client, state, for: destination,
      pauseMilliseconds: isImmediate ? 0 : Self.pauseMilliseconds, reason: redirect.reason)
  }

  /// Returns where a redirect leads, if that is known. If it contradicts the view, the control
  /// plane is asked for a new one.
  @discardableResult
  func learn(from redirect: Redirect, at source: Int) -> ClusterPart.Destination? {
    var destination: ClusterPart.Destination?
    let isStale: Bool
    switch redirect {
    case .moved(let slot, let endpoint):
      destination = map.shard(at: endpoint, namedBy: source).map { .init(shard: $0) }
      isStale = destination == nil || destination?.shard != map.shard(of: .slot(slot))
    case .ask(let slot, let endpoint):
      let shard =
        map.shard(at: endpoint, namedBy: source) ?? map.view.shard(importing: slot, at: endpoint)
      destination = shard.map { .init(shard: $0, isAsking: true) }
      isStale = destination == nil
    case .tryAgain: isStale = false
    case .clusterDown, .unassigned: isStale = true
    }
    if isStale, now - staleReportMilliseconds >= Self.staleReportIntervalMilliseconds {
      staleReportMilliseconds = now
      context.outbox.append(ClusterReport.staleView(shard: source))
    }
    return destination
  }

  func park(
    _ part: ClusterPart, of client: Client, _ state: ClusterClient,
    for destination: ClusterPart.Destination? = nil, pauseMilliseconds: Int64, reason: String
  ) {
    state.delay(
      part, .parked(destination, retryMilliseconds: now + pauseMilliseconds, reason: reason))
    if destination == nil || pauseMilliseconds > 0 { part.request.awaitedTarget = part.target }
    if !state.isListedAsDelayed { delayedClients.append(client.id) }
    state.isListedAsDelayed = true
  }

  // MARK: Order

  /// Handles a command that was executed although earlier ones for its slot were redirected.
  /// Returns whether it is repeated after them.
  func mustRepeat(_ part: ClusterPart, of client: Client, _ state: ClusterClient) -> Bool {
    guard let command = part.command else { return false }
    var later: Unanswered?
    for earlier in state.index?[part.target] ?? [] {
      if earlier === part { break }
      examinedPartCount &+= 1
      switch earlier.state {
      case .sent, .done: continue
      case .probing, .parked: break
      }
      guard let other = earlier.command else { continue }
      let executed = later ?? reader.factsWithinSlot(command, of: client.id)
      later = executed
      switch Replay.reordering(of: reader.factsWithinSlot(other, of: client.id), by: executed) {
      case .harmless: continue
      case .repeatLater:
        park(part, of: client, state, pauseMilliseconds: 0, reason: Redirect.tryAgain.reason)
        return true
      case .endEarlier: if case .probing = earlier.state { earlier.mayHaveRun = true }
      }
      finish(earlier, .error(ErrorReply.overtaken), of: client, state)
    }
    return false
  }

  func isWrite(_ part: ClusterPart) -> Bool {
    switch part.payload {
    case .command(let command): reader.isWrite(command)
    case .transaction: true
    case .call(let call): call.isWrite
    case .confirmation: false
    }
  }

  // MARK: Sending again

  /// Sends or ends the parked parts of all clients.
  ///
  /// - Parameter isViewNew: Whether the view has changed, so that no part waits out its pause.
  func resendParked(isViewNew: Bool = false) {
    let ids = delayedClients
    delayedClients = []
    for id in ids {
      guard let client = clients[id], let state = client.cluster else { continue }
      resendParked(among: state.parts, of: client, state, isViewNew: isViewNew)
      state.isListedAsDelayed = state.redirectedCount > 0
      if state.isListedAsDelayed { delayedClients.append(id) }
    }
  }

  /// Sends the parked parts for which a client's latest replies may have cleared the way.
  func resendParked(of client: Client) {
    guard let state = client.cluster, let index = state.index else { return }
    resendParked(among: index.takeChanged(), of: client, state, isViewNew: false)
  }

  /// An app's commands for one slot are sent in order, to one lane, and only while none of them is
  /// in flight.
  ///
  /// - Parameter parts: All parts of one or more targets.
  private func resendParked(
    among parts: [ClusterPart], of client: Client, _ state: ClusterClient, isViewNew: Bool
  ) {
    guard state.redirectedCount > 0 else { return }
    examinedPartCount &+= parts.count
    var blocked: Set<ClusterTarget> = []
    for part in parts where part.isOrdered {
      switch part.state {
      case .sent, .probing: blocked.insert(part.target)
      case .parked, .done: break
      }
    }
    var chosen: [ClusterTarget: ClusterPart.Destination] = [:]
    for part in parts {
      guard case .parked(let named, let retryMilliseconds, let reason) = part.state else {
        continue
      }
      let owner = map.shard(of: part.target).map { ClusterPart.Destination(shard: $0) }
      // The named shard may have failed or left the cluster since.
      let destination = [named, owner].lazy.compactMap { $0 }.first {
        upstream($0.shard).view.isServing
      }
      let isInOrder =
        !part.isOrdered
        || !blocked.contains(part.target) && chosen[part.target] ?? destination == destination
      // A command that a failover has delayed still follows a few redirects after its deadline.
      let isLate = now >= part.request.deadlineMilliseconds
      if destination == nil, let owner,
        case .failoverImpossible(let why) = upstream(owner.shard).view.state
      {
        giveUp(part, because: why, of: client, state)
      } else if isLate, destination == nil || part.attempts > Self.immediateAttemptsMax {
        giveUp(part, because: reason, of: client, state)
      } else if let destination, isInOrder, isViewNew || retryMilliseconds <= now {
        chosen[part.target] = destination
        if part.hasSeveralKeys { blocked.insert(part.target) }
        send(part, of: client, state, to: destination)
      } else {
        blocked.insert(part.target)
      }
    }
  }

  /// Ends all parked parts, for a shutdown.
  func expireParked() {
    for client in delayedClients.compactMap({ clients[$0] }) {
      guard let state = client.cluster else { continue }
      for part in state.parts {
        guard case .parked(_, _, let reason) = part.state else { continue }
        giveUp(part, because: "holdfastd is shutting down and \(reason)", of: client, state)
      }
    }
  }

  private func giveUp(
    _ part: ClusterPart, because reason: String, of client: Client, _ state: ClusterClient
  ) {
    if client.origin != .statistics { client.upstream.meter.noMaster() }
    let text = ErrorReply.noMaster(map.owners.isEmpty ? unassignedReason(nil) : reason)
    finish(part, .error(text), of: client, state)
  }

  /// Answers the parts that need not wait for a shard that is down.
  ///
  /// - Parameter isIncluded: Selects parts that stop waiting even if their shard is serving.
  func useFallbacks(also isIncluded: (ClusterPart) -> Bool = { _ in false }) {
    for client in clients.all {
      for part in client.cluster?.parts ?? [] where !part.isDone {
        guard let fallback = part.fallback, let shard = map.shard(of: part.target),
          !upstream(shard).view.isServing || isIncluded(part)
        else { continue }
        if case .sent = part.state, isWrite(part) { part.mayHaveRun = true }
        answer(part, fallback, on: nil)
      }
    }
  }
}
