// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import RESP
import Monitor
import Wording

/// Collects the facts that decide which features a deployment supports. It changes nothing.
struct Survey: Sendable {
  private typealias Server = DeploymentFacts.Server

  /// How many servers are queried at a time.
  private static let concurrencyMax = 32

  private let sentinels: Prober
  private let redis: Prober
  private let target: Target
  private let permissions: [Permission]

  init(_ request: SetupRequest, sentinels: Prober, redis: Prober, target: Target) {
    self.sentinels = sentinels
    self.redis = redis
    self.target = target
    permissions =
      (target.isCluster ? Permission.cluster : [])
      + request.wantedFeatures(for: target.kind).permissions(in: target.kind)
  }

  /// Throws if the sentinels cannot work together.
  func facts(about servers: Servers) async throws(SetupError) -> DeploymentFacts {
    var facts = DeploymentFacts()
    facts.masterName = target.master
    if target.isCluster {
      facts.cluster = ClusterFacts()
      facts.cluster?.shards = servers.shards.map {
        .init(master: "\($0.master)", replicas: $0.replicas.map(\.description))
      }
    }
    let nodes: [NodeAddress] = servers.shards.flatMap { [$0.master] + $0.replicas }
    facts.sentinels = await all(servers.sentinels) { await ask($0, isSentinel: true) }
    if let finding = Doctor.sharedIDFinding(Server.clones(among: facts.sentinels)) {
      throw SetupError("\(finding.subject): \(finding.title). \(finding.advice)")
    }
    let replicas = servers.shards.map(\.replicas)
    facts.nodes = await all(nodes) { node in
      let peers = replicas.first { $0.contains(node) }?.filter { $0 != node }
      return await ask(node, isSentinel: false, peers: peers ?? [])
    }
    return facts
  }

  /// Queries the servers in order. A server with several addresses is returned once.
  private func all(
    _ addresses: [NodeAddress], _ ask: @escaping @Sendable (NodeAddress) async -> Server
  ) async -> [Server] {
    let servers = await inOrder(addresses.withoutDuplicates, limit: Self.concurrencyMax, ask)
    return Server.distinct(servers.map { ($0.info["run_id"], $0) })
  }

  /// - Parameter peers: The replicas that a replica may have to follow after a failover.
  private func ask(_ address: NodeAddress, isSentinel: Bool, peers: [NodeAddress] = []) async
    -> Server
  {
    let prober = isSentinel ? sentinels : redis
    var collector = FactCollector<SetupError>(address, user: prober.user) {
      (commands) async throws(SetupError) in try await prober.ask(commands, at: address).replies
    }
    do throws(SetupError) {
      if isSentinel {
        try await collector.readSentinel(masterName: target.master ?? "")
      } else {
        try await collector.readNode(isCluster: target.isCluster)
        try await collector.readCommands()
        if target.kind != .single { await collector.readDirectClients() }
        try await collector.readReplicationLogin(at: peers, prober.askAnonymously)
      }
      try await collector.readDenied(of: permissions, isSentinel: isSentinel)
      // A denied INFO is a permission to grant, and not a failure.
      collector.server.failure = nil
    } catch {
      collector.server.failure = error.description
    }
    return collector.server
  }
}

extension DeploymentFacts {
  /// Sentinels learn of each other from messages that each sends every two seconds.
  private static let formingSeconds = 10
  /// A replica retries its first connection after a second.
  private static let connectingSeconds = 3

  /// What the servers are expected to complete shortly; nil if there is nothing to wait for.
  var pendingStep: String? {
    guard syncingReplicas.isEmpty else {
      return "\(counted(syncingReplicas.count, "replica")) to finish syncing"
    }
    return isForming ? "the new servers to find each other" : nil
  }

  /// Whether Sentinel's servers look incomplete, but have only just started.
  private var isForming: Bool {
    let uptimes: [Int] = (sentinels + nodes).compactMap { Int($0.info["uptime_in_seconds"] ?? "") }
    guard kind == .sentinel, let uptime = uptimes.min() else { return false }
    let lacksServers = sentinels.count < 3 || nodes.count < 3
    return !isolatedSentinels.isEmpty && uptime < Self.formingSeconds
      || lacksServers && uptime < Self.connectingSeconds
  }

  /// The replicas that answer, but do not follow their master's stream yet.
  var syncingReplicas: [String] {
    nodes.filter {
      $0.failure == nil && $0.role == "slave" && $0.info["master_link_status"] == "down"
    }.map(\.address)
  }
}
