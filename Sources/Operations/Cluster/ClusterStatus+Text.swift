// SPDX-License-Identifier: Apache-2.0
import Failover
import Wording

extension ClusterStatus {
  /// The cluster's part of the line in `systemctl status`.
  func summary(_ overall: MasterView) -> String {
    let head =
      switch overall.state {
      case .serving: "serving \(counted(owners.count, "shard"))"
      case .waiting(let reason), .hopeless(let reason): "waiting for a master (\(reason))"
      }
    return "\(head), \(nodesReachable) of \(nodesKnown) cluster nodes reachable"
  }
}
