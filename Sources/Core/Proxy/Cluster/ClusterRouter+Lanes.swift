// SPDX-License-Identifier: Apache-2.0

// A client gets a lane when it first uses a shard, and loses it when it no longer does.
extension ClusterRouter {
  /// A lane is released once it has been unused for between one and two of these intervals.
  private static let laneCheckMilliseconds: Int64 = 5_000

  /// Returns a lane with the client's current protocol version and durability.
  func lane(_ key: Lane.Key, of client: Client, _ state: ClusterClient) -> Lane {
    let lane = state.lanes.first { $0.key == key } ?? addLane(key, of: client, state)
    let inner = lane.client
    if key.purpose != .calls, inner.version != client.version {
      inner.version = client.version
      inner.upstream.unbindLink(of: inner)
    }
    if inner.durability != client.durability, key.purpose != .slotlessMaster {
      inner.upstream.setDurability(inner, client.durability)
    }
    return lane
  }

  func addLane(_ key: Lane.Key, of client: Client, _ state: ClusterClient) -> Lane {
    let origin: Client.Origin =
      key.purpose != .calls ? .commandLane : client.origin == .statistics ? .statistics : .callLane
    let upstream = upstream(key.destination.shard)
    let inner = context.clients.insert {
      Client(
        id: $0, number: client.number, peer: client.peer, listenerKind: .inside, origin: origin,
        upstream: upstream, configuration: configuration, nowMilliseconds: now)
    }
    inner.hasOwnDurability = true
    // A link is not ready until it has killed its stale connections, so lanes on the same link
    // cannot overtake a command that one still holds. For write links, see `noteStaleLinks`.
    inner.linkChoice = client.linkChoice
    let lane = Lane(key, client: inner, owner: client.id, limits: configuration.replyLimits)
    inner.clusterRole = .lane(lane)
    state.lanes.append(lane)
    laneCount += 1
    return lane
  }

  /// Removes the lanes of a client that is being removed. Their pending replies are dropped.
  func removeLanes(of client: Client) {
    guard let state = client.cluster else { return }
    keep(-state.keptBytes, requests: -state.requestCount, for: client, state)
    client.clusterRole = .none
    for lane in state.lanes { discard(lane.client) }
  }

  /// Removes a lane that has no pending replies.
  func removeLane(_ lane: Lane, of state: ClusterClient) {
    state.lanes.removeAll { $0 === lane }
    discard(lane.client)
  }

  /// Removes unused lanes, because a pooled connection would otherwise keep one for every shard.
  func releaseIdleLanes() {
    guard laneCount > 0, now - lanesCheckedMilliseconds >= Self.laneCheckMilliseconds else {
      return
    }
    lanesCheckedMilliseconds = now
    for client in clients.all {
      guard let state = client.cluster else { continue }
      for lane in state.lanes where lane.checkIdle() {
        state.noteLastWrite(of: lane.client)
        removeLane(lane, of: state)
      }
      if state.lanes.isEmpty { state.lanes = [] }
    }
  }

  /// Returns a lane for each shard that the client has written to, for `WAIT`.
  func writtenLanes(of client: Client, _ state: ClusterClient) -> [Client] {
    for writer in state.lanes.map(\.client) + [client] { state.noteLastWrite(of: writer) }
    return state.takeLastWrites().map { shard, generation in
      let inner = lane(.init(destination: .init(shard: shard)), of: client, state).client
      inner.writeGeneration = generation
      return inner
    }
  }

  private func discard(_ inner: Client) {
    inner.clusterRole = .none
    inner.upstream.held.setDurability(inner, .async)
    context.budget.gone(inner)
    context.clients.remove(inner.id)
    inner.upstream.dedicatedLinks.abandon(of: inner)
    delegate?.laneRemoved(inner)
    laneCount -= 1
  }
}
