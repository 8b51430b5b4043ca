// SPDX-License-Identifier: Apache-2.0

/// The run id that a sentinel found at an address.
struct RunIDReport: Equatable {
  let runID: String
  /// When the sentinel read it from the node's `INFO`.
  let observedAt: Int64
}

extension SentinelRecord {
  /// Keeps the last run id for each node that the sentinel monitors. A sentinel forgets all run ids
  /// when it switches masters, so earlier reports stand until they are replaced.
  mutating func recordRunIDs(of poll: SentinelPoll, _ now: Int64) {
    if poll.replicas != nil, let replicas {
      runIDs = runIDs.filter { address, _ in
        address == poll.master || replicas.contains { $0.address == address }
      }
      for replica in replicas {
        guard let runID = replica.runID, let age = replica.infoAgeMilliseconds else { continue }
        runIDs[replica.address] = RunIDReport(runID: runID, observedAt: now - age)
      }
    }
    // The leader of a failover reports the new master's address with the old master's run id.
    if let master = poll.master, let record = poll.record, record.failoverState == nil,
      let runID = record.runID, let age = record.infoAgeMilliseconds
    {
      runIDs[master] = RunIDReport(runID: runID, observedAt: now - age)
    }
  }
}

// An address can lead this host to a different Redis than the one the sentinels monitor: loopback
// addresses, NAT, or a host name that has moved. The run id tells the two apart.
extension MasterTracker {
  /// Allows for the delay of a sentinel's reply, and for an uptime in whole seconds.
  private static let runIDMarginMilliseconds: Int64 = 2000

  /// Whether the process that last answered at this address is not the one the sentinels monitor.
  package func isForeign(_ address: NodeAddress) -> Bool { whyForeign(address) != nil }

  /// Why the process at this address must not be used; nil if the sentinels do not contradict it.
  ///
  /// Sentinels read a node's run id every ten seconds, so they report the old one for a while after
  /// a restart. A report is proof only if it was made while this process was already running.
  /// Without proof, the node is accepted only if something else ties it to the deployment.
  func whyForeign(_ address: NodeAddress) -> String? {
    guard let node = nodes[address], let identity = node.identity else { return nil }
    let own = ownSentinels
    let speakers = own.contains(where: \.isReachable) ? own.filter(\.isReachable) : own
    let reports = speakers.compactMap { $0.runIDs[address] }
    let differing = reports.filter { $0.runID != identity.runID }
    let agreeing = reports.count - differing.count
    guard differing.count > agreeing, let expected = differing.first else { return nil }
    let startedBy = node.process?.startedBy ?? node.verdictOf
    let proofs = differing.count { $0.observedAt - Self.runIDMarginMilliseconds > startedBy }
    if proofs <= agreeing, mayHaveRestarted(address, identity) { return nil }
    return "\(address) is not the Redis that the sentinels monitor: its run id is "
      + "\(identity.runID.prefix(8)), but they report \(expected.runID.prefix(8)); "
      + "check that this address leads to the same server from this host and from the sentinels"
  }

  /// Whether the node replaces the master in use, continues its replication history, or has one of
  /// the deployment's replicas.
  private func mayHaveRestarted(_ address: NodeAddress, _ identity: NodeIdentity) -> Bool {
    if let generation {
      let history = generation.lastIdentity.replicationID
      if address == generation.address { return true }
      if !history.isEmpty, identity.secondReplicationID == history { return true }
    }
    return identity.replicas.contains { isKnownReplica($0.address) }
  }

  /// Logs each foreign process once. The loss of a master in use is logged with the view.
  mutating func noteForeignNodes() {
    for address in [candidate?.claim.address, generation?.address].compactMap({ $0 }) {
      guard nodes[address]?.process?.isNotedForeign == false, let reason = whyForeign(address)
      else { continue }
      nodes[address]?.process?.isNotedForeign = true
      if view.isServing, view.address == address { continue }
      note(.staleMasterRefused(address, reason: reason))
    }
  }
}
