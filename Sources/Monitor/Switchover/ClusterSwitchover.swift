// SPDX-License-Identifier: Apache-2.0

import Failover
import RESP

extension TopologyMonitor {
  /// A shard's switchover that has passed its checks.
  struct ShardHandover {
    let master: ServerLink
    let successor: ServerLink
  }

  private static let catchUpMilliseconds: Int64 = 2000

  /// Sends a plain `CLUSTER FAILOVER` to the best replica of a master, and returns that replica.
  /// The master then pauses writes until the replica has them all, so none is lost.
  ///
  /// - Parameters:
  ///   - successor: If set, no other replica is considered.
  ///   - allowsLag: Whether to use a replica that has not caught up within two seconds.
  package func commandSwitchover(
    from master: NodeAddress, to successor: NodeAddress? = nil, allowsLag: Bool
  ) async throws(FailoverRefusal) -> NodeAddress {
    let handover = try await prepareHandover(
      from: master, toOneOf: successor.map { [$0] }, allowsLag: allowsLag)
    try await start(handover, by: .max)
    return handover.successor.address
  }

  /// Changes nothing.
  func prepareHandover(
    from master: NodeAddress, toOneOf successors: [NodeAddress]?, allowsLag: Bool
  )
    async throws(FailoverRefusal) -> ShardHandover
  {
    guard let cluster = status.cluster else {
      throw FailoverRefusal("the cluster is not known yet")
    }
    let plan = ShardSwitchover(master: master, in: cluster)
    if let obstacle = plan.obstacle { throw FailoverRefusal(obstacle) }
    let own = try await nodeLinks.reach(master)
    guard own.node.identity.isMaster else {
      throw FailoverRefusal("\(master) does not answer as a master")
    }
    let allowed = plan.candidates.filter { successors?.contains($0) ?? true }
    let healthy = allowed.filter { !nodeSpeeds.slow.contains($0) }
    guard
      let replica = await caughtUp(
        healthy.isEmpty ? allowed : healthy, with: own.node.identity, allowsLag: allowsLag)
    else {
      throw FailoverRefusal(
        "no promotable replica is connected to \(master)"
          + (allowsLag ? "" : " and caught up within 2 s"))
    }
    if let clock = replica.node.clock, let reference = own.node.clock,
      let problem = SwitchoverChecks.clockProblem(
        of: replica.link.address, clock, master: reference)
    {
      throw FailoverRefusal(problem)
    }
    return ShardHandover(master: own.link, successor: replica.link)
  }

  /// - Parameter deadline: No failover is requested after this time.
  func start(_ handover: ShardHandover, by deadline: Int64, retriesLeft: Int = 10)
    async throws(FailoverRefusal)
  {
    // Checked last, so that a migration has the least time to begin unnoticed.
    if let obstacle = await slotObstacle(at: handover.master) { throw FailoverRefusal(obstacle) }
    guard Self.nowMilliseconds <= deadline else {
      throw FailoverRefusal("the checks took too long")
    }
    let replica = handover.successor.address
    // Posted first, because a probe may see the promotion before the reply is read here.
    inbox.post(.switchoverRequested(replica: replica))
    let replies: [RESPValue]
    do throws(ConnectionError) {
      replies = try await handover.successor.ask([["CLUSTER", "FAILOVER"]])
    } catch {
      throw FailoverRefusal(
        "\(replica) did not confirm CLUSTER FAILOVER, but may still execute it "
          + "(\(error.failure.reason))")
    }
    guard case .error(let text)? = replies.first else { return }
    // After a stall of its master, a replica takes a moment to reconnect on the cluster bus.
    if text.contains("down or failed"), retriesLeft > 0 {
      try? await Task.sleep(for: .milliseconds(100))
      return try await start(handover, by: deadline, retriesLeft: retriesLeft - 1)
    }
    throw FailoverRefusal("\(replica) rejected CLUSTER FAILOVER: \(text)")
  }

  private func slotObstacle(at master: ServerLink) async -> String? {
    let serving: [NodeAddress] = (status.cluster?.shards ?? []).filter(\.view.isServing)
      .compactMap(\.view.address)
    let others: [NodeAddress: ClusterNode] = await answers(
      of: serving.filter { $0 != master.address }
    ) {
      await Self.ownLine(of: try await self.nodeLinks.open($0))
    }
    guard let own = await Self.ownLine(of: master) else {
      return "\(master.address) does not answer CLUSTER NODES"
    }
    guard !own.slots.isEmpty else { return "\(master.address) has already been replaced" }
    return ShardSwitchover.migrationObstacle(master: own, others: Array(others.values))
  }

  private static func ownLine(of node: ServerLink) async -> ClusterNode? {
    let text = try? await node.ask([["CLUSTER", "NODES"]]).first?.text
    return ClusterNodeTable(text ?? "", from: node.address, usesTLS: false)?.myself
  }

  /// Polls the replicas until one has reached the master's offset, or the time is up.
  private func caughtUp(
    _ candidates: [NodeAddress], with master: NodeIdentity, allowsLag: Bool
  ) async -> ServerLink.Inspection? {
    let deadline = Self.nowMilliseconds + Self.catchUpMilliseconds
    while true {
      let reports = await answers(of: candidates) { try await self.nodeLinks.open($0).inspect() }
      let replicas: [(address: NodeAddress, identity: NodeIdentity)] =
        candidates.compactMap { reports[$0] }.map { ($0.link.address, $0.node.identity) }
      let isLast = Self.nowMilliseconds >= deadline
      let best = ShardSwitchover.choose(
        among: replicas, master: master, allowsLag: allowsLag && isLast)
      if best != nil || isLast { return best.flatMap { reports[$0] } }
      do { try await Task.sleep(for: .milliseconds(100)) } catch { return nil }
    }
  }
}
