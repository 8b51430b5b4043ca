// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Performs a `Repointing`. The check and the command share one connection, and nothing is retried:
/// a closed connection means that Sentinel may have reconfigured the node.
struct RepointCommand: Sendable {
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup

  /// Longer than a probe's timeout, because the command is not retried.
  private var timeoutMilliseconds: Int64 { 4 * configuration.timings.probeTimeoutMilliseconds }

  /// Returns nil if Sentinel has repointed the replica first.
  func run(_ repointing: Repointing) async -> RepointingResult? {
    do throws(ConnectionError) {
      return RepointingResult(repointing, failure: try await send(repointing))
    } catch {
      if error.isClosed, let (connection, identity) = try? await identify(repointing.replica) {
        connection.close()
        if identity.master == repointing.master { return nil }
      }
      return RepointingResult(repointing, failure: error.failure.reason)
    }
  }

  /// Returns why the command was not sent or was rejected; nil if the replica accepted it.
  private func send(_ repointing: Repointing) async throws(ConnectionError) -> String? {
    let (connection, identity) = try await identify(repointing.replica)
    defer { connection.close() }
    let now = TopologyMonitor.nowMilliseconds
    if let obstacle = repointing.obstacle(at: identity, nowMilliseconds: now) { return obstacle }
    let replies = try await connection.ask(
      [["REPLICAOF", repointing.master.host, "\(repointing.master.port)"]],
      timeoutMilliseconds: timeoutMilliseconds)
    if case .error(let text)? = replies.first {
      return text.hasPrefix("NOPERM") ? "\(text); add +replicaof to Holdfast's ACL user" : text
    }
    // Like Sentinel, this ignores a failure. The node must then be repointed at its next start.
    if repointing.needsSaving {
      _ = try? await connection.ask(
        [["CONFIG", "REWRITE"]], timeoutMilliseconds: timeoutMilliseconds)
    }
    return nil
  }

  /// The caller must close the connection.
  private func identify(
    _ replica: NodeAddress
  ) async throws(ConnectionError) -> (RESPConnection, NodeIdentity) {
    var dialer = Dialer(node: replica, .monitor, configuration, group)
    let connection = try await dialer.open()
    do throws(ConnectionError) {
      let replies = try await connection.ask(
        NodeIdentity.handshake + NodeIdentity.commands(withMaintenance: false),
        timeoutMilliseconds: timeoutMilliseconds)
      return (connection, try NodeIdentity(replies: replies))
    } catch {
      connection.close()
      throw error
    }
  }
}
