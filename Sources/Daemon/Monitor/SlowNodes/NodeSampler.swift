// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import Synchronization

/// Feeds a `SlowNodeDetector` with samples, from one task for each node.
final class NodeSampler: Sendable {
  private struct State {
    var detector = SlowNodeDetector()
    /// The nodes that have a sampling task. The task ends once its node is no longer watched.
    var sampled: Set<NodeAddress> = []
    var activity = AppActivity()
    var requestedUntil = Int64.min
  }

  /// Random pauses keep the samples from falling in step with a CPU quota's period.
  private static let frequentMilliseconds: ClosedRange<Int64> = 1...80
  private static let usualMilliseconds: Int64 = 500
  private static let idleMilliseconds: Int64 = 2500
  private static let requestMilliseconds: Int64 = 15_000

  private let configuration: MonitorConfiguration
  private let group: any EventLoopGroup
  private let inbox: Inbox
  private let state = Mutex(State())

  init(_ configuration: MonitorConfiguration, _ group: any EventLoopGroup, _ inbox: Inbox) {
    (self.configuration, self.group, self.inbox) = (configuration, group, inbox)
  }

  var speeds: NodeSpeeds { state.withLock { $0.detector.speeds } }

  /// Samples all nodes frequently for a while.
  func request() {
    state.withLock {
      $0.requestedUntil = TopologyMonitor.nowMilliseconds + Self.requestMilliseconds
    }
  }

  /// Sets the shards to sample. Call it every few seconds.
  func watch(_ views: [MasterView], _ tasks: inout DiscardingTaskGroup) {
    var added: Set<NodeAddress> = []
    let commandCount = configuration.commandCount()
    update { state, now in
      // Even an idle host can request a fast failover, so it must know which replica other hosts
      // avoid.
      let isWanted =
        state.activity.isActive(commandCount: commandCount, at: now) && commandCount > 0
        || configuration.policy.avoidsSlowNodes || now < state.requestedUntil
      let shards = isWanted ? views.map(\.failoverNodes).filter { $0.count > 1 } : []
      state.detector.watch(shards, at: now)
      added = Set(shards.joined()).subtracting(state.sampled)
      state.sampled.formUnion(added)
    }
    for node in added { tasks.addTask { await self.run(node) } }
  }

  private func run(_ node: NodeAddress) async {
    var connection = SampleConnection(Dialer(node: node, .latency, configuration, group))
    var failureCount = 0
    while !Task.isCancelled, state.withLock({ $0.detector.isWatching(node) }) {
      update { $0.detector.asked(node, at: $1) }
      failureCount += 1
      do throws(ConnectionError) {
        if let sample = try await connection.sample() {
          failureCount = 0
          update { $0.detector.answered(node, sample, at: $1) }
        } else {
          update { $0.detector.interrupted(node, at: $1) }
        }
      } catch {
        if error.failure != .timedOut { update { $0.detector.interrupted(node, at: $1) } }
      }
      // Back off after a failure: a failover closes these connections, and the hosts then have more
      // urgent work.
      let pause =
        failureCount == 0
        ? pause(for: node)
        : Backoff.milliseconds(failures: failureCount + 3, max: Self.idleMilliseconds)
      try? await Task.sleep(for: .milliseconds(pause))
    }
    connection.close()
    state.withLock { _ = $0.sampled.remove(node) }
  }

  private func pause(for node: NodeAddress) -> Int64 {
    let (commandCount, now) = (configuration.commandCount(), TopologyMonitor.nowMilliseconds)
    return state.withLock { state in
      if now < state.requestedUntil || state.detector.needsFrequentSamples(of: node) {
        return .random(in: Self.frequentMilliseconds)
      }
      let isActive = state.activity.isActive(commandCount: commandCount, at: now)
      return Backoff.jittered(isActive ? Self.usualMilliseconds : Self.idleMilliseconds)
    }
  }

  /// Changes the state, and reports the verdicts that have changed with it.
  private func update(_ change: (inout State, _ now: Int64) -> Void) {
    let (old, new) = state.withLock { state in
      let old = state.detector.speeds
      change(&state, TopologyMonitor.nowMilliseconds)
      return (old, state.detector.speeds)
    }
    guard old != new else { return }
    if configuration.policy.avoidsSlowNodes { inbox.post(.nodeSpeeds(new)) }
    for node in old.slow.symmetricDifference(new.slow) {
      configuration.onSlowNode(node, new.slow.contains(node))
    }
  }
}
