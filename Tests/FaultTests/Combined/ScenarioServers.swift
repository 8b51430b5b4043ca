// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Scenarios

/// The real servers of a scenario, in any mode.
struct ScenarioServers: Sendable {
  enum Deployment: Sendable {
    /// With Sentinel, or at a fixed address if the topology has no sentinels.
    case topology(Topology)
    case cluster(RedisCluster)
  }

  let deployment: Deployment
  /// The nodes of each shard.
  let shards: [[Node]]
  let sentinels: [Node]

  static func with<Result: Sendable>(
    _ scenario: Scenario, _ body: @Sendable (ScenarioServers) async throws -> Result
  ) async throws -> Result {
    let settings = scenario.settings
    // A relay costs threads for each connection, so only partitions get them.
    let isRelayed =
      !scenario.hasPauseLimit
      && scenario.faults.contains {
        [.isolateMaster, .cutHost, .lagReplica].contains($0.kind)
      }
    // A killed process leaves its writes in the page cache, so they need no fsync.
    let common = [
      "appendonly yes", "appendfsync no", "min-replicas-to-write \(settings.minReplicasToWrite)",
    ]
    guard scenario.mode == .cluster else {
      let options = TopologyOptions {
        $0.replicas = settings.replicas
        $0.sentinels = scenario.mode == .sentinel ? 3 : 0
        $0.relayed = isRelayed
        $0.downAfterMilliseconds = Int(scenario.timers.failureMilliseconds)
        $0.failoverTimeoutMilliseconds = Int(scenario.timers.failoverMilliseconds)
        $0.extraRedis = common
      }
      return try await Topology.with(options) {
        try await body(
          ScenarioServers(deployment: .topology($0), shards: [$0.nodes], sentinels: $0.sentinels))
      }
    }
    let options = RedisCluster.Options {
      $0.replicasPerMaster = settings.replicas
      $0.nodeTimeoutMilliseconds = Int(scenario.timers.failureMilliseconds)
      $0.isRelayed = isRelayed
      $0.extraConfiguration =
        common + [
          // Otherwise a replica that restarts after its master has died never starts an election.
          "cluster-replica-validity-factor 0",
          // Keeps replicas in their shards. `cluster-allow-replica-migration no` would too, but it
          // can leave a replaced master without slots instead of turning it into a replica.
          "cluster-migration-barrier 9",
        ]
    }
    return try await RedisCluster.with(options) { cluster in
      let shards = try await cluster.shards().map { [$0.master] + $0.replicas }
      return try await body(
        ScenarioServers(deployment: .cluster(cluster), shards: shards, sentinels: []))
    }
  }

  var cluster: RedisCluster? {
    if case .cluster(let cluster) = deployment { cluster } else { nil }
  }

  /// The daemon's arguments that name these servers.
  var arguments: [String] {
    switch deployment {
    case .cluster(let cluster): ["--cluster", cluster.addressList]
    case .topology(let lab) where sentinels.isEmpty: ["--redis", "\(lab.initialMaster.endpoint)"]
    case .topology(let lab): ["--sentinels", lab.sentinelList, "--master", lab.options.masterName]
    }
  }

  /// A shard's master and live replicas. Throws unless exactly one live node is a master.
  func nodes(of shard: Int) async throws -> (master: Node, replicas: [Node]) {
    let live = shards[shard].filter(\.isAnswering)
    var masters: [Node] = []
    for node in live where try await node.info("replication")["role"] == "master" {
      masters.append(node)
    }
    guard masters.count == 1 else { throw LabError.failed("shard \(shard) has masters \(masters)") }
    return (masters[0], live.filter { $0 !== masters[0] })
  }

  /// The master that most sentinels name; nil if there are no sentinels.
  func sentinelMaster() async throws -> Node? {
    guard case .topology(let lab) = deployment, !sentinels.isEmpty else { return nil }
    return try await eventually("a majority for a master") { try await lab.currentMaster() }
  }

  /// Waits until the live servers agree. It speeds up their gossip, but neither restarts nor
  /// removes a dead node.
  func settle() async throws {
    switch deployment {
    case .topology(let lab): try await lab.waitUntilAgreed()
    case .cluster(let cluster):
      guard shards.contains(where: { !$0.contains(where: \.isAnswering) }) else {
        return try await cluster.waitUntilConverged()
      }
      for node in cluster.nodes where node.isAnswering {
        try await eventually("\(node) marking the lost shard as failed", every: 100) {
          try await node.query(["CLUSTER", "INFO"]).text?.contains("cluster_slots_fail:0") == false
        }
      }
    }
  }

  /// Reads the value of each key directly from its master. A lost shard's keys are left out.
  func read(_ commands: [String: [String]]) async throws -> [String: String] {
    let owner: KeyOwner
    switch deployment {
    case .cluster(let cluster): owner = try await cluster.keyOwner()
    case .topology(let lab):
      let master = try await lab.currentMaster()
      owner = { _ in master }
    }
    var data: [String: String] = [:]
    for (key, command) in commands {
      guard let node = try? owner(key) else { continue }
      let database = cluster == nil ? AppCommand.database(of: key) : 0
      let reply = try await LabThread.run {
        let client = try node.connectBlocking()
        _ = try client.command(["SELECT", "\(database)"])
        return try client.command(command)
      }
      if case .error(let text) = reply { throw LabError.failed("\(node): \(key): \(text)") }
      data[key] = (reply.elements ?? [reply]).compactMap(\.text).joined(separator: ",")
    }
    return data
  }
}
