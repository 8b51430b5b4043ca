// SPDX-License-Identifier: Apache-2.0

/// Follows a ``MasterRestart`` until a majority of the sentinels confirms the next master.
struct RestartWatch {
  private var watched: (restart: MasterRestart, generation: UInt64)?
  /// The last master that a majority confirmed.
  private var confirmed: Generation?

  var hold: MasterHold? { watched?.restart.hold }

  func restart(of generation: Generation?) -> MasterRestart? {
    watched?.generation == generation?.number ? watched?.restart : nil
  }

  /// Whether the old master may have less data than the node that was promoted in its place.
  func forbidsRollback(of generation: Generation?) -> Bool {
    watched?.restart.obstacle != nil && watched?.restart.address == generation?.previous
  }

  mutating func update(_ input: TrackerInput, _ effects: inout Effects) {
    guard input.configuration.policy.usesFastFailover, let current = input.generation else {
      return
    }
    if input.promotion == nil { confirmed = current }
    // If a promotion is stuck, the old master may be used again.
    let mayRollBack = input.promotionFence != nil && confirmed?.address == current.previous
    let generation = mayRollBack ? confirmed ?? current : current
    if let watched, watched.generation != generation.number,
      input.promotion == nil || watched.restart.isOverdue(at: input.now)
    {
      self.watched = nil
    }
    var restart = restart(of: generation)
    if let node = input.nodes[generation.address]?.identity {
      guard node.runID != generation.runID, !input.isForeign(generation.address) else {
        if restart != nil { watched = nil }
        return
      }
      if restart?.current?.runID != node.runID, restart?.isStale != true {
        restart = MasterRestart(
          at: generation.address, former: generation.lastIdentity, now: input.now)
        for replica in ReplicaSelection(input).eligible { effects.probe(replica, urgently: true) }
      }
      restart?.current = node
    }
    guard var restart else { return }
    let replicas = ([current.address] + ReplicaSelection(input).eligible)
      .filter { $0 != generation.address && !input.nodes.isRefusing($0) }
      .map { ($0, input.nodes.identity(of: $0, since: restart.seenAt)) }
    if let note = restart.update(replicas, now: input.now) { effects.log(note) }
    watched = (restart, generation.number)
  }
}
