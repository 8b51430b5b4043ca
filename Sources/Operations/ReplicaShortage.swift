// SPDX-License-Identifier: Apache-2.0
import Failover
import Settings
import Systemd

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

  private var place: String { masters.map(\.description).joined(separator: ", ") }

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
  /// Why the shortage of replicas makes writes wait; nil if it does not.
  var replicaPause: String? { ReplicaShortage(monitor, settings.durability)?.pauseReason }
}
