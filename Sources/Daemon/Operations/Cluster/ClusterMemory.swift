// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Monitor
import Systemd

extension ClusterWatch {
  private static let part = "state directory"

  /// Loads the identity of the cluster that this host used before, and saves each change. A file
  /// that cannot be used is reported, and does not keep the daemon from serving.
  package mutating func remember(
    in file: ClusterIdentityFile?, _ events: EventLog, _ troubles: Troubles
  ) {
    guard let file else { return }
    do throws(ClusterIdentityFile.Problem) {
      identity = try file.load()
    } catch {
      Self.warn("\(error.reason); cluster.addresses decides which cluster is used", events)
    }
    onIdentity = { identity in
      file.save(identity) { failure in
        guard let failure else { return troubles.end(Self.part) }
        let text = "the cluster's identity was not saved: \(failure)"
        if !troubles.all.contains(where: { $0.part == Self.part }) { Self.warn(text, events) }
        troubles.begin(
          Self.part, text,
          advice: "After a restart, this host may not recognize its cluster. Free disk space, or "
            + "correct the directory's permissions.")
      }
    }
  }

  private static func warn(_ text: String, _ events: EventLog) {
    events.post(JournalEvent(.configurationWarning, text, fields: [("HOLDFAST_REASON", text)]))
  }
}

extension ClusterStatus {
  /// Set while seeds lead to a different cluster, which a new host might choose.
  var foreignSeedTrouble: Troubles.Trouble? {
    let seeds = unusableSeeds.filter { $0.failure == nil }.map(\.address.description)
    guard !seeds.isEmpty else { return nil }
    return Troubles.Trouble(
      part: "cluster.addresses",
      text: "cluster.addresses: \(seeds.joined(separator: ", ")) "
        + "\(seeds.count == 1 ? "leads" : "lead") to a different cluster than this host's; "
        + "if that replaces it, run holdfast cluster accept",
      advice: "Hosts may be using different clusters. Accept the other cluster on every host, or "
        + "correct cluster.addresses.")
  }
}
