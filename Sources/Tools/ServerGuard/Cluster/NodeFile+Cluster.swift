// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc

extension NodeFile {
  private static let stateRepair =
    "Once its shard has another master, rename that file and the data files, and add the node as "
    + "a new replica. See guides/guard.md."

  /// Describes the problem and its repair if a node that has run before has data but no state.
  func lostClusterState(despite disk: DiskState) -> String? {
    guard isCluster, wasGuarded, disk.hasData, (try? savedLines())?.isEmpty == true else {
      return nil
    }
    return
      "\(clusterStatePath) is missing or empty, although the node has data. \(Self.stateRepair)"
  }

  /// Reads the node's `nodes.conf`. A new node has none.
  func savedTable(usesTLS: Bool) throws -> ClusterNodeTable? {
    try savedTable(savedLines(), usesTLS: usesTLS)
  }

  func savedTable(_ lines: [Substring], usesTLS: Bool) throws -> ClusterNodeTable? {
    guard !lines.isEmpty else { return nil }
    let port = ports.first { $0.usesTLS == usesTLS }?.number ?? 6379
    let local = NodeAddress(host: "localhost", port: port)
    guard let table = table(lines.joined(separator: "\n"), from: local, usesTLS: usesTLS) else {
      throw GuardError("\(clusterStatePath) is not a valid cluster state file. \(Self.stateRepair)")
    }
    return table
  }

  /// Whether Redis would accept writes if it started with its files as they are.
  var startsAsMaster: Bool {
    guard isCluster else { return !isReplica }
    do { return try savedTable(usesTLS: false)?.myself?.slots.isEmpty == false } catch {
      return true
    }
  }

  func table(_ text: String, from origin: NodeAddress, usesTLS: Bool) -> ClusterNodeTable? {
    var table = ClusterNodeTable(text, from: origin, usesTLS: usesTLS)
    if self["cluster-preferred-endpoint-type"] == "hostname" { table?.preferHostnames() }
    return table
  }

  private var clusterStatePath: String {
    inDataDirectory(self["cluster-config-file"] ?? "nodes.conf")
  }

  func savedLines() throws -> [Substring] {
    if access(clusterStatePath, F_OK) != 0, errno == ENOENT { return [] }
    // Redis also skips a line that begins with a zero byte.
    return try Self.lines(of: clusterStatePath).filter {
      !$0.hasPrefix("vars ") && $0.first != "\0"
    }
  }
}
