// SPDX-License-Identifier: Apache-2.0

// What the sentinels see of the master and of each other.
extension Doctor {
  static let sentinelViewChecks: [Check] = [
    sentinelMasters, otherProcess, sentinelSight, sentinelPeers, peersNotAsked, tilt,
  ]

  /// All sentinels must report the same master. A failover's leader reports the old one until it
  /// finishes.
  private static let sentinelMasters: Check = { facts in
    let named = facts.reachableSentinels.compactMap { sentinel -> (String, String)? in
      guard let host = sentinel.settings["ip"], let port = sentinel.number("port"),
        !sentinel.hasFlag("failover_in_progress")
      else { return nil }
      return (
        DeploymentFacts.Server(host: host, port: Int(clamping: port)).address, sentinel.address
      )
    }
    let byMaster = Dictionary(grouping: named) { $0.0 }.mapValues { $0.map(\.1).sorted() }
    // One sentinel may announce a host name and another the IP address of the same process.
    let runIDs = Set(facts.reachableSentinels.map { $0.settings["runid"] ?? "" })
    guard byMaster.count > 1, runIDs.count > 1 || runIDs.contains("") else { return [] }
    let text = byMaster.sorted { $0.key < $1.key }
      .map { "\($0.key) (by \($0.value.joined(separator: " and ")))" }.joined(separator: ", ")
    return [
      Finding(
        .critical, "masters-differ", deployment, "different masters are reported: \(text)",
        "This is normal during a failover. If it persists, run SENTINEL REMOVE "
          + "\(facts.masterName ?? "") on the misconfigured sentinel, then SENTINEL MONITOR with "
          + "the correct master."
      )
    ]
  }

  /// After a restart sentinels learn of the new process within ten seconds.
  private static let otherProcess: Check = { facts in
    guard let master = facts.master, let used = master.info["run_id"],
      (master.infoNumber("uptime_in_seconds") ?? 0) > 15
    else { return [] }
    // During a failover, sentinels still report the old master.
    let naming = facts.reachableSentinels.filter { $0.names(master) }
    let watched = Set(naming.compactMap { $0.settings["runid"] }.filter { !$0.isEmpty })
    guard !watched.isEmpty, !watched.contains(used) else { return [] }
    return [
      Finding(
        .critical, "master-another", master.address,
        "this host reaches a different Redis than the sentinels monitor at this address",
        "Other hosts will not see this host's writes. Fix name resolution on this host (DNS or "
          + "/etc/hosts)."
      )
    ]
  }

  /// A sentinel that cannot log in to the master marks it as down, and finds no replica either.
  private static let sentinelSight: Check = { facts in
    let blind = facts.reachableSentinels.filter { sentinel in
      sentinel.hasFlag("s_down")
        && facts.reachableNodes.contains {
          $0.role == "master" && sentinel.names($0)
        }
    }
    let isMajority = blind.count * 2 > facts.sentinels.count
    return blind.map {
      Finding(
        isMajority ? .critical : .warning, "sentinel-blind", $0.address,
        "this sentinel marks the master as down, but this host can reach it",
        "This is normal just after a restart. If it persists, check the network and the "
          + "sentinel's credentials for Redis (SENTINEL SET \(facts.masterName ?? "") auth-user "
          + "and auth-pass)."
      )
    }
  }

  /// A sentinel may answer this host, and not reach the other sentinels.
  private static let sentinelPeers: Check = { facts in
    // Without a majority that answers, that is the reason.
    guard facts.isSentinelMajorityReachable else { return [] }
    let alone = facts.isolatedSentinels
    let isMajority = alone.count * 2 > facts.sentinels.count
    return alone.map { sentinel in
      // Of `NOQUORUM 1 usable Sentinels. Not enough ...` only the first sentence says something
      // new.
      let count = (sentinel.quorumRefusal ?? "").dropFirst(9).prefix { $0 != "." }
      return Finding(
        isMajority ? .critical : .warning, "sentinel-alone", sentinel.address,
        "this sentinel cannot reach a majority: \(count)",
        "It cannot start a failover. Check the network, use the same requirepass on all "
          + "sentinels, and set sentinel announce-ip behind NAT or in containers."
      )
    }
  }

  private static let peersNotAsked: Check = { facts in
    facts.reachableSentinels.compactMap { sentinel in
      guard let refusal = sentinel.quorumRefusal, refusal.hasPrefix("NOPERM") else { return nil }
      return Finding(
        .advice, "quorum-not-asked", sentinel.address,
        "connectivity to the other sentinels was not checked: \(refusal)",
        "Grant Holdfast's user +sentinel|ckquorum on this sentinel.")
    }
  }

  private static let tilt: Check = { facts in
    facts.reachableSentinels.compactMap { sentinel in
      guard sentinel.isTilted else { return nil }
      return Finding(
        .warning, "sentinel-tilt", sentinel.address,
        "this sentinel is in TILT mode after a clock jump or a stall",
        "It will not take part in failovers for 30 s. If this recurs, check that host's clock, "
          + "load "
          + "and swap.")
    }
  }
}

extension DeploymentFacts.Server {
  var isTilted: Bool { info["sentinel_tilt"] == "1" }

  /// Whether this sentinel names the node as master, by the node's own address.
  fileprivate func names(_ node: Self) -> Bool {
    settings["ip"] == node.host && number("port") == Int64(node.port)
  }

  /// Whether this sentinel's `SENTINEL MASTER` has the flag.
  func hasFlag(_ flag: Substring) -> Bool {
    settings["flags"]?.split(separator: ",").contains(flag) ?? false
  }
}
