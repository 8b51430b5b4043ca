// SPDX-License-Identifier: Apache-2.0

// When sentinels are polled. Their events tell what happens, so polls are for what events do not
// say, and for events that were missed. They are few, as many hosts share these sentinels.
extension MasterTracker {
  /// Between polls while something goes on, of a sentinel whose events are heard.
  private static let urgentPollMilliseconds: Int64 = 1000
  /// The same while no request waits.
  private static let servingPollMilliseconds: Int64 = 2000
  /// The same, of the sentinel that leads a failover: writes wait once it is silent.
  private static let leaderPollMilliseconds: Int64 = 250
  /// Lists of sentinels and replicas are long and change seldom.
  private static let stableListsMilliseconds: Int64 = 20_000
  private static let urgentListsMilliseconds: Int64 = 5000
  private static let awaitedListsMilliseconds: Int64 = 1500
  /// How long lists are asked for often after a failover, if a replica does not follow yet: people
  /// want to see whether it does.
  private static let attachingMilliseconds: Int64 = 60_000
  /// Between polls of a sentinel that does not answer, at most.
  private static let stableBackoffMilliseconds: Int64 = 2000
  private static let urgentBackoffMilliseconds: Int64 = 500

  /// Polls every sentinel at once.
  mutating func wantPolls() {
    for index in sentinels.indices { sentinels[index].isPollWanted = true }
  }

  mutating func schedulePolls(_ now: Int64) {
    let heard = Set(sentinels.lazy.filter(\.isHeard).compactMap(\.heardID))
    let leader = failover?.leader ?? generation?.early?.leader
    for index in sentinels.indices {
      let record = sentinels[index]
      let isDue =
        record.isPollWanted
        || now - record.polledAt >= pollInterval(record, heard, isLeader: record.address == leader)
      guard isDue else { continue }
      sentinels[index].isPollWanted = false
      sentinels[index].polledAt = now
      actions.append(.pollSentinel(record.address, withLists: areListsDue(record, now)))
    }
  }

  private func pollInterval(
    _ record: SentinelRecord, _ heard: Set<String>, isLeader: Bool
  ) -> Int64 {
    let soon = configuration.urgentProbeMilliseconds
    if record.failures > 0 {
      let backoff = soon << Int64(min(record.failures - 1, 16))
      return min(
        backoff, pace == .stable ? Self.stableBackoffMilliseconds : Self.urgentBackoffMilliseconds)
    }
    if pace == .stable { return configuration.pollMilliseconds }
    // One address may stand for several sentinels: the events of the one that answers polls here
    // may be heard at another address.
    let isHeard =
      record.isHeard && (record.heardID == nil || record.id.map { heard.contains($0) } ?? true)
    if !isHeard || generation == nil { return soon }
    if isLeader { return Self.leaderPollMilliseconds }
    return view.allowsLocks ? Self.servingPollMilliseconds : Self.urgentPollMilliseconds
  }

  private func areListsDue(_ record: SentinelRecord, _ now: Int64) -> Bool {
    guard record.replicas != nil, record.replicasMaster == record.word?.master,
      !record.areListsOld
    else { return true }
    if failover != nil {
      if mustListChoice(of: record) { return true }
      // Requests wait, and all hosts ask at once: lists that are only old can wait.
      if isFastFailover(now) { return false }
    }
    let isAttaching =
      now - (generation?.adoptedAt ?? now) < Self.attachingMilliseconds
      && record.replicas?.contains { !$0.isLinkedToMaster } == true
    // No event reports that a replica has become promotable by a new priority or a restored link.
    let mayBecomePromotable =
      record.replicas?.contains {
        !$0.flags.isDown && ($0.priority == 0 || !$0.isLinkedToMaster)
      } == true
    let age =
      pace == .stable && !isAttaching && !mayBecomePromotable
      ? Self.stableListsMilliseconds
      : view.isServing ? Self.urgentListsMilliseconds : Self.awaitedListsMilliseconds
    return now - record.replicasAt >= age
  }

  /// Whether a sentinel leads the failover, and only its list of replicas can tell its choice or
  /// show that the choice is a replica.
  func mustListChoice(of leader: SentinelRecord) -> Bool {
    guard let failover, failover.leader == leader.address else { return false }
    if let choice = failover.leadersChoice { return !isKnownReplica(choice) }
    return leader.word?.hasChosen != false || !leader.isHeard || !leader.isHeardAsPolled
  }
}
