// SPDX-License-Identifier: Apache-2.0

// Whether the sentinels can perform a failover.
extension Doctor {
  static let sentinelChecks: [Check] = [
    sharedID, sentinelCount, sentinelReach, sentinelMargin, forgotten, strangers, unheard,
    sentinelAnswers,
    sentinelMasters,
    otherProcess, sentinelSight, sentinelPeers, peersNotAsked, tilt, sentinelHosts, quorum,
    agreement, downAfter, fastFailoverMargin, retryTime, scripts,
  ]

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

  private static let sharedID: Check = { facts in
    sharedIDFinding(facts.clonedSentinels).map { [$0] } ?? []
  }

  package static func sharedIDFinding(_ clones: [DeploymentFacts.Server]) -> Finding? {
    guard !clones.isEmpty else { return nil }
    return Finding(
      .critical, "sentinels-share-id", clones.map(\.address).joined(separator: ", "),
      "these sentinels have the same ID, so they ignore each other",
      "A used sentinel.conf or a machine image was copied. On all but one of them, stop the "
        + "sentinel, delete the line `sentinel myid` from its file, and start it again.")
  }

  private static let sentinelCount: Check = { facts in
    guard facts.masterName != nil else {
      return [
        Finding(
          .advice, "no-sentinel", deployment,
          "failover depends on the service behind redis.address",
          "No action is needed if your provider fails over (guides/managed-redis.md in the "
            + "manual). A single self-hosted Redis has no failover (guides/redis-setup.md)."
        )
      ]
    }
    guard facts.clonedSentinels.isEmpty else { return [] }
    let count = facts.sentinels.count
    if count < 3 {
      return [
        Finding(
          .critical, "sentinels-too-few", deployment,
          count == 1 ? "there is only 1 sentinel" : "there are only \(count) sentinels",
          "Losing one would make failover impossible. Run three sentinels on separate hosts.")
      ]
    }
    guard count.isMultiple(of: 2) else { return [] }
    return [
      Finding(
        .advice, "sentinels-even", deployment, "the number of sentinels is even (\(count))",
        "\(count - 1) would tolerate as many failures, and an even split leaves no majority. Add "
          + "or remove one."
      )
    ]
  }

  private static let sentinelReach: Check = { facts in
    facts.sentinels.compactMap { sentinel in
      guard let failure = sentinel.failure else { return nil }
      let severity: Finding.Severity = facts.isSentinelMajorityReachable ? .warning : .critical
      if sentinel.isProtected {
        return Finding(
          severity, "protected-mode", sentinel.address, failure,
          "Set a password (requirepass) and protected-mode no on this sentinel.")
      }
      if sentinel.refusesCredentials {
        return Finding(
          severity, "sentinel-refuses-credentials", sentinel.address, failure,
          "Check sentinel.passwordFile and sentinel.username. Sentinel's users and passwords are "
            + "separate from those of Redis."
        )
      }
      return Finding(
        severity, "sentinel-unreachable", sentinel.address,
        "unreachable from this host: \(failure)",
        (severity == .critical
          ? "A failover needs a majority of the sentinels. "
          : "A switchover that it leads may lose the last second of writes. ")
          + "Start it, or fix the network. If it was removed, run SENTINEL RESET "
          + "\(facts.masterName ?? "") on the others, one at a time.")
    }
  }

  private static let sentinelMargin: Check = { facts in
    let margin = SentinelMargin(
      reachableCount: facts.reachableSentinels.count, knownCount: facts.sentinels.count)
    guard let problem = margin.problem, let name = facts.masterName else { return [] }
    return [
      Finding(
        .warning, "sentinels-no-spare", deployment, problem, SentinelMargin.advice(masterName: name)
      )
    ]
  }

  /// The daemon follows sentinels that move. Its settings do not.
  private static let forgotten: Check = { facts in
    let isLast = facts.forgottenSentinels.count >= facts.seedCount
    return facts.forgottenSentinels.map { sentinel in
      Finding(
        isLast ? .critical : .advice, "sentinel-replaced", sentinel.address,
        "listed in sentinel.addresses, but no longer known to the other sentinels",
        (isLast ? "After a restart, holdfastd would find no sentinel. " : "")
          + "Set sentinel.addresses to "
          + facts.reachableSentinels.map(\.address).joined(separator: ", ") + ".")
    }
  }

  private static let strangers: Check = { facts in
    facts.strangerSentinels.map {
      Finding(
        .critical, "sentinel-stranger", $0.address,
        "this sentinel monitors another deployment's master with the same name",
        "If holdfastd starts while your sentinels are down, it will write to that master. Remove "
          + "the address from sentinel.addresses."
      )
    }
  }

  /// Without events, the daemon polls ten times a second, which can be too slow.
  private static let unheard: Check = { facts in
    facts.reachableSentinels.filter { $0.isHeard == false && $0.settingsRefusal == nil }.map {
      Finding(
        .warning, "sentinel-unheard", $0.address,
        "this host cannot subscribe to the sentinel's events",
        "A failover that it leads may lose acknowledged writes. On this sentinel, run ACL SETUSER "
          + "NAME \(sentinelRules(for: facts.features))."
      )
    }
  }

  /// A sentinel that answers with an error does not help either.
  private static let sentinelAnswers: Check = { facts in
    facts.reachableSentinels.compactMap { sentinel in
      if let mode = sentinel.mode, mode != "sentinel" {
        return Finding(
          .critical, "not-a-sentinel", sentinel.address, "this is a Redis node, not a sentinel",
          "Correct sentinel.addresses. Sentinels listen on port 26379 by default.")
      }
      guard let refusal = sentinel.settingsRefusal else { return nil }
      let name = facts.masterName ?? ""
      return refusal.contains("No such master")
        ? Finding(
          .critical, "master-unknown", sentinel.address,
          "this sentinel monitors no master named '\(name)'",
          "Correct sentinel.master (SENTINEL MASTERS lists the names), or run SENTINEL MONITOR "
            + "\(name) on this sentinel."
        )
        : Finding(
          .critical, "sentinel-refuses", sentinel.address,
          "SENTINEL MASTER was rejected: \(refusal)",
          "Give Holdfast's user the ACL rules in sentinel.conf.example.")
    }
  }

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
    // A quorum above the number of sentinels has a separate finding.
    let alone = facts.reachableSentinels.filter {
      $0.quorumRefusal?.hasPrefix("NOQUORUM ") ?? false
        && $0.number("quorum") ?? 0 <= Int64(facts.sentinels.count)
    }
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
      guard sentinel.info["sentinel_tilt"] == "1" else { return nil }
      return Finding(
        .warning, "sentinel-tilt", sentinel.address,
        "this sentinel is in TILT mode after a clock jump or a stall",
        "It will not take part in failovers for 30 s. If this recurs, check that host's clock, "
          + "load "
          + "and swap.")
    }
  }

  /// The hosts with several voters, and whether the other voters would have no majority.
  static func sharedHosts(
    of voters: [DeploymentFacts.Server]
  ) -> [(host: String, count: Int, isFatal: Bool)] {
    let byHost: [String: [DeploymentFacts.Server]] = Dictionary(grouping: voters) { $0.host }
    return byHost.keys.sorted().compactMap { host in
      let count: Int = byHost[host]?.count ?? 0
      guard count > 1, !isLoopback(host) else { return nil }
      return (host: host, count: count, isFatal: voters.count - count <= voters.count / 2)
    }
  }

  private static let sentinelHosts: Check = { facts in
    sharedHosts(of: facts.sentinels).compactMap { host, count, isFatal in
      // The master's host has a separate finding.
      guard !isFatal || host != facts.master?.host else { return nil }
      return Finding(
        isFatal ? .critical : .warning, "sentinels-share-host", host,
        "\(count) of \(facts.sentinels.count) sentinels share one host",
        isFatal
          ? "If that host fails, the other sentinels have no majority. Run them on separate hosts."
          : "They will fail together. Run them on separate hosts, ideally in separate zones.")
    }
  }

  private static let quorum: Check = { facts in
    facts.reachableSentinels.compactMap { sentinel -> Finding? in
      guard let quorum = sentinel.number("quorum"), facts.clonedSentinels.isEmpty else {
        return nil
      }
      let count = Int64(facts.sentinels.count)
      // Without a majority that answers, the silent ones have the finding.
      if quorum > count
        || quorum > Int64(facts.reachableSentinels.count) && facts.isSentinelMajorityReachable
      {
        // With a lower quorum, sentinels that do not know each other would each promote a replica.
        let fix =
          if quorum <= count {
            "Restore the missing sentinels."
          } else if count < 3 {
            "Run three sentinels with a quorum of 2. If they are running, check that they reach "
              + "the master and that each has its own `sentinel myid`."
          } else {
            "Run SENTINEL SET \(facts.masterName ?? "") quorum \(count / 2 + 1) on every sentinel."
          }
        return Finding(
          .critical, "quorum-unreachable", sentinel.address,
          "the quorum is \(quorum), but the number of reachable sentinels is "
            + "\(facts.reachableSentinels.count)",
          "No failover can start. \(fix)")
      }
      if quorum < 2, count > 1 {
        return Finding(
          .warning, "quorum-one", sentinel.address, "the quorum is \(quorum)",
          "One sentinel with network problems can trigger a failover. Run SENTINEL SET "
            + "\(facts.masterName ?? "") "
            + "quorum \(count / 2 + 1) on every sentinel.")
      }
      return nil
    }
  }

  private static let agreement: Check = { facts in
    ["quorum", "down-after-milliseconds", "failover-timeout", "parallel-syncs"].compactMap { name in
      let values = Set(facts.reachableSentinels.compactMap { $0.settings[name] })
      guard values.count > 1 else { return nil }
      return Finding(
        .warning, "sentinels-differ", deployment,
        "sentinels have different values of \(name): \(values.sorted().joined(separator: ", "))",
        "Failovers behave differently depending on the leader. Run SENTINEL SET "
          + "\(facts.masterName ?? "") \(name) VALUE, "
          + "on every sentinel.")
    }
  }

  /// How to set the recommended timeout, and the wait that it needs.
  static func setDownAfter(_ facts: DeploymentFacts) -> String {
    let advised = ServerTimeout(
      milliseconds: ServerTimeout.recommendedMilliseconds, isCluster: false)
    let command = ServerTimeout.command(masterName: facts.masterName ?? "").joined(separator: " ")
    let wait = advised.waitMillisecondsMin
    return "Run \(command) on every sentinel"
      + (wait > facts.waitMilliseconds ? ", and raise failover.waitMilliseconds to \(wait)" : "")
  }

  private static let downAfter: Check = { facts in
    guard let timeout = facts.serverTimeout else { return [] }
    let (value, set) = (timeout.milliseconds, setDownAfter(facts))
    if facts.doesTimeoutOutlastWait {
      let fix =
        value > ServerTimeout.recommendedMilliseconds
        ? "\(set). To keep this timeout instead, raise" : "Raise"
      return [
        Finding(
          .critical, "down-after-beyond-wait", deployment,
          "down-after-milliseconds is \(value), but requests wait only \(facts.waitMilliseconds) "
            + "ms",
          "Requests will fail before Sentinel replaces a dead master. \(fix) "
            + "failover.waitMilliseconds to \(timeout.waitMillisecondsMin).")
      ]
    }
    if value < ServerTimeout.safeMillisecondsMin {
      return [
        Finding(
          .warning, "down-after-short", deployment, "down-after-milliseconds is \(value)",
          "A fork or a slow command can trigger a failover. \(set).")
      ]
    }
    if value < downAfterMillisecondsMin {
      return [
        Finding(
          .advice, "down-after-tight", deployment, "down-after-milliseconds is \(value)",
          "After a crash, Sentinel may fail over twice and lose the writes in between. \(set).")
      ]
    }
    guard value > 10_000 else { return [] }
    return [
      Finding(
        .advice, "down-after-long", deployment, "down-after-milliseconds is \(value)",
        "Requests wait that long when the master dies. \(set).")
    ]
  }

  private static let fastFailoverMargin: Check = { facts in
    guard facts.usesFastFailover, let value = facts.timeoutTooShortForFastFailover else {
      return []
    }
    return [
      Finding(
        .warning, "fast-failover-ineffective", deployment,
        "down-after-milliseconds is \(value), which is too short for failover.fastFailover",
        "Holdfast leaves a crash to Sentinel if that timer is about to expire. "
          + "\(setDownAfter(facts)).")
    ]
  }

  private static let retryTime: Check = { facts in
    guard let value = facts.reachableSentinels.compactMap({ $0.number("failover-timeout") }).max(),
      value >= 180_000
    else { return [] }
    return [
      Finding(
        .advice, "failover-timeout-long", deployment, "failover-timeout is \(value)",
        "Sentinel waits twice that long before retrying a failed failover. Run SENTINEL SET "
          + "\(facts.masterName ?? "") failover-timeout \(failoverTimeoutMilliseconds), on every "
          + "sentinel.")
    ]
  }

  private static let scripts: Check = { facts in
    facts.reachableSentinels.flatMap { sentinel in
      ["notification-script", "client-reconfig-script"].compactMap { name in
        guard let path = sentinel.settings[name], !path.isEmpty else { return nil }
        return Finding(
          .advice, "sentinel-script", sentinel.address, "\(name) is \(path)",
          "Holdfast follows failovers itself. Make sure that this script does not restart or "
            + "reconfigure apps that use Holdfast."
        )
      }
    }
  }

  static func isLoopback(_ host: String) -> Bool {
    host.hasPrefix("127.") || host == "::1" || host == "localhost"
  }
}

extension DeploymentFacts.Server {
  /// The sentinels whose ID another process has too. One process may have several addresses.
  package static func clones(among sentinels: [Self]) -> [Self] {
    let known = sentinels.filter { $0.sentinelID != nil && $0.info["run_id"] != nil }
    return known.filter { one in
      known.contains { $0.sentinelID == one.sentinelID && $0.info["run_id"] != one.info["run_id"] }
    }
  }

  /// Whether this sentinel names the node as master, by the node's own address.
  fileprivate func names(_ node: Self) -> Bool {
    settings["ip"] == node.host && number("port") == Int64(node.port)
  }

  /// Whether this sentinel's `SENTINEL MASTER` has the flag.
  fileprivate func hasFlag(_ flag: Substring) -> Bool {
    settings["flags"]?.split(separator: ",").contains(flag) ?? false
  }
}
