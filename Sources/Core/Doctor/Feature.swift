// SPDX-License-Identifier: Apache-2.0
import Failover

/// How a deployment replaces a master.
package enum DeploymentKind: Sendable {
  case sentinel, cluster
  /// One address, behind which Holdfast cannot see any failover.
  case single
}

/// A protection that needs something of the servers. `holdfast init`, doctor and the example files
/// all take its settings and permissions from here.
package enum Feature: Sendable, CaseIterable {
  case fastFailover, repointing, hostLoss, slowNodes, durability, exactlyOnce

  /// Whether the daemon has it without any setting. Host loss detection and slow node avoidance
  /// replace a master that is alive, which can cost clients that bypass Holdfast their writes.
  package var isDefault: Bool { DeploymentFacts().features.contains(self) }

  /// The features that the recommended setup has for this kind of deployment.
  package static func recommended(for kind: DeploymentKind) -> [Feature] {
    switch kind {
    case .sentinel: allCases
    case .cluster: allCases.filter { $0 != .repointing }
    case .single: []
    }
  }

  /// The settings that turn it on.
  package var settings: [(key: String, value: String)] {
    switch self {
    case .fastFailover, .repointing, .slowNodes, .exactlyOnce: [(key, "true")]
    // Once lost hosts are replaced quickly, a long silence means that the process hangs.
    case .hostLoss:
      [(key, "\(HostLossTiming.recommendedMilliseconds)"), ("failover.slowReads", "fail")]
    case .durability: [(key, "replicated")]
    }
  }

  /// The setting that turns it off.
  package var optOut: (key: String, value: String) {
    (key, self == .durability ? "async" : self == .hostLoss ? "0" : "false")
  }

  /// The main one of its settings.
  package var key: String {
    switch self {
    case .fastFailover: "failover.fastFailover"
    case .repointing: "failover.repointReplicas"
    case .hostLoss: "failover.hostLossMilliseconds"
    case .slowNodes: "failover.avoidSlowNodes"
    case .durability: "durability.mode"
    case .exactlyOnce: "durability.exactlyOnce"
    }
  }

  /// The feature without which it has no effect.
  package var prerequisite: Feature? {
    switch self {
    case .hostLoss: .fastFailover
    case .exactlyOnce: .durability
    case .fastFailover, .repointing, .slowNodes, .durability: nil
    }
  }

  /// Whether it is one of these features, or depends on one.
  package func isOff(without omitted: Set<Feature>) -> Bool {
    omitted.contains { $0 == self || $0 == prerequisite }
  }

  /// The commands that it sends.
  package func permissions(in kind: DeploymentKind) -> [Permission] {
    let maintenance = Permission(
      "EXISTS", [MasterTracker.maintenanceKey], pattern: "~\(MasterTracker.maintenanceKey)")
    let turn = Permission(
      "EVAL", ["return 1", "1", SwitchoverTurn.key], pattern: "~\(SwitchoverTurn.key)*")
    switch (self, kind) {
    case (.durability, _): return Self.barrier(in: kind)
    case (.exactlyOnce, _): return Self.stamping(in: kind)
    case (_, .single), (.repointing, .cluster): return []
    case (.fastFailover, .sentinel):
      // A master's name cannot contain spaces.
      return [
        Permission("SENTINEL FAILOVER", ["no such master"], isForSentinels: true), maintenance,
      ]
    case (.fastFailover, .cluster):
      return [Permission("EVAL", ["return 1", "0"]), .clusterFailover, maintenance]
    case (.repointing, .sentinel): return [Permission("REPLICAOF", ["localhost", "invalid"])]
    case (.slowNodes, .cluster): return [.clusterFailover, maintenance, turn]
    case (.slowNodes, .sentinel):
      return [Self.fastFailover, .repointing].flatMap { $0.permissions(in: kind) } + [
        .clientPause, .clientUnpause, turn,
        Permission("SENTINEL SET", ["no such master", "quorum", "0"], isForSentinels: true),
      ]
    case (.hostLoss, _):
      return [
        Permission("PING"), Permission("ROLE"), Permission("CLIENT LIST", ["TYPE", "master"]),
        .clientKill,
      ] + Self.barrier(in: kind)
    }
  }

  private static func stamping(in kind: DeploymentKind) -> [Permission] {
    let name: String = StampKey.name
    let (key, pattern) =
      kind == .cluster ? (StampKey.name(tag: "0"), "~\(name):*") : (name, "~\(name)")
    let keyed = [
      ("ZADD", ["invalid", "m"]), ("ZMSCORE", ["m"]), ("ZREMRANGEBYSCORE", ["invalid", "0"]),
      ("PEXPIRE", ["invalid"]),
    ]
    return keyed.map { Permission($0, [key] + $1, pattern: pattern) } + [
      Permission("EVAL_RO", ["return 1", "0"]), Permission("CLIENT REPLY", ["invalid"]),
    ]
  }

  /// The commands that confirm writes. Without them, replies to writes are held until they fail.
  package static func barrier(in kind: DeploymentKind) -> [Permission] {
    let name = "holdfast:barrier"
    let common = [Permission("WAIT", ["invalid", "1"]), Permission("INFO", ["replication"])]
    guard kind == .cluster else { return common + [.barrierChannel] }
    let (key, pattern) = ("\(name):{0}", "~\(name):*")
    return common + [
      Permission("EVAL", ["return 1", "1", key], pattern: pattern),
      Permission("PEXPIRE", [key, "invalid"], pattern: pattern),
      Permission("SET", [key, "", "PX", "invalid"], pattern: pattern),
    ]
  }
}

extension [Feature] {
  /// The commands that these features send, each once.
  package func permissions(in kind: DeploymentKind) -> [Permission] {
    let hold = kind != .single && contains(.fastFailover) ? Permission.hold(in: kind) : []
    return (flatMap { $0.permissions(in: kind) } + hold).withoutDuplicates
  }
}

extension DeploymentFacts {
  package var kind: DeploymentKind {
    cluster != nil ? .cluster : masterName != nil ? .sentinel : .single
  }

  /// The features that the settings turn on.
  package var features: [Feature] {
    Feature.allCases.filter { feature in
      switch feature {
      case .fastFailover: failover.usesFastFailover
      case .repointing: failover.repointsReplicas
      case .hostLoss: failover.usesFastFailover && failover.hostLoss != nil
      case .slowNodes: failover.avoidsSlowNodes
      case .durability: isDurabilityReplicated
      case .exactlyOnce: isDurabilityReplicated && isExactlyOnce
      }
    }
  }

  /// What the servers refuse of a feature's commands.
  package func deniedPermissions(of feature: Feature) -> [DeniedPermission] {
    let needed = feature.permissions(in: kind)
    return (sentinels + nodes).flatMap(\.deniedPermissions).filter {
      needed.contains($0.permission)
    }
  }

  /// The lowest number of connected replicas that could replace a master.
  package var promotableReplicaCountMin: Int {
    let promotable = replicas.filter { replica in
      let isAllowed =
        cluster == nil
        ? replica.priority != 0 : replica.settings["cluster-replica-no-failover"] != "yes"
      return isAllowed && replica.info["master_link_status"] == "up"
    }
    guard let cluster else { return promotable.count }
    return cluster.shards.map { shard in promotable.count { shard.replicas.contains($0.address) } }
      .min() ?? 0
  }

  /// Why the daemon would fail writes or refuse sessions on these servers, each with its fix.
  package var refusals: [String] {
    let denied = features.contains(.durability) ? deniedPermissions(of: .durability) : []
    let fixes =
      (denied.rules.isEmpty ? [] : ["Grant Holdfast's user \(denied.rules.joined(separator: " "))"])
      + denied.absentCommands.map { "Remove rename-command for \($0)" }
    let barrier = fixes.map {
      "Writes would fail, because Holdfast cannot confirm them. \($0) on every node, or set "
        + "durability.mode: async."
    }
    return barrier + [TransactionReplay.warning(about: nodes), lowQuorumRefusal].compactMap { $0 }
  }

  /// Whether only Holdfast, sentinels and replicas are known to be connected to the masters.
  package var isHoldfastOnlyClient: Bool {
    let masters = reachableNodes.filter { $0.role == "master" }
    return !masters.isEmpty && masters.allSatisfy { $0.directClientCount == 0 }
  }
}
