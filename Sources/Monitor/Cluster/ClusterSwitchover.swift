// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

extension TopologyMonitor {
  private static let catchUpMilliseconds: Int64 = 2000

  /// Sends a plain `CLUSTER FAILOVER` to the best replica of a master, and returns that replica.
  /// The master then pauses writes until the replica has them all, so none is lost.
  ///
  /// - Parameters:
  ///   - successor: If set, no other replica is considered.
  ///   - allowsLag: Whether to use a replica that has not caught up within two seconds.
  package func commandSwitchover(
    from master: NodeAddress, to successor: NodeAddress? = nil, allowsLag: Bool
  ) async -> Result<NodeAddress, FailoverRefusal> {
    guard let cluster = status.cluster else { return Self.refusal("the cluster is not known yet") }
    let plan = ShardSwitchover(master: master, in: cluster)
    if let obstacle = plan.obstacle { return Self.refusal(obstacle) }
    guard let position = await identity(ofClusterNode: master), position.isMaster else {
      return Self.refusal("\(master) does not answer as a master")
    }
    let candidates = plan.candidates.filter { successor == nil || $0 == successor }
    guard let replica = await caughtUp(candidates, with: position, allowsLag: allowsLag) else {
      return Self.refusal(
        allowsLag
          ? "no promotable replica is connected to \(master)"
          : "no promotable replica is connected to \(master) and caught up within 2 s")
    }
    if let problem = await clockProblem(among: [replica], master) { return Self.refusal(problem) }
    // Checked last, so that a migration has the least time to begin unnoticed.
    if let obstacle = await migrationObstacle(at: master, in: cluster) {
      return Self.refusal(obstacle)
    }
    // Posted first, because a probe may see the promotion before the reply is read here.
    inbox.post(.switchoverRequested(replica: replica))
    let dialer = Dialer(node: replica, .operators, configuration, group)
    do throws(ConnectionError) {
      let answer = try await ask(dialer, [["CLUSTER", "FAILOVER"]])
      guard case .error(let text)? = answer.replies.first else { return .success(replica) }
      return Self.refusal("\(replica) rejected CLUSTER FAILOVER: \(text)")
    } catch {
      return Self.refusal(
        "\(replica) did not confirm CLUSTER FAILOVER, but may still execute it "
          + "(\(error.failure.reason))")
    }
  }

  private static func refusal(_ reason: String) -> Result<NodeAddress, FailoverRefusal> {
    .failure(FailoverRefusal(reason: reason))
  }

  private func migrationObstacle(at master: NodeAddress, in cluster: ClusterStatus) async -> String?
  {
    let serving: [NodeAddress] = cluster.shards.filter(\.view.isServing).compactMap(\.view.address)
    let others: [ClusterNode?] = await inOrder(serving.filter { $0 != master }) {
      await self.ownLine(of: $0)
    }
    guard let own = await ownLine(of: master) else {
      return "\(master) does not answer CLUSTER NODES"
    }
    return ShardSwitchover.migrationObstacle(master: own, others: others.compactMap { $0 })
  }

  private func ownLine(of address: NodeAddress) async -> ClusterNode? {
    let dialer = Dialer(node: address, .operators, configuration, group)
    let text = try? await ask(dialer, [["CLUSTER", "NODES"]]).replies.first?.text
    return ClusterNodeTable(text ?? "", from: address, usesTLS: false)?.myself
  }

  /// Polls the replicas until one has reached the master's offset, or the time is up.
  private func caughtUp(
    _ candidates: [NodeAddress], with master: NodeIdentity, allowsLag: Bool
  ) async -> NodeAddress? {
    let deadline = Self.nowMilliseconds + Self.catchUpMilliseconds
    while true {
      var replicas: [(address: NodeAddress, identity: NodeIdentity)] = []
      for address in candidates {
        guard let report = await identity(ofClusterNode: address) else { continue }
        replicas.append((address: address, identity: report))
      }
      let isLast = Self.nowMilliseconds >= deadline
      let best = ShardSwitchover.choose(
        among: replicas, master: master, allowsLag: allowsLag && isLast)
      if best != nil || isLast { return best }
      do { try await Task.sleep(for: .milliseconds(100)) } catch { return nil }
    }
  }

  private func identity(ofClusterNode address: NodeAddress) async -> NodeIdentity? {
    let dialer = Dialer(node: address, .operators, configuration, group)
    let commands = NodeIdentity.handshake + NodeIdentity.commands(withMaintenance: false)
    guard let answer = try? await ask(dialer, commands) else { return nil }
    return try? NodeIdentity(replies: answer.replies)
  }
}
