// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Scenarios
import Synchronization

/// Performs an event on real servers.
///
/// During a routine event, the servers' failure timeout is ten minutes, and outages last longer
/// than writes may pause. A run therefore cannot pass by waiting for either to end.
struct EventOperator: Sendable {
  /// Generous, because the machine may be busy. The simulator checks the actual limit.
  static let pauseMillisecondsMax: Int64 = 8000
  private static let outageMilliseconds = pauseMillisecondsMax + 3000
  private static let longTimeoutMilliseconds: Int64 = 600_000
  /// Enough keys that those of the apps add little to a slow load or save. Each key costs one
  /// sleep, which a busy machine prolongs.
  private static let fillerCount: Int64 = 2000

  let event: Scenario.Event
  let scenario: Scenario
  let servers: ScenarioServers
  let apps: ScenarioApps
  /// The node that will join the first shard.
  var spare: Node?

  /// Prepares the servers for the event, and runs `body`.
  static func with(
    _ event: Scenario.Event, _ scenario: Scenario, _ servers: ScenarioServers, _ apps: ScenarioApps,
    _ body: (EventOperator) async throws -> ScenarioRun
  ) async throws -> ScenarioRun {
    var events = EventOperator(event: event, scenario: scenario, servers: servers, apps: apps)
    let single = event == .replicaJoin && servers.cluster == nil ? try await Topology.single() : nil
    do {
      if event == .replicaJoin {
        events.spare = try await servers.cluster?.addMaster() ?? single?.initialMaster
      }
      try await events.prepare()
      let run = try await body(events)
      await single?.stop()
      return run
    } catch {
      await single?.stop()
      throw error
    }
  }

  func run(round: Int) async throws {
    let (master, replicas) = try await servers.nodes(of: 0)
    let nodes: [Node] =
      switch event.target {
      case .master: [master]
      case .replica: Array(replicas.prefix(1))
      case .allReplicas: replicas
      case .host: self.nodes(onHost: round)
      }
    if scenario.hasPauseLimit { try await setFailureTimeout(Self.longTimeoutMilliseconds) }
    for step in event.steps {
      try await withThrowingTaskGroup(of: Void.self) { tasks in
        for node in nodes { tasks.addWatchedTask { try await perform(step, on: node, replicas) } }
        try await tasks.waitForAll()
      }
    }
    let end = apps.now
    try await eventually("writes, or the end of the allowed pause", every: 200) {
      apps.now > end + Self.pauseMillisecondsMax + 1000
        || apps.run.withLock { $0 }.haveWritesResumed(since: end)
    }
    // After a pause that was too long, the servers must recover for the data to be checked.
    try await setFailureTimeout(scenario.timers.failureMilliseconds)
  }

  private func nodes(onHost host: Int) -> [Node] {
    servers.shards.enumerated().map { $1[Scenario.Event.rank(onHost: host, inShard: $0)] }
      + servers.sentinels.dropFirst(host).prefix(1)
  }

  private func perform(_ step: Scenario.Event.Step, on node: Node, _ replicas: [Node]) async throws
  {
    switch step {
    case .kill:
      // A crash between the writes to two replicas would make fast failover decline at random.
      node.freeze()
      for relay in [node.relay, servers.cluster?.busRelay(of: node)] { relay?.mode = .refuse }
      await node.kill()
    case .stop: await node.terminate()
    case .start: try await node.restart(isLoaded: false)
    case .freeze: node.freeze()
    case .thaw: node.thaw()
    // The loopback interface stays up, so a stopped host keeps refusing connections.
    case .disconnect, .reconnect: break
    case .wait(let milliseconds): try await Task.sleep(for: .milliseconds(milliseconds))
    case .outage: try await Task.sleep(for: .milliseconds(Self.outageMilliseconds))
    // The configuration file keeps the setting, so a restart loads the outdated file.
    case .stopPersisting: try await send(["CONFIG", "SET", "appendonly", "no"], to: node)
    case .stopReplicating: node.relay?.cutSources = Set(replicas.compactMap(\.source))
    case .lag, .catchUp: preconditionFailure("only the host lab can cut one replication link")
    case .fillDisk: try await node.failSnapshots()
    case .freeDisk: try await node.allowSnapshots()
    case .failOver: try await failOver(from: node, to: replicas[0])
    case .addReplica: try await addSpare(to: node)
    }
  }

  private func failOver(from master: Node, to replica: Node) async throws {
    switch servers.deployment {
    case .cluster(let cluster): try await cluster.failOver(to: replica)
    case .topology(let lab):
      try await lab.commandFailover(by: lab.sentinels[0])
      try await eventually("the new master") {
        try await lab.master(by: lab.sentinels[0]) !== master
      }
    }
  }

  private func addSpare(to master: Node) async throws {
    guard let spare else { throw LabError.failed("\(event) has no spare node") }
    guard servers.cluster != nil else {
      return try await send(["REPLICAOF", "127.0.0.1", "\(master.port)"], to: spare)
    }
    let id = try await master.query(["CLUSTER", "MYID"]).text ?? ""
    try await send(["CLUSTER", "REPLICATE", id], to: spare)
  }

  // MARK: Settings

  private func prepare() async throws {
    for node in servers.shards.joined() {
      try await configure(node, ["repl-diskless-sync-delay": "\(scenario.timers.syncDelaySeconds)"])
    }
    guard event.loadsSlowly || event.savesSlowly else { return }
    let tag = AppCommand.slot(ofGroup: 0).tag
    let filler = (0..<Self.fillerCount).flatMap { ["filler:{\(tag)}\($0)", "x"] }
    try await send(["MSET"] + filler, to: try await servers.nodes(of: 0).master)
    try await servers.settle()
    let microseconds = "\(Self.outageMilliseconds * 1000 / Self.fillerCount)"
    let settings =
      event.savesSlowly
      ? ["rdb-key-save-delay": microseconds, "save": "3600 1"]
      : ["key-load-delay": microseconds, "loading-process-events-interval-bytes": "1024"]
    for node in servers.shards[0] + [spare].compactMap({ $0 }) {
      // The delay applies to each key only after a rewrite. Until then, the filler is one command.
      try await send(["BGREWRITEAOF"], to: node)
      try await eventually("the rewrite") {
        try await node.info("persistence")["aof_rewrite_in_progress"] == "0"
      }
      try await configure(node, settings)
    }
  }

  private func setFailureTimeout(_ milliseconds: Int64) async throws {
    switch servers.deployment {
    case .cluster(let cluster):
      for node in cluster.nodes where node.isAnswering {
        try await configure(node, ["cluster-node-timeout": "\(milliseconds)"])
      }
    case .topology(let lab):
      let command = [
        "SENTINEL", "SET", lab.options.masterName, "down-after-milliseconds", "\(milliseconds)",
      ]
      for sentinel in lab.sentinels where sentinel.isAnswering {
        try await send(command, to: sentinel)
      }
    }
  }

  /// Changes settings so that they survive a restart.
  private func configure(_ node: Node, _ settings: [String: String]) async throws {
    for (name, value) in settings { try await send(["CONFIG", "SET", name, value], to: node) }
    try await send(["CONFIG", "REWRITE"], to: node)
  }

  private func send(_ command: [String], to node: Node) async throws {
    if case .error(let text) = try await node.query(command, timeoutMilliseconds: 30_000) {
      throw LabError.failed("\(node): \(command.prefix(3)): \(text)")
    }
  }
}
