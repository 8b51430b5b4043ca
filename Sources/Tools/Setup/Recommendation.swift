// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Proxy
import Settings
import Wording

/// The features that `holdfast init` turns on, and what the servers still need for them.
package struct Recommendation {
  package struct Choice {
    let feature: Feature
    package let isOn: Bool
    /// What the feature does and costs, or why it is off.
    package let text: String
  }

  package let choices: [Choice]
  /// Explains `failover.onLostSubscription`, unless the previous file has chosen its value.
  package let subscriberNote: String?
  /// Shell commands that prepare the servers.
  package private(set) var serverCommands: [String] = []
  /// The pause to expect once the servers are prepared; nil if no failover is possible.
  package private(set) var pause: String?
  private(set) var warnings: [String] = []

  var features: [Feature] { choices.filter(\.isOn).map(\.feature) }

  init(_ surveyed: DeploymentFacts, request: SetupRequest, usesTLS: Bool) {
    let wanted = request.wantedFeatures(for: surveyed.kind)
    subscriberNote =
      request.previous.value(of: "failover.onLostSubscription") != nil
      ? nil
      : "Subscribers that may have missed messages are disconnected, so that they notice. Cost: "
        + "they must reconnect. (failover.onLostSubscription)"
    choices = Feature.recommended(for: surveyed.kind).map { feature in
      guard wanted.contains(feature) else {
        let reason = request.reasonAgainst(feature) ?? feature.option
        return Choice(feature: feature, isOn: false, text: "\(feature.title): \(reason).")
      }
      let kept = feature == .durability ? Self.keptDurability(request.previous) : nil
      guard let obstacle = Self.obstacle(to: feature, surveyed) else {
        let usual = "\(feature.title) \(feature.tradeOff(in: surveyed.kind, request.previous))"
        let text = "\(kept ?? usual) (\(feature.option))"
        return Choice(feature: feature, isOn: true, text: text)
      }
      // A replica that is down for a moment must not cost a running deployment its durability.
      if request.previous.isOn(feature) == true {
        let usual = "\(feature.title) stays on, although \(obstacle)."
        let text = "\(kept ?? usual) (\(feature.option))"
        return Choice(feature: feature, isOn: true, text: text)
      }
      return Choice(feature: feature, isOn: false, text: "\(feature.title): \(obstacle).")
    }
    guard surveyed.kind != .single else { return }
    var facts = surveyed
    let previous = request.previous
    facts.waitMilliseconds = previous.settings.gateway.proxy.waitMilliseconds
    facts.sentinelsKnowRenamedCommands = previous.settings.sentinel.knowsRenamedCommands
    facts.usesFastFailover = features.contains(.fastFailover)
    facts.repointsReplicas = features.contains(.repointing)
    facts.avoidsSlowNodes = features.contains(.slowNodes)
    facts.hostLossMilliseconds = features.contains(.hostLoss) ? previous.hostLossMilliseconds : 0
    facts.writeRule = features.contains(.durability) ? previous.replicatedWriteRule : .count(0)
    facts.isExactlyOnce = features.contains(.exactlyOnce)

    let timeoutWarning = Self.timeoutWarning(facts)
    warnings = Self.serverWarnings(facts) + [timeoutWarning].compactMap { $0 }
    let lacksDurability = wanted.contains(.durability) && !features.contains(.durability)
    if lacksDurability, facts.nodes.contains(where: { $0.failure != nil }) {
      warnings.append(
        "Durability is off, so a failover can lose acknowledged writes. Repeat this command with "
          + "--force once every node is up.")
    }
    let preparation = ServerPreparation(
      facts, setsTimeout: timeoutWarning != nil, tls: usesTLS ? request.tls : nil,
      map: request.addressMap)
    serverCommands = preparation.commands
    pause = ExpectedPause(preparation.result).map {
      "\(serverCommands.isEmpty ? "Expect" : "After step 1 below, expect") a pause of \($0.text)."
    }
  }

  /// Describes durability if a setting of the previous file breaks the usual promise.
  private static func keptDurability(_ previous: PreviousSettings) -> String? {
    func text(_ setting: String, _ effect: String) -> String {
      "Replicated durability keeps the file's durability.\(setting), so \(effect). For the "
        + "recommended setup, remove that setting and repeat this command."
    }
    let loss = "a failover can lose acknowledged writes"
    switch previous.replicatedWriteRule {
    case .all: return text("replicas: all", "writes fail while any replica is down")
    case .count(let count): return text("replicas: \(count)", loss)
    case .inSync(let count): return count == 0 ? text("minReplicas: 0", loss) : nil
    }
  }

  /// A feature that merely lacks a permission stays on, because it works as soon as that is
  /// granted. It is left off if it would make writes fail, or lose them.
  private static func obstacle(to feature: Feature, _ facts: DeploymentFacts) -> String? {
    if feature == .durability, let obstacle = facts.inSyncObstacle {
      return facts.syncingReplicas.isEmpty ? obstacle : "\(obstacle) while replicas are syncing"
    }
    if feature == .exactlyOnce {
      if let inherited = obstacle(to: .durability, facts) { return inherited }
      if facts.nodes.contains(where: { $0.info["redis_version"]?.hasPrefix("6.") == true }) {
        return "it needs Redis 7.0 or later"
      }
      if let obstacle = replayObstacle(facts) { return obstacle }
    }
    let deniedPermissions = facts.deniedPermissions(of: feature)
    let absent =
      deniedPermissions.absentCommands + (feature == .hostLoss ? absentTrigger(facts) : [])
    guard absent.isEmpty else {
      return "it needs \(absent.joined(separator: ", ")), which is renamed or disabled"
    }
    let barrier = Feature.barrier(in: facts.kind)
    guard deniedPermissions.contains(where: { barrier.contains($0.permission) }) else { return nil }
    return "the ACL does not let Holdfast confirm writes. Prepare the servers as shown below, then "
      + "repeat this command with --force"
  }

  private static func replayObstacle(_ facts: DeploymentFacts) -> String? {
    let replays: [TransactionReplay] = facts.nodes.map(\.transactionReplay)
    if replays.contains(.skipped) {
      return "a restart would lose its writes, because Redis' default user may not replay them. "
        + "Prepare the servers as shown below, then repeat this command with --force"
    }
    guard replays.contains(.unknown) else { return nil }
    return "a restart loses its writes unless Redis' default user may replay them. To check that, "
      + "grant Holdfast's user +acl|dryrun, then repeat this command with --force"
  }

  /// Host loss detection requires fast failover.
  private static func absentTrigger(_ facts: DeploymentFacts) -> [String] {
    facts.deniedPermissions(of: .fastFailover).absentCommands
  }

  private static func timeoutWarning(_ facts: DeploymentFacts) -> String? {
    guard let timeout = facts.serverTimeout else {
      return "Cannot read \(ServerTimeout.name(isCluster: facts.cluster != nil)). Its default is "
        + "too long, so make sure that it is \(ServerTimeout.recommendedMilliseconds)."
    }
    let tooLong = timeout.warning(
      waitMilliseconds: facts.waitMilliseconds, masterName: facts.masterName)
    guard tooLong == nil, facts.usesFastFailover else { return tooLong }
    return facts.timeoutTooShortForFastFailover.map {
      "\(timeout.name) is \($0), which is too short for failover.fastFailover to have an effect. "
        + "Set it to \(ServerTimeout.recommendedMilliseconds)."
    }
  }

  private static func serverWarnings(_ facts: DeploymentFacts) -> [String] {
    let servers = facts.sentinels + facts.nodes
    var warnings = servers.compactMap(\.failure).map(Discovery.warning)
    if facts.cluster != nil, facts.nodes.allSatisfy({ $0.failure != nil }) {
      warnings.append("No node answers at the address that it announces. \(AddressMap.hint)")
    }
    let denied = servers.flatMap(\.deniedPermissions).filter { $0.cause != .absent }.map(
      \.permission.name)
    if !denied.isEmpty {
      warnings.append(
        "Holdfast's ACL user cannot run \(denied.withoutDuplicates.joined(separator: ", ")). "
          + "Grant the permissions as shown below.")
    }
    if let warning = TransactionReplay.warning(about: facts.nodes) { warnings.append(warning) }
    if !facts.syncingReplicas.isEmpty {
      warnings.append(
        "These replicas have not finished syncing: \(facts.syncingReplicas.joined(separator: ", ")). "
          + "Check their logs, and repeat this command with --force once they have.")
    } else if facts.promotableReplicaCountMin == 0 {
      warnings.append(
        "\(facts.cluster == nil ? "The master" : "A shard") has no connected replica that can be "
          + "promoted, so it cannot fail over. Add two replicas.")
    }
    return warnings
  }
}

extension SetupRequest {
  /// The recommended features, without those that the options or the previous file turn off.
  func wantedFeatures(for kind: DeploymentKind) -> [Feature] {
    Feature.recommended(for: kind).filter { reasonAgainst($0) == nil }
  }

  fileprivate func reasonAgainst(_ feature: Feature) -> String? {
    if declined.contains(feature) { return feature.option }
    if previous.isOn(feature) == false { return "the file turns off \(feature.key)" }
    return feature.prerequisite.flatMap(reasonAgainst)
  }
}

extension Feature {
  fileprivate var title: String {
    switch self {
    case .fastFailover: "Fast failover"
    case .repointing: "Repointing"
    case .hostLoss: "Host loss detection"
    case .slowNodes: "Slow node avoidance"
    case .durability: "In-sync durability"
    case .exactlyOnce: "Exactly-once mode"
    }
  }

  /// The option of `holdfast init` that turns it off.
  fileprivate var option: String {
    switch self {
    case .fastFailover: "--no-fast-failover"
    case .repointing: "--no-repoint-replicas"
    case .hostLoss: "--no-host-loss"
    case .slowNodes: "--no-avoid-slow-nodes"
    case .durability: "--no-durability"
    case .exactlyOnce: "--no-exactly-once"
    }
  }

  fileprivate func tradeOff(in kind: DeploymentKind, _ previous: PreviousSettings) -> String {
    let stamps: String =
      kind == .cluster ? StampKey.name(tag: "TAG") + " on each shard" : StampKey.name
    let slowReads: String =
      previous.value(of: "failover.slowReads") == "retry"
      ? ""
      : " With failover.slowReads: fail, a read or script that may have hung the master gets "
        + "UNCERTAIN instead of a retry."
    let sessionLease: String =
      previous.value(of: "failover.sessionLeaseMilliseconds") == "0"
      ? ""
      : " With failover.sessionLeaseMilliseconds, native sessions stop while no other server "
        + "confirms the master."
    let silence: Int64 = previous.hostLossMilliseconds
    return switch self {
    case .fastFailover:
      "replaces a crashed master immediately. Cost: restarting the master causes a failover too."
    case .repointing:
      "connects the replicas to a new master sooner. Cost: Holdfast's Redis user may run REPLICAOF."
    case .hostLoss:
      "replaces a master whose host is silent for \(silence) ms. Cost: a network outage or VM "
        + "pause of that length causes a failover, and every app host needs this setting."
        + slowReads + sessionLease
    case .slowNodes:
      "stops waiting for a slow replica, and replaces a slow master. Cost: writes have one copy "
        + "fewer meanwhile, and every app host needs this setting."
    case .durability:
      "keeps acknowledged writes when a node fails. Cost: each write waits for the replicas, and "
        + "writes stop while no replica is in sync."
    case .exactlyOnce:
      "retries the writes that a failover has discarded, and never runs one twice. Cost: "
        + "more CPU for writes, and the key \(stamps)."
    }
  }
}
