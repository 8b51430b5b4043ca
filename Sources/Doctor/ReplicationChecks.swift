// SPDX-License-Identifier: Apache-2.0

// Whether a failover finds a good replica, and loses little.
extension Doctor {
  static let replicationChecks: [Check] = [
    reach, masters, replicaHosts, masterPasswords, saving, drift, versions, replicaCount,
    priorities, replicaLinks, minReplicas, persistence, masterHost, backlog, clocks, mode,
  ]

  private static let reach: Check = { facts in
    facts.nodes.compactMap { node in
      guard let failure = node.failure else { return nil }
      func refusal(_ code: String, _ advice: String) -> Finding {
        Finding(.critical, code, node.address, failure, advice)
      }
      if node.isProtected {
        return refusal(
          "protected-mode",
          "Set a password there (requirepass and masterauth, or ACL users) and in redis.passwordFile "
            + "here. Without one, protected-mode no opens it to everybody who reaches its port.")
      }
      if node.refusesCredentials {
        return refusal(
          "node-refuses-credentials",
          "A new connection to it fails, and so does this host once it is master. Set redis.passwordFile "
            + "and redis.username here; ACLs are not replicated, so make that user on every node.")
      }
      if failure.contains("max number of clients") {
        return refusal(
          "clients-full",
          "It refuses everybody who is new, also after a failover. CONFIG SET maxclients "
            + "\(advisedClientsMax), on every node, and look for apps that connect past this daemon."
        )
      }
      let isMasterless = facts.masterName != nil && facts.master == nil
      return Finding(
        .warning, "node-unreachable", node.address, "does not answer this host: \(failure)",
        isMasterless
          ? "Start it, or mend the network or the address filter of the unit. But a master that did not "
            + "write to disk comes back empty, and its replicas copy that: let one of them take over "
            + "first, if sentinels can."
          : "If it is promoted this host is without a master. Start it, or mend the network or the "
            + "address filter of the unit.")
    }
  }

  /// A former master that was not made a replica may still be promoted, with its old data.
  private static let masters: Check = { facts in
    let masters = facts.reachableNodes.filter { $0.role == "master" }
    guard facts.masterName != nil, masters.count > 1 else { return [] }
    return [
      Finding(
        .critical, "masters-many", masters.map(\.address).joined(separator: ", "),
        "each of them says that it is master",
        "Right for ten seconds after a failover. If it lasts, one replicates nothing: what is written "
          + "there is lost, and so is all else if that one is promoted. REPLICAOF at the one that the "
          + "sentinels do not name.")
    ]
  }

  private static let replicaHosts: Check = { facts in
    guard let master = facts.master, !isLoopback(master.host) else { return [] }
    return facts.replicas.filter { $0.host == master.host }.map {
      Finding(
        .warning, "replica-with-master", $0.address, "it runs on the master's host",
        "They fail together. Move it to another host.")
    }
  }

  /// A missing password shows only after a failover, when the old master is to follow the new one.
  private static let masterPasswords: Check = { facts in
    facts.reachableNodes.compactMap { node in
      if let refusal = node.masterPasswordRefusal {
        return Finding(
          .critical, "masterauth-refused", node.address, "its masterauth is refused: \(refusal)",
          "It cannot follow that node after a failover. CONFIG SET masterauth (and masteruser) to a "
            + "login that every node takes, on every node, and CONFIG REWRITE.")
      }
      guard node.hasMasterPassword == false,
        facts.reachableNodes.contains(where: { $0.isOpen == false && $0.address != node.address })
      else { return nil }
      return Finding(
        .critical, "masterauth-missing", node.address,
        "masterauth is not set, and other nodes ask for a password",
        "It cannot follow one of them after a failover. CONFIG SET masterauth (and masteruser), on "
          + "every node, and CONFIG REWRITE.")
    }
  }

  private static let saving: Check = { facts in
    facts.reachableNodes.compactMap { node in
      let failed = [
        ("rdb_last_bgsave_status", "the last BGSAVE failed"),
        ("aof_last_bgrewrite_status", "the last rewrite of the append-only file failed"),
        ("aof_last_write_status", "the append-only file cannot be written"),
      ].filter { node.info[$0.0].map { $0 != "ok" } ?? false }.map(\.1)
      guard !failed.isEmpty else { return nil }
      return Finding(
        .critical, "saving-fails", node.address, failed.joined(separator: ", "),
        "Redis refuses writes then (MISCONF), or comes back without the last ones. Look at its log: a "
          + "full disk, or no memory for a fork (vm.overcommit_memory).")
    }
  }

  /// After a failover the settings of another node are in force.
  private static let drift: Check = { facts in
    [
      "maxmemory", "maxmemory-policy", "appendonly", "save", "min-replicas-to-write",
      "repl-backlog-size", "timeout",
    ].compactMap { name in
      let values = Dictionary(grouping: facts.reachableNodes.filter { $0.settings[name] != nil }) {
        $0.settings[name] ?? ""
      }
      guard values.count > 1 else { return nil }
      let text = values.sorted { $0.key < $1.key }
        .map { "'\($0.key)' at \($0.value.map(\.address).sorted().joined(separator: " and "))" }
      return Finding(
        .warning, "nodes-differ", deployment, "\(name) is \(text.joined(separator: ", "))",
        "After a failover the new master's value holds. CONFIG SET \(name) on every node, and CONFIG "
          + "REWRITE.")
    }
  }

  private static let versions: Check = { facts in
    let all = (facts.reachableNodes + facts.reachableSentinels)
      .compactMap { server in server.version.map { (server, $0) } }
    var findings = all.compactMap { server, version -> Finding? in
      let parts = (server.info["redis_version"] ?? "").split(separator: ".").compactMap { Int($0) }
      guard parts.count > 1, (parts[0], parts[1]) < (6, 2) else { return nil }
      return Finding(
        .critical, "version-old", server.address, "version \(version)",
        "Sentinels before 6.2 have no identity that can be asked for, and are not supported.")
    }
    let versions = Set(all.map(\.1))
    if versions.count > 1 {
      findings.append(
        Finding(
          .advice, "versions-differ", deployment,
          "different versions: \(versions.sorted().joined(separator: ", "))",
          "Fine during an upgrade. A newer master cannot replicate to an older replica for ever: end it."
        ))
    }
    return findings
  }

  private static let replicaCount: Check = { facts in
    guard facts.masterName != nil, facts.master != nil else { return [] }
    // Sentinels list the replicas: where none answers, their number is not known.
    guard !facts.reachableSentinels.isEmpty, facts.areReplicasKnown else { return [] }
    // A replica that does not answer counts here: it has a finding of its own.
    let known = facts.nodes.count - 1
    guard known < 2 || facts.replicas.isEmpty else { return [] }
    return [
      facts.replicas.isEmpty
        ? Finding(
          .critical, "replicas-too-few", deployment,
          known == 0 ? "there is no replica" : "no replica answers",
          "When the master fails there is nothing to promote. "
            + (known == 0 ? "Run two, on other hosts." : "Start them."))
        : Finding(
          .warning, "replicas-too-few", deployment, "one replica only",
          "After a failover there is no replica left until the old master is back. Run two.")
    ]
  }

  private static let priorities: Check = { facts in
    guard !facts.replicas.isEmpty else { return [] }
    let zero = facts.replicas.filter {
      ($0.settings["replica-priority"] ?? $0.info["slave_priority"]) == "0"
    }
    if zero.count == facts.replicas.count {
      return [
        Finding(
          .critical, "priority-zero", deployment, "all replicas have replica-priority 0",
          "None may be promoted: a failover is impossible. CONFIG SET replica-priority 100.")
      ]
    }
    return zero.map {
      Finding(
        .advice, "priority-zero", $0.address, "replica-priority is 0",
        "It is never promoted; right for a backup node, wrong otherwise.")
    }
  }

  private static let replicaLinks: Check = { facts in
    facts.replicas.flatMap { replica -> [Finding] in
      var findings: [Finding] = []
      // Without a master all links are down.
      if facts.master != nil, let status = replica.info["master_link_status"], status != "up" {
        findings.append(
          Finding(
            .warning, "replica-link-down", replica.address, "its link to the master is \(status)",
            "It falls behind, and Sentinel does not promote it. Look at its log: masterauth, network, "
              + "or a full resynchronization."))
      }
      if replica.settings["replica-read-only"] == "no" {
        findings.append(
          Finding(
            .warning, "replica-writable", replica.address, "replica-read-only is no",
            "What is written there is lost at the next resynchronization. CONFIG SET "
              + "replica-read-only yes."))
      }
      return findings
    }
  }

  private static let minReplicas: Check = { facts in
    guard let master = facts.master, let value = master.number("min-replicas-to-write") else {
      return []
    }
    // The master's own count, where it has one.
    let count = master.infoNumber("min_slaves_good_slaves") ?? Int64(facts.replicas.count)
    if value > count {
      return [
        Finding(
          .critical, "min-replicas-too-many", master.address,
          "min-replicas-to-write is \(value), and \(count) replicas follow closely",
          "Redis refuses all writes (NOREPLICAS). Start replicas or mend their links; until then CONFIG "
            + "SET min-replicas-to-write \(count) lets writes through.")
      ]
    }
    guard value == 0, !facts.isDurabilityReplicated, facts.replicas.count > 1 else { return [] }
    return [
      Finding(
        .advice, "min-replicas-zero", master.address, "min-replicas-to-write is 0",
        "A master that is cut off goes on taking writes that will be lost. CONFIG SET "
          + "min-replicas-to-write 1 and min-replicas-max-lag \(minReplicasMaxLagSeconds) bound that; "
          + "durability.mode: replicated acknowledges only what replicas have.")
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
          "Each restart of Redis loses every session. CONFIG SET appendonly yes.")
      ]
    }
    let areAll = isOff.count == facts.reachableNodes.count
    return [
      Finding(
        .warning, "persistence-off", areAll ? deployment : first.address,
        areAll ? "no node writes to disk" : "save and appendonly are off",
        "A master that is restarted by its service manager before Sentinel notices comes back empty, "
          + "and its replicas copy the emptiness. Turn Restart= of its unit off, or CONFIG SET "
          + "appendonly yes.")
    ]
  }

  private static let masterHost: Check = { facts in
    guard let master = facts.master, !isLoopback(master.host) else { return [] }
    let together = facts.sentinels.filter { $0.host == master.host }.count
    // With two sentinels each of them is needed, wherever it runs.
    guard together > 0, facts.sentinels.count > 2,
      facts.sentinels.count - together < facts.sentinels.count / 2 + 1
    else { return [] }
    return [
      Finding(
        .critical, "majority-with-master", master.host,
        "\(together) of \(facts.sentinels.count) sentinels run on the master's host",
        "When that host fails the rest is no majority. Put sentinels on the app hosts or on three others."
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
        "After a failover the other replicas copy everything instead of what they missed. CONFIG SET "
          + "repl-backlog-size \(backlogSize), on every node.")
    ]
  }

  private static let clocks: Check = { facts in
    (facts.reachableNodes + facts.reachableSentinels).compactMap { server in
      guard let skew = server.skewMilliseconds, abs(skew) > 1000 else { return nil }
      return Finding(
        .warning, "clock-skew", server.address,
        // Whole seconds: where this host's clock is wrong, all servers have the same finding, and
        // it is shown once.
        "its clock is \(abs(skew) / 1000) s \(skew > 0 ? "ahead of" : "behind") this host's",
        "Sessions expire by Redis' clock, and their ends move at a failover. Run chrony or timesyncd, "
          + "there and here."
      )
    }
  }

  private static let mode: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard node.mode == "cluster" else { return nil }
      return Finding(
        .critical, "cluster-mode", node.address, "it runs in cluster mode",
        "Sentinel does not manage clusters, and this daemon does not follow MOVED. cluster-enabled no."
      )
    }
  }
}
