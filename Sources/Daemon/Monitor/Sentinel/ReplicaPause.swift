// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Makes a failover's leader see its promotion immediately, instead of a second later. Replicated
/// writes wait for that.
///
/// A leader asks the replicas for `INFO` at its first tick, promotes one at its third, and asks
/// again a second after the last reply. While a reply is outstanding, it asks at every tick
/// (`sentinel.c`, `sentinelSendPeriodicCommands`). So if the replicas are paused for three ticks, a
/// query is queued right behind the promotion. The master is gone, so no replication is delayed.
struct ReplicaPause {
  /// A sentinel's ticks are 50 to 100 ms apart. Redis ends a pause at its own next tick.
  private static let milliseconds = 260

  private let connections: [Task<RESPConnection?, Never>]
  private let timeoutMilliseconds: Int64

  /// Starts to connect, so that the pause can precede the leader's first tick.
  init(
    _ replicas: [NodeAddress], _ configuration: MonitorConfiguration, _ group: any EventLoopGroup
  ) {
    timeoutMilliseconds = configuration.timings.probeTimeoutMilliseconds
    connections = replicas.map { replica in
      Task(executorPreference: LoopExecutor(group.next())) {
        var dialer = Dialer(node: replica, .monitor, configuration, group)
        return try? await dialer.open()
      }
    }
  }

  /// Closes the connections. If the failover was accepted, it first pauses the replicas. A pause
  /// that fails only costs time, and `holdfast doctor` reports a missing permission.
  func finish(isFailoverAccepted: Bool) async {
    await withDiscardingTaskGroup { tasks in
      for opening in connections {
        tasks.addTask { [timeoutMilliseconds] in
          guard let connection = await opening.value else { return }
          defer { connection.close() }
          guard isFailoverAccepted else { return }
          _ = try? await connection.ask(
            [["CLIENT", "PAUSE", "\(Self.milliseconds)"]], timeoutMilliseconds: timeoutMilliseconds)
        }
      }
    }
  }
}
