// SPDX-License-Identifier: Apache-2.0
import Failover

// Whether a failover would find an eligible replica with recent data.
extension Doctor {
  static let replicationChecks: [Check] = [
    reach, masters, replicaHosts, masterPasswords, saving, drift, versions, replicaCount,
    replicaAddresses, priorities, replicaLinks, minReplicas, persistence, masterHost, backlog,
    clocks, mode,
  ]

  /// The checks that also apply to all nodes of a cluster, and to each of its shards.
  static let nodeChecks: [Check] = [reach, masterPasswords, saving, drift, versions, clocks]
  static let shardChecks: [Check] = [replicaHosts, replicaLinks, minReplicas, backlog]

  private static let reach: Check = { facts in
    facts.nodes.compactMap { node in
      guard let failure = node.failure else { return nil }
      func refusal(_ code: String, _ advice: String) -> Finding {
        Finding(.critical, code, node.address, failure, advice)
      }
      // The nodes of a replaced cluster are not expected to answer.
      let isReplaced = facts.cluster?.awaitsAcceptance == true
      if failure == ClusterFacts.foreignFailure, !isReplaced {
        return Finding(
          .warning, "node-foreign", node.address, failure,
          "Restore the node, or remove it with CLUSTER FORGET on every other node.")
      }
      if node.isProtected {
        return refusal(
          "protected-mode",
          "Set a password on the node (requirepass and masterauth, or ACL users) and in "
            + "redis.passwordFile. Do not disable protected-mode without one."
        )
      }
      if node.refusesCredentials {
        return refusal(
          "node-refuses-credentials",
          "Check redis.passwordFile and redis.username. ACLs are not replicated, so create the "
            + "user on every node."
        )
      }
      if failure.contains("max number of clients") {
        return refusal(
          "clients-full",
          "The node rejects new connections. Run CONFIG SET maxclients \(advisedClientsMax) on "
            + "every node, and look for apps that bypass Holdfast."
        )
      }
      guard !isReplaced else { return nil }
      if node.isHeldByGuard {
        return Finding(
          .warning, "node-unreachable", node.address, "its guard is waiting to start Redis",
          "Start the shard's other hosts. The journal of the node's unit gives the reason for the "
            + "wait. See guides/guard.md in the manual.")
      }
      let risk =
        if facts.masterName == nil {
          ""
        } else if facts.master == nil {
          " If it was the master and has no persistence, let a replica take over first, or the "
            + "replicas will copy its empty dataset."
        } else {
          " If it is promoted, this host will have no master."
        }
      return Finding(
        .warning, "node-unreachable", node.address, "unreachable from this host: \(failure)",
        "Start it, or check the network and the unit's IPAddressAllow=." + risk)
    }
  }

  /// A former master that was not made a replica may still be promoted, with its old data.
  private static let masters: Check = { facts in
    let masters = facts.reachableNodes.filter { $0.role == "master" }
    guard facts.masterName != nil, masters.count > 1 else { return [] }
    return [
      Finding(
        .critical, "masters-many", masters.map(\.address).joined(separator: ", "),
        "several nodes report the master role",
        "This is normal for 10 s after a failover. If it persists, writes can be lost: run "
          + "REPLICAOF on the node that the sentinels do not report as master."
      )
    ]
  }

  private static let replicaHosts: Check = { facts in
    guard let master = facts.master, !NodeAddress.isLoopback(host: master.host) else { return [] }
    return facts.replicas.filter { $0.host == master.host }.map {
      Finding(
        .warning, "replica-with-master", $0.address, "this replica runs on the master's host",
        "They will fail together. Move the replica to another host.")
    }
  }

  /// A missing password shows only after a failover, when the old master is to follow the new one.
  private static let masterPasswords: Check = { facts in
    facts.reachableNodes.compactMap { node in
      if let refusal = node.masterPasswordRefusal, node.hasMasterPassword != false {
        return Finding(
          .critical, "masterauth-refused", node.address, "its masterauth is rejected by \(refusal)",
          "It cannot replicate from that node. On every node, run CONFIG SET masterauth (and "
            + "masteruser) with valid credentials, then CONFIG REWRITE."
        )
      }
      guard node.hasMasterPassword == false,
        facts.reachableNodes.contains(where: { $0.isOpen == false && $0.address != node.address })
      else { return nil }
      return Finding(
        .critical, "masterauth-missing", node.address,
        "masterauth is not set, but other nodes require a password",
        "It cannot replicate after a failover. On every node, run CONFIG SET masterauth (and "
          + "masteruser), then CONFIG REWRITE."
      )
    }
  }

  private static let saving: Check = { facts in
    facts.reachableNodes.compactMap { node in
      let failed = node.diskErrors
      guard !failed.isEmpty else { return nil }
      let canSwitch = node.role == "master" && (facts.masterName != nil || facts.cluster != nil)
      let shard = facts.cluster == nil ? "" : " --master \(node.address)"
      let switchover = " To keep writes working, run `holdfast switchover\(shard)`."
      return Finding(
        .critical, "saving-fails", node.address, failed.joined(separator: ", "),
        "Redis may reject writes (MISCONF) or lose them in a restart. Check its log for a full "
          + "disk or a failed fork (vm.overcommit_memory)." + (canSwitch ? switchover : "")
      )
    }
  }

  /// After a failover another node's settings apply.
  private static let drift: Check = { facts in
    [
      "maxmemory", "maxmemory-policy", "appendonly", "save", "min-replicas-to-write",
      "repl-backlog-size", "timeout", "cluster-node-timeout",
    ].compactMap { name in
      let values = Dictionary(grouping: facts.reachableNodes.filter { $0.settings[name] != nil }) {
        $0.settings[name] ?? ""
      }
      guard values.count > 1 else { return nil }
      let text = values.sorted { $0.key < $1.key }
        .map { "'\($0.key)' on \($0.value.map(\.address).sorted().joined(separator: " and "))" }
      return Finding(
        .warning, "nodes-differ", deployment, "\(name) is \(text.joined(separator: ", "))",
        "A failover would change the effective value. Run CONFIG SET \(name) with the same value "
          + "on every node, then CONFIG REWRITE."
      )
    }
  }

  private static let versions: Check = { facts in
    let all = (facts.reachableNodes + facts.reachableSentinels)
      .compactMap { server in server.version.map { (server, $0) } }
    var findings = all.compactMap { server, version -> Finding? in
      let parts = (server.info["redis_version"] ?? "").split(separator: ".").compactMap { Int($0) }
      guard parts.count > 1, (parts[0], parts[1]) < (6, 2) else { return nil }
      return Finding(
        .critical, "version-old", server.address, "version \(version) is not supported",
        "Upgrade to Redis 6.2 or later.")
    }
    let versions = Set(all.map(\.1))
    if versions.count > 1 {
      findings.append(
        Finding(
          .advice, "versions-differ", deployment,
          "servers run different versions: \(versions.sorted().joined(separator: ", "))",
          "Finish the upgrade soon: an older replica may be unable to sync from a newer master."
        ))
    }
    return findings
  }

  private static let replicaCount: Check = { facts in
    guard facts.masterName != nil, facts.master != nil else { return [] }
    // Sentinels list the replicas: if none is reachable, the number is unknown.
    guard !facts.reachableSentinels.isEmpty, facts.areReplicasKnown else { return [] }
    // A replica that does not answer counts here: it has a separate finding.
    let known = facts.nodes.count - 1
    guard known < 2 || facts.replicas.isEmpty else { return [] }
    return [
      facts.replicas.isEmpty
        ? Finding(
          .critical, "replicas-too-few", deployment,
          known == 0 ? "there is no replica" : "no replica is reachable",
          "A failover is impossible. "
            + (known == 0 ? "Run two replicas on other hosts." : "Start the replicas."))
        : Finding(
          .warning, "replicas-too-few", deployment, "there is only one replica",
          "After a failover, no replica is left until the old master returns. Run two replicas.")
    ]
  }

  /// Only live connections count, because a master can still list a restarted replica's old one.
  private static let replicaAddresses: Check = { facts in
    guard facts.masterName != nil, let master = facts.master else { return [] }
    let listed = master.info.compactMap {
      ConnectedReplica(name: ArraySlice($0.key.utf8), value: ArraySlice($0.value.utf8))
    }
    return listed.filter(\.isLive).repeatedAddresses.map(\.description).sorted().map {
      Finding(
        .warning, "replica-address-shared", $0, "several replicas announce this address",
        "Their confirmations are indistinguishable, so writes can stall or be lost in a failover. "
          + "Check replica-announce-ip and replica-announce-port in every replica's configuration "
          + "file, and restart each replica whose file you correct.")
    }
  }

  private static let priorities: Check = { facts in
    guard !facts.replicas.isEmpty else { return [] }
    let zero = facts.replicas.filter { $0.priority == 0 }
    if zero.count == facts.replicas.count {
      return [
        Finding(
          .critical, "priority-zero", deployment, "all replicas have replica-priority 0",
          "No replica can be promoted. Run CONFIG SET replica-priority 100 on the replicas.")
      ]
    }
    return zero.map {
      Finding(
        .advice, "priority-zero", $0.address, "replica-priority is 0",
        "This replica is never promoted. Unless it is only for backups, run CONFIG SET "
          + "replica-priority 100."
      )
    }
  }

  private static let replicaLinks: Check = { facts in
    facts.replicas.flatMap { replica -> [Finding] in
      var findings: [Finding] = []
      // Without a master all links are down.
      if facts.master != nil, let status = replica.info["master_link_status"], status != "up" {
        findings.append(
          Finding(
            .warning, "replica-link-down", replica.address,
            "replication from the master is \(status)",
            "The replica is falling behind and may not be promoted. Check its log for a wrong "
              + "masterauth, network errors or a full resync."
          ))
      }
      if replica.settings["replica-read-only"] == "no" {
        findings.append(
          Finding(
            .warning, "replica-writable", replica.address, "replica-read-only is disabled",
            "Writes to this replica are lost at the next resync. Run CONFIG SET "
              + "replica-read-only yes."))
      }
      return findings
    }
  }

  private static let minReplicas: Check = { facts in
    guard let master = facts.master, let value = master.number("min-replicas-to-write") else {
      return []
    }
    // The master's own count, if it reports one.
    let count = master.infoNumber("min_slaves_good_slaves") ?? Int64(facts.replicas.count)
    if value > count {
      return [
        Finding(
          .critical, "min-replicas-too-many", master.address,
          "min-replicas-to-write is \(value), but the number of healthy replicas is \(count)",
          "Redis rejects all writes (NOREPLICAS). Restore the replicas. Until then, CONFIG SET "
            + "min-replicas-to-write \(count) allows writes. If you set this value for a move to a "
            + "cluster, keep it and switch this host to cluster.addresses."
        )
      ]
    }
    guard value == 0, !facts.isDurabilityReplicated, facts.replicas.count > 1 else { return [] }
    return [
      Finding(
        .advice, "min-replicas-zero", master.address, "min-replicas-to-write is 0",
        "An isolated master keeps accepting writes that will be lost. Set min-replicas-to-write 1 "
          + "and min-replicas-max-lag \(minReplicasMaxLagSeconds), or use durability.mode: "
          + "replicated."
      )
    ]
  }

  private static let persistence: Check = { facts in
    let isOff = facts.reachableNodes.filter {
      $0.settings["save"] == "" && $0.settings["appendonly"] == "no"
    }
    guard let first = isOff.first else { return [] }
    guard facts.masterName != nil else {
      return [
        Finding(
          .warning, "persistence-off", first.address, "save and appendonly are off",
          "Restarting Redis loses every session. Run CONFIG SET appendonly yes.")
      ]
    }
    let areAll = isOff.count == facts.reachableNodes.count
    return [
      Finding(
        .warning, "persistence-off", areAll ? deployment : first.address,
        areAll ? "no node writes to disk" : "save and appendonly are off",
        "A master that restarts before Sentinel notices comes back empty and wipes its replicas. "
          + "Run CONFIG SET appendonly yes, or disable automatic restarts."
      )
    ]
  }

  private static let masterHost: Check = { facts in
    guard let master = facts.master, !NodeAddress.isLoopback(host: master.host) else { return [] }
    let together = facts.sentinels.filter { $0.host == master.host }.count
    // With two sentinels each of them is needed, wherever it runs.
    guard together > 0, facts.sentinels.count > 2,
      facts.sentinels.count - together < facts.sentinels.count / 2 + 1
    else { return [] }
    return [
      Finding(
        .critical, "majority-with-master", master.host,
        "\(together) of \(facts.sentinels.count) sentinels run on the master's host",
        "If that host fails, the other sentinels have no majority. Move the sentinels to three "
          + "separate hosts."
      )
    ]
  }

  private static let backlog: Check = { facts in
    guard let master = facts.master, let bytes = master.number("repl-backlog-size"),
      bytes < 16 << 20, !facts.replicas.isEmpty
    else { return [] }
    return [
      Finding(
        .advice, "backlog-small", master.address, "repl-backlog-size is \(bytes) bytes",
        "Replicas may need a full resync after a failover. Run CONFIG SET repl-backlog-size "
          + "\(backlogSize) on each listed master and on its replicas, which may be promoted."
      )
    ]
  }

  private static let clocks: Check = { facts in
    (facts.reachableNodes + facts.reachableSentinels).compactMap { server in
      guard let skew = server.skewMilliseconds, abs(skew) > 1000 else { return nil }
      return Finding(
        .warning, "clock-skew", server.address,
        // Whole seconds: if this host's clock is wrong, all servers have the same finding, and
        // it is shown once.
        "its clock is \(abs(skew) / 1000) s \(skew > 0 ? "ahead of" : "behind") this host's",
        "Sessions may expire early or late. Synchronize both hosts with chrony or "
          + "systemd-timesyncd."
      )
    }
  }

  private static let mode: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard node.mode == "cluster" else { return nil }
      return Finding(
        .critical, "cluster-mode", node.address, "Redis runs in cluster mode",
        "List the cluster's nodes in cluster.addresses, or use a Redis with cluster-enabled no."
      )
    }
  }
}
