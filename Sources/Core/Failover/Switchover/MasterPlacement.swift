// SPDX-License-Identifier: Apache-2.0

/// Decides when a daemon moves a running master: away from a slow node, or to spread a cluster's
/// masters. It does no I/O. Every daemon decides for itself, and a ``SwitchoverTurn`` lets one of
/// them act.
package struct MasterPlacement: Sendable {
  package struct Move: Sendable, Equatable {
    package enum Cause: Sendable { case slowMaster, unevenSpread }

    package let cause: Cause
    package let master: NodeAddress
    /// The replicas that may replace it. Sentinel selects one itself.
    package let successors: [NodeAddress]
  }

  package enum Decision: Sendable, Equatable {
    case stay
    /// A move is wanted, but its nodes have yet to prove healthy.
    case observe
    case move(Move)
  }

  private struct History {
    var master: PlacementFacts.Node
    var changedAt: Int64 = .min / 2
    var flapping = FlappingLimit()
    var outcome = MoveOutcome()
  }

  /// One to promote, and one to confirm writes while the old master is left out.
  private static let healthyReplicasMin = 2
  /// Lets the servers finish a failover, and the nodes' speeds reflect their new roles.
  private static let cooldownMilliseconds: Int64 = 30_000
  /// Longer than a daemon's reports can be outdated, so that a host that is shutting down is
  /// noticed.
  private static let settleMilliseconds: Int64 = 10_000

  private let avoidsSlowMasters: Bool
  private let spreadsMasters: Bool
  private var histories: [Int: History] = [:]
  private var vacated = VacatedHosts()
  private var pending: (move: MasterSpread.Move, since: Int64)?

  package init(avoidsSlowMasters: Bool, spreadsMasters: Bool) {
    (self.avoidsSlowMasters, self.spreadsMasters) = (avoidsSlowMasters, spreadsMasters)
  }

  /// Call this regularly, also to record changes that cause no move.
  package mutating func decide(_ facts: PlacementFacts, now: Int64) -> Decision {
    record(facts, now)
    let spread = spreadsMasters && facts.allowsMoves ? nextSpread(facts, now) : nil
    if spread != pending?.move { pending = spread.map { ($0, now) } }
    guard facts.allowsMoves else { return .stay }
    for shard in facts.shards where avoidsSlowMasters {
      if let move = escape(shard, facts, now) { return .move(move) }
    }
    guard let (move, since) = pending else { return .stay }
    guard now - since >= Self.settleMilliseconds, facts.speeds.prompt.contains(move.replica) else {
      return .observe
    }
    return .move(Move(cause: .unevenSpread, master: move.master, successors: [move.replica]))
  }

  private mutating func record(_ facts: PlacementFacts, _ now: Int64) {
    for shard in facts.shards {
      var history = histories[shard.id] ?? History(master: shard.master)
      if history.master.address != shard.master.address {
        history.changedAt = now
        let wasSlow = facts.speeds.slow.contains(history.master.address)
        if wasSlow {
          history.flapping.record(at: now)
          history.outcome.replaced(slowMaster: history.master.address, at: now)
        }
        if shard.wasHandedOver, !wasSlow {
          vacated.handedOver(history.master, now: now)
        } else {
          vacated.failed(history.master, now: now)
        }
        vacated.promoted(shard.master)
      }
      history.master = shard.master
      let isSlow = facts.speeds.slow.contains(shard.master.address)
      history.outcome.observe(master: shard.master.address, isSlow: isSlow, at: now)
      histories[shard.id] = history
    }
    vacated.update(facts, now: now)
  }

  private func escape(_ shard: PlacementFacts.Shard, _ facts: PlacementFacts, _ now: Int64) -> Move?
  {
    guard facts.speeds.slow.contains(shard.master.address), let history = histories[shard.id],
      now - history.changedAt >= Self.cooldownMilliseconds,
      history.flapping.obstacle(at: now) == nil, !history.outcome.isFutile
    else { return nil }
    let candidates = shard.replicas.filter(\.isPromotable)
    let healthy: [NodeAddress] = candidates.filter(\.isReady).map(\.address).filter {
      facts.speeds.prompt.contains($0) && !facts.speeds.slow.contains($0)
        && ($0.host == shard.master.address.host || !facts.slowHosts.contains($0.host))
    }
    guard healthy.count >= Self.healthyReplicasMin,
      facts.isCluster || healthy.count == candidates.count
    else { return nil }
    func cost(_ node: NodeAddress) -> Int {
      vacated.contains(node.host, at: now)
        ? .max : facts.shards.count { $0.master.address.host == node.host }
    }
    let lowest: Int? = healthy.map(cost).min()
    return Move(
      cause: .slowMaster, master: shard.master.address,
      successors: healthy.filter { cost($0) == lowest })
  }

  private func nextSpread(_ facts: PlacementFacts, _ now: Int64) -> MasterSpread.Move? {
    guard facts.shards.allSatisfy(\.master.isReady) else { return nil }
    let unready: [String] = facts.replicas.filter { !$0.isReady }.map(\.address.host)
    let barred = facts.slowHosts.union(unready)
    let shards: [MasterSpread.Shard] = facts.shards.map { shard in
      // If the new master were slow again, no daemon could replace it.
      guard histories[shard.id]?.flapping.obstacle(at: now) == nil else {
        return (shard.master.address, [])
      }
      let targets = shard.replicas.filter(\.isPromotable).map(\.address)
      return (
        shard.master.address,
        targets.filter { !barred.contains($0.host) && !vacated.contains($0.host, at: now) }
      )
    }
    return MasterSpread.plan(shards).first
  }
}
