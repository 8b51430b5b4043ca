// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import Scenarios
import TestSupport

/// Redis nodes and their sentinels, as far as a daemon can observe them, the app hosts, and one
/// clock.
final class ModelDeployment {
  var random: SimulationRandom
  var now: Int64 = 10_000
  let nodes: [ModelNode]
  private(set) var sentinels: [ModelSentinel] = []
  private(set) var hosts: [ModelHost] = []
  let layout: Scenario.Layout
  let lagMilliseconds: Int64
  let downAfterMilliseconds: Int64
  /// A scenario's servers. Without them, a resync is only a random delay, and the sentinels ignore
  /// its progress.
  let servers: SimulatedServers?
  /// The shortest step of time. Longer steps simulate more time for the same work.
  var stepMillisecondsMin: Int64 = 1
  private(set) var problems: [String] = []
  /// The last things that happened.
  private(set) var trace: [String] = []
  private var queue: [(time: Int64, number: Int, run: () -> Void)] = []
  private var queued = 0

  init(
    seed: UInt64, lagMilliseconds: Int64, policy: FailoverPolicy = FailoverPolicy(),
    hostCount: Int = 1, servers: SimulatedServers? = nil,
    _ change: (inout ProxyConfiguration) -> Void
  ) {
    random = SimulationRandom(state: seed)
    (self.lagMilliseconds, self.servers) = (lagMilliseconds, servers)
    layout = servers?.scenario.layout ?? Scenario.Layout()
    // A fast failover needs a timeout as long as the usual one.
    downAfterMilliseconds =
      servers?.scenario.timers.failureMilliseconds ?? (policy.usesFastFailover ? 5000 : 1000)
    nodes =
      servers?.nodes ?? (7001...7003).map { ModelNode(port: $0, master: $0 == 7001 ? nil : 7001) }
    sentinels = (1...layout.sentinelCount).map {
      ModelSentinel(number: $0, master: 7001, deployment: self)
    }
    for number in 0..<hostCount {
      hosts.append(ModelHost(self, number: number, seed: seed, policy: policy, change))
    }
  }

  /// The first app host.
  var host: ModelHost { hosts[0] }

  func node(at port: Int) -> ModelNode? { nodes.first { $0.port == port } }

  func note(_ text: String) {
    trace.append("\(now) \(text)")
    if trace.count > 60 { trace.removeFirst(20) }
  }

  func complain(_ text: String) { problems.append("at \(now): \(text)") }

  // MARK: Time

  func after(_ milliseconds: ClosedRange<Int64>, _ run: @escaping () -> Void) {
    queued += 1
    queue.append((now + Int64.random(in: milliseconds, using: &random), queued, run))
  }

  /// One step of time; shorter ones while something goes on.
  func step() {
    let isBusy = hosts.contains(where: \.isBusy)
    now += max(stepMillisecondsMin, isBusy ? 1 : Int64.random(in: 1...5, using: &random))
    for host in hosts { host.rig.now = now }
    while let index = queue.indices.min(by: {
      (queue[$0].time, queue[$0].number) < (queue[$1].time, queue[$1].number)
    }),
      queue[index].time <= now
    {
      queue.remove(at: index).run()
    }
    for sentinel in sentinels { sentinel.tick() }
    for host in hosts { host.tick() }
    network()
  }

  // MARK: Sentinels

  func say(_ sentinel: ModelSentinel, _ name: String, _ payload: String) {
    guard sentinel.isAlive, !sentinel.isHostLost else { return }
    note("sentinel \(sentinel.number) \(name)")
    for host in hosts { host.receive(name, payload, from: sentinel) }
  }

  func sentinel(at address: NodeAddress) -> ModelSentinel? {
    sentinels.first { $0.address == address }
  }

  // MARK: The network

  private func network() {
    for host in hosts { host.sendRequests() }
    for node in nodes where node.isAlive {
      for zombie in node.server.readyConnections where zombie.isAbandoned && random.chance(50) {
        zombie.run(limit: 4)
      }
    }
    replicate()
    for host in hosts { host.receiveReplies() }
  }

  private func replicate() {
    servers?.hold(hosts.compactMap(\.tracker.hold))
    if let servers { return servers.advance(to: now) }
    for node in nodes where node.isAlive && node.isMaster { node.remember(at: now) }
    for replica in nodes where replica.isResponsive {
      guard let master = nodes.first(where: { $0.port == replica.master }) else { continue }
      guard master.isAlive, master.isMaster else {
        replica.linkLost()
        continue
      }
      if master.isIsolated { continue }
      if !replica.isLinked {
        replica.link(at: now + Int64.random(in: 0...1000, using: &random))
      }
      replica.copy(master, lagMilliseconds: lagMilliseconds, at: now)
    }
  }

  /// The node that most sentinels name by the highest epoch. Two leaders may have given the same
  /// epoch to two nodes, and Sentinel itself never fixes that.
  var master: ModelNode? {
    let highest = sentinels.map(\.configEpoch).max() ?? 0
    let named = sentinels.filter { $0.configEpoch == highest }.map(\.named)
    return nodes.max { left, right in
      named.count { $0 == left.port } < named.count { $0 == right.port }
    }
  }

  /// Whether both replicas have what the master has, but for their lag: what a crash loses
  /// otherwise is Redis' own loss.
  var isInSync: Bool {
    guard let master, master.isResponsive, master.isMaster else { return false }
    return nodes.allSatisfy {
      $0 === master || $0.isResponsive && $0.master == master.port && $0.isInSync
    }
  }

  /// Whether a majority agrees, and nothing goes on.
  var isSettled: Bool {
    guard isInSync, let master else { return false }
    return sentinels.allSatisfy { $0.isAlive && !$0.isPaused && $0.step == nil }
      && sentinels.count { $0.named == master.port } > 1
      && host.tracker.view.address == master.address && host.tracker.view.allowsLocks
  }
}
