// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import RESP
import SentinelMonitor

extension Console {
  /// `HOLDFAST.STATUS`.
  func status() async -> RESPValue {
    let timeout = await serverTimeout()
    guard var snapshot = try? await daemon.snapshot() else { return Self.stopping }
    snapshot.serverTimeout = timeout
    return snapshot.status
  }

  private func serverTimeout() async -> ServerTimeout? {
    let monitor = daemon.monitor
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
