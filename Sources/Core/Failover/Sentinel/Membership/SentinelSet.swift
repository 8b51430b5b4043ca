// SPDX-License-Identifier: Apache-2.0

/// The monitored sentinels: which ones there are, which of them vote, and what they last reported.
struct SentinelSet {
  /// A MYID has 40 characters.
  private static let idBytesMax = 64

  /// Seeds come first.
  private(set) var records: [SentinelRecord]
  private(set) var firstReplyAt: Int64?
  /// The sentinels that reachable ones list.
  private var listedPeers: [PeerSentinel] = []
  /// Sentinels of another deployment with the same master name. They have no vote.
  private var foreignIDs: Set<String> = []
  private var replicaChanges = ReplicaChanges()

  init(seeds: [NodeAddress]) {
    var seen: Set<NodeAddress> = []
    records = seeds.filter { seen.insert($0).inserted }.map {
      SentinelRecord(address: $0, isSeed: true, listedAt: .min)
    }
  }

  subscript(address: NodeAddress) -> SentinelRecord? { records.first { $0.address == address } }

  private func index(of address: NodeAddress) -> Int? {
    records.firstIndex { $0.address == address }
  }

  func isForeign(_ record: SentinelRecord) -> Bool { record.id.map(foreignIDs.contains) ?? false }

  /// The sentinels of this deployment.
  var own: [SentinelRecord] { foreignIDs.isEmpty ? records : records.filter { !isForeign($0) } }
  var reachable: [SentinelRecord] { own.filter(\.isReachable) }
  var reachableIDs: Set<String> { Set(own.lazy.filter(\.isReachable).compactMap(\.id)) }

  /// The latest report of each reachable sentinel. Two addresses of one sentinel have one vote.
  var reports: Votes {
    var latest: [String: SentinelReport] = [:]
    for record in own where record.isReachable {
      guard let id = record.id, let report = record.report else { continue }
      if let other = latest[id], other.receivedAt >= report.receivedAt { continue }
      latest[id] = report
    }
    return Array(latest.values)
  }

  /// The sentinels that Sentinel itself counts: all that reachable ones list, including dead ones.
  /// Without such a list, all that have ever answered.
  var knownIDs: Set<String> {
    guard own.contains(where: { $0.isReachable && $0.peers != nil }) else {
      return Set(own.compactMap(\.id))
    }
    return reachableIDs.union(listedPeers.map(\.id))
  }

  /// The names of a sentinel's host. A seed may use another name than the other sentinels do.
  func hosts(of record: SentinelRecord) -> Set<String> {
    Set(listedPeers.filter { $0.id == record.id }.map(\.address.host) + [record.address.host])
  }

  func records(on host: String) -> [SentinelRecord] {
    own.filter { hosts(of: $0).contains(host) }
  }

  /// The sentinels that this host or a reachable sentinel considers alive.
  var aliveIDs: Set<String> {
    reachableIDs.union(listedPeers.lazy.filter { !$0.flags.isDown }.map(\.id))
  }

  /// The base for a majority: the known sentinels, and silent ones that were listed until recently.
  /// Otherwise a sentinel that has just lost its configuration file, and so lists no peers, would
  /// be a majority by itself.
  func electorate(_ now: Int64, forgetMilliseconds: Int64) -> Set<String> {
    let recent = records.lazy.filter { now - ($0.unlistedSince ?? now) <= forgetMilliseconds }
    return knownIDs.union(recent.compactMap(\.id)).subtracting(foreignIDs)
  }

  /// How many sentinels a failover needs: the quorum for `o_down`, and a majority for the election.
  func neededCount(_ votes: Votes) -> Int { max(votes.median(\.quorum) ?? 1, majority(votes)) }

  func majority(_ votes: Votes) -> Int { totalCount(votes) / 2 + 1 }

  private func totalCount(_ votes: Votes) -> Int {
    max(knownIDs.count, (votes.median(\.otherSentinels) ?? 0) + 1)
  }

  /// How many sentinels must answer to show that the others cannot be replacing the master.
  ///
  /// This is a majority of those that a majority has not marked as down, because Sentinel never
  /// forgets a replaced peer. It is at least half of all, so the rest can never elect a leader.
  func witnessCount(_ votes: Votes) -> Int {
    let total = totalCount(votes)
    let deadCount = knownIDs.count { id in
      var (reporters, unaware): (Set<String?>, Set<String?>) = ([], [])
      for record in own where record.id != id && record.peers?.isEmpty == false {
        guard let peer = record.peers?.first(where: { $0.id == id }) else {
          // A replacement that started later has never heard of it.
          unaware.insert(record.id)
          continue
        }
        if peer.flags.contains(.subjectivelyDown) { reporters.insert(record.id) }
      }
      return !reporters.isEmpty && !aliveIDs.contains(id)
        && reporters.union(unaware).count * 2 > total
    }
    return max((total - deadCount) / 2 + 1, (total + 1) / 2)
  }

  /// Why too few sentinels are alive for a failover; nil if there are enough.
  func shortage(_ votes: Votes) -> String? {
    let (alive, needed) = (aliveIDs.count, neededCount(votes))
    guard alive < needed else { return nil }
    return "a failover needs \(needed) sentinels, but only \(alive) \(alive == 1 ? "is" : "are") up"
  }

  /// Whether a sentinel lists the node as a replica. An announcement by itself could name any node.
  func listsReplica(_ address: NodeAddress) -> Bool {
    reachable.contains { $0.replicas?.contains { $0.address == address } == true }
  }

  /// If one address leads to several sentinels, the announcements of the one that answers polls
  /// there may arrive through another address.
  func receivesAnnouncements(of record: SentinelRecord) -> Bool {
    guard record.isSubscribed, record.subscribedID != nil, let id = record.id else {
      return record.isSubscribed
    }
    return records.contains { $0.isSubscribed && $0.subscribedID == id }
  }

  /// The sentinel whose announcements arrive from this address, which may be polled at another
  /// address; nil if it is unknown or foreign.
  func sender(at address: NodeAddress) -> SentinelRecord? {
    guard var sender = self[address] else { return nil }
    if let id = sender.subscribedID, sender.id != id {
      sender = records.first { $0.isReachable && $0.id == id } ?? sender
    }
    return isForeign(sender) ? nil : sender
  }

  // MARK: Events

  /// Returns the updated record, or nil if the poll was discarded.
  ///
  /// - Parameter isLeaderIdle: Whether to disregard the failover that the poll reports.
  mutating func polled(
    _ poll: SentinelPoll, isLeaderIdle: Bool = false, _ input: TrackerInput,
    _ effects: inout Effects
  ) -> SentinelRecord? {
    guard let index = index(of: poll.address), !poll.id.isEmpty,
      poll.id.utf8.count <= Self.idBytesMax,
      records[index].polled(poll, isLeaderIdle: isLeaderIdle, input, &effects)
    else { return nil }
    if firstReplyAt == nil { firstReplyAt = input.now }
    let before = foreignIDs
    foreignIDs = Deployment.foreignIDs(among: records, master: input.generation?.address)
    for record in records where isForeign(record) && !before.contains(record.id ?? "") {
      effects.log(.foreignSentinelFound(record.address))
    }
    return records[index]
  }

  mutating func failed(_ address: NodeAddress, _ failure: ProbeFailure, _ effects: inout Effects) {
    if let index = index(of: address) { records[index].failed(failure, &effects) }
  }

  /// Also polls, because announcements from before the subscription were missed.
  mutating func subscribed(_ address: NodeAddress, id: String?, _ effects: inout Effects) {
    guard let index = index(of: address) else { return }
    records[index].isSubscribed = true
    records[index].subscribedID = id
    effects.poll(address)
  }

  mutating func subscriptionLost(_ address: NodeAddress, _ effects: inout Effects) {
    guard let index = index(of: address) else { return }
    records[index].isSubscribed = false
    effects.poll(address)
  }

  /// Returns the sender's updated record.
  mutating func announced(
    _ announcement: Announcement, by address: NodeAddress, _ now: Int64, _ effects: inout Effects
  ) -> SentinelRecord? {
    guard let index = index(of: address) else { return nil }
    if case .sentinelMoved(let id) = announcement {
      for other in records.indices where records[other].id == id { records[other].hasMoved = true }
    }
    records[index].announced(announcement, now, &effects)
    return records[index]
  }

  mutating func markPolled(_ addresses: [NodeAddress], at now: Int64) {
    for index in addresses.compactMap(index(of:)) { records[index].polledAt = now }
  }

  mutating func stalled(_ effects: inout Effects) {
    for index in records.indices { records[index].isReplyStale = true }
    effects.pollAll()
  }

  /// Reads the lists of replicas again, unless they were just read: every worker may ask.
  mutating func refreshReplicaLists(at now: Int64, _ effects: inout Effects) {
    guard !records.contains(where: { now - $0.replicasAt < 50 }) else { return }
    expireReplicaLists()
    effects.pollAll()
  }

  mutating func expireReplicaLists(before time: Int64 = .max) {
    for index in records.indices where records[index].replicasAt < time {
      records[index].expireReplicaList()
    }
  }

  /// After a promotion, a sentinel does not know the new master's run id for up to ten seconds.
  /// This uses the run id from our own probe instead.
  mutating func learnName(_ address: NodeAddress, runID: String, _ names: NodeNames) {
    guard let known = names.address(of: runID), known != address else { return }
    for index in records.indices { records[index].learnName(address, runID: runID, known: known) }
  }

  /// A replica counts as promotable while any reachable sentinel considers it so.
  mutating func logReplicaChanges(_ generation: Generation?, _ effects: inout Effects) {
    // A sentinel lists a lost master as a healthy replica until `down-after-milliseconds` expires.
    // One that returns from a partition still lists the new master as a replica.
    let listed = reachable.flatMap { $0.replicas ?? [] }.filter {
      $0.address != generation?.address
    }
    let replicas = listed.map {
      ($0.address, $0.isPromotable && ($0.runID != nil || $0.address != generation?.previous))
    }
    let current = Dictionary(replicas) { $0 || $1 }
    // At startup every replica is new, so only problems are logged.
    for note in replicaChanges.notes(current, includesNew: generation != nil) { effects.log(note) }
  }

  // MARK: Membership

  /// Whether the sentinels must be counted again. Time changes nothing while all of them answer,
  /// and a failover brings many events that are not about them.
  func mayChange(after event: TrackerEvent) -> Bool {
    switch event {
    case .sentinelPolled, .sentinelFailed, .subscribed, .subscriptionLost: true
    case .hostLoss, .nodeSpeeds, .failoverAccepted: false
    case .announced, .nodeProbed, .nodeFailed, .nodeClosed, .waitChanged, .linkReported, .tick:
      !foreignIDs.isEmpty || records.contains { !$0.isReachable }
    }
  }

  /// Adds the sentinels that reachable ones list. Removes those that are neither listed nor
  /// reachable, and duplicate addresses. Seeds are never removed.
  mutating func updateMembership(
    _ configuration: TrackerConfiguration, _ now: Int64, _ effects: inout Effects
  ) {
    let before = records.map(\.address)
    // A seed's host name may resolve to an address that others list, so all seeds are tried first.
    if records.allSatisfy({ !$0.isSeed || $0.wasTried }) {
      for peer in reachable.flatMap({ $0.peers ?? [] }) { add(peer, configuration, now) }
    }
    // A sentinel that is polled and subscribed to at a seed's address needs no second address.
    var answering = Set(
      records.filter { $0.isSeed && $0.isReachable && $0.isSubscribedAsPolled }.compactMap(\.id))
    records.removeAll { [foreignIDs] record in
      if record.isSeed { return false }
      // A foreign sentinel at an address that ours still list would be added again immediately.
      if let id = record.id, foreignIDs.contains(id) {
        return now - record.listedAt > configuration.forgetMilliseconds
      }
      if record.isReachable, let id = record.id { return !answering.insert(id).inserted }
      let lastSeen = max(record.listedAt, record.answeredAt ?? .min)
      return now - lastSeen > configuration.forgetMilliseconds
    }
    // Skips a peer if a different sentinel answers at its address. A sentinel that lost its
    // configuration file has a new id, and the others learn it only two seconds later.
    let reachable = reachable
    listedPeers = reachable.flatMap { $0.peers ?? [] }.filter { peer in
      !reachable.contains { $0.address == peer.address && $0.id != peer.id }
    }
    let listed = Set(listedPeers.map(\.id))
    for (index, record) in records.enumerated() {
      let isGone =
        !record.isReachable && !listed.isEmpty && !(record.id.map(listed.contains) ?? false)
      records[index].unlistedSince = isGone ? record.unlistedSince ?? now : nil
    }
    let after = records.map(\.address)
    guard after != before else { return }
    effects.append(.watchSentinels(after))
    effects.log(.sentinelSetChanged(after))
  }

  private mutating func add(
    _ peer: PeerSentinel, _ configuration: TrackerConfiguration, _ now: Int64
  ) {
    if let index = index(of: peer.address) { return records[index].listedAt = now }
    // A silent sentinel is more likely down than moved, so it keeps its address for a while unless
    // another sentinel has seen it elsewhere.
    let isMonitored = records.contains { record in
      guard record.id == peer.id, record.isSubscribedAsPolled else { return false }
      let silence = now - (record.answeredAt ?? .min / 2)
      return record.isReachable || !record.hasMoved && silence < configuration.movedMilliseconds
    }
    guard !isMonitored, records.count < configuration.sentinelsMax else { return }
    records.append(SentinelRecord(address: peer.address, isSeed: false, listedAt: now))
  }
}
