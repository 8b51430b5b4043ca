// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import Monitor
import RESP

/// Guards a node of a cluster.
struct ClusterGuard: GuardedTopology {
  /// Redis abandons a manual failover after five seconds.
  private static let failoverTime = Duration.milliseconds(5500)
  /// Lets daemons finish with the old master, which redirects the writes that it had paused.
  private static let drainTime = Duration.milliseconds(600)

  let file: NodeFile
  let seeds: [NodeAddress]
  let usesTLS: Bool
  let nodes: Servers

  func prepareStart() async throws -> Attempt {
    guard let survey = try await surveyIfMaster() else {
      return .done("Starting as a replica or a new node.")
    }
    let timeout = Duration.milliseconds(
      file["cluster-node-timeout"].flatMap { Int32($0) } ?? 15_000)
    let isEmpty = file.isDataMissing
    let reports = await nodes.reports(of: survey.replicas, checkingData: isEmpty)
    let electionTime = timeout * 2 + .seconds(2)
    switch survey.startVerdict(reports, isEmpty: isEmpty, electionTime: electionTime) {
    case .rejoin: return .done("Starting, because another master has taken over the slots.")
    case .startAsMaster:
      return .done("Starting as a master, because no known replica has outlived it.")
    case .wait(let reason): return .waiting(reason)
    case .promote(let replica, let hasMajority):
      do {
        try await nodes.connect(to: replica)
          .require("CLUSTER", "FAILOVER", hasMajority ? "FORCE" : "TAKEOVER")
      } catch {
        return .waiting("\(error)")
      }
      _ = try await waitForReplacement(survey, until: .now + Self.failoverTime)
      return .waiting("no election succeeded, so the guard sent CLUSTER FAILOVER to \(replica)")
    }
  }

  func handOver(until deadline: ContinuousClock.Instant) async throws -> Attempt {
    // Simultaneous elections can split the votes, and would choose the same host.
    let lock = try await HostLock(timeout: ContinuousClock.now.duration(to: deadline) / 2)
    defer { lock?.release() }
    guard let survey = try await surveyIfMaster() else {
      return .done("The node is not a master with slots.")
    }
    guard let address = survey.ownAddress else { throw GuardError("the node's address is unknown") }
    let own = await nodes.reports(of: [address])
    if own.failures[address] == .refused { return .done("The node is not running.") }
    guard let master = own[address]?.identity else { return .waiting(own.silence(of: address)) }
    guard survey.hasMajority else { throw GuardError("no majority of the masters answers") }
    guard !survey.successors.isEmpty else { throw GuardError("no replica can be promoted") }
    for successor in survey.successors {
      guard let replica = try? await nodes.connect(to: successor),
        await replica.catchesUp(with: master)
      else { continue }
      try await replica.require("CLUSTER", "FAILOVER")
      guard try await waitForReplacement(survey, until: min(deadline, .now + Self.failoverTime))
      else { return .waiting("not all nodes report replica \(successor) as the new master") }
      try await Task.sleep(for: Self.drainTime)
      return .done("Handed over the master role to \(successor).")
    }
    return .waiting("no replica is in sync")
  }

  /// Returns whether all nodes that answer have seen the failover by the deadline.
  private func waitForReplacement(_ survey: ClusterSurvey, until deadline: ContinuousClock.Instant)
    async throws -> Bool
  {
    repeat {
      try await Task.sleep(for: Servers.pollInterval * 10)
      let tables = await nodes.each(Array(survey.tables.keys), table).values.values
      if !tables.isEmpty, tables.allSatisfy(survey.isReplaced) { return true }
    } while .now < deadline
    return false
  }

  /// Returns nil if the node would start without slots.
  private func surveyIfMaster() async throws -> ClusterSurvey? {
    guard let saved = try savedTable(), let own = saved.myself, !own.slots.isEmpty else {
      return nil
    }
    let answers = await nodes.discover(
      from: seeds + saved.nodes.compactMap(\.address), peers: { $0.nodes.compactMap(\.address) },
      table)
    return ClusterSurvey(own: own, saved: saved, tables: answers.values)
  }

  /// Reads the node's `nodes.conf`. A new node has none.
  private func savedTable() throws -> ClusterNodeTable? {
    let path = file.inDataDirectory(file["cluster-config-file"] ?? "nodes.conf")
    if access(path, F_OK) != 0, errno == ENOENT { return nil }
    let lines = try NodeFile.lines(of: path).filter { !$0.hasPrefix("vars ") }
    guard !lines.isEmpty else { return nil }
    let port = file[usesTLS ? "tls-port" : "port"].flatMap { UInt16($0) } ?? 6379
    let local = NodeAddress(host: "localhost", port: Int(port))
    guard let table = parse(lines.joined(separator: "\n"), from: local) else {
      throw GuardError("\(path) is not a valid cluster state file")
    }
    return table
  }

  @Sendable private func table(at address: NodeAddress) async throws -> ClusterNodeTable {
    let reply = try await nodes.probe.ask([["CLUSTER", "NODES"]], at: address).first
    guard let table = parse(reply?.text ?? "", from: address) else {
      throw GuardError("CLUSTER NODES failed")
    }
    return table
  }

  private func parse(_ text: String, from origin: NodeAddress) -> ClusterNodeTable? {
    var table = ClusterNodeTable(text, from: origin, usesTLS: usesTLS)
    if file["cluster-preferred-endpoint-type"] == "hostname" { table?.preferHostnames() }
    return table
  }
}
