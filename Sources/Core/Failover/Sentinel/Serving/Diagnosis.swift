// SPDX-License-Identifier: Apache-2.0

/// Explains why there is no usable master, and what has to happen next.
struct Diagnosis {
  private let input: TrackerInput

  init(_ input: TrackerInput) { self.input = input }

  /// Another node that sentinels report with a newer epoch than the master in use.
  var successor: NodeAddress? {
    guard let generation = input.generation, let claim = input.candidate?.claim,
      claim.epoch > generation.epoch, claim.address != generation.address
    else { return nil }
    return claim.address
  }

  var unknownName: String {
    "no sentinel monitors a master named '\(input.configuration.masterName)'"
  }

  /// Why no master has been adopted since startup.
  var whyNoMaster: String {
    if let whyNoSentinel { return whyNoSentinel }
    if input.votes.isEmpty { return unknownName }
    guard let candidate = input.candidate?.claim.address else {
      return "the sentinels report different masters for the same epoch"
    }
    return whyNotMaster(candidate) ?? "\(candidate) is being verified"
  }

  /// Why the generation's node cannot be used; nil if it can.
  func whyUnusable(_ generation: Generation) -> String? {
    let isVerified =
      input.verifiedMaster(generation.address, since: .min)?.runID == generation.runID
    guard !isVerified || input.isMasterSuperseded else {
      let isSilent = input.silentHosts[generation.address] != nil
      return isSilent ? "\(generation.address): \(SilentHosts.reason)" : nil
    }
    if let successor { return whyNotMaster(successor) ?? "\(successor) is being verified" }
    if isVerified { return "a majority of the sentinels reports a different master" }
    let reason =
      input.restart?.obstacle ?? whyNotMaster(generation.address)
      ?? "\(generation.address) was restarted and no sentinel has confirmed it yet"
    return whyNoSentinel.map { "\(reason); \($0)" } ?? reason
  }

  /// Whether a sentinel reaches a master that has never answered this host.
  private func mayBeMisaddressed(_ address: NodeAddress) -> Bool {
    input.nodes[address]?.process == nil
      && input.sentinels.own.contains { $0.report?.master == address && $0.opinion == .up }
  }

  /// Why a node's last probe rules it out as the master; nil if it does not.
  private func whyNotMaster(_ address: NodeAddress) -> String? {
    switch input.nodes.result(of: address) {
    case .unknown:
      address == input.generation?.address
        ? "re-verifying \(address) because holdfastd was stalled"
        : "\(address) has not been checked yet"
    case .failed(let failure) where failure.isConnectionFailure && mayBeMisaddressed(address):
      "\(address): \(failure.reason); \(ProbeFailure.addressingHint)"
    case .failed(let failure): "\(address): \(failure.reason)"
    case .identified(let node):
      node.isMaster ? input.whyForeign(address) : "\(address) reports the role \(node.role)"
    }
  }

  /// Why no sentinel is reachable; nil if one is.
  private var whyNoSentinel: String? {
    guard input.sentinels.reachable.isEmpty else { return nil }
    let failures = input.sentinels.own.compactMap { record in
      record.failure.map { (record.address, $0) }
    }
    guard let first = failures.first else { return "no sentinel has been contacted yet" }
    // All sentinels usually fail for the same reason, which is then given only once.
    let isSame = failures.count > 1 && failures.allSatisfy { $0.1 == first.1 }
    let reasons =
      isSame
      ? ["all \(failures.count): \(first.1.reason)"]
      : failures.prefix(3).map { "\($0.0): \($0.1.reason)" }
    return "no sentinel is reachable (\(reasons.joined(separator: ", ")))"
  }

  /// What must happen before requests resume; nil if they are being served.
  var awaited: String? {
    guard !input.view.isServing else { return nil }
    let reachable = input.sentinels.reachable
    let old = input.generation.map { "\($0.address) to recover, or " } ?? ""
    guard !reachable.isEmpty else { return "\(old)a sentinel to become reachable" }
    if let new = input.candidate?.claim.address, new != input.generation?.address {
      return "the new master \(new) to become usable"
    }
    let opinions = reachable.compactMap(\.opinion)
    guard !opinions.isEmpty else {
      return "a sentinel that monitors a master named '\(input.configuration.masterName)'"
    }
    if input.view.isFailoverImpossible { return old + "a failover to become possible" }
    // A sentinel that is still waiting for votes may never get them.
    let leader = reachable.filter { $0.report?.failoverState != "wait_start" }
      .first { $0.opinion == .leads }
    if let leader { return "sentinel \(leader.address), the failover leader, to promote a replica" }
    return old + awaitedFromSentinels(opinions)
  }

  private func awaitedFromSentinels(_ opinions: [TrackerStatus.Sentinel.Opinion]) -> String {
    let needed = input.sentinels.neededCount(input.votes)
    let active = opinions.count { $0 != .tilted }
    if active < needed, active < opinions.count { return "the sentinels to leave TILT mode (30 s)" }
    if opinions.contains(.quorumDown) || opinions.contains(.leads) {
      return "the sentinels to elect a leader"
    }
    let down = opinions.count { $0 == .down }
    if down >= needed { return "the sentinels to agree that the master is down" }
    if down > 0 { return "more sentinels to mark the master as down (\(down) of \(needed) so far)" }
    if opinions.contains(.silent) {
      let downAfter = input.votes.median(\.downAfterMilliseconds) ?? 0
      return "the sentinels to mark the master as down (after \(downAfter) ms without a reply)"
    }
    return
      "the sentinels to lose contact too (they can still reach the master, so they will not fail over)"
  }
}

extension TrackerStatus {
  init(_ input: TrackerInput, fastFailovers: Int, publisher: ViewPublisher) {
    let (set, votes, lists) = (input.sentinels, input.votes, ReplicaLists(input))
    let neverAnswered = set.records.count { $0.isSeed && $0.id == nil }
    let unknownName = "it does not monitor a master with this name"
    self.init(
      view: input.view, configEpoch: input.generation?.epoch ?? 0,
      sentinels: set.records.map {
        Sentinel(
          address: $0.address, id: $0.id, isReachable: $0.isReachable, master: $0.report?.master,
          configEpoch: $0.report?.epoch, opinion: $0.opinion,
          failure: $0.isReachable && !$0.knowsMaster ? unknownName : $0.failure?.reason,
          isSubscribed: $0.isSubscribed,
          isForgotten: $0.isSeed && $0.id != nil && $0.unlistedSince != nil,
          isForeign: set.isForeign($0))
      },
      sentinelsReachable: set.reachableIDs.count,
      // A seed that has never answered may be one of the sentinels that others list.
      sentinelsKnown: max(set.knownIDs.count, set.reachableIDs.count + neverAnswered),
      replicas: lists.ofMaster ?? [], fastFailoverCount: fastFailovers,
      isMaintained: input.nodes.isAnyInMaintenance)
    for (index, record) in set.records.enumerated() {
      sentinels[index].restriction = record.restrictionLease.restriction
      sentinels[index].hosts = set.hosts(of: record)
    }
    areReplicasKnown = lists.ofMaster != nil
    sentinelsNeeded = set.neededCount(votes)
    downAfterMilliseconds = set.reachable.filter { !set.isForeign($0) }
      .compactMap { $0.report?.downAfterMilliseconds }.max()
    awaited = Diagnosis(input).awaited
    outageCause = OutageCause(input)
    let seen: SeenMaster? = input.generation.map {
      SeenMaster(address: $0.address, identity: $0.lastIdentity, shard: 0)
    }
    seenMasters = [seen ?? input.configuration.savedMaster].compactMap { $0 }
    risk =
      set.reachable.isEmpty ? "no sentinel is reachable" : set.shortage(votes) ?? lists.shortage
    givesUpMilliseconds = publisher.givesUpAt(input)
    layout = ServerLayout(input, publisher.settledOffset)
    verifiedMilliseconds = input.generation?.identifiedAt
    masterOffset = input.generation?.lastIdentity.offset
    masterSinceMilliseconds = input.generation?.adoptedAt
  }
}
