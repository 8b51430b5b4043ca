// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import RESP

// The small part of doctor's examination that status and the metrics repeat.
extension TopologyMonitor {
  private static let checksMax = 32

  /// Opens a new connection to each node that a failover relies on, and reads the facts for
  /// `DeploymentFacts.nodeRisk`. Only a node that rejects the connection has a `failure`.
  package func checkNodes() async -> [DeploymentFacts.Server] {
    let status = status
    guard let layout = status.layout else { return [] }
    let promotable: [[NodeAddress]] =
      status.cluster?.shards.map { $0.replicas.filter(\.isPromotable).map(\.address) }
      ?? [status.replicas.filter { $0.priority > 0 }.map(\.address)]
    let needed: [NodeAddress] =
      layout.shards.map(\.master) + promotable.joined().filter(layout.isInSync)
    let nodes = nodesInUse.filter { needed.contains($0) }
    return await inOrder(nodes, limit: Self.checksMax) { node in
      let shard = promotable.first { $0.contains(node) }
      let peers = (shard ?? []).filter { $0 != node && nodes.contains($0) }
      let report = await self.check(node, peers: peers)
      guard report.failure != nil else { return report }
      // Retry once, because Sentinel closes all connections when it reconfigures a node.
      return await self.check(node, peers: peers)
    }
  }

  /// - Parameter peers: The replicas that this node may have to follow after a failover.
  private func check(_ address: NodeAddress, peers: [NodeAddress]) async -> DeploymentFacts.Server {
    var report = DeploymentFacts.Server(address)
    do throws(ConnectionError) {
      let link = try await nodeLinks.open(address)
      func ask(_ commands: [[String]]) async throws(ConnectionError) -> [RESPValue] {
        try await link.ask(commands, timeoutMilliseconds: Self.askMilliseconds)
      }
      let user = configuration.redisCredentials()?.username ?? "default"
      var collector = FactCollector<ConnectionError>(address, user: user, ask: ask)
      defer { report = collector.server }
      for reply in try await ask([["INFO", "persistence"], ["INFO", "replication"]]) {
        collector.server.readInfoLines(reply)
      }
      try await collector.readCommands()
      if !peers.isEmpty { try await collector.readReplicationLogin(at: peers, askAnonymously) }
    } catch {
      report.failure = error.rejection
    }
    return report
  }

  /// The nodes in use, with only the facts that decide `isGuarded` and `transactionReplay`.
  ///
  /// - Parameter withHold: Whether to check that each unguarded node could be held, too.
  package func examineRestarts(withHold: Bool) async -> [DeploymentFacts.Server] {
    let user: String? = configuration.redisCredentials()?.username
    guard user != nil || status.layout != nil else { return [] }
    let trial = user.map { DefaultUserTrial(user: $0) }
    let commands: [[String]] = [
      ["INFO"], ["CONFIG", "GET", GuardMark.parameter], ["CONFIG", "GET", ResyncDelay.parameters],
    ]
    let hold = withHold && status.layout != nil
    let needed = Permission.hold(in: configuration.cluster == nil ? .sentinel : .cluster)
    return await inOrder(nodesInUse, limit: Self.checksMax) { address in
      var (report, replies) = await self.check(address, commands + (trial?.commands ?? []))
      guard replies.count >= commands.count else { return report }
      for reply in replies[1..<commands.count] { report.readSettings(reply) }
      report.mayDefaultUserWrite = trial.map { $0.mayWrite(replies) } ?? true
      guard hold, report.isGuarded != true else { return report }
      let dialer = Dialer(node: address, .operators, self.configuration, self.group)
      let denied = try? await self.deniedPermissions(of: needed, user: user ?? "default", dialer)
      report.deniedPermissions = denied ?? []
      return report
    }
  }

  private var nodesInUse: [NodeAddress] {
    let status = status
    let known: [NodeAddress?]
    if let cluster = status.cluster {
      known = cluster.shards.flatMap {
        [$0.view.address] + $0.replicas.map { Optional($0.address) }
      }
    } else {
      known = [status.view.address] + status.replicas.map { Optional($0.address) }
    }
    let foreign = status.cluster?.foreignAddresses ?? []
    return known.compactMap { $0 }.filter { !foreign.contains($0) }.withoutDuplicates
  }

  /// - Parameter commands: The first must be `INFO`.
  private func check(_ address: NodeAddress, _ commands: [[String]]) async
    -> (report: DeploymentFacts.Server, replies: [RESPValue])
  {
    var report = DeploymentFacts.Server(address)
    let dialer = Dialer(node: address, .operators, configuration, group)
    do {
      let replies = try await ask(dialer, commands).replies
      report.readInfoLines(replies[0])
      return (report, replies)
    } catch {
      report.failure = error.rejection
      return (report, [])
    }
  }
}

extension ConnectionError {
  /// A full node may close the connection without an error reply.
  fileprivate var rejection: String? { failure.isRejection || isClosed ? failure.reason : nil }
}

extension ProbeFailure {
  /// Whether a running server has turned the connection away.
  package var isRejection: Bool {
    switch self {
    case .tls, .authentication: true
    case .busy(let text): text.contains("max number of clients")
    case .refused, .unreachable, .timedOut, .malformed: false
    }
  }
}
