// SPDX-License-Identifier: Apache-2.0
import Failover
import Systemd

extension JournalEvent {
  /// The log entry for an attempt to repoint a replica.
  package init(_ result: RepointingResult) {
    self.init(
      result.failure == nil ? .replicaRepointed : .replicaNotRepointed, "\(result)",
      fields: [
        ("HOLDFAST_NODE", "\(result.repointing.replica)"),
        ("HOLDFAST_MASTER", "\(result.repointing.master)"),
      ])
  }
}
