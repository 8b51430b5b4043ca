// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import RESP
import Monitor
import Wording

/// Finds the shards of a cluster, and checks that the listed nodes belong to it.
struct ClusterDiscovery {
  let target: Target
  let redis: Prober
  let progress: (String) -> Void

  func run(warnings: inout [String]) async throws(SetupError) -> Servers {
    guard target.database == 0 else {
      throw SetupError("A cluster has only database 0. Remove the database from the URL.")
    }
    progress("Querying \(counted(target.addresses.count, "cluster node"))...")
    var tables: [(address: NodeAddress, table: ClusterNodeTable)] = []
    var failures: [String] = []
    for address in target.addresses {
      do throws(SetupError) {
        let table = try await table(at: address)
        tables.append((address, table))
        progress("  \(address): ok")
      } catch {
        guard !error.isWrongServer else { throw error }
        progress("  \(address): failed")
        failures.append(error.description)
      }
    }
    guard let (first, table) = tables.first else {
      throw SetupError("No node could be queried." + failures.map { "\n  \($0)" }.joined())
    }
    for address in target.addresses where !tables.contains(where: { $0.address == address }) {
      try target.checkUnreachable(address)
    }
    let ids = Set(table.nodes.map(\.id))
    if let other = tables.first(where: { !ids.contains($0.table.myself?.id ?? "") }) {
      throw SetupError(
        "\(first) and \(other.address) are not in the same cluster. Check the addresses, or join "
          + "the nodes with 'redis-cli --cluster create'.")
    }
    var nodes = table.nodes
    // In a new cluster, a replica looks like a master without slots until its gossip arrives.
    for (index, node) in nodes.enumerated() where node.slots.isEmpty && node.masterID == nil {
      guard !node.isFailed, let address = node.address else { continue }
      nodes[index].masterID = try? await self.table(at: address).myself?.masterID
    }
    var servers = Servers()
    for master in table.nodes where !master.slots.isEmpty {
      guard let address = master.address else { continue }
      let replicas = nodes.filter { $0.masterID == master.id }
      servers.shards.append((address, replicas.compactMap(\.address)))
    }
    guard !servers.shards.isEmpty else {
      throw SetupError(
        "The cluster has no hash slots assigned. Create it with 'redis-cli --cluster create'.")
    }
    warnings += failures.map(Discovery.warning)
    if target.addresses.count < min(3, table.nodes.count) {
      warnings.append(
        "You listed \(target.addresses.count) of \(table.nodes.count) nodes. The daemon discovers "
          + "the others, but needs a listed one to start. List three in cluster.addresses.")
    }
    progress("Found a cluster with \(counted(servers.shards.count, "shard")).")
    return servers
  }

  private func table(at address: NodeAddress) async throws(SetupError) -> ClusterNodeTable {
    let (hello, replies) = try await redis.ask(
      [["CLUSTER", "NODES"], ["CLUSTER", "SLOTS"]], at: address)
    guard hello["mode"]?.text == "cluster" else {
      throw SetupError(
        "\(address): this is not a cluster node, unlike the other addresses.", isWrongServer: true)
    }
    if case .error(let text)? = replies.first {
      let rules = Permission.rules(allowing: Permission.cluster.map(\.name)).joined(separator: " ")
      let grant = " Run this on every node: ACL SETUSER \(redis.user) \(rules)"
      throw SetupError(
        "\(address): cannot list the cluster's nodes (\(text))."
          + (text.hasPrefix("NOPERM") ? grant : ""))
    }
    guard
      var table = ClusterNodeTable(
        replies.first?.text ?? "", from: address, usesTLS: target.usesTLS)
    else { throw SetupError("\(address): the reply to CLUSTER NODES is invalid.") }
    table.useEndpoints(table.endpointType(inSlots: replies.last), from: address)
    return table
  }
}
