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
      let masters = (found["masters"].elements ?? []).compactMap(\.text).joined(separator: ", ")
      put("\(found.text("seed")) leads to the cluster with the masters \(clean(masters)).\n")
      guard !found.isTrue("in-use") else { return put("This host already uses it.\n") }
      if !yes {
        put("All of this host's requests will go to that cluster.\nContinue? [y/N] ")
        guard let answer = readLine(), ["y", "yes"].contains(answer.lowercased()) else {
          throw Failure("Canceled. Nothing was changed.")
        }
      }
      _ = try common.ask(["HOLDFAST.CLUSTER", "ACCEPT", found.text("node-id")], timeoutSeconds: 30)
      put("Accepted. Check 'holdfast status', and repeat this on the other hosts.\n")
    }
  }
}
