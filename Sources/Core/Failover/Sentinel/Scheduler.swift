// SPDX-License-Identifier: Apache-2.0

/// Decides how often sentinels are polled and nodes are probed.
///
/// Polls cover what announcements do not say, and announcements that were missed. They are kept
/// rare because many hosts share the same sentinels.
struct Scheduler {
  /// Poll intervals for a subscribed sentinel during an incident: while requests wait, while they
  /// are served, and for a failover's leader, whose silence fences writes.
  private static let urgentPollMilliseconds: Int64 = 1000
  private static let servingPollMilliseconds: Int64 = 2000
  private static let leaderPollMilliseconds: Int64 = 250
  /// Maximum ages of the lists of sentinels and replicas, which are long and rarely change.
  private static let stableListsMilliseconds: Int64 = 20_000
  private static let urgentListsMilliseconds: Int64 = 5000
  private static let outageListsMilliseconds: Int64 = 1500
  /// How long lists stay fresh after a failover, so that operators see the replicas reconnect.
  private static let attachingMilliseconds: Int64 = 60_000
  /// Maximum poll intervals for an unreachable sentinel.
  private static let stableBackoffMilliseconds: Int64 = 2000
  private static let urgentBackoffMilliseconds: Int64 = 500
  /// The probe interval during an incident for nodes that nothing is waiting for.
  private static let relaxedProbeMilliseconds: Int64 = 500
  /// The probe interval for the nodes of a failover grows within this range.
  private static let failoverProbeMilliseconds: ClosedRange<Int64> = 50...500
  /// How long the pace stays `failover` after a failover's last step.
  private static let failoverPaceMilliseconds: Int64 = 2000

  private var pace: PollPace?
  private var urgentUntil: Int64 = .min

  mutating func updatePace(_ input: TrackerInput, _ effects: inout Effects) {
    if effects.isUrgent {
      urgentUntil = max(urgentUntil, input.now + input.configuration.urgentMilliseconds)
    }
    let isAdvancing =
      input.failover.map { input.now - $0.advancedAt < Self.failoverPaceMilliseconds } ?? false
    let next = isAdvancing ? PollPace.failover : isUrgent(input) ? .urgent : .stable
    guard next != pace else { return }
    // Announcements just before this point may have been missed.
    if pace == .stable { effects.pollAll() }
    pace = next
    effects.append(.setPace(next))
  }

  private func isUrgent(_ input: TrackerInput) -> Bool {
    if input.now < urgentUntil || !input.view.allowsLocks { return true }
    return input.sentinels.own.contains { record in
      guard record.isReachable, let report = record.report else { return false }
      // Without a subscription, only polls reveal in time that this sentinel leads a failover.
      return !record.isSubscribed
        || report.master == input.view.address && (report.isMasterDown || report.isFailingOver)
    }
  }

  // MARK: Probes

  /// The nodes that are probed regularly.
  static func watchedNodes(_ input: TrackerInput, _ replicas: [NodeAddress]) -> Set<NodeAddress> {
    let watchesPrevious = input.promotion != nil || input.formerMaster != .settled
    let involved = [
      input.generation?.address, watchesPrevious ? input.generation?.previous : nil,
      input.failover?.master, input.failover?.selected, input.candidate?.claim.address,
      input.reset?.claim.address,
    ]
    let unlisted = input.sentinels.own.flatMap { $0.unlistedReplicas(of: input.generation) }
    return Set(involved.compactMap { $0 } + replicas + unlisted + input.unansweringReplicas)
      .union(input.detachedReplicas)
      .union(input.generation?.lastIdentity.replicas.repeatedAddresses ?? [])
  }

  func probeInterval(_ address: NodeAddress, _ input: TrackerInput) -> Int64 {
    if Self.isKnownDead(address, input) { return Self.relaxedProbeMilliseconds }
    if let failover = input.failover, input.isInFailover(address) {
      // A role change closes our connection, which triggers a probe. Regular probes only catch what
      // that misses, and collect offsets.
      let range = Self.failoverProbeMilliseconds
      return min(max(range.lowerBound, (input.now - failover.advancedAt) / 4), range.upperBound)
    }
    if pace == .stable { return input.configuration.probeMilliseconds }
    let isAwaited = [input.candidate?.claim.address, input.reset?.claim.address].contains(address)
    return input.nodes[address]?.identity == nil || isAwaited
      ? input.configuration.urgentProbeMilliseconds : Self.relaxedProbeMilliseconds
  }

  /// Whether a master is dead and most sentinels have noticed. Fast probes gain nothing then: after
  /// a restart it is not used until the sentinels report it as up.
  private static func isKnownDead(_ address: NodeAddress, _ input: TrackerInput) -> Bool {
    guard input.nodes.isRefusing(address) else { return false }
    if address == input.failover?.master || address == input.generation?.previous { return true }
    let votes = input.votes
    return votes.count { $0.master == address && $0.isMasterDown } * 2 > votes.count
  }

  // MARK: Polls

  /// Polls the sentinels that are due or were requested, and returns their addresses.
  func pollDueSentinels(_ input: TrackerInput, _ effects: inout Effects) -> [NodeAddress] {
    let due = input.sentinels.records.filter {
      effects.wantsPoll(of: $0.address) || input.now - $0.polledAt >= pollInterval($0, input)
    }
    for record in due {
      effects.append(.pollSentinel(record.address, withLists: areListsDue(record, input)))
    }
    return due.map(\.address)
  }

  private func pollInterval(_ record: SentinelRecord, _ input: TrackerInput) -> Int64 {
    let soon = input.configuration.urgentProbeMilliseconds
    if record.failureCount > 0 {
      let backoff = soon << Int64(min(record.failureCount - 1, 16))
      return min(
        backoff, pace == .stable ? Self.stableBackoffMilliseconds : Self.urgentBackoffMilliseconds)
    }
    if pace == .stable {
      // Polls renew the `RestrictionLease`.
      let limit = record.isVoteOnly || record.isReconnecting ? Self.urgentPollMilliseconds : .max
      return min(input.configuration.pollMilliseconds, limit)
    }
    if !input.sentinels.receivesAnnouncements(of: record) || input.generation == nil { return soon }
    let leader = input.failover?.leader ?? input.promotion?.leader
    if record.address == leader { return Self.leaderPollMilliseconds }
    return input.view.allowsLocks ? Self.servingPollMilliseconds : Self.urgentPollMilliseconds
  }

  private func areListsDue(_ record: SentinelRecord, _ input: TrackerInput) -> Bool {
    guard let replicas = record.replicas, record.replicasMaster == record.report?.master,
      !record.areListsStale, input.failover?.needsReplicaList(of: record, input.sentinels) != true
    else { return true }
    // Requests are waiting and all hosts poll at the same time, so a routine refresh can wait.
    if pace == .failover { return false }
    if record.isReconnecting { return input.now - record.replicasAt >= Self.urgentPollMilliseconds }
    let isAttaching =
      input.now - (input.generation?.adoptedAt ?? input.now) < Self.attachingMilliseconds
      && replicas.contains { !$0.isLinkedToMaster }
    // No event reports that a replica has become promotable by a new priority or a restored link.
    let mayBecomePromotable = replicas.contains {
      !$0.flags.isDown && ($0.priority == 0 || !$0.isLinkedToMaster)
    }
    let age =
      pace == .stable && !isAttaching && !mayBecomePromotable
      ? Self.stableListsMilliseconds
      : input.view.isServing ? Self.urgentListsMilliseconds : Self.outageListsMilliseconds
    return input.now - record.replicasAt >= age
  }
}
