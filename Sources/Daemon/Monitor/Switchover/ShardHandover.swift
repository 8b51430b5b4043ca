// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Replaces a cluster's running master, for operators, guards and daemons alike.
///
/// It sends a plain `CLUSTER FAILOVER` to a replica. The master then pauses writes until that
/// replica has them all, so none is lost.
package struct ShardHandover: Sendable {
  /// The servers, and how to reach them.
  package struct Site: Sendable {
    let master: NodeAddress
    /// Groups of replicas, by preference. Within a group, the one with the most data is chosen.
    let successors: [[NodeAddress]]
    let nodeLinks: ServerLinks
    /// The masters that may be importing one of this master's slots.
    var otherMasters: [NodeAddress] = []

    package init(master: NodeAddress, successors: [[NodeAddress]], nodeLinks: ServerLinks) {
      (self.master, self.successors, self.nodeLinks) = (master, successors, nodeLinks)
    }
  }

  private static let retriesMax = 10
  private static let retryInterval = Duration.milliseconds(100)
  /// Nodes exchange a ping within half of the recommended `cluster-node-timeout`.
  private static let gossipMilliseconds: Int64 = 3000
  private static let pollsPerCatchUp: Int64 = 20

  let site: Site
  private let tolerance: ShardSwitchover.Tolerance
  let master: ServerLink
  package let successor: ServerLink

  static var now: Int64 { TopologyMonitor.nowMilliseconds }

  /// Chooses the successor and checks it. Changes nothing.
  package init(_ site: Site, purpose: SwitchoverPurpose) async throws(FailoverRefusal) {
    let tolerance = ShardSwitchover.Tolerance(purpose)
    let own = try await site.nodeLinks.reach(site.master)
    guard own.node.identity.isMaster else {
      throw FailoverRefusal("\(site.master) does not answer as a master")
    }
    var chosen: ServerLink.Inspection?
    for group in site.successors where chosen == nil {
      chosen = await Self.caughtUp(group, with: own.node.identity, tolerance, site.nodeLinks)
    }
    guard let replica = chosen else {
      let wait = tolerance.catchUpMilliseconds
      let time = wait < 1000 ? "\(wait) ms" : "\(wait / 1000) s"
      throw FailoverRefusal(
        "no promotable replica is connected to \(site.master)"
          + (tolerance.allowsLag ? "" : " and caught up within \(time)"))
    }
    if !tolerance.allowsClockSkew, let clock = replica.node.clock, let reference = own.node.clock,
      let problem = SwitchoverChecks.clockProblem(
        of: replica.link.address, clock, master: reference)
    {
      throw FailoverRefusal(problem)
    }
    (self.site, self.tolerance, master, successor) = (site, tolerance, own.link, replica.link)
  }

  /// Returns when the successor has accepted the command.
  ///
  /// - Parameters:
  ///   - deadline: No failover is requested after this time.
  ///   - willRequest: Called just before each request.
  package func start(by deadline: Int64 = .max, willRequest: () -> Void = {})
    async throws(FailoverRefusal)
  {
    await awaitMastersKnowledge(by: deadline)
    var retriesLeft = Self.retriesMax
    while true {
      // Checked last, so that a migration has the least time to begin unnoticed.
      if let obstacle = await slotObstacle() { throw FailoverRefusal(obstacle) }
      guard Self.now <= deadline else { throw FailoverRefusal("the checks took too long") }
      willRequest()
      guard let text = try await request() else { return }
      // After a stall of its master, a replica takes a moment to reconnect on the cluster bus.
      let isTransient = text.contains("down or failed")
      guard isTransient, retriesLeft > 0 else {
        throw FailoverRefusal(
          "\(successor.address) rejected CLUSTER FAILOVER: \(text)", isFinal: !isTransient)
      }
      retriesLeft -= 1
      try? await Task.sleep(for: Self.retryInterval)
    }
  }

  /// How many requests for votes the successor has sent; nil if it does not answer.
  package func voteRequestCount() async -> Int? {
    let replies = try? await successor.ask(
      [["CLUSTER", "INFO"]], timeoutMilliseconds: ServerLinks.replyMilliseconds)
    guard let info = replies?.first, info.infoField("cluster_state") != nil else { return nil }
    return info.infoField("cluster_stats_messages_auth-req_sent").flatMap { Int($0) } ?? 0
  }

  /// Waits until the master lists the successor as its replica. Just after a failover it may not,
  /// and would then ignore the request.
  private func awaitMastersKnowledge(by deadline: Int64) async {
    guard let id = await Self.table(of: successor)?.myself?.id else { return }
    let end = min(deadline, Self.now + Self.gossipMilliseconds)
    while Self.now < end, let table = await Self.table(of: master), let own = table.myself,
      !table.nodes.contains(where: { $0.id == id && $0.masterID == own.id })
    {
      do { try await Task.sleep(for: Self.retryInterval) } catch { return }
    }
  }

  /// Returns the successor's error, or nil if it has accepted.
  private func request() async throws(FailoverRefusal) -> String? {
    do throws(ConnectionError) {
      guard case .error(let text)? = try await successor.ask([["CLUSTER", "FAILOVER"]]).first
      else { return nil }
      return text
    } catch {
      throw FailoverRefusal(
        "\(successor.address) did not confirm CLUSTER FAILOVER, but may still execute it "
          + "(\(error.failure.reason))", isFinal: true)
    }
  }

  private func slotObstacle() async -> String? {
    let others: [NodeAddress: ClusterNode] = await answers(of: site.otherMasters) { [site] in
      await Self.table(of: try await site.nodeLinks.open($0))?.myself
    }
    guard let own = await Self.table(of: master)?.myself else {
      return "\(master.address) does not answer CLUSTER NODES"
    }
    guard !own.slots.isEmpty else { return "\(master.address) has already been replaced" }
    return tolerance.allowsOpenSlots
      ? nil : ShardSwitchover.migrationObstacle(master: own, others: Array(others.values))
  }

  private static func table(of node: ServerLink) async -> ClusterNodeTable? {
    let text = try? await node.ask([["CLUSTER", "NODES"]]).first?.text
    return ClusterNodeTable(text ?? "", from: node.address, usesTLS: false)
  }

  /// Polls the replicas until one has reached the master's offset, or the time is up.
  private static func caughtUp(
    _ candidates: [NodeAddress], with master: NodeIdentity, _ tolerance: ShardSwitchover.Tolerance,
    _ links: ServerLinks
  ) async -> ServerLink.Inspection? {
    let deadline = now + tolerance.catchUpMilliseconds
    let interval = Duration.milliseconds(tolerance.catchUpMilliseconds / pollsPerCatchUp)
    while true {
      let reports = await answers(of: candidates) { try await links.open($0).inspect() }
      let replicas: [(address: NodeAddress, identity: NodeIdentity)] =
        candidates.compactMap { reports[$0] }.map { ($0.link.address, $0.node.identity) }
      let isLast = now >= deadline
      let best = ShardSwitchover.choose(
        among: replicas, master: master, allowsLag: tolerance.allowsLag && isLast)
      if best != nil || isLast { return best.flatMap { reports[$0] } }
      do { try await Task.sleep(for: interval) } catch { return nil }
    }
  }
}
