// SPDX-License-Identifier: Apache-2.0

/// What the state machines read: a snapshot of each other's results. It is a copy, so no machine
/// can change another's state through it. Rules that several machines share are defined here.
struct TrackerInput {
  var configuration: TrackerConfiguration
  var now: Int64
  var sentinels: SentinelSet
  var nodes = NodeSet()
  var generation: Generation?
  var candidate: Candidate?
  var reset: Candidate?
  var formerMaster = FormerMaster.settled
  var promotion: UnconfirmedPromotion?
  var failover: PendingFailover?
  var promotionFence: Fence?
  var noticeFence: Fence?
  var view = MasterView.initial
  var silentHosts = SilentHosts()
  var speeds = NodeSpeeds()
  var witnessHistory = WitnessHistory()
  var restart: MasterRestart?
  /// Saves counting the votes again in steps that cannot change them.
  var cachedVotes: Votes?

  var names: NodeNames { NodeNames(sentinels: sentinels, nodes: nodes, generation: generation) }
  var votes: Votes { cachedVotes ?? names.normalized(sentinels.reports) }
  var electorate: Set<String> {
    sentinels.electorate(now, forgetMilliseconds: configuration.forgetMilliseconds)
  }

  /// The node's identity, if a probe that started at or after `since` found a master that the
  /// sentinels do not contradict.
  func verifiedMaster(_ address: NodeAddress, since: Int64) -> NodeIdentity? {
    guard let identity = nodes.identity(of: address, since: since), identity.isMaster,
      !isForeign(address)
    else { return nil }
    return identity
  }

  /// Whether a majority of the live sentinels makes the claim. Those that were dead before the
  /// promotion do not count, because many sites have replaced sentinels that were never forgotten.
  ///
  /// - Parameter voterCount: The number of sentinels that were alive at the promotion. One that has
  ///   gone silent since may be partitioned and report a different master.
  func isCertain(_ claim: Claim, voterCount: Int = 0) -> Bool {
    let supporters = votes.count { $0.master == claim.address && $0.epoch >= claim.epoch }
    return supporters * 2 > max(sentinels.aliveIDs.count, voterCount)
  }

  /// Whether a majority reports another master with a higher epoch, so that writes to the master in
  /// use would be lost.
  var isMasterSuperseded: Bool {
    guard let generation else { return false }
    let others = votes.count { $0.epoch > generation.epoch && $0.master != generation.address }
    return others * 2 > sentinels.reachableIDs.count && !isReplicaReportedAsMaster
  }

  /// Whether the sentinels report a replica of the master in use. This happens when a leader stalls
  /// until the others have reverted its promotion, and then announces it. Writes still reach that
  /// replica, and the sentinels replace it after 30 s (`sentinelCheckSubjectivelyDown`).
  var isReplicaReportedAsMaster: Bool {
    guard let generation, let candidate, candidate.claim.address != generation.address,
      let replica = nodes.identity(of: candidate.claim.address, since: candidate.since),
      let master = nodes[generation.address]?.identity, !votes.isAnyFailingOver
    else { return false }
    return replica.isReplica(of: generation.address, master)
  }

  /// Whether the master refuses connections, has restarted with older data, or has a silent host. A
  /// forced failover is then not a planned one.
  func isGone(_ master: NodeAddress) -> Bool {
    nodes.isRefusing(master) || silentHosts[master] != nil || restart?.hold?.address == master
  }

  /// Whether a failover may change the node's role, or has just changed it.
  func isInFailover(_ address: NodeAddress) -> Bool {
    if let failover, address == failover.selected || address == failover.master { return true }
    guard let generation, failover != nil || promotion != nil else { return false }
    return address == generation.address || address == generation.previous
  }
}

/// What the state machines ask for while they handle one event: actions in their final order, and
/// requests that the scheduler merges afterwards.
struct Effects {
  private(set) var actions: [TrackerAction] = []
  private(set) var probes: [(address: NodeAddress, urgently: Bool)] = []
  private(set) var isUrgent = false
  private var polls: [NodeAddress] = []
  private var pollsAll = false

  mutating func append(_ action: TrackerAction) { actions.append(action) }
  mutating func log(_ note: TrackerNote) { actions.append(.note(note)) }
  /// The view goes first: workers must not wait for the log, which is slow on a busy host.
  mutating func publish(_ view: MasterView) { actions.insert(.publish(view), at: 0) }

  /// - Parameter urgently: Whether to skip the minimum spacing between probes.
  mutating func probe(_ node: NodeAddress, urgently: Bool = false) {
    probes.append((node, urgently))
  }
  mutating func poll(_ sentinel: NodeAddress) { polls.append(sentinel) }
  mutating func pollAll() { pollsAll = true }
  /// Shortens the poll and probe intervals for `urgentMilliseconds`.
  mutating func becomeUrgent() { isUrgent = true }

  func wantsPoll(of sentinel: NodeAddress) -> Bool { pollsAll || polls.contains(sentinel) }
}
