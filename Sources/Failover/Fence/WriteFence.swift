// SPDX-License-Identifier: Apache-2.0

// Failovers that are about to replace the master: writes wait while one is pending.
extension MasterTracker {
  /// How often the nodes of a failover are asked: at first, and the longer it takes the less often.
  private static let failoverProbeMilliseconds: Int64 = 50
  private static let slowFailoverProbeMilliseconds: Int64 = 500
  private static let fastProbesForMilliseconds: Int64 = 2000

  // MARK: News of a failover

  /// A watched sentinel says that it leads a failover. `isStart`: it says so by an event that comes
  /// only before a replica is selected. Such an event is about a new failover, and not about the
  /// one that made an early generation.
  mutating func failoverHeard(
    by index: Int, of master: NodeAddress, isForced: Bool, isStart: Bool, _ now: Int64
  ) {
    let leader = sentinels[index].address
    guard isReplacing(master, leader: leader, isStart: isStart) else { return }
    guard var failover, failover.master == master else {
      if failover?.master == generation?.address, failover != nil { return }
      fencesRaised += 1
      failover = PendingFailover(
        fenceNumber: fencesRaised, master: master, begunAt: now, leader: leader,
        isForced: isForced, isContested: isRivalLeading(leader))
      recordFenced(isForced: isForced, now)
      becomeUrgent(now)
      return
    }
    if failover.leader != leader {
      if isLeading(failover) { failover.isContested = true }
      failover.leader = leader
      sentinels[index].isPollWanted = true
    } else if isStart {
      // The same sentinel starts anew: its former choice counts no more.
      failover.selectedBy = nil
    }
    failover.clearAnswers = 0
    failover.leaderGoneAt = nil
    failover.isForced = isForced
    self.failover = failover
  }

  /// Whether another sentinel still leads the failover that made our early generation.
  private func isRivalLeading(_ leader: NodeAddress) -> Bool {
    guard let early = generation?.early, early.leader != leader,
      let index = index(of: early.leader), sentinels[index].isReachable
    else { return false }
    return sentinels[index].word?.flags.contains(.failoverInProgress) ?? false
  }

  /// Whether a failover concerns the node in use: it replaces that node, or, while the node's own
  /// promotion is not confirmed, it is a second failover of the old master.
  private func isReplacing(_ master: NodeAddress, leader: NodeAddress, isStart: Bool) -> Bool {
    guard let generation else { return false }
    if master == generation.address { return true }
    guard let early = generation.early, master == generation.previous else { return false }
    return isStart || leader != early.leader
  }

  /// Notes the replica that the leader has chosen.
  mutating func selected(_ replica: NodeAddress, by index: Int, _ now: Int64) {
    let leader = sentinels[index].address
    guard failover?.leader == leader, failover?.master != replica,
      failover?.selected != replica || failover?.selectedBy != leader
    else { return }
    if failover?.selected != replica {
      failover?.coverage.replicaChanged()
      failover?.wasPromoted = false
      failover?.hasSelectedClosed = false
    }
    failover?.selected = replica
    failover?.selectedBy = leader
    failover?.selectedAt = now
    if mustListChoice(of: sentinels[index]) { sentinels[index].isPollWanted = true }
    if timeline?.cutOverMilliseconds == nil { timeline?.selectedMilliseconds = now }
    wantProbe(replica, urgently: true)
  }

  /// A poll may be the first we hear of a failover, or of its end.
  mutating func failoverPolled(_ index: Int, _ now: Int64) {
    let record = sentinels[index]
    guard let word = record.word else { return }
    if let master = replacedMaster(word), !isFirstFailover(of: master, by: record.address) {
      let isForced = word.flags.isCommanded && !isRefusing(master)
      let isNew = failover == nil
      failoverHeard(by: index, of: master, isForced: isForced, isStart: false, now)
      if isNew, word.master != master { failover?.isHeardLate = true }
      // A list of an earlier poll may be about an earlier failover.
      let list = record.replicasAt == now ? record.replicas : nil
      let promoted = list?.first { $0.flags.contains(.promoted) }?.address
      if let choice = word.master == master ? promoted : word.master {
        selected(choice, by: index, now)
      } else if list == nil, word.hasChosen, mustListChoice(of: record) {
        // The next poll brings the list.
        sentinels[index].isPollWanted = true
      }
    } else if failover?.leader == record.address, record.isHeardAsPolled {
      if word.flags.contains(.failoverInProgress) {
        failover?.clearAnswers = 0
      } else {
        failover?.clearAnswers += 1
        // Only the next answer is certain to be to a question that was asked after the fence began.
        if failover?.clearAnswers == 1 { sentinels[index].isPollWanted = true }
      }
    }
  }

  /// Whether a master refuses connections. The failover of a dead master counts as a crash, also if
  /// it was commanded.
  func isRefusing(_ master: NodeAddress) -> Bool {
    nodes[master]?.verdict == .failed(.refused)
  }

  /// The master that a sentinel is replacing; nil: none, or not yet.
  private func replacedMaster(_ word: SentinelWord) -> NodeAddress? {
    guard word.flags.contains(.failoverInProgress) else { return nil }
    if word.isReplacingMaster { return word.master }
    switch word.failoverState {
    case "wait_start":
      // A commanded sentinel elects itself at its next tick, or the others vote for it at once.
      return word.flags.isCommanded ? word.master : nil
    case "reconf_slaves", "update_config":
      // From here on the leader names the promoted node, by the new epoch.
      guard let generation, word.master != generation.address, word.epoch > generation.epoch else {
        return nil
      }
      return failover?.master ?? generation.address
    case .none, .some: return nil
    }
  }

  /// Whether this is the failover that made our early generation, which is no threat to it.
  private func isFirstFailover(of master: NodeAddress, by leader: NodeAddress) -> Bool {
    guard let generation, let early = generation.early else { return false }
    return early.leader == leader && master == generation.previous
      && failover?.leader != leader
  }

  private func isLeading(_ failover: PendingFailover) -> Bool {
    guard let index = index(of: failover.leader) else { return false }
    return sentinels[index].isReachable && failover.clearAnswers == 0
  }

  // MARK: What its nodes say

  /// A node has closed our connection. Outside of a failover the shards' links report the same.
  mutating func nodeClosed(_ address: NodeAddress) {
    guard takesPart(address) else { return }
    // Requests wait for the promotion, which closes the connection once.
    let isPromotion = address == failover?.selected && failover?.hasSelectedClosed == false
    if isPromotion { failover?.hasSelectedClosed = true }
    wantProbe(address, urgently: isPromotion)
  }

  mutating func updateCoverage(_ address: NodeAddress, _ node: NodeRecord) {
    guard let failover, let identity = node.identity else { return }
    if address == failover.master {
      self.failover?.coverage.masterSaid(identity, beganAt: node.verdictOf)
    } else if address == failover.selected {
      if identity.isMaster { self.failover?.wasPromoted = true }
      // With two leaders the other one's replica may win, and that may be promoted already.
      if !failover.isContested { self.failover?.coverage.replicaSaid(identity) }
    }
  }

  // MARK: The end

  /// Ends the fence once the failover was given up and the old master stays. No announcement alone
  /// does that.
  mutating func updateFailover(_ votes: [String: SentinelWord], _ now: Int64) {
    updateEarly(votes, now)
    guard let failover, let generation else {
      self.failover = nil
      return
    }
    let goneAt = isLeaderGone(failover, votes, now) ? failover.leaderGoneAt ?? now : nil
    self.failover?.leaderGoneAt = goneAt
    guard let goneAt, isSettledAgain(failover, generation, since: goneAt, votes, now) else {
      return
    }
    self.failover = nil
    // A leader that stood still may say for minutes that it waits for this promotion.
    if let selected = failover.selected, selected != generation.address {
      abandon(selected, runID: "", leader: failover.leader, now)
    }
    let isTilted = index(of: failover.leader).map { now < sentinels[$0].tiltedUntil } ?? false
    let end = isTilted ? "sentinel \(failover.leader) is in TILT mode" : "the failover was aborted"
    fenceLiftReason = "\(end); \(generation.address) remains the master"
    if generation.early?.fence != nil {
      // The early generation's own fence is in force again, as the latest one.
      fencesRaised += 1
      self.generation?.early?.fence?.number = fencesRaised
    }
  }

  private func isLeaderGone(
    _ failover: PendingFailover, _ votes: [String: SentinelWord], _ now: Int64
  ) -> Bool {
    let isReplicaNamed = generation.map { self.isReplicaNamed($0, votes) } ?? false
    let isThreatened = votes.values.contains { word in
      if word.master != failover.master {
        return word.epoch > generation?.epoch ?? 0 && !isReplicaNamed
      }
      return replacedMaster(word) == failover.master
        && !isFirstFailover(of: failover.master, by: failover.leader)
    }
    if isThreatened { return false }
    if let index = index(of: failover.leader), sentinels[index].isReachable,
      sentinels[index].knowsMaster, sentinels[index].isHeardAsPolled
    {
      return failover.clearAnswers >= 2
    }
    return isTakenBack(failover)
      || now - failover.begunAt >= configuration.leaderPatienceMilliseconds
  }

  /// The other sentinels have made the promoted node a replica again: nobody waits for its leader.
  private func isTakenBack(_ failover: PendingFailover) -> Bool {
    guard failover.wasPromoted, let replica = failover.selected.flatMap({ nodes[$0]?.identity }),
      let master = nodes[failover.master]?.identity, master.isMaster
    else { return false }
    return replica.isReplica(of: failover.master, master)
  }

  /// A promotion that went with its leader's process: every sentinel that there is has said since
  /// that it leads no failover, and names the master in use.
  private func isForgotten(
    _ generation: Generation, since: Int64, _ votes: [String: SentinelWord], _ now: Int64
  ) -> Bool {
    let words = votes.values.filter {
      $0.master == generation.address && $0.heardAt >= since && $0.failoverState == nil
    }
    return words.count == electorate(now).count
  }

  /// Whether the node in use says that it is master, and the one that was to replace it that it is
  /// its replica.
  private func isSettledAgain(
    _ failover: PendingFailover, _ generation: Generation, since: Int64,
    _ votes: [String: SentinelWord], _ now: Int64
  ) -> Bool {
    guard let old = nodes[generation.address], old.verdictOf >= since, let master = old.identity,
      master.isMaster, master.runID == generation.runID
    else { return false }
    guard let address = failover.selected, address != generation.address else { return true }
    let replica = nodes[address]
    if let replica, replica.verdictOf >= since, let identity = replica.identity {
      if identity.isMaster { return isForgotten(generation, since: since, votes, now) }
      // It may follow another node only where ours is an early one: the old master may be dead.
      if generation.early != nil || identity.isReplica(of: generation.address, master) {
        return true
      }
    }
    // The chosen replica may never answer again. After the longest wait a majority's word is
    // enough.
    guard now - since >= configuration.leaderPatienceMilliseconds,
      replica?.identity?.isMaster != true
    else {
      return false
    }
    let supporters = votes.values.filter {
      $0.master == generation.address && $0.heardAt >= since
    }
    return supporters.count * 2 > aliveIDs.count
  }

  /// The fence that the shards are told of; nil: writes go on.
  var fence: Fence? { failover?.fence ?? generation?.early?.fence }

  // MARK: Pace

  /// Whether nodes are asked every few milliseconds.
  func isFastFailover(_ now: Int64) -> Bool {
    guard let failover else { return false }
    return now - failover.advancedAt < Self.fastProbesForMilliseconds
  }

  /// Whether a failover may change the node's role, or has just done so.
  func takesPart(_ address: NodeAddress) -> Bool {
    if let failover, address == failover.selected || address == failover.master { return true }
    guard let generation, failover != nil || generation.early != nil else { return false }
    return address == generation.address || address == generation.previous
  }

  /// The time between probes of a node that takes part in a failover; nil for other nodes. A change
  /// of role closes our connection to the node, and is noticed by that. Probes are for what this
  /// misses, and for offsets.
  func failoverProbeInterval(_ address: NodeAddress, _ now: Int64) -> Int64? {
    guard let failover, takesPart(address) else { return nil }
    let interval = (now - failover.advancedAt) / 4
    return min(
      max(Self.failoverProbeMilliseconds, interval), Self.slowFailoverProbeMilliseconds)
  }
}

extension NodeIdentity {
  /// Whether it is a connected replica of that node. A node may be known by several names, so the
  /// same replication history counts as well as the same address.
  func isReplica(of address: NodeAddress, _ master: NodeIdentity) -> Bool {
    guard role == "slave", isLinkedToMaster else { return false }
    return self.master == address
      || (!replicationID.isEmpty && replicationID == master.replicationID)
  }
}
