// SPDX-License-Identifier: Apache-2.0

/// When a majority of the voters last named the master: the sentinels, or a cluster's masters.
///
/// A worker asks for this if no replica renews its write lease. Votes are counted only on request,
/// so that routine polls publish no views.
struct VoterConfirmation {
  /// At first, only the leading sentinel knows about a failover. After this host was cut off from
  /// the majority, their answers therefore count only once the leader has had time to inform them.
  private enum Contact: Equatable {
    /// Becomes `lost` when the majority stops answering.
    case steady
    /// Becomes `regained` when the majority answers again.
    case lost
    /// Becomes `steady` with the next confirmation.
    case regained(at: Int64)
  }

  /// The time within which a failover's leader informs the other sentinels.
  static let announcementMilliseconds: Int64 = 1000
  /// Every worker may ask, and all hosts share the voters.
  static let spacingMilliseconds: Int64 = 50
  private static let overdueSpacingMilliseconds: Int64 = 250
  /// Requests that go unconfirmed for this long mean that a write lease has ended.
  private static let overdueMilliseconds: Int64 = 500
  /// Workers repeat their requests much more often than this while they hold replies.
  private static let abandonedMilliseconds: Int64 = 1000

  private var contact = Contact.steady
  private var wasCutOff = true
  private var wasOverdue = false
  private var generation: UInt64 = 0
  private var confirmedAt = Int64.min
  private var askedAt = Int64.min / 2
  /// The first and the last request since the last confirmation.
  private var requests: ClosedRange<Int64>?

  private var isOverdue: Bool {
    requests.map { $0.upperBound - $0.lowerBound >= Self.overdueMilliseconds } ?? false
  }

  /// Records a worker's request. Returns whether to ask the voters.
  mutating func request(at now: Int64) -> Bool {
    forgetAbandonedRequests(at: now)
    let spacing = isOverdue ? Self.overdueSpacingMilliseconds : Self.spacingMilliseconds
    let isDue = now - askedAt >= spacing
    if isDue { askedAt = now }
    if confirmedAt < askedAt { requests = min(requests?.lowerBound ?? now, now)...now }
    return isDue
  }

  /// Counts the votes if a request is open, and puts the result in the view.
  ///
  /// - Parameter votes: For each voter that names the master, when it was asked; and how many
  ///   voters are a majority.
  mutating func update(
    _ view: inout MasterView, at now: Int64, votes: () -> (askedAt: [Int64], majority: Int)
  ) {
    forgetAbandonedRequests(at: now)
    followContact(view, at: now)
    if let since = requests?.lowerBound {
      let (times, majority) = votes()
      let fresh = times.filter { $0 >= since }.sorted(by: >)
      if let time = fresh.dropFirst(majority - 1).first {
        if contact == .lost { contact = .regained(at: now) }
        if isInformed(fresh, majority: majority) {
          (confirmedAt, contact) = (time, .steady)
          requests = time < askedAt ? askedAt...askedAt : nil
        }
      }
    }
    view.confirmedMilliseconds = confirmedAt
    view.isConfirmationOverdue = isOverdue
  }

  private mutating func followContact(_ view: MasterView, at now: Int64) {
    // A new generation means that this host has followed the failover that the voters could have
    // missed.
    if view.generation != generation {
      (generation, contact, wasCutOff, requests) = (view.generation, .steady, true, nil)
    }
    // Waiting for the leader's announcement also makes a request overdue, but is no loss of
    // contact.
    let isWaiting =
      if case .regained(let time) = contact { now - time < Self.announcementMilliseconds } else {
        false
      }
    if view.mayBeCutOff && !wasCutOff || isOverdue && !wasOverdue && !isWaiting { contact = .lost }
    if !view.mayBeCutOff, !isOverdue, contact == .lost { contact = .regained(at: now) }
    (wasCutOff, wasOverdue) = (view.mayBeCutOff, isOverdue)
  }

  /// Whether these voters would know about a failover. If all voters have answered, the leader is
  /// among them.
  private func isInformed(_ askedAt: [Int64], majority: Int) -> Bool {
    guard case .regained(let time) = contact else { return true }
    return askedAt.count { $0 >= time } >= 2 * majority - 1
      || askedAt.count { $0 >= time + Self.announcementMilliseconds } >= majority
  }

  private mutating func forgetAbandonedRequests(at now: Int64) {
    if let last = requests?.upperBound, now - last >= Self.abandonedMilliseconds { requests = nil }
  }
}

extension TrackerInput {
  /// The sentinels that name the master in use and are not trying to replace it.
  var confirmingVotes: (askedAt: [Int64], majority: Int) {
    let votes = votes
    let majority = max(sentinels.majority(votes), electorate.count / 2 + 1)
    // Only its leader knows about a failover, so one sentinel outweighs the others.
    guard let master = generation?.address, failover == nil, !votes.isReplacing(master) else {
      return ([], majority)
    }
    // The leader that promoted this master reports a failover until the replicas follow it.
    let confirming = votes.filter { $0.master == master && $0.failoverState != "wait_start" }
    return (confirming.map(\.askedAt), majority)
  }
}

extension ClusterInput {
  /// The masters that own slots, which are the ones that vote in an election.
  var voters: [ClusterMember] {
    table.shards.compactMap { $0?.slots.isEmpty == false ? members[$0?.masterID] : nil }
  }

  /// The masters whose topology has this shard's master in place. Its own vote counts, because it
  /// does not help to elect its successor.
  func confirmingVotes(for shard: ShardTable.Shard, _ probes: ClusterProbes)
    -> (askedAt: [Int64], majority: Int)
  {
    let voters = voters
    // The flag `fail` starts an election.
    let hasCandidate = replicas(of: shard).contains { $0.allowsFailover && !$0.isFailed }
    let times = voters.compactMap { voter -> Int64? in
      guard probes.identity(of: voter) != nil, let report = probes[voter.address]?.lastTopology,
        report.reply.nodeID == voter.id,
        let node = report.reply.topology?.table[shard.masterID],
        node.isMaster, shard.slots.isEmpty || !node.slots.isEmpty, !(node.isFailed && hasCandidate)
      else { return nil }
      return report.at
    }
    return (times, voters.count / 2 + 1)
  }
}
