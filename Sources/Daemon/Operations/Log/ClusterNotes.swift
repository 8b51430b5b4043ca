// SPDX-License-Identifier: Apache-2.0
import Failover
import Systemd

extension JournalEvent {
  /// The log entry for an event in a cluster.
  package init(_ note: ClusterNote) {
    switch note {
    case .common(let note): self.init(note)
    case .addressIgnored(let node, let reason), .clusterAdopted(let node, let reason):
      self.init(
        .configurationWarning, "\(note)",
        fields: [("HOLDFAST_NODE", "\(node)"), ("HOLDFAST_REASON", reason)])
    case .nodeUnreachable(let node, _):
      self.init(.replicaChanged, "\(note)", fields: [("HOLDFAST_NODE", "\(node)")])
    case .quorum(let alive, let needed):
      self.init(alive < needed ? .quorumLost : .quorumRestored, "\(note)")
    case .failoverForced(let master, _):
      self.init(.failoverHastened, "\(note)", fields: [("HOLDFAST_NODE", "\(master)")])
    case .failoverNotForced(let master, _):
      self.init(.failoverNotHastened, "\(note)", fields: [("HOLDFAST_NODE", "\(master)")])
    }
  }
}
