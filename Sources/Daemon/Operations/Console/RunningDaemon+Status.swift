// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Monitor
import Settings

extension RunningDaemon {
  /// A snapshot with the servers' settings, for `HOLDFAST.STATUS` and `/status.json`.
  func statusSnapshot() async throws -> Snapshot {
    async let restartFacts = examineRestarts()
    let timeout = await serverTimeout()
    var result = try await checkedSnapshot()
    result.serverTimeout = timeout
    result.restartFacts = await restartFacts
    return result
  }

  /// A snapshot for the reports that include the redundancy.
  func checkedSnapshot() async throws -> Snapshot {
    let nodes = await checkNodes()
    var result = try await snapshot()
    result.checkedNodes = nodes
    return result
  }

  /// Like ``examineRestarts()``, this adds no connections during a failover.
  private func checkNodes() async -> [DeploymentFacts.Server] {
    guard monitor.status.view.allowsLocks else { return [] }
    return await nodeChecks.value { await monitor.checkNodes() } ?? []
  }

  private func examineRestarts() async -> [DeploymentFacts.Server] {
    guard monitor.status.view.allowsLocks else { return [] }
    let withHold = !live.current.failover.hasSafeRestarts
    return await restartChecks.value { await monitor.examineRestarts(withHold: withHold) } ?? []
  }

  /// The value of `min-replicas-to-write`; nil if no master has it set, or it cannot be read.
  func minReplicasToWrite() async -> Int? {
    let status = monitor.status
    guard status.view.allowsLocks,
      let node = status.layout?.shards.first(where: { $0.minReplicasToWrite > 0 })?.master
    else { return nil }
    let value = await minReplicas.value { await monitor.setting("min-replicas-to-write", at: node) }
    return value.map { Int(clamping: $0) }
  }

  private func serverTimeout() async -> ServerTimeout? {
    let status = monitor.status
    guard let cluster = status.cluster else {
      return status.downAfterMilliseconds.map { ServerTimeout(milliseconds: $0, isCluster: false) }
    }
    guard let node = cluster.owners.first(where: { $0.view.isServing })?.view.address else {
      return nil
    }
    let value = await clusterTimeout.value {
      await monitor.setting(ServerTimeout.name(isCluster: true), at: node)
    }
    return value.map { ServerTimeout(milliseconds: $0, isCluster: true) }
  }
}
