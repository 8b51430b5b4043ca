// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import Proxy
import Settings

extension Metric {
  static let master: [Metric] = [
    Metric(
      name: "holdfast_master_info", kind: .gauge,
      help: "1 for the master that this host uses; absent while there is none."
    ) { snapshot in
      guard snapshot.monitor.view.isServing, let address = snapshot.monitor.view.address else {
        return nil
      }
      return [Sample(1, ("name", snapshot.settings.sentinel.master), ("master", "\(address)"))]
    },
    Metric(
      name: "holdfast_redundant", kind: .gauge,
      help: "1 if service would resume after the loss of any one host; absent with redis.address."
    ) { $0.redundancy.map { [Sample($0.isAtRisk ? 0 : 1)] } },
    Metric(
      name: "holdfast_node_slow", kind: .gauge,
      help: "1 while the node is much slower than the others of its shard."
    ) { snapshot in
      snapshot.monitor.layout.map { layout in
        layout.nodes.map { Sample(layout.slowNodes.contains($0) ? 1 : 0, ("node", "\($0)")) }
      }
    },
    .gauge("holdfast_master_serving", "1 while this host has a verified master.") {
      $0.monitor.view.isServing ? 1 : 0
    },
    .gauge(
      "holdfast_master_provisional",
      "1 while a new master is in use but not yet confirmed by a majority of sentinels."
    ) {
      $0.monitor.view.isProvisional ? 1 : 0
    },
    .gauge("holdfast_writes_fenced", "1 while writes are paused for a failover.") {
      $0.monitor.view.isFenced ? 1 : 0
    },
    .gauge("holdfast_generation", "Increases each time this host adopts a new or restarted master.")
    {
      Int(clamping: $0.monitor.view.generation)
    },
    .gauge("holdfast_config_epoch", "Sentinel configuration epoch of the current master.") {
      Int(clamping: $0.monitor.configEpoch)
    },
    .gauge("holdfast_sentinels_known", "Sentinels that are configured or discovered.") {
      $0.monitor.sentinelsKnown
    },
    .gauge(
      "holdfast_sentinels_needed",
      "Sentinels needed for a failover: the quorum or a majority, whichever is larger."
    ) { $0.monitor.sentinelsNeeded },
    .gauge("holdfast_sentinels_reachable", "Sentinels reachable from this host.") {
      $0.monitor.sentinelsReachable
    },
    Metric(
      name: "holdfast_replicas_promotable", kind: .gauge,
      help: "Replicas eligible for promotion; in a cluster, the lowest number of any shard."
    ) {
      if let cluster = $0.monitor.cluster {
        return cluster.owners.map(\.promotableCount).min().map { [Sample($0)] }
      }
      guard $0.settings.redis.address == nil else { return [Sample($0.monitor.view.replicaCount)] }
      guard $0.monitor.areReplicasKnown else { return nil }
      return [Sample($0.monitor.replicas.count { $0.isPromotable })]
    },
    Metric(
      name: "holdfast_sentinel_up", kind: .gauge,
      help: "1 if the sentinel is reachable from this host."
    ) {
      $0.monitor.sentinels.map { Sample($0.isReachable ? 1 : 0, ("sentinel", "\($0.address)")) }
    },
    Metric(
      name: "holdfast_replica_linked", kind: .gauge,
      help: "1 if the replica is up and connected to the master."
    ) { snapshot in
      if let cluster = snapshot.monitor.cluster {
        return cluster.replicaSamples { $0.isLinked ? 1 : 0 }
      }
      return snapshot.monitor.replicas.map {
        Sample($0.isFollowing ? 1 : 0, ("replica", "\($0.address)"))
      }
    },
    Metric(
      name: "holdfast_replica_behind_bytes", kind: .gauge,
      help:
        "Replication lag behind the master; with Sentinel, behind the most advanced replica "
        + "while connected."
    ) { snapshot in
      if let cluster = snapshot.monitor.cluster { return cluster.replicaSamples { $0.lagBytes } }
      return snapshot.monitor.replicas.compactMap { replica in
        snapshot.behindBytes(replica).map { Sample($0, ("replica", "\(replica.address)")) }
      }
    },
  ]

  static let failovers: [Metric] = [
    .counter("holdfast_failovers_total", "Master changes, including restarts of the master.") {
      UInt64($0.failovers.failoverCount)
    },
    Metric(
      name: "holdfast_last_failover_timestamp_seconds", kind: .gauge,
      help: "Start of the last failover, in Unix time."
    ) { $0.failovers.lastFailoverMilliseconds.map { [Sample(Double($0) / 1e3)] } },
    .counter(
      "holdfast_outages_total", "Periods without a usable master that ended without a failover."
    ) { UInt64($0.failovers.outageCount) },
    .seconds(
      "holdfast_unavailable_seconds_total", "Time spent without a usable master."
    ) { $0.monitor.availability.withoutMaster(at: $0.nowMilliseconds) },
    .seconds(
      "holdfast_fenced_seconds_total", "Time during which writes were paused while reads continued."
    ) { $0.monitor.availability.fenced(at: $0.nowMilliseconds) },
    .counter(
      "holdfast_failovers_hastened_total",
      "Fast failovers that this host requested."
    ) { UInt64($0.monitor.fastFailoverCount) },
    .counter(
      "holdfast_possibly_lost_writes_total",
      "Acknowledged writes that failovers may have lost."
    ) { UInt64($0.failovers.possiblyLostCount) },
    .counter(
      "holdfast_failovers_lossy_total",
      "Failovers to a master that is, or may be, missing data."
    ) { UInt64($0.failovers.lossyCount) },
  ]
}
