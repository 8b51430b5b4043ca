// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import RedisLab
import Scenarios
import Synchronization

/// Runs a ``Scenario`` on real processes.
struct ScenarioLab: Sendable {
  private let servers: ScenarioServers
  private let daemon: Daemon
  private let injector: FaultInjector
  private let apps: ScenarioApps

  static func run(_ scenario: Scenario) async throws -> ScenarioRun {
    try await ScenarioServers.with(scenario) { servers in
      let arguments = servers.arguments + scenario.settings.daemonArguments
      return try await withDaemon(await Daemon.start(arguments: arguments)) { daemon in
        try await eventually("the function library being loaded", every: 50) {
          let load = ["FUNCTION", "LOAD", "REPLACE", AppCommand.functionLibrary]
          return try await daemon.connect().command(load) == .text("app")
        }
        let lab = ScenarioLab(
          servers: servers, daemon: daemon, injector: FaultInjector(servers, daemon),
          apps: ScenarioApps(scenario, daemon))
        guard let event = scenario.event else {
          return try await lab.runRounds(scenario) { try await lab.inject(scenario.rounds[$0], $0) }
        }
        return try await EventOperator.with(event, scenario, servers, lab.apps) { events in
          try await lab.runRounds(scenario) { try await events.run(round: $0) }
        }
      }
    }
  }

  private func runRounds(
    _ scenario: Scenario, disturb: @Sendable (_ round: Int) async throws -> Void
  ) async throws -> ScenarioRun {
    try await apps.serve {
      try await eventually("traffic", every: 100) { apps.run.withLock { $0.traffic.isWarm } }
      for index in scenario.rounds.indices { try await runRound(index, disturb) }
    }
    var run = apps.run.withLock { $0 }
    for (key, value) in try await servers.read(run.traffic.finalReads) {
      run.record(value, of: key)
    }
    run.unmovedKeys = injector.unmovedKeys.withLock { $0 }
    return run
  }

  private func inject(_ faults: [Scenario.Fault], _ index: Int) async throws {
    var targets: [(master: Node, replicas: [Node])] = []
    for fault in faults { targets.append(try await servers.nodes(of: fault.shard)) }
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      for (fault, target) in zip(faults, targets) {
        tasks.addWatchedTask {
          try await Task.sleep(for: .milliseconds(fault.delayMilliseconds))
          if fault.kind == .killMaster {
            apps.run.withLock { $0.rounds[index].masterKilled = apps.now }
          }
          try await injector.inject(fault, master: target.master, replicas: target.replicas)
        }
      }
      try await tasks.waitForAll()
    }
    // After a failover, the nodes cannot agree while a slot is open.
    for fault in faults where fault.kind == .openSlot {
      try await ScenarioMigration(servers: servers, fault: fault).finish()
    }
  }

  private func runRound(_ index: Int, _ disturb: (Int) async throws -> Void) async throws {
    let fastFailovers = fastFailoverCount
    apps.run.withLock { $0.rounds.append(ScenarioRun.Round(start: apps.now)) }
    try await disturb(index)
    let master = try await recover(inRound: index, fastFailoversBefore: fastFailovers)
    // The servers can agree while the daemon's request for a failover is still on its way to them.
    if fastFailoverCount > fastFailovers, try await servers.sentinelMaster() !== master {
      try await recover(inRound: index, fastFailoversBefore: fastFailovers)
    }
    apps.run.withLock { $0.rounds[index].end = apps.now }
    // Errors in this time have no fault to excuse them.
    try await Task.sleep(for: .milliseconds(300))
  }

  /// Waits until the servers have settled and the apps are served. With Sentinel, returns the
  /// master on which the servers agreed.
  @discardableResult private func recover(inRound index: Int, fastFailoversBefore: Int) async throws
    -> Node?
  {
    try await servers.settle()
    let master = try await servers.sentinelMaster()
    let (settled, hadFastFailover) = (apps.now, fastFailoverCount > fastFailoversBefore)
    apps.run.withLock {
      ($0.rounds[index].settled, $0.rounds[index].hadFastFailover) = (settled, hadFastFailover)
    }
    try await eventually("the end of the recovery", every: 250) {
      apps.now > settled + ScenarioRun.recoveryMilliseconds || apps.run.withLock { $0 }.hasRecovered
    }
    return master
  }

  private var fastFailoverCount: Int { daemon.log.ranges(of: "for a fast failover").count }
}

extension Scenario.Settings {
  fileprivate var daemonArguments: [String] {
    var arguments = setting(
      "failover.waitMilliseconds=\(waitMilliseconds)",
      "failover.fastFailover=\(policy.usesFastFailover)",
      "failover.avoidSlowNodes=\(policy.avoidsSlowNodes)",
      "failover.repointReplicas=\(policy.repointsReplicas)",
      "durability.exactlyOnce=\(isExactlyOnce)",
      "failover.slowReads=\(retriesSlowReads ? "retry" : "fail")",
      "failover.onLostSubscription=\(closesSubscribers ? "close" : "restore")",
      "failover.sessionLeaseMilliseconds=\(sessionLeaseMilliseconds)",
      "failover.hostLossMilliseconds=\(policy.hostLossMilliseconds)")
    // The timeout outlasts the stalls of a busy machine that are too short to cause a rerun.
    arguments += setting(
      "replay=\(replay)",
      "durability.timeoutMilliseconds=\(max(1500, durabilityTimeoutMilliseconds))")
    switch durability {
    case _ where derivesDurability: break
    case .async: arguments += setting("durability.mode=async")
    case .allReplicas: arguments += setting("durability.replicas=all")
    case .oneReplica: arguments += setting("durability.replicas=1")
    case .inSync(let count): arguments += setting("durability.minReplicas=\(count)")
    }
    switch rewrites {
    case .none: break
    case .expiry: arguments += setting("rewrites.ttlPrefixes=\(AppCommand.rewrittenPrefix)")
    case .tombstones:
      arguments += setting("rewrites.tombstonePrefixes=\(AppCommand.rewrittenPrefix)")
    }
    return arguments
  }
}
