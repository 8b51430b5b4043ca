// SPDX-License-Identifier: Apache-2.0

// What nodes say about themselves, what shards see of them, and when they are asked.
extension MasterTracker {
  static let nodesMax = 64
  /// Reports of a flapping link must not turn into a storm of probes.
  static let probeSpacingMilliseconds: Int64 = 20

  mutating func wantProbe(_ address: NodeAddress, urgently: Bool = false) {
    if nodes[address] == nil {
      guard nodes.count < Self.nodesMax else { return }
      nodes[address] = NodeRecord()
    }
    nodes[address]?.isWanted = true
    if urgently { nodes[address]?.isUrgent = true }
  }

  mutating func probed(_ address: NodeAddress, _ verdict: NodeRecord.Verdict, _ now: Int64) {
    guard var node = nodes[address] else { return }
    node.isProbing = false
    if node.isAnswerOld {
      node.isAnswerOld = false
      node.isUrgent = true
      nodes[address] = node
      return
    }
    if case .failed(.busy) = verdict, node.identity != nil {
      // The node is there and cannot answer now: its last answer stands.
      nodes[address] = node
      return
    }
    switch verdict {
    case .failed(.authentication(let message)):
      if node.markTold(.authentication(message)) {
        note(.authenticationFailed(address, isSentinel: false, message: message))
      }
    case .failed(.tls(let message)):
      if node.markTold(.tls(message)) {
        note(.tlsFailed(address, isSentinel: false, message: message))
      }
    case .failed(let failure):
      // The first master was never reached: the log must say what is wrong (a certificate, a
      // firewall).
      if generation == nil, candidate?.claim.address == address, node.markTold(failure) {
        note(.masterUnreachableFromHere(address, reason: failure.reason))
      }
    case .unknown, .identified: node.toldFailures = []
    }
    node.verdict = verdict
    node.verdictOf = node.probedAt ?? now
    if let identity = node.identity, identity.runID != node.process?.runID {
      node.process = (identity.runID, now - identity.uptimeMilliseconds, false)
    }
    nodes[address] = node
    updateRefusals(address, verdict, now)
    updateCoverage(address, node)
    guard let identity = node.identity else { return noticeRestart(at: address, node, now) }
    learnNames(of: address, identity)
    recordPromotion(address, identity, now)
    if let generation, generation.address == address, identity.isMaster,
      identity.runID == generation.runID
    {
      if identity.replicaCount != generation.lastIdentity.replicaCount {
        // A replica has joined or left, so the next polls fetch the sentinels' lists.
        for index in sentinels.indices { sentinels[index].replicasAt = .min / 2 }
      }
      recordReturnFromReplica(generation, identity, now)
      self.generation?.lastIdentity = identity
      self.generation?.identifiedAt = node.verdictOf
      recordHealthy(probeBeganAt: node.verdictOf)
    }
    noticeRestart(at: address, node, now)
  }

  /// Notices another process at the master's address. It is another generation, if a sentinel still
  /// names it after that.
  private mutating func noticeRestart(
    at address: NodeAddress, _ node: NodeRecord, _ now: Int64
  ) {
    guard let generation, generation.address == address else { return }
    guard let identity = node.identity, identity.isMaster, identity.runID != generation.runID else {
      restart = nil
      return
    }
    if restart?.runID != identity.runID {
      restart = (identity.runID, now)
      becomeUrgent(now)
      wantPolls()
    }
  }

  /// This process stood still. All that is known is from before, and so may be the answers that are
  /// under way.
  private mutating func stoodStill(_ now: Int64) {
    heardAt = MasterView.heard(now, after: heardAt)
    guard let generation else { return }
    self.generation?.isUnheard = true
    nodes = nodes.mapValues { node in
      var node = node
      node.isAnswerOld = node.isProbing
      if node.identity != nil { (node.verdict, node.isWanted) = (.unknown, true) }
      return node
    }
    for index in sentinels.indices { sentinels[index].isAnswerOld = true }
    wantPolls()
    wantProbe(generation.address, urgently: true)
    becomeUrgent(now)
    // The log is told once: each shard reports this, and repeats it until it gets a view. Where a
    // question that was under way has timed out, the master is not in use any more.
    guard view.isServing || now - stillToldAt >= Self.stillToldMilliseconds else { return }
    stillToldAt = now
    note(.stoodStill)
  }

  private static let stillToldMilliseconds: Int64 = 10_000

  mutating func linkReported(_ report: LinkReport, _ now: Int64) {
    switch report.event {
    case .stoodStill(let isRepeated):
      // While the master is being asked, a repeated report must not begin that anew.
      if !isRepeated || view.isServing { stoodStill(now) }
      return
    case .wasQuiet:
      heardAt = MasterView.heard(now, after: heardAt)
      return
    case .ready: return
    case .closed, .connectFailed, .timedOut, .readOnly, .notMaster, .loading, .busy, .runIDChanged,
      .authenticationFailed, .tlsFailed:
      guard let generation, report.generation == generation.number else { return }
      // The master is suspect. It stays in use unless its own answer says otherwise.
      recordSign(now)
      wantProbe(generation.address)
      becomeUrgent(now)
    }
  }

  /// A node that answers as it should is asked less often than one that is awaited.
  private func probeInterval(_ address: NodeAddress, _ node: NodeRecord, _ now: Int64) -> Int64 {
    if isBeingGivenUp(address) { return Self.answeringProbeMilliseconds }
    if let interval = failoverProbeInterval(address, now) { return interval }
    if pace == .stable { return configuration.probeMilliseconds }
    let isAwaited = [candidate?.claim.address, reset?.claim.address].contains(address)
    return node.identity == nil || isAwaited
      ? configuration.urgentProbeMilliseconds : Self.answeringProbeMilliseconds
  }

  private static let answeringProbeMilliseconds: Int64 = 500

  /// Whether a master is dead, and most sentinels have noticed. If the master is restarted, it is
  /// not used before they say that it is up.
  private func isBeingGivenUp(_ address: NodeAddress) -> Bool {
    guard isRefusing(address) else { return false }
    if address == failover?.master || address == generation?.previous { return true }
    let votes = self.votes
    return votes.values.count { $0.master == address && $0.isMasterDown } * 2 > votes.count
  }

  /// Probes every node that matters when its time has come, and forgets the others.
  mutating func scheduleProbes(_ now: Int64) {
    var matters: Set<NodeAddress> = []
    if let generation {
      matters.insert(generation.address)
      if generation.early != nil || generation.isFormerMasterWatched,
        let previous = generation.previous
      {
        matters.insert(previous)
      }
    }
    if let failover {
      matters.formUnion([failover.master] + (failover.selected.map { [$0] } ?? []))
    }
    if let candidate { matters.insert(candidate.claim.address) }
    if let reset { matters.insert(reset.claim.address) }
    matters.formUnion(hurriedReplicas(now))
    for record in ownSentinels { matters.formUnion(unlistedReplicas(record)) }
    for address in matters where nodes[address] == nil { wantProbe(address) }

    for address in nodes.keys.sorted(by: { ($0.host, $0.port) < ($1.host, $1.port) }) {
      guard var node = nodes[address], !node.isProbing else { continue }
      let isDue: Bool
      if node.isUrgent || node.probedAt == nil {
        isDue = true
      } else {
        let wait =
          node.isWanted ? Self.probeSpacingMilliseconds : probeInterval(address, node, now)
        isDue =
          (node.isWanted || matters.contains(address)) && now - (node.probedAt ?? .min) >= wait
      }
      if isDue {
        node.isProbing = true
        node.isWanted = false
        node.isUrgent = false
        node.probedAt = now
        nodes[address] = node
        actions.append(.probe(address))
      } else if !matters.contains(address), !node.isWanted {
        nodes[address] = nil
      }
    }
  }
}
