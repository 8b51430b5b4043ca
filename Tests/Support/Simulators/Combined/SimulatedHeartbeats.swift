// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit

/// Runs the daemon's real heartbeats against the simulated masters' kernels.
final class SimulatedHeartbeats {
  private struct Connection {
    var heartbeat: Heartbeat
    let runID: String
    var acknowledgedAt: Int64
    var pingCount = 0
    var replyCount = 0
  }

  private let timing: HostLossTiming
  private var connections: [Int: Connection] = [:]
  private var nextTick: Int64 = 0

  init(_ timing: HostLossTiming) { self.timing = timing }

  /// Returns the reports for the tracker.
  func watch(_ masters: @autoclosure () -> [ModelNode], at now: Int64) -> [HostLossEvent] {
    guard now >= nextTick else { return [] }
    let masters = masters()
    connections = connections.filter { port, _ in masters.contains { $0.port == port } }
    defer { nextTick = connections.values.map(\.heartbeat.dueMilliseconds).min() ?? now }
    return masters.flatMap { tick($0, now) }
  }

  private func tick(_ node: ModelNode, _ now: Int64) -> [HostLossEvent] {
    guard var connection = connections.removeValue(forKey: node.port) ?? connect(to: node, now)
    else { return [] }
    let socket = Heartbeat.Socket(
      millisecondsSinceAcknowledgment: now - connection.acknowledgedAt, roundTripMilliseconds: 1,
      retransmissionCount: 0, replyCount: connection.replyCount)
    let isOpen = node.isAlive && node.server.runID == connection.runID
    var actions = connection.heartbeat.tick(
      isOpen ? socket : nil, isActive: true, nowMilliseconds: now)
    if actions.contains(.ping) {
      connection.pingCount += 1
      if !node.isHostLost { connection.acknowledgedAt = now }
      if node.probeFailure == nil { connection.replyCount = connection.pingCount }
    }
    if actions.contains(.connect), !node.isHostLost {
      actions += connection.heartbeat.connected(node.isAlive ? .accepted : .refused)
    }
    if !actions.contains(.replaceConnection) { connections[node.port] = connection }
    return actions.compactMap { if case .report(let event) = $0 { event } else { nil } }
  }

  private func connect(to node: ModelNode, _ now: Int64) -> Connection? {
    guard node.probeFailure == nil else { return nil }
    return Connection(
      heartbeat: Heartbeat(master: node.address, timing: timing, nowMilliseconds: now),
      runID: node.server.runID, acknowledgedAt: now)
  }
}
