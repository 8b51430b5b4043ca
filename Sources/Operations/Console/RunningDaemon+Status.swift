// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Monitor

extension RunningDaemon {
  /// A snapshot with the servers' timeout, for `HOLDFAST.STATUS` and `/status.json`.
  func statusSnapshot() async throws -> Snapshot {
    let timeout = await serverTimeout()
    var result = try await snapshot()
    result.serverTimeout = timeout
    return result
  }

  private func serverTimeout() async -> ServerTimeout? {
    let status = monitor.status
    guard let cluster = status.cluster else {
      return status.downAfterMilliseconds.map { ServerTimeout(milliseconds: $0, isCluster: false) }
    }
    guard let node = cluster.owners.first(where: { $0.view.isServing })?.view.address else {
      return nil
    }
    let value = await clusterTimeout.milliseconds { await monitor.nodeTimeout(at: node) }
    return value.map { ServerTimeout(milliseconds: $0, isCluster: true) }
  }
}
