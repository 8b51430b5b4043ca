// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Probes one Redis node on request, over a persistent connection.
struct NodeWorker: Sendable {
  let address: NodeAddress
  /// The master's run id, if the master in use has this address.
  let knownRunID: String?
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox
  /// Each element requests one probe. The worker stops when the stream ends.
  let requests: AsyncStream<Void>

  func run() async {
    if case .fixed = configuration.mode { return await followAddress() }
    var connection = KeptConnection(
      dialer: Dialer(node: address, .monitor, configuration, group), group: group,
      handshake: NodeIdentity.handshake,
      onLost: { [inbox, address] in inbox.post(.nodeClosed(address)) })
    var restart = RestartCheck(runID: knownRunID)
    let mayFailOver = configuration.policy.usesFastFailover
    for await _ in requests {
      do throws(ConnectionError) {
        let replies = try await connection.ask(
          NodeIdentity.commands(withMaintenance: mayFailOver)
            + (mayFailOver ? [NodeIdentity.diskCheck] : []),
          timeoutMilliseconds: configuration.timings.probeTimeoutMilliseconds)
        var identity = try await restart.complete(
          try NodeIdentity(replies: replies, dialedAt: connection.dialedMilliseconds),
          on: &connection,
          timeoutMilliseconds: configuration.timings.probeTimeoutMilliseconds)
        if mayFailOver { identity.readDiskCheck(replies.last) }
        inbox.post(.nodeProbed(address, identity))
        await connection.reauthenticate()
      } catch {
        connection.failed(error)
        inbox.post(.nodeFailed(address, error.failure))
      }
    }
    connection.close()
  }

  private func followAddress() async {
    var follower = AddressFollower(address: address, configuration: configuration, group: group)
    for await _ in requests {
      do throws(ConnectionError) {
        let identity = try await follower.probe()
        inbox.post(.nodeProbed(address, identity))
        await follower.reauthenticate()
      } catch {
        inbox.post(.nodeFailed(address, error.failure))
      }
    }
    follower.close()
  }
}
