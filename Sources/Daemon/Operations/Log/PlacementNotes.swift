// SPDX-License-Identifier: Apache-2.0
import Failover
import Systemd

extension JournalEvent {
  /// The log entry for an automatic switchover, or for the reason why it did not start.
  package init(_ move: MasterPlacement.Move, failure: String?) {
    let purpose =
      switch move.cause {
      case .slowMaster: "from the slow master \(move.master)"
      case .unevenSpread: "from \(move.master) to spread the masters"
      }
    self.init(
      failure == nil ? .switchoverStarted : .switchoverNotStarted,
      failure.map { "cannot switch over \(purpose): \($0)" } ?? "started a switchover \(purpose)",
      fields: [("HOLDFAST_MASTER", "\(move.master)")])
  }
}
