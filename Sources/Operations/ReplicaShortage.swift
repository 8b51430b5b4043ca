// SPDX-License-Identifier: Apache-2.0
import Failover
import Settings
import Systemd
import Wording

/// The masters that have too few replicas for `durability.replicas: in-sync`.
struct ReplicaShortage: Equatable {
  private let masters: [NodeAddress]
  private let minReplicas: Int

  /// Returns nil if every master in use has enough replicas, or the setting is not in use.
  init?(_ status: TrackerStatus, _ durability: Settings.Durability) {
    guard durability.isInSync else { return nil }
    let needed = max(1, durability.minReplicas)
    minReplicas = durability.minReplicas
    masters = (status.cluster?.owners.map(\.view) ?? [status.view]).compactMap { view in
      view.isServing && view.availableReplicaCount ?? needed < needed ? view.address : nil
    }
    if masters.isEmpty { return nil }
  }

  var stopsWrites: Bool { minReplicas > 0 }

  var trouble: Troubles.Trouble {
    let place = masters.map(\.description).joined(separator: ", ")
    guard stopsWrites else {
      return Troubles.Trouble(
        part: "durability.replicas",
        text: "writes are unprotected: no replica of \(place) is in sync",
        advice: "Restore a replica. Until then, losing the master loses acknowledged writes.")
    }
    return Troubles.Trouble(
      part: "durability.minReplicas",
      text: "writes wait for replicas, and then fail: fewer than "
        + "\(counted(minReplicas, "replica")) in sync with \(place)",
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
