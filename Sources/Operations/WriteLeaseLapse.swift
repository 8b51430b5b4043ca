// SPDX-License-Identifier: Apache-2.0
import Failover
import Systemd

/// The masters for which this host has no write lease, so that it holds the replies to writes.
struct WriteLeaseLapse: Equatable {
  /// Why replies wait.
  let reason: String

  /// Returns nil if no master in use lacks a confirmation.
  init?(_ status: TrackerStatus) {
    let masters = (status.cluster?.owners.map(\.view) ?? [status.view]).compactMap { view in
      view.isServing && view.isConfirmationOverdue ? view.address?.description : nil
    }
    guard !masters.isEmpty else { return nil }
    let voters = status.cluster == nil ? "sentinels" : "masters"
    reason =
      "no write lease: neither a replica nor a majority of the \(voters) confirms "
      + masters.joined(separator: ", ")
  }

  var trouble: Troubles.Trouble {
    Troubles.Trouble(
      part: "failover.hostLossMilliseconds", text: "replies to writes are held: \(reason)",
      advice: "This host may be cut off together with the master. Check the network and the "
        + "replicas.")
  }

  /// The event to log when a lapse begins. Its end is not logged, because it need not be a
  /// recovery: the master may be lost, or the writes may have stopped.
  static func event(from old: WriteLeaseLapse?, to new: WriteLeaseLapse?) -> JournalEvent? {
    guard let new, old != new else { return nil }
    return JournalEvent(.replicaChanged, new.trouble.text, priority: .warning)
  }
}
