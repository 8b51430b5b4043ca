// SPDX-License-Identifier: Apache-2.0

/// Follows a ``MasterRestart`` until a majority of the sentinels confirms the next master.
struct RestartWatch {
  private var watched: (restart: MasterRestart, generation: UInt64)?

  var hold: MasterHold? { watched?.restart.hold }

  func restart(of generation: Generation?) -> MasterRestart? {
    watched?.generation == generation?.number ? watched?.restart : nil
  }

  mutating func update(_ input: TrackerInput, _ effects: inout Effects) {
    guard input.configuration.fastFailover != .never, let generation = input.generation else {
      return
    }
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
    let wasStale = restart.isStale
    let replicas = ReplicaSelection(input).eligible.filter {
      $0 != generation.address && !input.nodes.isRefusing($0)
    }
    restart.update(
      replicas.map { ($0, input.nodes.identity(of: $0, since: restart.seenAt)) }, now: input.now)
    if restart.isStale, !wasStale, let reason = restart.obstacle {
      effects.log(.staleMasterRefused(generation.address, reason: reason))
    }
    watched = (restart, generation.number)
  }
}
