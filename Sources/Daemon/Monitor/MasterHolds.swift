// SPDX-License-Identifier: Apache-2.0

import Doctor
import Failover
import NIOCore
import RESP

/// Performs each `MasterHold` for as long as the tracker wants it.
///
/// A pipeline of short `CLIENT PAUSE` commands pauses a node without a gap, because Redis resumes
/// its clients in order. Replicas cannot finish their handshake meanwhile, and Sentinel sees a hung
/// master. The pause ends with the connection, or within about two seconds if this host is lost.
struct MasterHolds {
  private static let disconnect = ["CLIENT", "KILL", "TYPE", "replica"]
  /// Shorter than the one second that a `repl-diskless-sync-delay` of 2 guarantees.
  private static let gracePeriod = Duration.milliseconds(700)
  private static let batch = [disconnect] + repeatElement(["CLIENT", "PAUSE", "200"], count: 5)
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
    let query = NodeIdentity.handshake + NodeIdentity.commands(withMaintenance: false)
    let replies = try await connection.ask(
      query + [["INFO", "persistence"]], timeoutMilliseconds: timeout)
    // A loading node rejects replicas anyway, and would not end a pause until it has loaded.
    guard replies.last?.infoField("loading") != "1",
      hold.applies(to: try NodeIdentity(replies: replies.dropLast()))
    else { return }
    let settings = try await connection.ask(
      [disconnect, ["CONFIG", "GET", ResyncDelay.parameters]], timeoutMilliseconds: timeout)
    // A pause hides the restart from other hosts and fails health checks, so it waits if it can.
    if delaysResync(settings.last?.dictionary ?? [:]) { try await Task.sleep(for: gracePeriod) }
    try await withThrowingTaskGroup(of: Void.self) { senders in
      // One batch is always queued behind the one that is running.
      for _ in 0..<2 { senders.addTask { try await keepPausing(connection) } }
      try await senders.next()
      senders.cancelAll()
    }
  }

  private static func delaysResync(_ settings: [String: RESPValue]) -> Bool {
    !settings.isEmpty && ResyncDelay.changes(to: settings.compactMapValues(\.text)).isEmpty
  }

  /// Returns if the pause is denied.
  private static func keepPausing(_ connection: RESPConnection) async throws {
    while !Task.isCancelled {
      let replies = try await connection.ask(batch, timeoutMilliseconds: MasterHold.millisecondsMax)
      guard replies.last == .simple("OK") else { return }
    }
  }
}
