// SPDX-License-Identifier: Apache-2.0
import RedisLab

/// A step of a failover, for the demo's timeline.
struct Milestone {
  /// The time since the kill.
  let milliseconds: Double
  let text: String
}

/// The servers that the demo runs on.
protocol Deployment: Sendable {
  /// The Redis nodes, without sentinels.
  var nodes: [Node] { get }
  /// Commands for this topology, suggested while the demo keeps running.
  var commandsToTry: [String] { get }

  func startDaemon(_ program: String) async throws -> Daemon
  /// A current master, to be killed.
  func master() async throws -> Node
  /// Whether `master` stores any of the native sessions that were created.
  func storesSessions(on master: Node) async throws -> Bool
  func waitForFailover(of master: Node) async throws
  func milestones(since kill: ContinuousClock.Instant) -> [Milestone]
  func keyOwner() async throws -> KeyOwner
}
