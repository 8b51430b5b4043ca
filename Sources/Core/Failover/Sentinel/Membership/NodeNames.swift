// SPDX-License-Identifier: Apache-2.0

/// Maps the sentinels' names for a node to one address. Each sentinel has its own
/// `announce-hostnames` setting, so some may report a host name and others an IP address. The run
/// id identifies the node.
struct NodeNames {
  let sentinels: SentinelSet
  let nodes: NodeSet
  let generation: Generation?

  /// Gives all votes for one process the same address: the one in use, or else the most common one.
  func normalized(_ votes: Votes) -> Votes {
    guard votes.contains(where: { $0.master != votes.first?.master }) else { return votes }
    return votes.map { vote in
      guard let runID = vote.masterRunID else { return vote }
      let names = votes.filter { $0.masterRunID == runID }.map { ($0.master, 1) }
      let common = Dictionary(names, uniquingKeysWith: +)
        .max { ($0.value, $0.key.description) < ($1.value, $1.key.description) }
      var vote = vote
      vote.master = address(of: runID) ?? common?.key ?? vote.master
      return vote
    }
  }

  /// The address of the master in use or of the previous one, if it has this run id.
  func address(of runID: String) -> NodeAddress? {
    guard let generation else { return nil }
    let known = nodes[generation.address]?.identity
    if known?.runID ?? generation.runID == runID, known?.isMaster != false {
      return isVacated(generation.address) ? nil : generation.address
    }
    guard runID == generation.previousRunID, let previous = generation.previous else { return nil }
    return isVacated(previous) ? nil : previous
  }

  /// Whether a process may have moved away from an address: nothing answers there, and no sentinel
  /// uses it for the master.
  private func isVacated(_ address: NodeAddress) -> Bool {
    guard case .failed = nodes.result(of: address) else { return false }
    return !sentinels.records.contains { $0.isReachable && $0.masterName?.address == address }
  }

  /// The node that a sentinel means by an address. The address in use always stands for itself,
  /// because writes go to whichever process answers there.
  func node(calledBy sentinel: SentinelRecord, _ address: NodeAddress) -> NodeAddress {
    guard let name = sentinel.masterName, name.address == address, address != generation?.address
    else { return address }
    return self.address(of: name.runID) ?? address
  }

  /// A sentinel's name for the master in use.
  func name(of master: NodeAddress, at sentinel: SentinelRecord) -> NodeAddress {
    sentinel.masterName.flatMap { address(of: $0.runID) == master ? $0.address : nil } ?? master
  }
}
