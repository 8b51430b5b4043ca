// SPDX-License-Identifier: Apache-2.0

/// What the loss of any one host would do now. Status, metrics, doctor and `init` all report this.
package enum Redundancy: Sendable, Equatable {
  /// Service resumes, with every acknowledged write.
  case protected
  /// Service resumes, but the durability settings let a failover lose the last writes.
  case lossy
  /// Service may not resume without an operator. The reason is a clause, and the advice a sentence.
  case atRisk(reason: String, advice: String)

  /// Which replicas must confirm a write.
  package enum WriteRule: Sendable, Equatable {
    /// Any replicas; 0 for asynchronous durability.
    case count(Int)
    /// Nil stands for ``Redundancy/minReplicas(listed:)``.
    case inSync(minReplicas: Int?)
    case all

    /// Whether one fault loses no acknowledged write, and needs no operator.
    package var isProtective: Bool {
      if case .inSync(let count) = self { count != 0 } else { false }
    }
  }

  /// The fewest replicas that must have a write, if the servers list this many promotable ones.
  /// With a single replica, requiring it would let one fault stop writes for good.
  package static func minReplicas(listed count: Int) -> Int { count > 1 ? 1 : 0 }

  /// Servers on loopback are a rehearsal, in which each process stands for a host.
  package static func host(of address: NodeAddress) -> String {
    address.isLoopback ? address.description : address.host
  }

  package init(
    _ layout: ServerLayout, _ rule: WriteRule, host: (NodeAddress) -> String = Self.host(of:)
  ) {
    var risks = [layout.obstacle?.risk, layout.unannouncedRisk(rule)]
    risks += layout.shards.map { $0.risk(rule, host) }
    risks += [
      layout.voterRisk(host), layout.quorumRisk(rule, host), layout.electionRisk(rule),
      layout.slowNodeRisk,
    ]
    if let risk = risks.compactMap({ $0 }).first {
      self = risk
    } else if rule.isProtective {
      self = .protected
    } else {
      self = .lossy
    }
  }

  package var isAtRisk: Bool { self != .protected && self != .lossy }
}

extension ServerLayout.Obstacle {
  fileprivate var risk: Redundancy {
    switch self {
    case .notServing:
      .atRisk(
        reason: "a failover or an outage is in progress",
        advice: "Wait for it to end, or restore the servers that are down.")
    case .slotMigration:
      .atRisk(
        reason: "a failover during the current slot migration could lose keys",
        advice: "Finish the migration.")
    case .unlistedReplicas:
      .atRisk(
        reason: "no sentinel has reported the master's replicas yet",
        advice: "Wait ten seconds. If this persists, check the sentinels.")
    }
  }
}

extension ServerLayout {
  /// An unannounced replica never leaves the in-sync set, and is invisible while it is down.
  fileprivate func unannouncedRisk(_ rule: Redundancy.WriteRule) -> Redundancy? {
    guard hasUnannouncedReplica, case .inSync = rule else { return nil }
    return .atRisk(
      reason: "a replica has `replica-announced no`, so writes stop whenever it is down",
      advice: "Restore it if it is down, and set `replica-announced yes` on every replica.")
  }

  fileprivate var slowNodeRisk: Redundancy? {
    slowNodes.first.map {
      .atRisk(
        reason: "\($0) is slow, so too few healthy nodes remain to lose one",
        advice: "Reduce its load, or repair its host.")
    }
  }

  /// Unlike Sentinel, a cluster does not always promote the replica with the most data.
  fileprivate func electionRisk(_ rule: Redundancy.WriteRule) -> Redundancy? {
    guard isCluster, case .inSync = rule else { return nil }
    return shards.flatMap(\.replicas).first { $0.priority > 0 && $0.isConnected && !$0.isInSync }
      .map {
        .atRisk(
          reason: "a failover could promote \($0.address), which lacks the latest writes",
          advice: "Wait for it to catch up.")
      }
  }

  /// The master's host is not singled out, because replicated writes need the voters too.
  fileprivate func voterRisk(_ host: (NodeAddress) -> String) -> Redundancy? {
    let counts = Dictionary(grouping: voters.ready, by: host).mapValues(\.count)
    let fullest = counts.max { ($0.value, $1.key) < ($1.value, $0.key) }
    let left = voters.ready.count - (fullest?.value ?? 0)
    guard left < voters.neededCount else { return partitionRisk(host) }
    let noun = isCluster ? "masters" : "sentinels"
    let advice =
      if voters.ready.count < voters.knownCount {
        "Restore the \(noun) that are down or cut off."
          + (isCluster ? "" : " If one was replaced, run SENTINEL RESET on the others in turn.")
      } else if voters.knownCount < 3 {
        "Run at least three \(noun), on separate hosts."
      } else if isCluster {
        "Run `holdfast switchover --spread`, with nodes on at least three hosts."
      } else {
        fullest?.value == 1 ? "Lower the quorum to a majority." : "Run them on separate hosts."
      }
    return .atRisk(
      reason: "losing \(fullest?.key ?? "a host") would leave \(left) of \(voters.knownCount) "
        + "\(noun), and a failover needs \(voters.neededCount)", advice: advice)
  }

  /// Writes wait for a lost replica while the sentinels that were lost with it could promote it.
  package func quorumRisk(
    _ rule: Redundancy.WriteRule, _ host: (NodeAddress) -> String = Redundancy.host(of:)
  ) -> Redundancy? {
    guard case .inSync = rule, let quorum = voters.quorumMin else { return nil }
    let majority = voters.knownCount / 2 + 1
    let hosts = shards.flatMap(\.replicas).filter { $0.priority > 0 }.map { host($0.address) }
    return hosts.sorted().first { candidate in
      let count = voters.ready.count { host($0) == candidate }
      return count >= quorum && voters.knownCount - count >= majority
    }.map {
      .atRisk(
        reason: "losing \($0) would stop writes, because with a quorum of \(quorum), that host "
          + "could promote its own replica when it returns",
        advice: "Set the quorum to \(majority) on every sentinel, with SENTINEL SET.")
    }
  }

  /// Enough sentinels survive each loss, but one of them must also be able to collect their votes.
  private func partitionRisk(_ host: (NodeAddress) -> String) -> Redundancy? {
    for lost in voters.ready.map(host) {
      let left = voters.ready.filter { host($0) != lost }
      let gaps = left.compactMap { candidate -> String? in
        let missing = (voters.unreachablePeers[candidate] ?? []).filter { left.contains($0) }
        guard let peer = missing.first, left.count - missing.count < voters.neededCount else {
          return nil
        }
        return "\(candidate) cannot reach \(peer)"
      }
      guard gaps.count == left.count, let gap = gaps.first else { continue }
      return .atRisk(
        reason: "losing \(lost) would leave no sentinel with enough votes (\(gap))",
        advice: "Check the network between the sentinels, their passwords and announce-ip.")
    }
    return nil
  }
}

extension ServerLayout.Shard {
  fileprivate func risk(_ rule: Redundancy.WriteRule, _ host: (NodeAddress) -> String)
    -> Redundancy?
  {
    for lost in ([master] + replicas.map(\.address)).map(host) {
      guard let (effect, advice) = outage(rule, isLost: { host($0) == lost }) else { continue }
      // If the outage remains with every replica in sync, waiting or restoring is not enough.
      var restored = self
      for index in replicas.indices { restored.replicas[index].isInSync = true }
      let fix = restored.outage(rule, isLost: { host($0) == lost })?.advice ?? advice
      return .atRisk(
        reason: "losing \(lost) would \(effect)", advice: fix == advice ? fix : "\(fix) \(advice)")
    }
    return nil
  }

  /// Plays the loss through. Returns nil if the remaining nodes accept writes.
  private func outage(
    _ rule: Redundancy.WriteRule, isLost: (NodeAddress) -> Bool
  ) -> (effect: String, advice: String)? {
    var left = replicas.filter { $0.isInSync && !isLost($0.address) }
      .sorted { $0.priority < $1.priority }
    if isLost(master) {
      guard let successor = left.firstIndex(where: { $0.priority > 0 }) else {
        return ("leave no replica that can replace \(master)", replicaAdvice)
      }
      left.remove(at: successor)
    }
    func shortage(_ setting: String, _ count: Int) -> (String, String) {
      ("stop writes, with fewer replicas in sync than \(setting) (\(count))", replicaAdvice)
    }
    switch rule {
    case .all:
      return (
        "stop writes, which wait for dead replicas too", "Set durability.replicas to in-sync."
      )
    case .count(let count):
      if left.count < count { return shortage("durability.replicas", count) }
    case .inSync(let configured):
      let count = configured ?? Redundancy.minReplicas(listed: replicas.count { $0.priority > 0 })
      if left.count(where: { $0.priority > 0 }) < count {
        return shortage("durability.minReplicas", count)
      }
    }
    return left.count < minReplicasToWrite
      ? shortage("min-replicas-to-write", minReplicasToWrite) : nil
  }

  private var replicaAdvice: String {
    let behind = replicas.filter { !$0.isInSync }
    guard !behind.isEmpty else { return "Add a promotable replica of \(master) on another host." }
    func names(_ listed: [ServerLayout.Replica]) -> String {
      listed.map(\.address.description).sorted().joined(separator: " and ")
    }
    let absent = behind.filter { !$0.isConnected }
    return absent.isEmpty
      ? "Wait for \(names(behind)) to catch up."
      : "Restore \(names(absent)) (down or not replicating), or remove a retired replica as "
        + "guides/nodes.md in the manual describes."
  }
}
