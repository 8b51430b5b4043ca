// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport

/// A plain Redis, and a cluster behind the daemon. Both get the same sequences.
struct ClusterPair: Sendable {
  /// What one or more sequences have shown.
  struct Findings: Sendable {
    var coverage = Coverage()
    var unexpected: [String] = []

    static func += (left: inout Findings, right: Findings) {
      left.coverage += right.coverage
      left.unexpected += right.unexpected
    }
  }

  let plain: Node
  let masters: [Node]
  let daemon: Endpoint
  /// Whether the daemon has `cluster.splitTransactions` and `cluster.renameAcrossSlots`.
  var crossesSlots = false

  /// Runs one sequence, starting without keys. Call it on a thread that may block.
  func compare(_ kind: SequenceKind, seed: UInt64, movedSlot: HashSlot?) throws -> Findings {
    let direct = try plain.connectBlocking()
    let nodes = try masters.map { try $0.connectBlocking() }
    try reset([direct] + nodes, loadsScripts: seed.isMultiple(of: 2))
    var placement = KeyPlacement(seed: seed, plain: direct, crossesSlots: crossesSlots)
    var versions = try VersionDifferences(server: direct)
    let sequence = versions.comparableOnCluster(try placement.place(kind.sequence(seed: seed)))
    let referee = ClusterReferee(kind: kind, seed: seed, movedSlot: movedSlot)
    var comparison = try SequenceComparison(plain.endpoint, daemon, seed: seed) {
      versions.allow($0) || referee.allows($0)
    }
    comparison.awaitDelivery = { try Self.waitForPublishedMessages(on: nodes) }
    var findings = referee.finish(with: try comparison.firstDifference(in: sequence))
    for (index, node) in nodes.enumerated() where try node.command(["DBSIZE"]) != .integer(0) {
      findings.coverage.count("keys on master \(index)")
    }
    return findings
  }

  /// Gives every server the first version of the function library.
  func loadFunctions() throws {
    for node in [plain] + masters {
      let client = try node.connectBlocking()
      try Self.require(["FUNCTION", "LOAD", "REPLACE", Script.libraries[0]], of: client)
    }
  }

  /// - Parameter loadsScripts: If false, each master learns scripts only through the sequence.
  private func reset(_ servers: [BlockingClient], loadsScripts: Bool) throws {
    // This makes the daemon forget its scripts too.
    try Self.require(["SCRIPT", "FLUSH"], of: BlockingClient(daemon))
    for server in servers {
      try Self.require(["FLUSHALL"], of: server)
      try Self.require(["SCRIPT", "FLUSH"], of: server)
      guard loadsScripts else { continue }
      for script in Script.all { try Self.require(["SCRIPT", "LOAD", script.text], of: server) }
    }
  }

  /// Waits until the nodes have received every message that they have published on the cluster bus.
  private static func waitForPublishedMessages(on nodes: [BlockingClient]) throws {
    let deadline = ContinuousClock.now + .seconds(30)
    while try nodes.map(undeliveredMessageCount).reduce(0, +) > 0 {
      guard ContinuousClock.now < deadline else {
        throw LabError.failed("the cluster bus has not delivered a published message")
      }
      usleep(500)
    }
  }

  /// Returns how many more published messages the node has sent than it has received.
  private static func undeliveredMessageCount(at node: BlockingClient) throws -> Int {
    let lines = try node.command(["CLUSTER", "INFO"]).text?.split(separator: "\r\n") ?? []
    func count(_ direction: String) -> Int {
      let prefix = "cluster_stats_messages_publish_\(direction):"
      return lines.first { $0.hasPrefix(prefix) }.flatMap { Int($0.dropFirst(prefix.count)) } ?? 0
    }
    return count("sent") - count("received")
  }

  private static func require(_ command: [String], of client: BlockingClient) throws {
    if case .error(let text) = try client.command(command) {
      throw LabError.failed("\(command.prefix(2).joined(separator: " ")): \(text)")
    }
  }
}
