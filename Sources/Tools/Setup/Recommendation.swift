// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Proxy
import Settings
import Wording

/// The features that `holdfast init` sets up, and what the servers still need for them.
package struct Recommendation {
  package struct Choice {
    let feature: Feature
    package let isOn: Bool
    /// What the feature does and costs, or why it is off.
    package let text: String
    /// Whether it is off, but the operator can choose it.
    var isOptional = false
  }

  package let choices: [Choice]
  /// The settings to write: the features that are not on by default, and the opt-outs.
  let settings: [(key: String, value: String)]
  /// Shell commands that prepare the servers.
  package private(set) var serverCommands: [String] = []
  /// The pause to expect once the servers are prepared; nil if no failover is possible.
  package private(set) var pause: String?
  /// Whether a node has started without the guard, and nothing else is known to delay its restart.
  package private(set) var isGuardMissing = false
  private(set) var warnings: [String] = []
  /// Why no file may be written for these servers, each with its fix.
  private(set) var refusals: [String] = []

  /// Whether host loss detection is off only because the operator has not chosen it.
  var offersHostLoss: Bool { choices.contains(where: \.isOptional) }

  var features: [Feature] { choices.filter(\.isOn).map(\.feature) }

  init(_ surveyed: DeploymentFacts, request: SetupRequest, usesTLS: Bool) {
    choices = Feature.recommended(for: surveyed.kind).map { Self.choice($0, surveyed, request) }
    let features = choices.filter(\.isOn).map(\.feature)
    let optOuts = Feature.allCases.filter { feature in
      let isOffered = Feature.recommended(for: surveyed.kind).contains(feature)
      return request.declined.contains(feature) && (isOffered || feature == .durability)
        || isOffered && feature.isDefault && !Self.absentCommands(feature, surveyed).isEmpty
          && feature.prerequisite == nil && feature != .durability
    }
    settings =
      features.filter { !$0.isDefault }.flatMap(\.settings) + optOuts.map(\.optOut)
      + (request.hasSafeRestarts ? [("failover.safeRestarts", "true")] : [])

    var facts = surveyed
    let previous = request.previous
    facts.waitMilliseconds = previous.settings.gateway.proxy.waitMilliseconds
    facts.sentinelsKnowRenamedCommands = previous.settings.sentinel.knowsRenamedCommands
    facts.failover.hasSafeRestarts =
      request.hasSafeRestarts || previous.settings.failover.hasSafeRestarts || request.isForGuard
    facts.failover.usesFastFailover = features.contains(.fastFailover)
    facts.failover.repointsReplicas = features.contains(.repointing)
    facts.failover.avoidsSlowNodes = features.contains(.slowNodes)
    facts.failover.hostLossMilliseconds =
      features.contains(.hostLoss) ? previous.hostLossMilliseconds : 0
    facts.writeRule = features.contains(.durability) ? previous.replicatedWriteRule : .count(0)
    facts.isExactlyOnce = features.contains(.exactlyOnce)

    let timeoutWarning = facts.kind == .single ? nil : Self.timeoutWarning(facts)
    let preparation = ServerPreparation(
      facts, setsTimeout: timeoutWarning != nil, tls: usesTLS ? request.tls : nil,
      map: request.addressMap)
    serverCommands = preparation.commands
    refusals = facts.refusals
    guard facts.kind != .single else { return }
    warnings = Self.serverWarnings(facts) + [timeoutWarning].compactMap { $0 }
    if let risk = facts.restartWarning {
      // Turning off fast failover is an explicit choice to do without the hold.
      if request.wantedFeatures(for: facts.kind).contains(.fastFailover) {
        refusals.append("\(risk) The option --safe-restarts writes that setting.")
      } else {
        warnings.append(risk)
      }
    }
    isGuardMissing = !facts.unguardedNodes.isEmpty
    pause = ExpectedPause(preparation.result).map {
      "\(serverCommands.isEmpty ? "Expect" : "After step 1 below, expect") a pause of \($0.text)."
    }
  }

  /// The error for ``refusals``.
  var refusalText: String {
    let steps =
      serverCommands.isEmpty
      ? []
      : ["Prepare the servers, and repeat this command:"] + serverCommands.map { "  \($0)" }
    return (["These servers are not safe to use yet, so no file was written."] + refusals + steps)
      .joined(separator: "\n")
  }

  private static func choice(_ feature: Feature, _ facts: DeploymentFacts, _ request: SetupRequest)
    -> Choice
  {
    let isChosen = request.chosen.contains(feature) || request.previous.isOn(feature) == true
    if let reason = request.reasonAgainst(feature) ?? obstacle(to: feature, facts, isChosen) {
      return Choice(feature: feature, isOn: false, text: "\(feature.title): \(reason).")
    }
    // The master's current clients prove nothing, because an app may connect for each request.
    if feature == .hostLoss, !isChosen {
      let text =
        "\(feature.title): an app that bypasses Holdfast would lose writes whenever a short outage "
        + "causes a failover. If there is no such app, turn it on for every host (--host-loss)."
      return Choice(feature: feature, isOn: false, text: text, isOptional: true)
    }
    let kept = feature == .durability ? keptDurability(request.previous) : nil
    let usual = "\(feature.title) \(feature.tradeOff(in: facts.kind, request.previous))"
    return Choice(feature: feature, isOn: true, text: "\(kept ?? usual) (\(feature.option))")
  }

  /// Describes durability if a setting of the previous file breaks the usual promise.
  private static func keptDurability(_ previous: PreviousSettings) -> String? {
    func text(_ setting: String, _ effect: String) -> String {
      "Replicated durability keeps the file's durability.\(setting), so \(effect). For the "
        + "default, remove that setting."
    }
    let loss = "a failover can lose acknowledged writes"
    switch previous.replicatedWriteRule {
    case .all: return text("replicas: all", "writes fail while any replica is down")
    case .count(let count): return text("replicas: \(count)", loss)
    case .inSync(let count): return count == 0 ? text("minReplicas: 0", loss) : nil
    }
  }

  /// Why a feature is off although it was not declined. One that merely lacks a permission stays
  /// on, because it works as soon as that is granted.
  ///
  /// - Parameter isChosen: Whether an option or the previous file asks for it.
  private static func obstacle(to feature: Feature, _ facts: DeploymentFacts, _ isChosen: Bool)
    -> String?
  {
    // Durability is never dropped for the operator. Its obstacles are refusals.
    guard feature != .durability else { return nil }
    let absent = absentCommands(feature, facts)
    guard absent.isEmpty else {
      return "it needs \(absent.joined(separator: ", ")), which is renamed or disabled"
    }
    if feature == .exactlyOnce { return stampObstacle(facts) }
    guard feature == .hostLoss, !isChosen else { return nil }
    let barrier = Feature.barrier(in: facts.kind)
    return facts.deniedPermissions(of: feature).contains { barrier.contains($0.permission) }
      ? "the ACL does not let Holdfast confirm writes" : nil
  }

  /// The daemon checks this itself, so it needs no setting.
  private static func stampObstacle(_ facts: DeploymentFacts) -> String? {
    if facts.nodes.contains(where: { $0.info["redis_version"]?.hasPrefix("6.") == true }) {
      return "it needs Redis 7.0 or later"
    }
    guard facts.nodes.contains(where: { $0.transactionReplay != .complete }) else { return nil }
    return "a restart loses its writes unless Redis' default user may replay them. It starts once "
      + "Holdfast's user has +acl|dryrun to check that"
  }

  private static func absentCommands(_ feature: Feature, _ facts: DeploymentFacts) -> [String] {
    let needed = [feature] + (feature == .hostLoss ? [.fastFailover] : [])
    return needed.flatMap(facts.deniedPermissions).absentCommands
  }

  private static func timeoutWarning(_ facts: DeploymentFacts) -> String? {
    guard let timeout = facts.serverTimeout else {
      return "Cannot read \(ServerTimeout.name(isCluster: facts.cluster != nil)). Its default is "
        + "too long, so make sure that it is \(ServerTimeout.recommendedMilliseconds)."
    }
    let tooLong = timeout.warning(
      waitMilliseconds: facts.waitMilliseconds, masterName: facts.masterName)
    guard tooLong == nil, facts.failover.usesFastFailover else { return tooLong }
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
    if !facts.syncingReplicas.isEmpty {
      warnings.append(
        "These replicas have not finished syncing: \(facts.syncingReplicas.joined(separator: ", ")). "
          + "Check their logs.")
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
    if previous.isOn(feature) == false, !chosen.contains(feature) {
      return "the file turns off \(feature.key)"
    }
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
    let silence: Int64 = previous.hostLossMilliseconds
    return switch self {
    case .fastFailover:
      "replaces a crashed master immediately. Cost: restarting the master causes a failover too."
    case .repointing:
      "connects the replicas to a new master sooner. Cost: Holdfast's Redis user may run REPLICAOF."
    case .hostLoss:
      "replaces a master whose host is silent for \(silence) ms. Cost: a network outage or VM "
        + "pause of that length causes a failover, and every app host needs this setting."
        + slowReads
    case .slowNodes:
      "stops waiting for a slow replica, and replaces a slow master. Cost: writes have one copy "
        + "fewer meanwhile, and every app host needs this setting."
    case .durability:
      "keeps acknowledged writes when a node fails. Cost: each write waits for the replicas."
    case .exactlyOnce:
      "retries the writes that a failover has discarded, and never runs one twice. Cost: "
        + "more CPU for writes, and the key \(stamps)."
    }
  }
}
