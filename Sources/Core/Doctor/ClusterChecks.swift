// SPDX-License-Identifier: Apache-2.0
import Failover

/// What is known about a cluster, in addition to its nodes.
package struct ClusterFacts: Sendable, Equatable {
  /// A master that owns slots, and its replicas. The addresses are those of
  /// ``DeploymentFacts/nodes``.
  package struct Shard: Sendable, Equatable {
    let master: String
    let replicas: [String]

    package init(master: String, replicas: [String]) {
      self.master = master
      self.replicas = replicas
    }
  }

  /// The settings that the checks read from each node.
  package static let parameters = [
    "cluster-node-timeout", "cluster-require-full-coverage", "cluster-replica-no-failover",
  ]
  /// The entry of a node's `info` that lists its migrating and importing slots.
  package static let openSlotsField = "open-slots"
  /// The entry that lists the IDs of nodes with neither an address nor slots.
  package static let replacedNodesField = "replaced-nodes"
  /// The entry with the node's own ID, and the one that lists the IDs that it flags as failing.
  package static let nodeIDField = "node-id"
  package static let flaggedNodesField = "flagged-nodes"
  /// The failure of a node whose address now leads to another cluster.
  package static let foreignFailure = "a node of a different cluster answers at this address"

  package var shards: [Shard] = []
  /// How many of ``shards`` have a verified master.
  package var servingShardCount = 0
  /// Whether the cluster is gone, and the seeds lead to one that an operator can accept.
  package var awaitsAcceptance = false
  /// Whether a sample of the keys has a user's attached keys under the name used with Sentinel.
  package var hasUntaggedIndexes = false
  /// Why each seed that is not a member leads to no cluster.
  package var seedFailures: [String: String] = [:]

  package init() {}
}

extension Doctor {
  static let clusterChecks: [Check] =
    [
      coverage, openSlots, voters, shardReplicas, nodeTimeout, fullCoverage, emptyRestarts,
      untaggedIndexes, seeds, replacedNodes, masterHosts, bus, shortNodeTimeout, chainedReplicas,
    ]
    + nodeChecks + shardChecks.map(forEachShard)

  private static let slotCount: Int64 = 16_384

  /// Applies a check for one master and its replicas to each shard.
  private static func forEachShard(_ check: @escaping Check) -> Check {
    { facts in
      (facts.cluster?.shards ?? []).flatMap { shard in
        var part = facts
        part.nodes = facts.nodes.filter {
          $0.address == shard.master || shard.replicas.contains($0.address)
        }
        return check(part)
      }
    }
  }

  private static let coverage: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let assigned = node.infoNumber("cluster_slots_assigned"), assigned < slotCount else {
        return nil
      }
      return Finding(
        .critical, "slots-unassigned", node.address,
        "only \(assigned) of \(slotCount) hash slots are assigned",
        "Requests for the other slots fail. Stop all writes, then run redis-cli --cluster fix.")
    }
  }

  private static let openSlots: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let slots = node.info[ClusterFacts.openSlotsField], !slots.isEmpty else { return nil }
      return Finding(
        .warning, "slots-open", node.address, "slots are being migrated: \(slots.prefix(80))",
        "This is normal during resharding. Otherwise finish the migration, because multi-key "
          + "commands in these slots can wait until they time out: MIGRATE the remaining keys, "
          + "then run CLUSTER SETSLOT <slot> NODE <target ID> on the target and then on the "
          + "source. Stop all writes before you use redis-cli --cluster fix, which can lose "
          + "concurrent writes.")
    }
  }

  private static let seeds: Check = { facts in
    (facts.cluster?.seedFailures ?? [:]).sorted { $0.key < $1.key }.map { seed, failure in
      Finding(
        .warning, "seed-unusable", seed,
        "listed in cluster.addresses, but does not lead to the cluster: \(failure)",
        "A new host may not find the cluster. Replace it with a current node in cluster.addresses.")
    }
  }

  private static let replacedNodes: Check = { facts in
    let lists: [String] = facts.reachableNodes.compactMap {
      $0.info[ClusterFacts.replacedNodesField]
    }
    let ids = Set(lists.flatMap { $0.split(separator: " ") })
    return ids.sorted().map { id in
      Finding(
        .warning, "node-not-forgotten", deployment,
        "the cluster still lists node \(id), which has no address (noaddr)",
        "If it was a replica, writes that wait for all replicas fail. Run CLUSTER FORGET \(id) on "
          + "every node within one minute.")
    }
  }

  private static let voters: Check = { facts in
    guard let count = facts.cluster?.shards.count, (1...2).contains(count) else { return [] }
    return [
      Finding(
        .critical, "masters-too-few", deployment, "fewer than three masters own slots",
        "A failover needs the votes of a majority of the masters. Run at least three shards.")
    ]
  }

  private static let masterHosts: Check = { facts in
    let masters = Set(facts.cluster?.shards.map(\.master) ?? [])
    // Fewer masters have their own finding.
    guard masters.count > 2 else { return [] }
    let voters = facts.nodes.filter { masters.contains($0.address) }
    return sharedHosts(of: voters).filter(\.isFatal).map { shared in
      Finding(
        .warning, "masters-share-host", shared.host,
        "\(shared.count) of \(voters.count) masters share one host",
        "If that host fails, the other masters have no majority and cannot elect replicas. Move "
          + "masters to other hosts with `holdfast switchover --spread`. Ignore this if the host "
          + "is a load balancer.")
    }
  }

  private static let bus: Check = { facts in
    let flagged = facts.reachableNodes.flatMap {
      ($0.info[ClusterFacts.flaggedNodesField] ?? "").split(separator: " ").map(String.init)
    }
    let ids = Set(flagged)
    return facts.reachableNodes.filter { ids.contains($0.info[ClusterFacts.nodeIDField] ?? "") }
      .map {
        Finding(
          .warning, "node-flagged-down", $0.address,
          "this host reaches it, but other nodes flag it as failing",
          "This is normal just after a restart. Otherwise the node cannot take part in a "
            + "failover: check that all nodes can reach its cluster bus port.")
      }
  }

  /// On Redis 8, a replica keeps following its old master if it hears of that node's demotion
  /// before it hears from the new master.
  private static let chainedReplicas: Check = { facts in
    func source(of node: DeploymentFacts.Server) -> DeploymentFacts.Server? {
      facts.reachableNodes.first {
        $0.host == node.info["master_host"] && "\($0.port)" == node.info["master_port"]
      }
    }
    return facts.replicas.compactMap { replica in
      guard let middle = source(of: replica), let master = source(of: middle),
        master.role == "master", let id = master.info[ClusterFacts.nodeIDField]
      else { return nil }
      return Finding(
        .advice, "replica-chained", replica.address,
        "it follows the replica \(middle.address) instead of the master",
        "It cannot confirm writes or be promoted. Run CLUSTER REPLICATE \(id) on it.")
    }
  }

  private static let shortNodeTimeout: Check = { facts in
    let name = ServerTimeout.name(isCluster: true)
    guard let value = facts.reachableNodes.compactMap({ $0.number(name) }).min(),
      value < ServerTimeout.safeMillisecondsMin
    else { return [] }
    let command = ServerTimeout.command(masterName: nil).joined(separator: " ")
    return [
      Finding(
        .warning, "node-timeout-short", deployment, "\(name) is \(value)",
        "A fork or a slow command can trigger a failover. Run \(command) on every node.")
    ]
  }

  private static let shardReplicas: Check = { facts in
    guard facts.cluster?.awaitsAcceptance != true else { return [] }
    return (facts.cluster?.shards ?? []).compactMap { shard in
      let isCovered = facts.replicas.contains {
        shard.replicas.contains($0.address) && $0.settings["cluster-replica-no-failover"] != "yes"
      }
      guard !isCovered else { return nil }
      return Finding(
        .critical, "shard-without-replica", shard.master, "no replica can replace this master",
        "If it fails, its slots are unavailable. Start its replica, or add one with redis-cli "
          + "--cluster add-node --cluster-slave, and leave cluster-replica-no-failover off.")
    }
  }

  private static let nodeTimeout: Check = { facts in
    guard let timeout = facts.serverTimeout, facts.doesTimeoutOutlastWait else { return [] }
    return [
      Finding(
        .warning, "node-timeout-long", deployment,
        "with cluster-node-timeout \(timeout.milliseconds), a failover can take "
          + "\(timeout.waitMillisecondsMin) ms, but requests wait only \(facts.waitMilliseconds) ms",
        "Requests will fail with NOMASTER"
          + (facts.failover.usesFastFailover ? " if a master freezes or its host fails" : "")
          + ". Lower cluster-node-timeout on every node (\(ServerTimeout.recommendedMilliseconds) "
          + "suits most networks), or raise failover.waitMilliseconds.")
    ]
  }

  private static let fullCoverage: Check = { facts in
    facts.reachableNodes.filter { $0.settings["cluster-require-full-coverage"] == "yes" }.map {
      Finding(
        .warning, "full-coverage-required", $0.address, "cluster-require-full-coverage is on",
        "An outage of one shard stops all others. Run CONFIG SET cluster-require-full-coverage no "
          + "on every node, then CONFIG REWRITE.")
    }
  }

  private static let untaggedIndexes: Check = { facts in
    guard facts.cluster?.hasUntaggedIndexes == true else { return [] }
    return [
      Finding(
        .critical, "attached-keys-unconverted", "sessions",
        "some user:UID:keys indexes were copied to the cluster without a hash tag",
        "SESSION.LOGOUTALL misses the keys that they list. Repeat the copy as described in "
          + "guides/cluster-migration.md in the manual, or delete these indexes and the keys that "
          + "they list, which logs those users out.")
    ]
  }

  private static let emptyRestarts: Check = { facts in
    facts.reachableNodes.filter { $0.settings["save"] == "" && $0.settings["appendonly"] == "no" }
      .map {
        Finding(
          .warning, "persistence-off", $0.address, "save and appendonly are off",
          "A master that restarts before it is replaced comes back empty and wipes its replicas. "
            + "Run CONFIG SET appendonly yes, or disable automatic restarts.")
      }
  }
}
