// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import Settings
import Systemd

/// The masters that have too few replicas for `durability.replicas: in-sync`.
struct ReplicaShortage: Equatable {
  /// By the index of their shard.
  private var masters: [Int: NodeAddress] = [:]
  /// The most replicas that one of these masters requires.
  private var minReplicas = 0

  /// Returns nil if every master in use has enough replicas, or the setting is not in use.
  ///
  /// - Parameter last: A shortage that continues for each shard whose replicas cannot be counted
  ///   now, as while it has no master.
  init?(
    _ status: TrackerStatus, _ durability: DurabilityPolicy, after last: ReplicaShortage? = nil
  ) {
    guard durability.isInSync else { return nil }
    for (index, view) in status.cluster?.owners.map({ ($0.index, $0.view) }) ?? [(0, status.view)] {
      let required = view.minReplicas(durability.minReplicas)
      // A master without replicas has lost nothing. The redundancy report covers it.
      let isAlone = durability.minReplicas == nil && view.listedReplicaCount == 0
      if !view.isServing || view.availableReplicaCount == nil {
        guard let last, let master = last.masters[index] else { continue }
        (masters[index], minReplicas) = (master, max(minReplicas, last.minReplicas))
      } else if !isAlone,
        view.hasOnlySilentReplicas || view.lacksReplicas(minReplicas: max(1, required))
      {
        (masters[index], minReplicas) = (view.address, max(minReplicas, required))
      }
    }
    if masters.isEmpty { return nil }
  }

  private var place: String {
    masters.sorted { $0.key < $1.key }.map(\.value.description).joined(separator: ", ")
  }

  /// Why writes wait; nil if they continue unprotected.
  var pauseReason: String? {
    guard minReplicas > 0 else { return nil }
    let count = minReplicas == 1 ? "no replica is" : "fewer than \(minReplicas) replicas are"
    return "\(count) in sync with \(place)"
  }

  var trouble: Troubles.Trouble {
    guard let pauseReason else {
      return Troubles.Trouble(
        part: "durability.replicas",
        text: "writes are unprotected: no replica of \(place) is in sync",
        advice: "Restore a replica. Until then, losing the master loses acknowledged writes.")
    }
    return Troubles.Trouble(
      part: "durability.minReplicas",
      text: "writes wait for replicas: \(pauseReason)",
      advice: "Restore a replica. To accept the risk meanwhile, lower durability.minReplicas and "
        + "run `holdfast reload`.")
  }

  /// The event to log when the shortage changes.
  static func event(from old: ReplicaShortage?, to new: ReplicaShortage?) -> JournalEvent? {
    guard old != new else { return nil }
    guard let new else { return JournalEvent(.replicaChanged, "the shortage of replicas is over") }
    return JournalEvent(.replicaChanged, new.trouble.text, priority: .warning)
  }
}

extension Snapshot {
  /// Why writes wait for replicas; nil if they do not.
  var replicaPause: String? {
    ReplicaShortage(monitor, settings.durability)?.pauseReason
      ?? WriteLeaseLapse(monitor, settings)?.reason
  }
}
