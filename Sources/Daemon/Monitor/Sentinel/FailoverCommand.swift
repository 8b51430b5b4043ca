// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore

/// Requests a fast failover from one sentinel, on a separate connection.
struct FailoverCommand: Sendable {
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox

  /// - Parameter replicas: The nodes that get a ``ReplicaPause`` if the sentinel accepts.
  func run(
    at sentinel: NodeAddress, id: String, from master: NodeAddress, pausing replicas: [NodeAddress]
  ) async {
    guard case .sentinels(_, let name) = configuration.mode else { return }
    let pause = ReplicaPause(replicas, configuration, group)
    var request = FailoverRequest(masterName: name, sentinelID: id, master: master)
    request.timeoutMilliseconds = configuration.timings.queryTimeoutMilliseconds
    let links = ServerLinks { Dialer(sentinel: $0, .monitor, configuration, group) }
    var isAccepted = false
    switch await request.send(to: sentinel, links) {
    case .accepted(let sentAt):
      isAccepted = true
      inbox.post(.failoverAccepted(by: sentinel, sentAt: sentAt))
    case .unnecessary: break
    case .rejected(let reason), .unanswered(let reason):
      inbox.post(.note(.fastFailoverRefused(master, reason: "\(sentinel): \(reason)")))
    }
    await pause.finish(isFailoverAccepted: isAccepted)
  }
}
