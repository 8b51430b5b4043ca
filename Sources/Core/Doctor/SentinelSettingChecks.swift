// SPDX-License-Identifier: Apache-2.0
import Failover

// Whether the sentinels' placement and settings allow a timely failover.
extension Doctor {
  static let sentinelSettingChecks: [Check] = [
    sentinelHosts, quorum, agreement, downAfter, fastFailoverMargin, retryTime, scripts,
  ]

  /// The hosts with several voters, and whether the other voters would have no majority.
  static func sharedHosts(
    of voters: [DeploymentFacts.Server]
  ) -> [(host: String, count: Int, isFatal: Bool)] {
    let byHost: [String: [DeploymentFacts.Server]] = Dictionary(grouping: voters) { $0.host }
    return byHost.keys.sorted().compactMap { host in
      let count: Int = byHost[host]?.count ?? 0
      guard count > 1, !NodeAddress.isLoopback(host: host) else { return nil }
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
    guard facts.failover.usesFastFailover, let value = facts.timeoutTooShortForFastFailover else {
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
}
