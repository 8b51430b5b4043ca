// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

struct Cluster: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Migrate to a cluster, or choose the one that this host uses.",
    subcommands: [Accept.self, Migrate.self])

  struct Accept: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Switch this host to a rebuilt or new cluster.",
      discussion: """
        The daemon remembers its cluster and refuses any other. This command shows the cluster \
        that most of the reachable nodes in cluster.addresses belong to, and switches to it. It \
        copies no data. Run it on every host.
        """)

    @Flag(help: "Do not ask for confirmation.") var yes = false
    @OptionGroup var common: Common

    func run() throws {
      let found = Fields(try common.ask(["HOLDFAST.CLUSTER", "SEEDS"], timeoutSeconds: 30))
      put(Self.comparison(found))
      guard !found.isTrue("in-use") else { return put("This host already uses it.\n") }
      if !yes {
        try PlannedFailover.confirm(
          change: "All of this host's requests will go to the new cluster.")
      }
      _ = try common.ask(["HOLDFAST.CLUSTER", "ACCEPT", found.text("node-id")], timeoutSeconds: 30)
      put("Accepted. Check 'holdfast status', and repeat this on the other hosts.\n")
    }

    /// Both clusters by their masters. A rebuilt cluster may differ only in the node IDs.
    static func comparison(_ found: Fields) -> String {
      let seed = found.text("seed")
      guard !found.isNull("new-masters"), !found.isTrue("in-use") else {
        let masters = (found["masters"].elements ?? []).compactMap(\.text).joined(separator: ", ")
        return "\(seed) leads to the cluster with the masters \(clean(masters)).\n"
      }
      let current = found.list("current-masters")
      let serving =
        "\(found.number("current-shards-serving")) of \(counted(current.count, "shard"))"
      let leaving: String =
        current.isEmpty
        ? "This host uses no cluster yet.\n"
        : "Current cluster (\(serving) serving):\n" + table(current)
      return leaving + "New cluster (found at \(seed)):\n" + table(found.list("new-masters"))
    }

    private static func table(_ masters: [Fields]) -> String {
      let rows: [[String]] = masters.map { [$0.text("address"), $0.text("id")] }
      let sorted: [[String]] = rows.sorted { $0[0] < $1[0] }
      return Drawing().table([["MASTER", "NODE ID"]] + sorted, indent: "  ")
    }
  }
}
