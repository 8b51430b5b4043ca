// SPDX-License-Identifier: Apache-2.0

/// Triggers a failover before `down-after-milliseconds` when the master provably cannot take writes
/// or its host is lost, and the ``FailoverConditions`` hold.
struct FastFailover {
  /// Consecutive probes of one generation's master that show the same fault.
  private struct Fault {
    let cause: FailoverConditions.Cause
    /// The master as it was when the fault began.
    let generation: Generation
    let since: Int64
    var lastAt: Int64
    var count = 1
  }

  /// The master counts as dead after this many refusals over this time.
  private static let refusalsMin = 3
  private static let refusedMilliseconds: Int64 = 150
  /// An older refusal proves nothing, because the service may be back.
  private static let refusalAgeMillisecondsMax: Int64 = 30
  /// The master, replicas and sentinels are checked at the fast interval first, then the slow one.
  private static let fastCheckMilliseconds: Int64 = 60
  private static let slowCheckMilliseconds: Int64 = 250
  private static let fastPhaseMilliseconds: Int64 = 300
  /// If no failover was requested by this time, the reason is logged.
  private static let explainMilliseconds: Int64 = 1500
  /// The delay for each unreachable sentinel that is skipped. Another host may have asked that one.
  private static let nextSentinelMilliseconds: Int64 = 500
  /// By this time after the first refusal, every host has sent its request.
  private static let requestedByMilliseconds: Int64 = 700

  /// The number of failovers that this host has requested.
  private(set) var count = 0
  /// What the master's last probe showed.
  private var probedFault: Fault?
  private var lastRefusals: Fault?
  /// Set while all conditions hold, but the sentinel to ask is unreachable.
  private var readySince: Int64?
  private var checkedAt: Int64 = .min / 2
  /// Each generation gets at most one request and one explanation.
  private var requestedGeneration: UInt64?
  private var explainedGeneration: UInt64?
  private var flapping = FlappingLimit()
  /// Set while the master's host counts as lost, but the sentinel to ask does not answer.
  private var lostSince: Int64?

  /// Counts the replacement of a master whose process may not have ended.
  mutating func liveMasterReplaced(at now: Int64) { flapping.record(at: now) }

  mutating func probed(_ address: NodeAddress, _ result: NodeRecord.Result, _ input: TrackerInput) {
    guard input.configuration.policy.usesFastFailover, var generation = input.generation,
      generation.address == address
    else { return }
    let cause: FailoverConditions.Cause
    switch result {
    case .failed(.refused): cause = .refusals
    case .identified(let node)
    where node.hasDiskError && generation.isConfirmed(by: node, at: address):
      (cause, generation.lastIdentity, generation.identifiedAt) = (.diskError, node, input.now)
    case .failed, .identified, .unknown: return probedFault = nil
    }
    if probedFault?.cause == cause, probedFault?.generation.number == generation.number {
      probedFault?.lastAt = input.now
      probedFault?.count += 1
    } else {
      probedFault = Fault(cause: cause, generation: generation, since: input.now, lastAt: input.now)
      readySince = nil
    }
    if cause == .refusals { lastRefusals = probedFault }
  }

  private func fault(_ input: TrackerInput) -> Fault? {
    guard let generation = input.generation else { return nil }
    if let restart = input.restart, restart.isStale {
      return Fault(
        cause: .restart, generation: generation, since: restart.seenAt, lastAt: input.now)
    }
    return probedFault?.generation.number == generation.number ? probedFault : nil
  }

  private static func isCertain(_ fault: Fault, _ input: TrackerInput) -> Bool {
    let duration = fault.lastAt - fault.since - input.configuration.fastFailoverDelayMilliseconds
    if fault.cause != .refusals { return duration >= 0 }
    return fault.count >= refusalsMin && duration >= refusedMilliseconds
      && input.now - fault.lastAt <= refusalAgeMillisecondsMax
  }

  /// When the master's process ended, if the decision needs later lists from the sentinels. They
  /// show which of several unequal replicas would be selected, and whether a sentinel is dead.
  func listsNeededSince(_ input: TrackerInput) -> Int64? {
    guard let fault = fault(input), fault.cause.hasProcessEnded else { return nil }
    let offsets = ReplicaSelection(input).possible.compactMap {
      input.nodes.identity(of: $0, since: fault.since)?.offset
    }
    return Set(offsets).count > 1 || readySince != nil ? fault.since : nil
  }

  /// Whether a master that refused connections may be about to be replaced, even if it is back.
  /// Every host sees the same refusals and may have requested a failover. Only later reports from
  /// all sentinels rule that out.
  func mayBeUnderway(_ input: TrackerInput) -> Bool {
    guard let last = lastRefusals, last.generation.number == input.generation?.number else {
      return false
    }
    return input.votes.contains { $0.receivedAt < last.since + Self.requestedByMilliseconds }
  }

  /// The replicas to probe while the master has a fault or its host is silent.
  func replicasToProbe(_ input: TrackerInput) -> [NodeAddress] {
    if input.silentHosts[input.generation?.address]?.isUndecided(at: input.now) == true {
      return ReplicaSelection(input).possible
    }
    if input.restart?.obstacle != nil { return ReplicaSelection(input).eligible }
    guard let probedFault, input.now - probedFault.since <= 2 * Self.explainMilliseconds else {
      return []
    }
    return ReplicaSelection(input).possible
  }

  /// Gathers evidence while the master has a fault. Returns true if it requests a failover.
  mutating func update(_ input: TrackerInput, _ effects: inout Effects) -> Bool {
    guard let fault = fault(input), requestedGeneration != fault.generation.number else {
      readySince = nil
      return false
    }
    let (generation, now, age) = (fault.generation, input.now, input.now - fault.since)
    let interval =
      age < Self.fastPhaseMilliseconds ? Self.fastCheckMilliseconds : Self.slowCheckMilliseconds
    if age <= Self.explainMilliseconds || fault.cause == .restart, now - checkedAt >= interval {
      check([generation.address] + replicasToProbe(input), input, &effects)
      if fault.cause == .diskError { effects.becomeUrgent() }
    }
    guard Self.isCertain(fault, input) else { return false }
    if let reason = conditions(generation, fault.cause, since: fault.since).whyUnsafe(input) {
      readySince = nil
      if age > Self.explainMilliseconds, explainedGeneration != generation.number,
        input.failover == nil
      {
        explainedGeneration = generation.number
        effects.log(.fastFailoverRefused(generation.address, reason: reason))
      }
      return false
    }
    readySince = readySince ?? now
    guard
      let sentinel = Self.sentinelToAsk(
        input, waited: now - (readySince ?? now), since: fault.since)
    else {
      return false
    }
    if fault.cause == .diskError {
      effects.log(
        .masterUnreachableFromHere(generation.address, reason: NodeIdentity.diskErrorReason))
    }
    request(from: sentinel, generation, input, &effects)
    return true
  }

  /// Gathers evidence while the master's host is silent. Returns true if it requests a failover.
  mutating func update(
    _ detector: inout HostLossDetector, _ input: TrackerInput, _ effects: inout Effects
  ) -> Bool {
    guard let generation = input.generation, requestedGeneration != generation.number,
      let timing = input.configuration.policy.hostLoss
    else { return false }
    let (now, replicas) = (input.now, ReplicaSelection(input).possible)
    if detector.isUndecided(at: now), input.failover == nil,
      now - checkedAt >= timing.queryMilliseconds
    {
      check(replicas, input, &effects)
    }
    let conditions = conditions(
      generation,
      .silence(
        suspectedAt: detector.suspectedAt, roundTripMilliseconds: detector.roundTripMilliseconds),
      since: detector.since)
    let evidence = HostLossDetector.Evidence(
      replicas: input.failover == nil ? replicas.filter { !input.nodes.isRefusing($0) } : [],
      heardAt: input.votes.filter { $0.master == generation.address }
        .map { $0.askedAt - $0.silentMilliseconds }.max() ?? .min,
      obstacle: conditions.whyUnsafe(input))
    for query in detector.update(evidence, now: now) { effects.append(.queryLink(query)) }
    guard detector.isLost else {
      lostSince = nil
      if input.failover == nil, let reason = detector.takeExplanation(now: now) {
        effects.log(.fastFailoverRefused(generation.address, reason: reason))
      }
      return false
    }
    let readySince = lostSince ?? now
    lostSince = readySince
    let sentinel = Self.sentinelToAsk(
      input, waited: now - readySince, since: detector.since, lostHost: generation.address
    ) { $0.report.map { conditions.isFresh($0, at: now) } ?? false }
    guard let sentinel else { return false }
    effects.log(.masterUnreachableFromHere(generation.address, reason: detector.finding))
    request(from: sentinel, generation, input, &effects)
    return true
  }

  private mutating func check(
    _ nodes: [NodeAddress], _ input: TrackerInput, _ effects: inout Effects
  ) {
    checkedAt = input.now
    for address in nodes { effects.probe(address) }
    for peer in input.sentinels.records where peer.isReachable { effects.poll(peer.address) }
  }

  private func conditions(
    _ generation: Generation, _ cause: FailoverConditions.Cause, since: Int64
  ) -> FailoverConditions {
    FailoverConditions(generation: generation, cause: cause, since: since, flapping: flapping)
  }

  private mutating func request(
    from sentinel: (record: SentinelRecord, id: String), _ generation: Generation,
    _ input: TrackerInput, _ effects: inout Effects
  ) {
    (count, requestedGeneration, lostSince) = (count + 1, generation.number, nil)
    let name = input.names.name(of: generation.address, at: sentinel.record)
    let pause = Self.pause(replacing: generation, input)
    effects.append(
      .failOver(at: sentinel.record.address, id: sentinel.id, from: name, pause: pause))
    effects.log(.fastFailoverRequested(generation.address, sentinel: sentinel.record.address))
  }

  private static func pause(replacing generation: Generation, _ input: TrackerInput)
    -> FailoverPause?
  {
    if generation.lastIdentity.hasDiskError { return .master(generation.address) }
    let replicas = ReplicaSelection(input).candidates
    let areLevel = Set(replicas.map { input.nodes[$0]?.identity?.offset }).count == 1
    return areLevel ? .replicas(replicas) : nil
  }

  /// All hosts ask the sentinel with the lowest MYID, because two leaders may promote two nodes. A
  /// host that cannot reach that sentinel waits before it asks the next one, unless the sentinel
  /// runs on `lostHost` or the others have reported it as disconnected `since` the fault began. A
  /// ``VoteOnlySentinel`` is skipped, because a forced failover ignores its quorum.
  private static func sentinelToAsk(
    _ input: TrackerInput, waited: Int64, since: Int64, lostHost: NodeAddress? = nil,
    isAnswering: (SentinelRecord) -> Bool = \.isReachable
  ) -> (record: SentinelRecord, id: String)? {
    let peers = input.sentinels.own.flatMap { $0.peers ?? [] }
    var delay: Int64 = 0
    for id in input.sentinels.knownIDs.sorted() {
      let records = input.sentinels.records.filter { $0.id == id }
      if let record = records.first(where: isAnswering) {
        if record.isVoteOnly { continue }
        return waited >= delay ? (record, id) : nil
      }
      let addresses = records.map(\.address) + peers.filter { $0.id == id }.map(\.address)
      let isDead = input.sentinels.reachable.allSatisfy { sentinel in
        sentinel.replicasAt >= since
          && sentinel.peers?.contains { $0.id == id && $0.flags.contains(.disconnected) } == true
      }
      if !isDead, !addresses.contains(where: { $0.host == lostHost?.host }) {
        delay += nextSentinelMilliseconds
      }
    }
    return nil
  }
}
