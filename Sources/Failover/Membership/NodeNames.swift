// SPDX-License-Identifier: Apache-2.0

// What sentinels call a node: one may say its host name, and another its address.
extension MasterTracker {
  /// Some sentinels may name the master by its host name and others by its address, as each has its
  /// own `announce-hostnames`. One `run_id` is one node: it is called as it is called already,
  /// unless another process answers there; else as most call it.
  func spelledAlike(_ votes: [String: SentinelWord]) -> [String: SentinelWord] {
    guard let first = votes.first?.value.master,
      votes.values.contains(where: { $0.master != first })
    else { return votes }
    return votes.mapValues { word in
      var word = word
      word.master = spelling(of: word, in: votes)
      return word
    }
  }

  private func spelling(
    of word: SentinelWord, in votes: [String: SentinelWord]
  ) -> NodeAddress {
    guard let runID = word.masterRunID else { return word.master }
    if let known = address(of: runID) { return known }
    let names = votes.values.lazy.filter { $0.masterRunID == runID }.map(\.master)
    return Dictionary(names.map { ($0, 1) }, uniquingKeysWith: +)
      .max { ($0.value, $0.key.description) < ($1.value, $1.key.description) }?.key ?? word.master
  }

  /// Where the process of this `run_id` is: the master in use, or the one before it. Nil: it is
  /// another one.
  private func address(of runID: String) -> NodeAddress? {
    guard let generation else { return nil }
    let known = nodes[generation.address]?.identity
    if known?.runID ?? generation.runID == runID, known?.isMaster != false {
      return isLeft(generation.address) ? nil : generation.address
    }
    guard runID == generation.previousRunID, let previous = generation.previous else { return nil }
    return isLeft(previous) ? nil : previous
  }

  /// Whether a process may have moved away from an address: nothing answers there, and no sentinel
  /// calls the master by it.
  private func isLeft(_ address: NodeAddress) -> Bool {
    guard case .failed = nodes[address]?.verdict else { return false }
    return !sentinels.contains { $0.isReachable && $0.spelling?.master == address }
  }

  /// The node that a sentinel means by an address: a master may have another name there. The
  /// address in use stands for itself, since writes go to whichever process answers there.
  func node(calledBy sentinel: SentinelRecord, _ address: NodeAddress) -> NodeAddress {
    guard let spelling = sentinel.spelling, spelling.master == address,
      address != generation?.address
    else { return address }
    return self.address(of: spelling.runID) ?? address
  }

  /// A sentinel that has just heard of a promotion does not know the node's `run_id` for up to ten
  /// seconds. The node itself tells it.
  mutating func learnNames(of address: NodeAddress, _ identity: NodeIdentity) {
    guard let known = self.address(of: identity.runID), known != address else { return }
    for index in sentinels.indices {
      guard let word = sentinels[index].word, word.master == address, word.masterRunID == nil,
        word.failoverState == nil
      else { continue }
      sentinels[index].spelling = (address, identity.runID, word.epoch)
      sentinels[index].word?.master = known
    }
  }

  /// What a sentinel calls the master in use.
  func name(of generation: Generation, at sentinel: NodeAddress) -> NodeAddress {
    guard let spelling = index(of: sentinel).flatMap({ sentinels[$0].spelling }),
      address(of: spelling.runID) == generation.address
    else { return generation.address }
    return spelling.master
  }
}
