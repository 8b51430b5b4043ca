// SPDX-License-Identifier: Apache-2.0
import Scenarios

// The steps of an event, on simulated servers.
extension ScenarioSimulation {
  typealias Target = (nodes: [Int], sentinels: [ModelSentinel])

  private static let slowSaveMilliseconds: Int64 = 3000

  func target(of event: Scenario.Event, inRound round: Int) -> Target {
    let (master, replicas) = deployment.nodes(of: 0)
    switch event.target {
    case .master: return ([master], [])
    case .replica: return (Array(replicas.prefix(1)), [])
    case .allReplicas: return (replicas, [])
    case .host:
      let (count, host) = (run.scenario.shardCount, firstHost + round)
      let nodes = (0..<count).map { $0 + count * Scenario.Event.rank(onHost: host, inShard: $0) }
      return (nodes, deployment.sentinels(onHost: host % 3))
    }
  }

  func perform(_ step: Scenario.Event.Step, of event: Scenario.Event, on target: Target) {
    let servers = deployment.servers
    let nodes = target.nodes.map { servers.nodes[$0] }
    let (master, replicas) = deployment.nodes(of: 0)
    switch step {
    case .kill:
      for index in target.nodes { servers.kill(index) }
      for sentinel in target.sentinels { sentinel.kill() }
      for node in servers.nodes { node.isLagging = false }
    case .stop:
      // Redis stops accepting writes, lets its replicas catch up, and blocks while it saves.
      for node in nodes { node.isPaused = true }
      advance(within: 10) { false }
      for node in nodes { node.freeze() }
      advance(within: event.savesSlowly ? Self.slowSaveMilliseconds : 10) { false }
      perform(.kill, of: event, on: target)
    case .start:
      for index in target.nodes { servers.start(index) }
      for sentinel in target.sentinels { sentinel.restart() }
    case .freeze: for node in nodes { node.freeze() }
    case .thaw: for node in nodes { node.thaw() }
    case .disconnect: deployment.setHost(of: nodes, target.sentinels, isLost: true)
    case .reconnect: deployment.setHost(of: nodes, target.sentinels, isLost: false)
    case .wait(let milliseconds): advance(within: milliseconds) { false }
    case .outage: advance(within: SimulatedServers.outageMilliseconds) { false }
    case .stopPersisting: for index in target.nodes { servers.stopPersisting(index) }
    case .stopReplicating: for index in replicas { servers.nodes[index].isLagging = true }
    case .lag: for node in nodes { node.isLagging = true }
    case .catchUp: for node in nodes { node.isLagging = false }
    case .fillDisk: for node in nodes { node.isDiskFull = true }
    case .freeDisk: for node in nodes { node.isDiskFull = false }
    case .failOver:
      deployment.failOver(0)
      wait(for: "the failover") { deployment.nodes(of: 0).master != master }
    case .addReplica:
      if let spare = servers.takeSpare() { deployment.add(replica: spare, to: master) }
    }
  }
}
