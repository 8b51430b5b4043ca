// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Requests a fast failover from one sentinel, on a separate connection.
struct FailoverCommand: Sendable {
  let configuration: MonitorConfiguration
  let group: any EventLoopGroup
  let inbox: Inbox

  func run(at sentinel: NodeAddress, id: String, from master: NodeAddress, pause: FailoverPause?)
    async
  {
    guard case .sentinels(_, let name) = configuration.mode else { return }
    // Connect in advance, so that the pause can precede the leader's first tick.
    let connections: [Task<RESPConnection?, Never>] = (pause?.nodes ?? []).map { node in
      Task(executorPreference: LoopExecutor(group.next())) {
        var dialer = Dialer(node: node, .monitor, configuration, group)
        return try? await dialer.open()
      }
    }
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
    await send(isAccepted ? pause : nil, closing: connections)
  }

  /// A pause that fails only costs time, and `holdfast doctor` reports a missing permission.
  private func send(_ pause: FailoverPause?, closing connections: [Task<RESPConnection?, Never>])
    async
  {
    await withDiscardingTaskGroup { tasks in
      for opening in connections {
        tasks.addTask {
          guard let connection = await opening.value else { return }
          defer { connection.close() }
          guard let pause else { return }
          try? await Task.sleep(for: .milliseconds(pause.delayMilliseconds))
          _ = try? await connection.ask(
            [pause.command], timeoutMilliseconds: configuration.timings.probeTimeoutMilliseconds)
        }
      }
    }
  }
}
