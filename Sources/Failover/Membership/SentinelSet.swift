// SPDX-License-Identifier: Apache-2.0

// What sentinels answer, and which of them are watched.
extension MasterTracker {
  /// Entries of one sentinel's lists; what goes beyond is ignored.
  private static let listMax = 64
  /// MYID has 40 letters.
  private static let idBytesMax = 64
  /// How long `sentinel.c` stays in TILT after each cause.
  static let tiltMilliseconds: Int64 = 30_000

  func index(of address: NodeAddress) -> Int? {
    sentinels.firstIndex { $0.address == address }
  }

  /// One word per reachable sentinel, by MYID: two addresses of one sentinel have one vote.
  var votes: [String: SentinelWord] {
    var votes: [String: SentinelWord] = [:]
    for record in sentinels where record.isReachable {
      guard let id = record.id, !strangers.contains(id), let word = record.word else { continue }
      if let other = votes[id], other.heardAt >= word.heardAt { continue }
      votes[id] = word
    }
    return spelledAlike(votes)
  }

  var reachableIDs: Set<String> {
    Set(sentinels.lazy.filter(\.isReachable).compactMap(\.id)).subtracting(strangers)
  }

  /// The sentinels that Sentinel itself counts: all that reachable ones list, dead ones too. Where
  /// no reachable one has told its list, all that were ever met. A sentinel that was replaced for
  /// good is listed no more.
  var knownIDs: Set<String> {
    guard ownSentinels.contains(where: { $0.isReachable && $0.peers != nil }) else {
      return Set(sentinels.compactMap(\.id)).subtracting(strangers)
    }
    return reachableIDs.union(listedPeers.map(\.id))
  }

  /// The sentinels of which a majority decides: ``knownIDs``, and those that fell silent, unless
  /// the others have not listed them for a while. Without these a sentinel that has just lost its
  /// file, and lists nobody, would be a majority by itself.
  func electorate(_ now: Int64) -> Set<String> {
    knownIDs.union(
      sentinels.lazy
        .filter { now - ($0.unlistedSince ?? now) <= configuration.forgetMilliseconds }
        .compactMap(\.id)
    ).subtracting(strangers)
  }

  /// Whether a sentinel watches another deployment.
  func isStranger(_ record: SentinelRecord) -> Bool {
    record.id.map(strangers.contains) ?? false
  }

  /// The watched sentinels of this deployment.
  var ownSentinels: [SentinelRecord] {
    strangers.isEmpty ? sentinels : sentinels.filter { !isStranger($0) }
  }

  /// Sentinels that are alive, as far as this host or a reachable sentinel knows.
  var aliveIDs: Set<String> {
    reachableIDs.union(listedPeers.lazy.filter { !$0.flags.isDown }.map(\.id))
  }

  /// Finds ``listedPeers``. A peer at whose address another sentinel answers is left out: a
  /// sentinel that lost its file has a new id, and the others hear of that two seconds later.
  private mutating func updateListedPeers() {
    let answering = ownSentinels.filter(\.isReachable)
    listedPeers = answering.flatMap { $0.peers ?? [] }.filter { peer in
      !answering.contains { $0.address == peer.address && $0.id != peer.id }
    }
  }

  private mutating func updateStrangers() {
    let before = strangers
    strangers = findStrangers()
    guard strangers != before else { return }
    for record in sentinels where isStranger(record) && !before.contains(record.id ?? "") {
      note(.strangerFound(record.address))
    }
  }

  /// Finds sentinels of another deployment whose master has the same name: neither they nor their
  /// nodes have anything to do with ours.
  private func findStrangers() -> Set<String> {
    var groups: [Deployment] = []
    for record in sentinels {
      guard var group = Deployment(record) else { continue }
      groups.removeAll { group.join($0) }
      groups.append(group)
    }
    guard groups.count > 1, let home = home(among: groups) else { return [] }
    return Set(groups.flatMap(\.members)).subtracting(home.members)
  }

  /// The deployment that is ours: that of the master in use, unless more seeds answer for another
  /// one than this one has. Sentinels that answer weigh as one seed at least. At the start it is
  /// that with the most seeds; nil: nobody can say.
  private func home(among groups: [Deployment]) -> Deployment? {
    if let generation, let known = groups.first(where: { $0.nodes.contains(generation.address) }) {
      let other = groups.max { $0.answeringSeedCount < $1.answeringSeedCount }
      let weight = max(known.seedCount, known.isAnswering ? 1 : 0)
      return other.flatMap { $0.answeringSeedCount > weight ? $0 : nil } ?? known
    }
    let most = groups.map(\.seedCount).max()
    let homes = groups.filter { $0.seedCount == most }
    return homes.count == 1 ? homes.first : nil
  }

  mutating func polled(_ poll: SentinelPoll, _ now: Int64) {
    guard let index = index(of: poll.address), !poll.id.isEmpty,
      poll.id.utf8.count <= Self.idBytesMax
    else { return }
    var record = sentinels[index]
    if record.isAnswerOld {
      sentinels[index].isAnswerOld = false
      sentinels[index].isPollWanted = true
      return
    }
    if record.needsLists(toJudge: poll) {
      sentinels[index].word = nil
      sentinels[index].becomeAnother()
      return
    }
    record.failures = 0
    if let id = record.id, id != poll.id { record.becomeAnother() }
    record.id = poll.id
    record.hasMoved = false
    record.isReachable = true
    record.wasTried = true
    record.failure = nil
    record.answeredAt = now
    if firstAnswerAt == nil { firstAnswerAt = now }
    record.isNotedRefusing = false
    record.isNotedFailingTLS = false
    if record.isNotedLost {
      record.isNotedLost = false
      note(.sentinelBack(record.address))
    }
    if let peers = poll.peers {
      record.areListsOld = false
      record.peers = peers.lazy.filter { !$0.id.isEmpty }.prefix(Self.listMax).map { $0 }
    }
    if let replicas = poll.replicas {
      record.replicas = Array(replicas.prefix(Self.listMax))
      record.replicasAt = now
      record.unannouncedCount = min(poll.unannouncedCount, Self.listMax)
    }
    record.recordRunIDs(of: poll, now)
    if let isTilted = poll.isTilted {
      record.tiltedUntil =
        isTilted ? max(record.tiltedUntil, now + Self.tiltMilliseconds) : .min
    }
    takeWord(of: poll, into: &record, now)
    if poll.replicas != nil { record.replicasMaster = record.word?.master }
    sentinels[index] = record
    updateStrangers()
    if !isStranger(record) { failoverPolled(index, now) }
    if reset != nil { reset?.polls += 1 }
    noteReplicas()
  }

  private mutating func takeWord(
    of poll: SentinelPoll, into record: inout SentinelRecord, _ now: Int64
  ) {
    guard let said = poll.record, let master = poll.master else {
      if record.knowsMaster { note(.masterNameUnknown(sentinel: record.address)) }
      record.knowsMaster = false
      record.word = nil
      return
    }
    record.knowsMaster = true
    record.seesObjectivelyDown = said.flags.contains(.objectivelyDown)
    let runID = said.failoverState == nil ? said.runID : nil
    // After a failover the same name may stand for another process.
    if said.failoverState == nil, record.spelling?.epoch != said.configEpoch {
      record.spelling = nil
    }
    if let runID {
      record.spelling = (master, runID, said.configEpoch)
    } else if let generation, said.failoverState == nil, master != generation.address,
      record.spelling?.master != master, record.word?.master != master,
      said.configEpoch >= generation.epoch, !isStranger(record)
    {
      // Once for each new name.
      wantProbe(master)
    }
    // This sentinel waits for the abandoned promotion no more: what it leads next is another one.
    if said.failoverState != "wait_promotion" {
      abandoned.removeAll { $0.leader == record.address }
    }
    // A sentinel in TILT leads nothing, whatever it says.
    let isIdle =
      now < record.tiltedUntil || isWaitingInVain(record.address, said.failoverState, now)
    let flags = isIdle ? said.flags.subtracting(.failoverInProgress) : said.flags
    record.word = SentinelWord(
      epoch: said.configEpoch, master: node(calledBy: record, master), masterRunID: runID,
      flags: flags,
      failoverState: said.failoverState, quorum: said.quorum,
      otherSentinels: said.otherSentinels, downAfterMilliseconds: said.downAfterMilliseconds,
      silentMilliseconds: said.silentMilliseconds,
      failoverTimeoutMilliseconds: said.failoverTimeoutMilliseconds, heardAt: now)
    if record.word?.flags.contains(.failoverInProgress) == true { aborted = nil }
  }

  mutating func sentinelFailed(_ address: NodeAddress, _ failure: ProbeFailure) {
    guard let index = index(of: address) else { return }
    sentinels[index].failures += 1
    sentinels[index].failedPollAt = sentinels[index].polledAt
    sentinels[index].wasTried = true
    sentinels[index].isReachable = false
    sentinels[index].word = nil
    sentinels[index].failure = failure
    switch failure {
    case .authentication(let message):
      if !sentinels[index].isNotedRefusing {
        note(.authenticationFailed(address, isSentinel: true, message: message))
      }
      sentinels[index].isNotedRefusing = true
    case .tls(let message):
      if !sentinels[index].isNotedFailingTLS {
        note(.tlsFailed(address, isSentinel: true, message: message))
      }
      sentinels[index].isNotedFailingTLS = true
    case .refused, .unreachable, .timedOut, .busy, .malformed:
      if !sentinels[index].isNotedLost { note(.sentinelLost(address, reason: failure.reason)) }
    }
    sentinels[index].isNotedLost = true
  }

  /// Whether the sentinels must be counted again. Time changes nothing while all of them answer,
  /// and a failover brings many events that are not about them.
  func mayChangeMembership(_ event: TrackerEvent) -> Bool {
    switch event {
    case .sentinelPolled, .sentinelFailed, .subscribed, .subscriptionLost: true
    case .announced, .nodeProbed, .nodeFailed, .nodeClosed, .waitChanged, .linkReported, .tick:
      !strangers.isEmpty || sentinels.contains { !$0.isReachable }
    }
  }

  /// Adds sentinels that reachable ones list; forgets those that nobody lists or answers for, and
  /// second addresses of one that answers elsewhere. Seeds stay whatever happens.
  mutating func updateMembership(_ now: Int64) {
    let before = sentinels.map(\.address)
    // A seed's name may stand for an address that others list: no address is added before all seeds
    // were tried.
    if sentinels.allSatisfy({ !$0.isSeed || $0.wasTried }) {
      for record in ownSentinels where record.isReachable {
        for peer in record.peers ?? [] { listed(peer, now) }
      }
    }
    // A sentinel that is polled and heard at a seed's address needs no second address.
    var answering = Set(
      sentinels.lazy.filter { $0.isSeed && $0.isReachable && $0.isHeardAsPolled }.compactMap(\.id))
    sentinels.removeAll { [strangers, configuration] record in
      if record.isSeed { return false }
      // A stranger at an address that ours list would be added again at once.
      if let id = record.id, strangers.contains(id) {
        return now - record.listedAt > configuration.forgetMilliseconds
      }
      if record.isReachable, let id = record.id { return !answering.insert(id).inserted }
      let lastSign = max(record.listedAt, record.answeredAt ?? .min)
      return now - lastSign > configuration.forgetMilliseconds
    }
    updateListedPeers()
    let listed = Set(listedPeers.map(\.id))
    for index in sentinels.indices {
      let record = sentinels[index]
      let isGone =
        !record.isReachable && !listed.isEmpty && !(record.id.map(listed.contains) ?? false)
      sentinels[index].unlistedSince = isGone ? record.unlistedSince ?? now : nil
    }
    let after = sentinels.map(\.address)
    guard after != before else { return }
    actions.append(.watchSentinels(after))
    note(.sentinelSetChanged(after))
  }

  private mutating func listed(_ peer: PeerSentinel, _ now: Int64) {
    if let index = index(of: peer.address) {
      sentinels[index].listedAt = now
    } else if sentinels.count < configuration.sentinelsMax,
      !sentinels.contains(where: { isWatched($0, as: peer.id, now) })
    {
      sentinels.append(SentinelRecord(address: peer.address, isSeed: false, listedAt: now))
    }
  }

  /// Whether a sentinel is watched at this address already. One that fell silent keeps its address
  /// for a while, as it is more likely down than moved; not if another sentinel has heard it
  /// elsewhere.
  private func isWatched(_ record: SentinelRecord, as id: String, _ now: Int64) -> Bool {
    guard record.id == id, record.isHeardAsPolled else { return false }
    return record.isReachable
      || !record.hasMoved && now - (record.answeredAt ?? .min / 2) < configuration.movedMilliseconds
  }
}
