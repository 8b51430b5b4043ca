// SPDX-License-Identifier: Apache-2.0

// Which sentinels there are, and whether this host can use them.
extension Doctor {
  static let sentinelChecks: [Check] = [
    sharedID, sentinelCount, sentinelReach, sentinelMargin, forgotten, foreignSentinels,
    missingSubscriptions,
    sentinelAnswers,
  ]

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

  private static let foreignSentinels: Check = { facts in
    facts.foreignSentinels.map {
      Finding(
        .critical, "sentinel-stranger", $0.address,
        "this sentinel monitors another deployment's master with the same name",
        "If holdfastd starts while your sentinels are down, it will write to that master. Remove "
          + "the address from sentinel.addresses."
      )
    }
  }

  /// Without events, the daemon polls ten times a second, which can be too slow.
  private static let missingSubscriptions: Check = { facts in
    facts.reachableSentinels.filter { $0.isSubscribed == false && $0.settingsRefusal == nil }.map {
      Finding(
        .warning, "sentinel-unheard", $0.address,
        "this host cannot subscribe to the sentinel's events",
        "A failover that it leads may lose acknowledged writes. Run ACL SETUSER NAME "
          + "\(sentinelRules(for: facts.features)) on this sentinel."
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
}

extension DeploymentFacts.Server {
  /// The sentinels whose ID another process has too. One process may have several addresses.
  package static func clones(among sentinels: [Self]) -> [Self] {
    let known = sentinels.filter { $0.sentinelID != nil && $0.info["run_id"] != nil }
    return known.filter { one in
      known.contains { $0.sentinelID == one.sentinelID && $0.info["run_id"] != one.info["run_id"] }
    }
  }
}
