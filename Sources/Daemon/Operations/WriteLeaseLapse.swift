// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Settings
import Systemd

/// The masters that no other server confirms, so that the write lease and the session lease end.
struct WriteLeaseLapse: Equatable {
  /// Why requests wait.
  let reason: String
  private let holdsWrites: Bool

  /// Returns nil if no master in use lacks a confirmation.
  init?(_ status: TrackerStatus, _ settings: Settings) {
    let masters = (status.cluster?.owners.map(\.view) ?? [status.view]).compactMap { view in
      view.isServing && view.isConfirmationOverdue ? view.address?.description : nil
    }
    guard !masters.isEmpty else { return nil }
    let voters = status.cluster == nil ? "sentinels" : "masters"
    let hasSessionLease: Bool = settings.gateway.proxy.sessionLeaseMilliseconds > 0
    holdsWrites = settings.failover.hostLossMilliseconds > 0 || !hasSessionLease
    let sessions: String =
      hasSessionLease ? "; session commands wait after failover.sessionLeaseMilliseconds" : ""
    reason =
      "no \(holdsWrites ? "write" : "session") lease: neither a replica nor a majority of the "
      + "\(voters) confirms \(masters.joined(separator: ", "))\(sessions)"
  }

  var trouble: Troubles.Trouble {
    Troubles.Trouble(
      part: holdsWrites ? "failover.hostLossMilliseconds" : "failover.sessionLeaseMilliseconds",
      text: holdsWrites ? "replies to writes are held: \(reason)" : reason,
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
