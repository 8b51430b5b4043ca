// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Scenarios

// What the daemon's monitor sends for the tracker, and what the servers answer.
extension ModelHost {
  /// Redis ends a pause at its next tick.
  private static let redisTickMilliseconds: Int64 = 100

  func probe(_ address: NodeAddress) {
    guard let node = node(at: address) else { return }
    after(0...2) { [self] in
      if let failure = cutOff.contains(node.port) ? .refused : node.probeFailure {
        return after(failure == .refused ? 0...2 : 300...300) {
          self.feed(.nodeFailed(address, failure))
        }
      }
      guard !node.isPaused else { return after(1...1) { self.probe(address) } }
      let count = deployment.nodes.filter { $0.master == node.port && $0.isResponsive }.count
      let identity = servers?.identity(of: node) ?? node.identity(replicas: count)
      after(0...2) { self.feed(.nodeProbed(address, identity)) }
    }
  }

  func failOver(
    at address: NodeAddress, id: String, from master: NodeAddress, pause: FailoverPause?
  ) {
    guard let sentinel = deployment.sentinel(at: address), sentinel.member.id == id,
      sentinel.named == master.port,
      !sentinel.isHostLost, sentinel.commandFailover() == nil,
      let settings = servers?.scenario.settings
    else { return }
    if policy.repointsReplicas { feed(.failoverAccepted(by: address, sentAt: now)) }
    guard let pause = pause?.ifNeeded(areWritesReplicated: settings.durability != .async) else {
      return
    }
    let flag = pause.command.contains("WRITE") ? \ModelNode.isWritePaused : \.isPaused
    let (start, end) = (pause.delayMilliseconds, pause.delayMilliseconds + pause.milliseconds)
    for node in pause.nodes.compactMap(node(at:)) where node.isResponsive {
      after(start...start) { node[keyPath: flag] = node.isAlive }
      after(end...end + Self.redisTickMilliseconds) { node[keyPath: flag] = false }
    }
  }

  func repoint(_ repointing: Repointing) {
    guard let node = node(at: repointing.replica), !cutOff.contains(node.port) else { return }
    node.whenResponsive { [unowned self] in
      guard !node.isLoading,
        repointing.obstacle(at: node.identity(replicas: 0), nowMilliseconds: now) == nil
      else { return }
      node.follow(repointing.master.port, at: now, disconnectsClients: false)
    }
  }

  func answer(_ query: LinkQuery) {
    guard let servers else { return }
    feed(.hostLoss(.replicaAnswered(query, servers.answer(query))))
  }

  func answer(of sentinel: ModelSentinel, withLists: Bool) -> SentinelPoll {
    let peers = sentinel.members.sorted { $0.key < $1.key }.map {
      let isDead = servers != nil && deployment.sentinel(at: $0.value.address)?.isAlive == false
      return PeerSentinel(
        address: $0.value.address, id: $0.value.id, flags: isDead ? .disconnected : [])
    }
    let port = sentinel.stale?.master ?? sentinel.named
    var flags: InstanceFlags = []
    if sentinel.step != nil { flags.insert(.failoverInProgress) }
    if sentinel.isForced { flags.insert(.forcedFailover) }
    if sentinel.isDownForIt { flags.insert(.subjectivelyDown) }
    if sentinel.isObjectivelyDown { flags.insert(.objectivelyDown) }
    if deployment.node(at: sentinel.master)?.isAlive != true { flags.insert(.disconnected) }
    var record = MasterRecord(
      configEpoch: sentinel.stale?.epoch ?? sentinel.configEpoch, flags: flags,
      failoverState: sentinel.step?.rawValue, quorum: deployment.layout.quorum,
      otherSentinels: deployment.layout.sentinelCount - 1,
      downAfterMilliseconds: deployment.downAfterMilliseconds,
      runID: deployment.node(at: sentinel.master)?.server.runID)
    if servers != nil, let belief = sentinel.beliefs[sentinel.master] {
      record.silentMilliseconds = now - (belief.silentSince ?? now)
      (record.runID, record.infoAgeMilliseconds) = (
        belief.runID, belief.informedAt.map { now - $0 }
      )
    }
    let replicas = sentinel.knownNodes.filter { $0.port != sentinel.master }.map { node in
      var flags: InstanceFlags = []
      if sentinel.beliefs[node.port]?.isDown == true { flags.insert(.subjectivelyDown) }
      if sentinel.beliefs[node.port]?.isPromoted == true { flags.insert(.promoted) }
      if !node.isAlive { flags.insert(.disconnected) }
      let belief = sentinel.beliefs[node.port]
      var record = ReplicaRecord(
        address: node.address, flags: flags, priority: node.priority,
        isLinkedToMaster: belief?.isLinked ?? false,
        offset: UInt64(belief?.offset ?? 0))
      record.runID = belief?.informedAt == nil ? nil : node.server.runID
      if servers != nil, let belief {
        (record.runID, record.infoAgeMilliseconds) = (
          belief.runID, belief.informedAt.map { now - $0 }
        )
        record.isReportedAsMaster = belief.isMaster
      }
      return record
    }
    return SentinelPoll(
      address: sentinel.address, id: sentinel.member.id, record: record,
      master: NodeAddress(host: "127.0.0.1", port: port), peers: withLists ? peers : nil,
      replicas: withLists ? replicas : nil, isTilted: withLists ? sentinel.tiltedUntil != nil : nil)
  }

  private var servers: SimulatedServers? { deployment.servers }

  private func node(at address: NodeAddress) -> ModelNode? { deployment.node(at: address.port) }
}
