// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import RESP

/// Performs each `MasterHold` for as long as the tracker wants it.
///
/// A pipeline of short `CLIENT PAUSE` commands pauses a node without a gap, because Redis resumes
/// its clients in order. Replicas cannot finish their handshake meanwhile, and Sentinel sees a hung
/// master. The pause ends with the connection, or within about two seconds if this host is lost.
struct MasterHolds {
  private static let batch =
    [["CLIENT", "KILL", "TYPE", "replica"]] + repeatElement(["CLIENT", "PAUSE", "200"], count: 5)
  private static let query = NodeIdentity.handshake + NodeIdentity.commands(withMaintenance: false)
  private static let retryInterval = Duration.milliseconds(50)

  private let configuration: MonitorConfiguration
  private let group: any EventLoopGroup
  private var tasks: [MasterHold: Task<Void, Never>] = [:]

  init(_ configuration: MonitorConfiguration, _ group: any EventLoopGroup) {
    (self.configuration, self.group) = (configuration, group)
  }

  mutating func update(_ holds: [MasterHold]) {
    for hold in tasks.keys where !holds.contains(hold) { tasks.removeValue(forKey: hold)?.cancel() }
    for hold in holds where tasks[hold] == nil {
      tasks[hold] = Task(executorPreference: LoopExecutor(group.next())) { [configuration, group] in
        var dialer = Dialer(node: hold.address, .monitor, configuration, group)
        // Another host may hold the node, or it may restart again. If the pause is denied, each
        // `CLIENT KILL` still restarts `repl-diskless-sync-delay`.
        while !Task.isCancelled {
          try? await Self.perform(hold, &dialer, configuration.timings.probeTimeoutMilliseconds)
          try? await Task.sleep(for: Self.retryInterval)
        }
      }
    }
  }

  private static func perform(_ hold: MasterHold, _ dialer: inout Dialer, _ timeout: Int64)
    async throws
  {
    let connection = try await dialer.open()
    defer { connection.close() }
    let replies = try await connection.ask(query, timeoutMilliseconds: timeout)
    guard hold.applies(to: try NodeIdentity(replies: replies)) else { return }
    try await withThrowingTaskGroup(of: Void.self) { senders in
      // One batch is always queued behind the one that is running.
      for _ in 0..<2 { senders.addTask { try await keepPausing(hold, connection) } }
      try await senders.next()
      senders.cancelAll()
    }
  }

  /// Returns if the pause is denied, or the node turns out to have loaded all of its data.
  private static func keepPausing(_ hold: MasterHold, _ connection: RESPConnection) async throws {
    while !Task.isCancelled {
      let replies = try await connection.ask(
        batch + query, timeoutMilliseconds: MasterHold.millisecondsMax)
      guard replies.dropFirst().first == .simple("OK"),
        hold.applies(to: try NodeIdentity(replies: replies.suffix(query.count)))
      else { return }
    }
  }
}
