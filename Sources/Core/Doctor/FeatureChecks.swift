// SPDX-License-Identifier: Apache-2.0
import Failover

// Whether the recommended features are on, and whether the servers let them work.
extension Doctor {
  static let featureChecks: [Check] = [
    deniedFeatures, deniedPause, fastFailoverOff, repointingOff, hostLossOff, durabilityOff,
  ]

  private static let deniedFeatures: Check = { facts in
    facts.features.flatMap { feature in
      let needed = feature.permissions(in: facts.kind)
      return (facts.sentinels + facts.nodes).compactMap { server -> Finding? in
        // Commands that Holdfast always needs have their own findings.
        let reported = (server.missingPermissions ?? []) + server.absentCommands
        let deniedPermissions = server.deniedPermissions.filter {
          needed.contains($0.permission) && !reported.contains($0.permission.name)
        }
        return deniedPermissions.isEmpty
          ? nil : finding(feature, deniedPermissions, at: server, facts)
      }
    }
  }

  private static let deniedPause: Check = { facts in
    facts.nodes.compactMap { node in
      guard
        let deniedPermission = node.deniedPermissions.first(where: {
          $0.permission == .clientPause
        })
      else {
        return nil
      }
      return Finding(
        .advice, "host-loss-denied", node.address,
        "Holdfast cannot run CLIENT PAUSE, so a restarted master is more likely to overwrite its "
          + "replicas"
          + (facts.kind == .sentinel ? ", and a failover can take a second longer" : ""),
        deniedPermission.rule.map { grant([$0], at: node) } ?? "Remove rename-command for CLIENT.")
    }
  }

  private static func finding(
    _ feature: Feature, _ deniedPermissions: [DeniedPermission], at server: DeploymentFacts.Server,
    _ facts: DeploymentFacts
  ) -> Finding {
    let (code, effect) =
      switch feature {
      case .fastFailover: ("fast-failover-denied", "A crash waits for the servers' timeout.")
      case .repointing: ("repoint-denied", "Replicas wait for Sentinel to reconfigure them.")
      case .hostLoss: ("host-loss-denied", "A lost host waits for the servers' timeout.")
      case .slowNodes: ("slow-nodes-denied", "A slow node can keep delaying writes.")
      case .durability: ("durability-denied", "No write can be confirmed.")
      case .exactlyOnce: ("exactly-once-denied", "Writes in flight can return UNCERTAIN.")
      }
    let barrier = Feature.barrier(in: facts.kind)
    let lacksBarrier = deniedPermissions.contains { barrier.contains($0.permission) }
    let stopsWrites = lacksBarrier && facts.isDurabilityReplicated
    let polling = "Holdfast must keep polling the other servers to renew its write lease."
    var advice = [stopsWrites ? "No write can be confirmed." : lacksBarrier ? polling : effect]
    if !deniedPermissions.absentCommands.isEmpty {
      advice.append(
        "Remove rename-command for \(deniedPermissions.absentCommands.joined(separator: ", ")).")
    }
    if !deniedPermissions.rules.isEmpty {
      advice.append(grant(deniedPermissions.rules, at: server))
    }
    let names = deniedPermissions.map(\.permission.name).withoutDuplicates.joined(separator: ", ")
    return Finding(
      stopsWrites ? .critical : .warning, code, server.address,
      "\(feature.key) is on, but Holdfast cannot run \(names)", advice.joined(separator: " "))
  }

  /// The command does not end the sentence, or its period would be pasted as part of a pattern.
  static func grant(_ rules: [String], at server: DeploymentFacts.Server) -> String {
    "Run ACL SETUSER \(server.info["acl-user"] ?? "USER") \(rules.joined(separator: " ")) on every "
      + "\(server.role == "sentinel" ? "sentinel" : "node")."
  }

  /// Such as `Set failover.fastFailover: true`.
  private static func turnOn(_ feature: Feature) -> String {
    "Set " + feature.settings.map { "\($0.key): \($0.value)" }.joined(separator: " and ")
  }

  private static let fastFailoverOff: Check = { facts in
    // A timeout that outlasts the wait has its own finding, and must be fixed first.
    guard !facts.failover.usesFastFailover, let timeout = facts.serverTimeout,
      !facts.doesTimeoutOutlastWait
    else { return [] }
    let raise = facts.timeoutTooShortForFastFailover.map { _ in " \(setDownAfter(facts))." }
    return [
      Finding(
        .advice, "crashes-wait", deployment,
        "after a crash, requests wait at least \(timeout.milliseconds) ms for "
          + "\(timeout.isCluster ? "the cluster" : "Sentinel") to react",
        "\(turnOn(.fastFailover)) to skip this delay.\(raise ?? "") See "
          + "guides/failover.md in the manual.")
    ]
  }

  private static let repointingOff: Check = { facts in
    // With one replica, no other is left to repoint after the promotion.
    guard facts.kind == .sentinel, !facts.failover.repointsReplicas,
      let value = facts.master?.number("min-replicas-to-write"), value > 0,
      facts.replicas.count > value
    else { return [] }
    return [
      Finding(
        .advice, "repoint-off", deployment,
        "min-replicas-to-write adds a second or more to each fast failover and switchover",
        "\(turnOn(.repointing)), and allow +replicaof for Holdfast's user. See "
          + "guides/failover.md in the manual.")
    ]
  }

  private static let hostLossOff: Check = { facts in
    // A client that bypasses Holdfast would lose writes to the failovers after short outages.
    guard facts.failover.usesFastFailover, !facts.features.contains(.hostLoss),
      facts.isHoldfastOnlyClient,
      let timeout = facts.serverTimeout
    else { return [] }
    return [
      Finding(
        .advice, "host-loss-off", deployment,
        "if the master's host is lost, requests wait for \(timeout.name)",
        "\(turnOn(.hostLoss)) on every host, provided that no app bypasses Holdfast. See "
          + "guides/failover.md in the manual.")
    ]
  }

  private static let durabilityOff: Check = { facts in
    guard facts.kind != .single, !facts.isDurabilityReplicated, !facts.replicas.isEmpty else {
      return []
    }
    return [
      Finding(
        .advice, "durability-off", deployment, "a failover can lose acknowledged writes",
        "\(turnOn(.durability)). Each write then waits for the replicas. See guides/durability.md "
          + "in the manual.")
    ]
  }
}
