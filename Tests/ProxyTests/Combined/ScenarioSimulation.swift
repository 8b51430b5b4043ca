// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP
import Scenarios

/// Simulated servers, with the daemon's real tracker and worker in front of them.
protocol SimulatedDeployment: AnyObject {
  var rig: Rig { get }
  /// Whether every shard with a live node has a master that its other live nodes follow.
  var isSettled: Bool { get }
  var fastFailoverCount: Int { get }

  /// Lets a few milliseconds pass.
  func step()
  /// The indexes of a shard's master and its live replicas.
  func nodes(of shard: Int) -> (master: Int, replicas: [Int])
  /// Starts a fault, and returns the function that ends it.
  func begin(_ fault: Scenario.Fault, on node: Int) -> () -> Void
  func value(of key: String) -> String?
}

/// Runs a ``Scenario`` in simulated time.
final class ScenarioSimulation {
  /// Covers Sentinel's demotion of a returning master, and a few failed elections.
  private static let settleMillisecondsMax: Int64 = 90_000

  private(set) var run: ScenarioRun
  /// What went wrong outside of the oracles.
  private(set) var problems: [String] = []
  private let deployment: any SimulatedDeployment
  private var connections: [FakeClient] = []
  private var nextSend: [Int64] = []
  private var isSending = true
  private var rig: Rig { deployment.rig }

  init(_ scenario: Scenario, usesFastPaths: Bool = true) {
    run = ScenarioRun(scenario)
    let configure = { (configuration: inout ProxyConfiguration) in
      configuration.apply(scenario.settings)
      configuration.usesFastPaths = usesFastPaths
    }
    deployment =
      scenario.mode == .cluster
      ? SimulatedShards(scenario, configure) : SimulatedSentinels(scenario, configure)
    isSending = false
    advance(within: 5000) { deployment.isSettled && !rig.worker.awaitsMaster }
    advance(within: 300) { false }
    isSending = true
    connections = run.traffic.apps.map { _ in rig.connect() }
    nextSend = connections.indices.map { rig.now + Int64($0) * 7 }
  }

  func runRounds() {
    advance(within: 5000) { run.traffic.isWarm }
    for faults in run.scenario.rounds where problems.isEmpty { runRound(faults) }
    isSending = false
    advance(within: 40_000) { !connections.indices.contains(where: run.traffic.isAwaitingReply) }
    for (key, _) in run.traffic.keys {
      run.data[key] = deployment.value(of: key)?.split(separator: ",").compactMap { Int($0) }
    }
    run.unmovedKeys = (deployment as? SimulatedShards)?.unmovedKeys ?? []
    problems += rig.complaints + rig.worker.miscounts
  }

  private func runRound(_ faults: [Scenario.Fault]) {
    let (start, index) = (rig.now, run.rounds.count)
    let fastFailovers = deployment.fastFailoverCount
    run.rounds.append(ScenarioRun.Round(start: start))
    var waiting = faults.map { fault in
      let nodes = deployment.nodes(of: fault.shard)
      return (fault, fault.kind.impairsReplica ? nodes.replicas[fault.index] : nodes.master)
    }[...]
    var active: [(until: Int64, end: () -> Void)] = []
    var finishMigration: (() -> Void)?
    advance(within: Self.settleMillisecondsMax) {
      while let (fault, node) = waiting.first, rig.now >= start + fault.delayMilliseconds {
        waiting.removeFirst()
        let end = deployment.begin(fault, on: node)
        if fault.kind == .killMaster { run.rounds[index].masterKilled = rig.now }
        if fault.kind == .openSlot { finishMigration = end }
        guard let duration = fault.durationMilliseconds else { continue }
        active.append((rig.now + duration, fault.kind == .openSlot ? {} : end))
      }
      for fault in active where fault.until <= rig.now { fault.end() }
      active.removeAll { $0.until <= rig.now }
      return waiting.isEmpty && active.isEmpty
    }
    settle()
    if let finishMigration {
      finishMigration()
      settle()
    }
    run.rounds[index].settled = rig.now
    run.rounds[index].hadFastFailover = deployment.fastFailoverCount > fastFailovers
    while rig.now < run.rounds[index].settled + ScenarioRun.recoveryMilliseconds, !run.hasRecovered
    {
      advance(within: 250) { false }
    }
    run.rounds[index].end = rig.now
    // Errors in this time have no fault to excuse them.
    advance(within: 300) { false }
  }

  private func settle() {
    advance(within: Self.settleMillisecondsMax) { deployment.isSettled }
    if !deployment.isSettled { problems.append("the simulated servers never settled") }
  }

  private func advance(within milliseconds: Int64, until isDone: () -> Bool) {
    let end = rig.now + milliseconds
    while rig.now < end, !isDone() {
      deployment.step()
      for app in connections.indices { serve(app) }
    }
  }

  private func serve(_ app: Int) {
    let connection = connections[app]
    if !connection.isAtFrameEnd || connection.isClosed {
      for reply in connection.values() { run.traffic.receive(reply, by: app, at: rig.now) }
      nextSend[app] = rig.now + AppTraffic.pauseMilliseconds
    }
    if connection.isClosed {
      run.traffic.connectionClosed(of: app, at: rig.now)
      connections[app] = rig.connect()
    }
    guard isSending, rig.now >= nextSend[app], run.traffic.isIdle(app) else { return }
    if run.traffic.apps[app].role.reconnects {
      rig.leave(connections[app])
      connections[app] = rig.connect()
    }
    rig.push(connections[app], run.traffic.send(app, at: rig.now))
  }
}

extension ProxyConfiguration {
  fileprivate mutating func apply(_ settings: Scenario.Settings) {
    waitMilliseconds = settings.waitMilliseconds
    sparesMax = 2
    hostLoss = HostLossTiming(limitMilliseconds: settings.hostLossMilliseconds)
    let timeout: Int64 = 500
    durability =
      switch settings.durability {
      case .async: .async
      case .allReplicas, .inSync: .replicated(.all, timeoutMilliseconds: timeout)
      case .oneReplica: .replicated(.count(1), timeoutMilliseconds: timeout)
      }
    if case .inSync(let count) = settings.durability {
      (usesInSyncSet, minReplicas) = (true, count)
    }
    guard settings.rewrites != .none else { return }
    let prefixes = [Array(AppCommand.rewrittenPrefix.utf8)]
    rewrites = CommandRewrites()
    rewrites?.ttlPrefixes = settings.rewrites == .expiry ? prefixes : []
    rewrites?.tombstonePrefixes = settings.rewrites == .tombstones ? prefixes : []
  }
}
