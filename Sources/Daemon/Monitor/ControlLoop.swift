// SPDX-License-Identifier: Apache-2.0

import Failover

/// Connects a tracker to the network. Only the monitor's task uses it.
protocol ControlLoop {
  associatedtype Snapshot: StatusSource

  var snapshot: Snapshot { get }
  /// The view of each shard.
  var views: [MasterView] { get }
  var isFailingOver: Bool { get }
  /// The time until the next tick.
  var tickMilliseconds: Int64 { get }

  mutating func process(_ items: [Inbox.Item], _ tasks: inout DiscardingTaskGroup)
  /// Reports a stall of this process. The next items in the inbox may predate it.
  mutating func stalled(_ tasks: inout DiscardingTaskGroup)
  /// Closes all connections.
  mutating func end()
}

/// A copy of a tracker, from which the status is built on demand.
protocol StatusSource: Sendable {
  var status: TrackerStatus { get }
}
