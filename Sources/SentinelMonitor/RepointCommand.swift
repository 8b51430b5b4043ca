// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Performs a `Repointing`. The check and the command share one connection, and nothing is retried:
/// a closed connection means that Sentinel may have reconfigured the node.
///
/// The change is not written to the replica's configuration file. Sentinel does that when it sends
/// the same command, which then leaves the replication link alone.
struct RepointCommand: Sendable {
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup

  /// Returns why the command was not sent or failed; nil if the replica accepted it.
  func send(_ repointing: Repointing) async -> String? {
    var dialer = Dialer(node: repointing.replica, .monitor, configuration, group)
    // There is no second attempt, so it waits longer than a probe.
    let timeout = 4 * configuration.timings.probeTimeoutMilliseconds
    do throws(ConnectionError) {
      let connection = try await dialer.open()
      defer { connection.close() }
      let info = try await connection.ask(
        NodeIdentity.handshake + NodeIdentity.commands(withMaintenance: false),
        timeoutMilliseconds: timeout)
      let (identity, now) = (try NodeIdentity(replies: info), SentinelMonitor.nowMilliseconds)
      if let obstacle = repointing.obstacle(at: identity, nowMilliseconds: now) { return obstacle }
      let replies = try await connection.ask(
        [["REPLICAOF", repointing.master.host, "\(repointing.master.port)"]],
        timeoutMilliseconds: timeout)
      guard case .error(let text)? = replies.first else { return nil }
      return text.hasPrefix("NOPERM") ? "\(text); add +replicaof to Holdfast's ACL user" : text
    } catch {
      return error.failure.reason
    }
  }
}
