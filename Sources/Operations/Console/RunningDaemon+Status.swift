// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Monitor
import Settings

extension RunningDaemon {
  /// A snapshot with the servers' settings, for `HOLDFAST.STATUS` and `/status.json`.
  func statusSnapshot() async throws -> Snapshot {
    let timeout = await serverTimeout()
    let warnings: [String] = await currentReplayWarnings()
    var result = try await snapshot()
    result.serverTimeout = timeout
    result.replayWarnings = warnings
    return result
  }

  private func currentReplayWarnings() async -> [String] {
    guard live.current.durability.exactlyOnce else { return [] }
    let warnings: [String]? = await replayWarnings.value {
      let nodes: [DeploymentFacts.Server] = await monitor.examineTransactionReplay()
      return [TransactionReplay.warning(about: nodes)].compactMap { $0 }
    }
    return warnings ?? []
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
