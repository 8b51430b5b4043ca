// SPDX-License-Identifier: Apache-2.0

// An address can lead this host to a different Redis than the one the sentinels monitor: loopback
// addresses, NAT, or a host name that has moved. The run id tells the two apart.
extension TrackerInput {
  /// Allows for the delay of a sentinel's reply, and for an uptime in whole seconds.
  private static let runIDMarginMilliseconds: Int64 = 2000
  /// Redis subtracts whole seconds, so the uptime that it reports can be this much too long.
  private static let uptimeErrorMilliseconds: Int64 = 1000

  func isForeign(_ address: NodeAddress) -> Bool { whyForeign(address) != nil }

  /// Why the process at this address must not be used; nil if the sentinels do not contradict it.
  ///
  /// Sentinels read a node's run id every ten seconds, so they report the old one for a while after
  /// a restart. A report is proof only if it was made while this process was already running.
  /// Without proof, the node is accepted only if something else ties it to the deployment.
  func whyForeign(_ address: NodeAddress) -> String? {
    guard let node = nodes[address], let identity = node.identity else { return nil }
    let reachable = sentinels.reachable
    let reports = (reachable.isEmpty ? sentinels.own : reachable).compactMap { $0.runIDs[address] }
    let differing = reports.filter { $0.runID != identity.runID }
    let agreeing = reports.count - differing.count
    guard differing.count > agreeing, let expected = differing.first else { return nil }
    let startedBy = node.process?.startedBy ?? node.checkedAt
    let proofs = differing.count { $0.observedAt - Self.runIDMarginMilliseconds > startedBy }
    if proofs <= agreeing, mayHaveRestarted(address, identity, startedBy) { return nil }
    return "\(address) is not the Redis that the sentinels monitor: its run id is "
      + "\(identity.runID.prefix(8)), but they report \(expected.runID.prefix(8)); "
      + "check that this address leads to the same server from this host and from the sentinels"
  }

  /// Whether the node replaces the master in use, continues its replication history, or has one of
  /// the deployment's replicas.
  private func mayHaveRestarted(
    _ address: NodeAddress, _ identity: NodeIdentity, _ startedBy: Int64
  ) -> Bool {
    if let generation {
      let history = generation.lastIdentity.replicationID
      if address == generation.address {
        // A process that was running while the master in use still answered is not its restart.
        return identity.runID == generation.runID
          || startedBy + Self.uptimeErrorMilliseconds >= generation.identifiedAt
      }
      if !history.isEmpty, identity.secondReplicationID == history { return true }
    }
    return identity.replicas.contains { sentinels.listsReplica($0.address) }
  }
}
