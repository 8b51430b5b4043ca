// SPDX-License-Identifier: Apache-2.0

/// Decides whether one shard is served, and numbers the generations of its index.
struct ShardPublisher {
  /// How long a master that is flagged `fail` waits for its replacement. The best replica starts an
  /// election within one second of the flag, and the next one a second later.
  private static let electionMilliseconds: Int64 = 3000
  /// How long a failover must be impossible before requests fail, in case a report was outdated.
  static let impossibleMilliseconds: Int64 = 1500
  /// A fault can end just before this host learns of the failover that it caused.
  private static let faultMemoryMilliseconds: Int64 = 2000

  private(set) var view = MasterView.initial
  /// Since when the shard has been served, or not served.
  private(set) var sinceMilliseconds: Int64?
  private(set) var settledOffset = SettledOffset()
  /// Whether the previous master was replaced although it had no fault, and so on purpose.
  private(set) var wasHandedOver = false
  private var faultSeenAt = Int64.min / 2
  private var masterID: String?
  /// The generation that was last served.
  private var served: (generation: UInt64, address: NodeAddress, masterID: String)?
  /// Whether the master has just won an election, so that no replica can have replaced it yet.
  private var isNewlyPromoted = false
  /// Whether the current gap was caused by a stall, which is logged once for all shards.
  private var isStalled = false
  /// Since when the master has answered its probes.
  private var answeringSince: Int64?
  private var confirmation = VoterConfirmation()
  private var impossibleSince: Int64?
  private var replicaChanges = ReplicaChanges()
  private var absentReplicas = AbsentReplicas()
  private var silence = ShardSilenceWatch()
  private var newReplicas = NewReplicas()
  private var restartWatch = ShardRestartWatch()

  var restart: MasterRestart? { restartWatch.restart }

  mutating func stalled() { (isStalled, isNewlyPromoted) = (isStalled || view.isServing, false) }

  mutating func requestConfirmation(_ input: ClusterInput, _ probes: inout ClusterProbes) {
    guard confirmation.request(at: input.now) else { return }
    for voter in input.voters {
      probes.requestTopology(voter.address, spacing: VoterConfirmation.spacingMilliseconds)
    }
  }

  mutating func viewIsStale(at now: Int64) { absentReplicas.reported(at: now) }
  mutating func replicasWanted(at now: Int64) { silence.replicas.reported(at: now) }

  /// Asks the masters whether a replica that writes wait for was promoted, or is about to be.
  func askAboutAbsentReplicas(_ input: ClusterInput, _ probes: inout ClusterProbes) {
    guard view.isServing, absentReplicas.needsVotes || silence.replicas.wantedProof != nil else {
      return
    }
    for voter in input.voters where probes.identity(of: voter) != nil {
      probes.requestTopology(voter.address, spacing: AbsentReplicas.announcementMilliseconds)
    }
  }

  /// Marks the index as unused.
  mutating func vacate(reason: String) {
    if masterID != nil { view.generation += 1 }
    (masterID, served, sinceMilliseconds, impossibleSince) = (nil, nil, nil, nil)
    (view.isFormerMasterResponsive, restartWatch) = (false, ShardRestartWatch())
    (view.address, view.runID, view.replicaCount) = (nil, nil, 0)
    (view.shardReplicas, view.availableReplicaCount, view.newReplicaCount) = (nil, nil, 0)
    view.staleReplicaConnections = StaleReplicaConnections()
    view.state = .waiting(reason: reason)
  }

  mutating func update(
    _ shard: ShardTable.Shard, master: ClusterMember, _ input: ClusterInput,
    _ probes: ClusterProbes, _ configuration: ClusterTracker.Configuration,
    _ notes: inout [ClusterNote]
  ) {
    let wasServing = view.isServing
    let runID = probes.identity(of: master)?.runID
    let isRestarted = runID != nil && view.runID != nil && runID != view.runID
    let isNewGeneration = master.id != masterID || master.address != view.address || isRestarted
    if isNewGeneration {
      isNewlyPromoted = masterID != nil && master.id != masterID
      view.isFormerMasterResponsive =
        isNewlyPromoted && restart == nil && isHealthy(masterID, input, probes)
      wasHandedOver =
        view.isFormerMasterResponsive && input.now - faultSeenAt >= Self.faultMemoryMilliseconds
      (masterID, view.address, view.runID) = (master.id, master.address, nil)
      view.generation += 1
      settledOffset = SettledOffset()
      (confirmation, absentReplicas) = (VoterConfirmation(), AbsentReplicas())
    }
    confirmation.update(&view, at: input.now) { input.confirmingVotes(for: shard, probes) }
    view.runID = view.runID ?? runID
    if probes.failure(of: master) != nil { isNewlyPromoted = false }
    if Self.hasFault(master, input, probes) { faultSeenAt = input.now }
    answeringSince = runID == nil ? nil : answeringSince ?? input.now

    let followers = input.followers(of: shard)
    if configuration.policy.usesFastFailover {
      restartWatch.update(master: master, followers, probes, now: input.now, &notes)
    }
    // Without other replicas the former master counts, as with Sentinel. A node whose shard is
    // unknown may be that former master.
    let hasFormerMaster = followers.contains(where: \.isMaster) || input.table.hasUnplacedNode
    view.replicaCount = max(
      followers.count { !$0.isMaster && $0.allowsFailover }, hasFormerMaster ? 1 : 0)
    absentReplicas.update(master: master, followers, probes, at: input.now) {
      input.confirmingVotes(for: shard, probes)
    }
    let isContinuing = wasServing && !isNewGeneration
    silence.update(shard, master: master, followers, isServing: isContinuing, input, probes)
    let replicas = ShardReplicas(
      of: master, followers, probes, absentReplicas, silent: silence.replicas.offsets,
      slow: input.avoidedReplicas(of: master), crowdedHost: input.crowdedHost)
    view.shardReplicas = replicas
    view.newReplicaCount = newReplicas.count(
      among: followers.compactMap { $0.listed(probes) }, master: master.address)
    view.staleReplicaConnections = StaleReplicaConnections(of: probes.identity(of: master)) {
      address in followers.first { $0.address == address }.flatMap(probes.identity)
    }
    if let identity = probes.identity(of: master) {
      view.availableReplicaCount = min(replicas.availableCount, identity.replicaCount)
      view.hasPortlessReplica = identity.hasPortlessReplica
      settledOffset.observe(identity.offset, at: input.now)
    }
    let cause =
      configuration.policy.whenImpossible == .fail
      ? whyImpossible(master, followers, input, probes) : nil
    impossibleSince = cause == nil ? nil : impossibleSince ?? input.now
    if let address = master.address, input.silentMasters.contains(address) {
      waitOrFail("\(address): \(SilentHosts.reason)", cause, input.now, &notes)
    } else if let reason = obstacle(
      master, followers, probes, input.now, isContinuing: isContinuing)
    {
      waitOrFail(reason, cause, input.now, &notes)
    } else {
      view.state = .serving(isProvisional: false)
      if !isContinuing { resumed(shard, &notes) }
    }
    if sinceMilliseconds == nil || view.isServing != wasServing { sinceMilliseconds = input.now }
    logReplicaChanges(followers, probes, &notes)
  }

  private mutating func logReplicaChanges(
    _ followers: [ClusterMember], _ probes: ClusterProbes, _ notes: inout [ClusterNote]
  ) {
    var current: [NodeAddress: Bool] = [:]
    for follower in followers {
      guard let address = follower.address else { continue }
      // A stall discards all results, which says nothing about the replicas.
      guard probes.result(at: address) != .unknown else { return }
      current[address] = current[address] == true || follower.isPromotable(probes)
    }
    notes += replicaChanges.notes(current, includesNew: false).map { .common($0) }
  }

  /// A failed probe does not count, because a busy app host can cause it.
  private static func hasFault(
    _ master: ClusterMember, _ input: ClusterInput, _ probes: ClusterProbes
  ) -> Bool {
    master.isFailed || master.isClusterDown || probes.identity(of: master)?.hasDiskError == true
      || master.address.map(input.silentMasters.contains) == true
  }

  private func isHealthy(_ id: String?, _ input: ClusterInput, _ probes: ClusterProbes) -> Bool {
    guard let member = input.members[id], let address = member.address else { return false }
    return probes.failure(of: member) == nil && !member.isFailed && !member.isSuspected
      && !input.silentMasters.contains(address)
  }

  /// - Parameter cause: Why no failover is possible; nil if one is.
  private mutating func waitOrFail(
    _ reason: String, _ cause: String?, _ now: Int64, _ notes: inout [ClusterNote]
  ) {
    guard let cause, now - (impossibleSince ?? now) >= Self.impossibleMilliseconds else {
      return view.state = .waiting(reason: reason)
    }
    if !view.isFailoverImpossible {
      notes.append(.common(.failoverImpossible(reason: "\(reason); \(cause)")))
    }
    view.state = .failoverImpossible(reason: "\(reason); \(cause)")
  }

  /// Why the cluster cannot replace a master that is down; nil if it can, or if it may be up.
  ///
  /// A node counts as down only if neither this host nor the cluster reaches it. The cluster flags
  /// a node after `cluster-node-timeout`, so requests outlast a shorter pause or restart.
  private func whyImpossible(
    _ master: ClusterMember, _ followers: [ClusterMember], _ input: ClusterInput,
    _ probes: ClusterProbes
  ) -> String? {
    // Every event updates every shard, so a healthy one must not count the voters.
    guard master.isFailed || master.isSuspected else { return nil }
    // `fail?` is one node's opinion, and that node may be cut off together with this host.
    let voters = input.voters
    let trustsSuspicion =
      view.isFailoverImpossible
      || 2 * voters.count { probes.identity(of: $0) != nil } > voters.count
    func isDown(_ member: ClusterMember) -> Bool {
      guard member.isFailed || member.isSuspected && trustsSuspicion else { return false }
      if case .failed(.busy) = probes.result(at: member.address) { return false }
      return probes.failure(of: member) != nil
    }
    guard isDown(master), followers.allSatisfy({ isDown($0) || !$0.allowsFailover }) else {
      return nil
    }
    return "the shard has no replica that could be promoted"
  }

  /// Why the master cannot be used; nil if it can.
  private func obstacle(
    _ master: ClusterMember, _ followers: [ClusterMember], _ probes: ClusterProbes, _ now: Int64,
    isContinuing: Bool
  ) -> String? {
    if let reason = restart?.obstacle { return reason }
    // A busy node may still be the master, so its last reply stays valid.
    if isContinuing, case .failed(.busy) = probes.result(at: master.address) { return nil }
    var name: String { master.address?.description ?? "node \(master.id)" }
    if let failure = probes.failure(of: master) { return "\(name): \(failure)" }
    guard let identity = probes.identity(of: master) else { return "verifying \(name)" }
    guard identity.isMaster else { return "\(name) reports the role \(identity.role), not master" }
    guard master.isActingMaster, master.isConfirmed(by: identity) else {
      return "verifying the slots of \(name)"
    }
    if isContinuing || isNewlyPromoted { return nil }
    // A master that was replaced during the gap may not know it yet, but its successor does.
    let isUnsettled = followers.contains { follower in
      guard probes.failure(of: follower) == nil else { return false }
      return probes.identity(of: follower).map(follower.isConfirmed) != true
    }
    if isUnsettled { return "confirming \(name) with its replicas" }
    // A master's return does not stop the election, which would discard its last writes.
    let isElectionPending =
      master.isFailed && now - (answeringSince ?? now) < Self.electionMilliseconds
      && followers.contains { !$0.isMaster && $0.allowsFailover && !$0.isFailed }
    return isElectionPending ? "the cluster marked \(name) as failed and is replacing it" : nil
  }

  private mutating func resumed(_ shard: ShardTable.Shard, _ notes: inout [ClusterNote]) {
    guard let address = view.address else { return }
    defer {
      served = (view.generation, address, shard.masterID)
      (isNewlyPromoted, isStalled) = (false, false)
    }
    guard served?.generation != view.generation else {
      if !isStalled {
        notes.append(.common(.masterReachable(address, generation: view.generation)))
      }
      return
    }
    let evidence =
      served?.masterID == shard.masterID && served?.address == address
      ? "restarted (new run_id)" : "owns \(shard.slots.slotCount) slots of the cluster"
    notes.append(
      .common(
        .masterSwitched(
          old: served?.address, new: address, epoch: shard.epoch, isEarly: false,
          generation: view.generation, evidence: evidence)))
  }
}
