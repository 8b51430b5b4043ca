// SPDX-License-Identifier: Apache-2.0
import Failover

/// One sentinel of a ``RepointingSimulation``.
struct SimulatedSentinel {
  struct Failover {
    let epoch: UInt64
    var state = "wait_start"
    var selected: Int?
    var since: Int64
  }

  let address: NodeAddress
  let id: String
  var isAlive = true
  var master = 0
  var epoch: UInt64 = 1
  var failover: Failover?
  /// Whether it never sees its promotion, and aborts after `failover-timeout`.
  var missesPromotion = false
  /// The node that it selects, instead of the one with the most writes.
  var preferred: Int?
  var masterSeenAt: Int64 = 0

  var reportedMaster: Int {
    failover.flatMap { $0.state == "reconf_slaves" ? $0.selected : nil } ?? master
  }
}

// Sentinel's failover steps and repairs (`sentinel.c`), with its long timers shortened.
extension RepointingSimulation {
  private static let stepMilliseconds: Int64 = 100
  private static let infoMilliseconds: Int64 = 1000
  private static let failoverTimeoutMilliseconds: Int64 = 2000
  private static let downAfterMilliseconds: Int64 = 5000
  static let repairMilliseconds: Int64 = 6000

  func poll(_ index: Int) -> TrackerEvent {
    let sentinel = sentinels[index]
    guard sentinel.isAlive else { return .sentinelFailed(sentinel.address, .refused) }
    var flags: InstanceFlags = redis.nodes[sentinel.master].isAlive ? [] : .disconnected
    if sentinel.failover != nil { flags.formUnion([.failoverInProgress, .forcedFailover]) }
    let record = MasterRecord(
      configEpoch: sentinel.epoch, flags: flags, failoverState: sentinel.failover?.state,
      downAfterMilliseconds: Self.downAfterMilliseconds,
      failoverTimeoutMilliseconds: Self.failoverTimeoutMilliseconds)
    let peers = sentinels.filter { $0.id != sentinel.id }.map {
      PeerSentinel(address: $0.address, id: $0.id, flags: $0.isAlive ? [] : .disconnected)
    }
    let replicas = redis.nodes.indices.filter { $0 != sentinel.master }.map { node in
      var flags: InstanceFlags = redis.nodes[node].isAlive ? [] : .subjectivelyDown
      if node == sentinel.failover?.selected { flags.insert(.promoted) }
      return ReplicaRecord(address: SimulatedRedis.address(node), flags: flags)
    }
    return .sentinelPolled(
      SentinelPoll(
        address: sentinel.address, id: sentinel.id, record: record,
        master: SimulatedRedis.address(sentinel.reportedMaster), peers: peers, replicas: replicas))
  }

  /// `SENTINEL FAILOVER`. Returns whether the sentinel accepted it.
  @discardableResult func startFailover(at index: Int) -> Bool {
    guard sentinels[index].isAlive, sentinels[index].failover == nil else { return false }
    currentEpoch += 1
    sentinels[index].failover = .init(epoch: currentEpoch, since: now)
    announce("+try-failover", by: index)
    return true
  }

  func stepSentinel(_ index: Int) {
    guard sentinels[index].isAlive else { return }
    let newest = sentinels.filter(\.isAlive).max { $0.epoch < $1.epoch }
    if let newest, newest.epoch > sentinels[index].epoch {
      sentinels[index].epoch = newest.epoch
      switchMaster(at: index, to: newest.reportedMaster)
    }
    guard let failover = sentinels[index].failover else { return repair(by: index) }
    let age = now - failover.since
    guard age >= Self.stepMilliseconds else { return }
    guard let selected = failover.selected else { return select(by: index) }
    switch failover.state {
    case "send_slaveof_noone":
      reconfigure(selected, master: nil)
      enter("wait_promotion", at: index, announcing: "+failover-state-wait-promotion")
      onPromotion.take()?(selected)
    case "wait_promotion":
      if age >= Self.infoMilliseconds, redis.isMaster(selected), !sentinels[index].missesPromotion {
        sentinels[index].epoch = failover.epoch
        enter("reconf_slaves", at: index, announcing: "+promoted-slave")
        announcedAt = announcedAt ?? now
      } else if age >= Self.failoverTimeoutMilliseconds {
        abort(at: index, "slave-timeout")
      }
    default:
      for node in redis.nodes.indices where node != selected && node != sentinels[index].master {
        reconfigure(node, master: selected)
      }
      switchMaster(at: index, to: selected)
    }
  }

  private func select(by index: Int) {
    let eligible = redis.nodes.indices.filter {
      $0 != sentinels[index].master && redis.nodes[$0].isAlive
    }
    let best = eligible.max { redis.nodes[$0].writes.count < redis.nodes[$1].writes.count }
    guard let selected = sentinels[index].preferred.take() ?? best else {
      return abort(at: index, "no-good-slave")
    }
    announce("+elected-leader", by: index)
    sentinels[index].failover?.selected = selected
    enter("send_slaveof_noone", at: index, announcing: "+selected-slave")
  }

  private func enter(_ state: String, at index: Int, announcing name: String) {
    sentinels[index].failover?.state = state
    sentinels[index].failover?.since = now
    announce(name, by: index, replica: sentinels[index].failover?.selected)
  }

  private func abort(at index: Int, _ reason: String) {
    (sentinels[index].failover, sentinels[index].missesPromotion) = (nil, false)
    announce("-failover-abort-\(reason)", by: index)
  }

  private func switchMaster(at index: Int, to master: Int) {
    let old = sentinels[index].master
    (sentinels[index].master, sentinels[index].failover) = (master, nil)
    sentinels[index].masterSeenAt = now
    let payload = "sessions redis \(old + 1) redis \(master + 1)"
    broadcast(
      .announced(sentinel: sentinels[index].address, name: "+switch-master", payload: payload))
  }

  /// Replaces a master that stays down, and corrects nodes that stay misconfigured.
  private func repair(by index: Int) {
    let master = sentinels[index].master
    guard !sentinels.contains(where: { $0.isAlive && $0.failover != nil }) else { return }
    guard redis.isMaster(master) else {
      if now - sentinels[index].masterSeenAt > Self.downAfterMilliseconds {
        startFailover(at: index)
      }
      return
    }
    sentinels[index].masterSeenAt = now
    for (node, state) in redis.nodes.enumerated()
    where node != master && state.master != master
      && now - state.reconfiguredAt > Self.repairMilliseconds
    {
      reconfigure(node, master: master)
    }
  }

  /// Sentinel closes the node's connections in the same transaction.
  func reconfigure(_ node: Int, master: Int?) {
    guard redis.nodes[node].isAlive else { return }
    redis.setMaster(of: node, to: master, at: now)
    redis.nodes[node].connections += 1
    broadcast(.nodeClosed(SimulatedRedis.address(node)))
  }

  private func announce(_ name: String, by index: Int, replica: Int? = nil) {
    let master = "sessions redis \(sentinels[index].master + 1)"
    let payload = replica.map { "slave replica redis \($0 + 1) @ \(master)" } ?? "master \(master)"
    broadcast(.announced(sentinel: sentinels[index].address, name: name, payload: payload))
  }
}
