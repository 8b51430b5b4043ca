// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import RESP

/// Guards a node of a cluster.
struct ClusterGuard: GuardedTopology {
  /// Redis abandons a manual failover after five seconds.
  static let failoverTime = Duration.milliseconds(5500)
  private static let electionStartTime = Duration.milliseconds(300)

  let file: NodeFile
  let seeds: [NodeAddress]
  let usesTLS: Bool
  var nodes: Servers

  func situation(_ disk: DiskState, markAt location: MarkLocation?) async throws -> StartSituation {
    let lines = try file.savedLines()
    if file.lostClusterState(despite: disk) != nil {
      let tables = await Answers(of: seeds, table).values.values
      return .decided(ClusterStart.verdictWithoutState(Array(tables), isOwn: file.isOwn))
    }
    guard let saved = try file.savedTable(lines, usesTLS: usesTLS), saved.ownMaster != nil else {
      return .decided(.startUnchanged)
    }
    let timeout = file["cluster-node-timeout"].flatMap { Int32($0) } ?? 15_000
    let running = await tables(knownTo: saved)
    var (peers, waiting) = ([NodeAddress: Peer](), [NodeAddress: ClusterNodeTable]())
    // A waiting guard may know of a later failover, and of further nodes.
    while peers.count < ClusterNodeTable.nodesMax,
      let start = ClusterStart(saved: saved, running: running, waiting: waiting)
    {
      let new = (start.unattached + start.members.keys).filter { peers[$0] == nil }
      if new.isEmpty {
        let situation = start.situation(peers, timeout: .milliseconds(timeout))
        guard case .masterless(var shard) = situation else { return situation }
        let ids: [String] = saved.ownShard.map(\.id)
        shard.clusterNodes = lines.filter { line in ids.contains { line.hasPrefix($0) } }
          .joined(separator: "\n")
        return .masterless(shard)
      }
      for (address, peer) in await nodes.peers(new, markAt: location) {
        peers[address] = peer
        waiting[address] = peer.beacon.flatMap {
          file.table($0.clusterNodes, from: address, usesTLS: usesTLS)
        }
      }
    }
    throw GuardError("The shard has too many nodes.")
  }

  func promote(_ replica: NodeAddress, replacing master: NodeAddress) async throws {
    let saved = try file.savedTable(usesTLS: usesTLS) ?? ClusterNodeTable(nodes: [])
    let answers = await answers(knownTo: saved)
    guard let survey = ClusterStart(saved: saved, running: answers.values)?.survey,
      !survey.isAnswering(survey.own), survey.replicas.contains(replica)
    else { throw GuardError("\(replica) is not a replica of the stopped master \(master)") }
    if !survey.hasMajority {
      let stopped = await Answers(of: Array(answers.failures.keys)) { [nodes] in
        await nodes.isStopped($0, after: answers.failures[$0])
      }
      let silent = SilentNodes(
        saved: saved, running: answers.values, stopped: Set(stopped.values.filter(\.value).keys))
      if let obstacle = silent.takeoverObstacle(for: replica) { throw GuardError(obstacle) }
    }
    let connection = try await nodes.connect(to: replica)
    try await connection.require(["CLUSTER", "FAILOVER", "FORCE"])
    if !survey.hasMajority {
      // The forced election fails without a majority, but raises the epoch. A takeover alone might
      // not: on older servers, a restarted replica has its master's epoch, and keeps that epoch if
      // it is the highest.
      try await Task.sleep(for: Self.electionStartTime)
      try await connection.require(["CLUSTER", "FAILOVER", "TAKEOVER"])
    }
    _ = try await waitForReplacement(survey, until: .now + Self.failoverTime)
  }

  /// Returns whether all nodes that answer have seen the failover by the deadline.
  func waitForReplacement(_ survey: ClusterSurvey, until deadline: ContinuousClock.Instant)
    async throws -> Bool
  {
    repeat {
      try await Task.sleep(for: Servers.pollInterval * 10)
      let tables = await Answers(of: Array(survey.tables.keys), table).values.values
      if !tables.isEmpty, tables.allSatisfy(survey.isReplaced) { return true }
    } while .now < deadline
    return false
  }

  func problems() async throws -> [String] {
    let known: [NodeAddress] =
      try file.savedTable(usesTLS: usesTLS)?.nodes.compactMap(\.address) ?? seeds
    let problems = await nodes.problems(at: known, as: .clusterNode)
    guard problems.isEmpty, await Answers(of: known, table).values.isEmpty else { return problems }
    return ["No node answers CLUSTER NODES. Grant +cluster|nodes to the guard's user."]
  }

  func tables(knownTo saved: ClusterNodeTable) async -> [NodeAddress: ClusterNodeTable] {
    await answers(knownTo: saved).values
  }

  private func answers(knownTo saved: ClusterNodeTable) async -> Answers<ClusterNodeTable> {
    await nodes.discover(
      from: seeds + saved.nodes.compactMap(\.address), peers: { $0.nodes.compactMap(\.address) },
      table)
  }

  @Sendable func table(at address: NodeAddress) async throws -> ClusterNodeTable {
    let reply = try await nodes.probe.ask([["CLUSTER", "NODES"]], at: address).first
    guard let table = file.table(reply?.text ?? "", from: address, usesTLS: usesTLS) else {
      throw GuardError("CLUSTER NODES failed")
    }
    return table
  }
}
