// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP
import Scenarios

/// Runs a ``Scenario`` in simulated time.
final class ScenarioSimulation {
  static let hostCount = 2
  /// Covers Sentinel's demotion of a returning master, and a few failed elections.
  private static let settleMillisecondsMax: Int64 = 90_000
  private static let pauseMillisecondsMax: Int64 = 1500
  /// The apps slow down this long after an event's last step, which saves most of the CPU time.
  private static let busyMilliseconds: Int64 = 1500
  private static let slowPauseMilliseconds: Int64 = 1000
  /// The pause of the apps that only add volume to an event.
  private static let eventPauseMilliseconds: Int64 = 200
  /// Only a link that is reopened without its backoff of at least 20 ms exceeds this.
  private static let connectsPerSecondMax = 75

  private(set) var run: ScenarioRun
  /// What went wrong outside of the oracles.
  private(set) var problems: [String] = []
  let deployment: any SimulatedDeployment
  /// Kills the first shard's master this long after the event begins.
  var crashDelayMilliseconds: Int64?
  /// The host that an event's first round applies to.
  var firstHost = 0
  /// Runs before each round's faults, while the apps are served.
  var beforeFaults: ((ScenarioSimulation) -> Void)?
  /// Runs when the last round's faults have ended, before the servers have settled.
  var afterLastFault: ((ScenarioSimulation) -> Void)?
  private var connections: [FakeClient] = []
  private var nextSend: [Int64] = []
  private var isSending = true
  private var busyUntil = Int64.max
  private let rigs: [Rig]
  var now: Int64 { rigs[0].now }

  /// - Parameter revealsHosts: Whether a cluster's addresses show which nodes share a host.
  init(_ scenario: Scenario, usesFastPaths: Bool = true, revealsHosts: Bool = false) {
    run = ScenarioRun(
      scenario, pauseMillisecondsMax: Self.pauseMillisecondsMax, browsingHosts: Self.hostCount)
    let configure = { (configuration: inout ProxyConfiguration) in
      configuration.apply(scenario.settings)
      configuration.usesFastPaths = usesFastPaths
    }
    deployment =
      scenario.mode == .cluster
      ? SimulatedShards(scenario, revealsHosts: revealsHosts, configure)
      : SimulatedSentinels(scenario, configure)
    rigs = deployment.rigs
    for rig in rigs { watchForReconnectLoops(rig) }
    isSending = false
    advance(within: 5000) { deployment.isSettled && !rigs.contains(where: \.worker.awaitsMaster) }
    advance(within: 300) { false }
    isSending = true
    connections = run.traffic.apps.map { rigs[$0.host].connect() }
    nextSend = connections.indices.map { now + Int64($0) * 7 }
  }

  private func watchForReconnectLoops(_ rig: Rig) {
    var counts: [[Int64]: Int] = [:]
    rig.onAction = { [unowned self, next = rig.onAction] action in
      next?(action)
      guard case .connect(let link, _) = action else { return }
      let key = [Int64(link.slot), now / 1000]
      counts[key, default: 0] += 1
      if counts[key] == Self.connectsPerSecondMax {
        problems.append("reconnect loop at \(now)")
      }
    }
  }

  /// Switches over until these nodes are the masters. Call this before the apps begin.
  func place(masters: [Int]) {
    isSending = false
    defer { isSending = true }
    for (shard, node) in masters.enumerated() where deployment.nodes(of: shard).master != node {
      deployment.switchOver(to: node)
      wait(for: "a switchover") {
        deployment.nodes(of: shard).master == node && deployment.isSettled
      }
    }
  }

  func runRounds() {
    advance(within: 5000) { run.traffic.isWarm }
    for faults in run.scenario.rounds where problems.isEmpty { runRound(faults) }
    isSending = false
    advance(within: 40_000) { !connections.indices.contains(where: run.traffic.isAwaitingReply) }
    for key in run.traffic.finalReads.keys {
      if let value = deployment.value(of: key) { run.record(value, of: key) }
    }
    run.unmovedKeys = (deployment as? SimulatedShards)?.unmovedKeys ?? []
    problems += rigs.flatMap { $0.complaints + $0.worker.miscounts }
  }

  private func runRound(_ faults: [Scenario.Fault]) {
    let index = run.rounds.count
    if run.scenario.event != nil {
      // A careful operator waits until the servers' records are current.
      busyUntil = now
      wait(for: "current records") { deployment.areReplicasKnown }
    }
    beforeFaults?(self)
    let fastFailovers = deployment.fastFailoverCount
    run.rounds.append(ScenarioRun.Round(start: now))
    if let event = run.scenario.event {
      let target = target(of: event, inRound: index)
      for step in event.steps {
        speedUp(until: now + Self.busyMilliseconds)
        if case .kill = step { run.rounds[index].masterKilled = now }
        perform(step, of: event, on: target)
      }
      advance(within: Self.settleMillisecondsMax) { crashDelayMilliseconds == nil }
      settle()
    } else {
      inject(faults, inRound: index)
    }
    speedUp(until: .max)
    run.rounds[index].settled = now
    run.rounds[index].hadFastFailover = deployment.fastFailoverCount > fastFailovers
    while now < run.rounds[index].settled + ScenarioRun.recoveryMilliseconds, !run.hasRecovered {
      advance(within: 250) { false }
    }
    run.rounds[index].end = now
    // Errors in this time have no fault to excuse them.
    advance(within: 300) { false }
  }

  private func inject(_ faults: [Scenario.Fault], inRound index: Int) {
    let start = now
    var waiting = faults.map { fault in
      let nodes = deployment.nodes(of: fault.shard)
      return (fault, fault.kind.impairsReplica ? nodes.replicas[fault.index] : nodes.master)
    }[...]
    var active: [(until: Int64, end: () -> Void)] = []
    var finishMigration: (() -> Void)?
    advance(within: Self.settleMillisecondsMax) {
      while let (fault, node) = waiting.first, now >= start + fault.delayMilliseconds {
        waiting.removeFirst()
        let end = deployment.begin(fault, on: node)
        if fault.kind == .killMaster { run.rounds[index].masterKilled = now }
        if fault.kind == .openSlot { finishMigration = end }
        guard let duration = fault.durationMilliseconds else { continue }
        active.append((now + duration, fault.kind == .openSlot ? {} : end))
      }
      for fault in active where fault.until <= now { fault.end() }
      active.removeAll { $0.until <= now }
      return waiting.isEmpty && active.isEmpty
    }
    settle()
    if let finishMigration {
      finishMigration()
      settle()
    }
  }

  /// Ends the apps' long pauses, which would hide a part of the event's own.
  private func speedUp(until end: Int64) {
    if now >= busyUntil { nextSend = nextSend.map { _ in now } }
    busyUntil = end
  }

  private func settle() {
    if run.rounds.count == run.scenario.rounds.count { afterLastFault.take()?(self) }
    wait(for: "the servers to settle") { deployment.isSettled }
  }

  /// Checks only every few steps, because a check costs more than a step.
  func wait(for what: String, until isDone: () -> Bool) {
    let end = now + Self.settleMillisecondsMax
    repeat { advance(within: 48) { false } } while now < end && !isDone()
    if !isDone() { problems.append("timed out waiting for \(what)") }
  }

  func advance(within milliseconds: Int64, until isDone: () -> Bool) {
    let end = now + milliseconds
    while now < end, !isDone() {
      crashIfDue()
      deployment.step()
      for app in connections.indices { serve(app) }
    }
  }

  private func crashIfDue() {
    guard let delay = crashDelayMilliseconds, let round = run.rounds.first,
      now >= round.start + delay
    else { return }
    crashDelayMilliseconds = nil
    deployment.servers.kill(deployment.nodes(of: 0).master)
  }

  private func pauseMilliseconds(of app: Int) -> Int64 {
    let role = run.traffic.apps[app].role
    if let work = run.traffic.workMilliseconds(of: app) { return work }
    guard now < busyUntil else { return Self.slowPauseMilliseconds }
    let isThrottled = run.scenario.event != nil && (role == .web || role == .worker)
    return isThrottled ? Self.eventPauseMilliseconds : run.traffic.pauseMilliseconds(of: app)
  }

  private func serve(_ app: Int) {
    let (connection, rig) = (connections[app], rigs[run.traffic.apps[app].host])
    if !connection.isAtFrameEnd || connection.isClosed {
      for reply in connection.values() { run.traffic.receive(reply, by: app, at: now) }
      nextSend[app] = now + pauseMilliseconds(of: app)
    }
    if connection.isClosed {
      run.traffic.connectionClosed(of: app, at: now)
      connections[app] = rig.connect()
    }
    guard isSending, now >= nextSend[app], run.traffic.isIdle(app) else { return }
    if run.traffic.apps[app].role.reconnects {
      rig.leave(connections[app])
      connections[app] = rig.connect()
    }
    rig.push(connections[app], run.traffic.send(app, at: now))
  }
}

extension ProxyConfiguration {
  fileprivate mutating func apply(_ settings: Scenario.Settings) {
    waitMilliseconds = settings.waitMilliseconds
    sparesMax = 2
    (isExactlyOnce, replay) = (settings.isExactlyOnce, settings.replay)
    retriesSlowReads = settings.retriesSlowReads
    closesSubscribers = settings.closesSubscribers
    sessionLeaseMilliseconds = settings.sessionLeaseMilliseconds
    hostLoss = settings.policy.hostLoss
    let timeout = settings.durabilityTimeoutMilliseconds
    durability =
      switch settings.durability {
      case .async: .async
      case .allReplicas: .replicated(.all, timeoutMilliseconds: timeout)
      case .inSync: .replicated(.inSync, timeoutMilliseconds: timeout)
      case .oneReplica: .replicated(.count(1), timeoutMilliseconds: timeout)
      }
    if case .inSync(let count) = settings.durability {
      minReplicas = settings.derivesDurability ? nil : count
    }
    guard settings.rewrites != .none else { return }
    let prefixes = [Array(AppCommand.rewrittenPrefix.utf8)]
    rewrites = CommandRewrites()
    rewrites?.ttlPrefixes = settings.rewrites == .expiry ? prefixes : []
    rewrites?.tombstonePrefixes = settings.rewrites == .tombstones ? prefixes : []
  }
}
