// SPDX-License-Identifier: Apache-2.0

/// Triggers a failover before `down-after-milliseconds` when the master is provably dead or its
/// host is lost, and the ``FailoverConditions`` hold.
struct FastFailover {
  /// A run of consecutive refused connections to one generation's master.
  private struct Refusals {
    let generation: UInt64
    let since: Int64
    var lastAt: Int64
    var count = 1
  }

  private enum State {
    /// The master's last probe was not refused.
    case idle(last: Refusals?)
    /// `readySince` is set while all conditions hold, but the sentinel to ask is unreachable.
    case refusing(Refusals, readySince: Int64?)
  }

  /// The master counts as dead after this many refusals over this time. A service that restarts
  /// immediately is used again instead.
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
  /// How long a master change counts as flapping.
  private static let changeWindowMilliseconds: Int64 = 600_000
  /// The delay for each unreachable sentinel that is skipped. Another host may have asked that one.
  private static let nextSentinelMilliseconds: Int64 = 500
  /// By this time after the first refusal, every host has sent its request.
  private static let requestedByMilliseconds: Int64 = 700

  /// The number of failovers that this host has requested.
  private(set) var count = 0
  private var state = State.idle(last: nil)
  private var checkedAt: Int64 = .min / 2
  /// Each generation gets at most one request and one explanation.
  private var requestedGeneration: UInt64?
  private var explainedGeneration: UInt64?
  private var changeTimes: [Int64] = []
  /// Set while the master's host counts as lost, but the sentinel to ask does not answer.
  private var lostSince: Int64?

  private var lastRefusals: Refusals? {
    switch state {
    case .idle(let last): last
    case .refusing(let refusals, _): refusals
    }
  }

  mutating func masterChanged(at now: Int64) {
    changeTimes.append(now)
    changeTimes.removeAll { now - $0 > Self.changeWindowMilliseconds }
  }

  mutating func probed(_ address: NodeAddress, _ result: NodeRecord.Result, _ input: TrackerInput) {
    guard input.configuration.fastFailover == .refused, let generation = input.generation,
      generation.address == address
    else { return }
    guard result == .failed(.refused) else { return state = .idle(last: lastRefusals) }
    let first = Refusals(generation: generation.number, since: input.now, lastAt: input.now)
    guard case .refusing(var refusals, let readySince) = state,
      refusals.generation == generation.number
    else { return state = .refusing(first, readySince: nil) }
    (refusals.lastAt, refusals.count) = (input.now, refusals.count + 1)
    state = .refusing(refusals, readySince: readySince)
  }

  /// Whether a master that refused connections may be about to be replaced, even if it is back.
  /// Every host sees the same refusals and may have requested a failover. Only later reports from
  /// all sentinels rule that out.
  func mayBeUnderway(_ input: TrackerInput) -> Bool {
    guard let last = lastRefusals, last.generation == input.generation?.number else { return false }
    return input.votes.contains { $0.receivedAt < last.since + Self.requestedByMilliseconds }
  }

  /// The replicas to probe while the master refuses connections or its host is silent.
  func replicasToProbe(_ input: TrackerInput) -> [NodeAddress] {
    if input.silentHosts[input.generation?.address]?.isUndecided(at: input.now) == true {
      return ReplicaSelection(input).possible
    }
    guard case .refusing(let refusals, _) = state,
      input.now - refusals.since <= 2 * Self.explainMilliseconds
    else { return [] }
    return ReplicaSelection(input).possible
  }

  /// Gathers evidence while the master refuses connections. Returns true if it requests a failover.
  mutating func update(_ input: TrackerInput, _ effects: inout Effects) -> Bool {
    guard case .refusing(let refusals, let readySince) = state, let generation = input.generation,
      refusals.generation == generation.number, requestedGeneration != generation.number
    else { return false }
    let (now, age) = (input.now, input.now - refusals.since)
    let interval =
      age < Self.fastPhaseMilliseconds ? Self.fastCheckMilliseconds : Self.slowCheckMilliseconds
    if age <= Self.explainMilliseconds, now - checkedAt >= interval {
      check([generation.address] + replicasToProbe(input), input, &effects)
    }
    guard refusals.count >= Self.refusalsMin,
      now - refusals.lastAt <= Self.refusalAgeMillisecondsMax,
      refusals.lastAt - refusals.since
        >= Self.refusedMilliseconds + input.configuration.fastFailoverDelayMilliseconds
    else { return false }
    if let reason = conditions(generation, .refusals, since: refusals.since, now).whyUnsafe(input) {
      state = .refusing(refusals, readySince: nil)
      if age > Self.explainMilliseconds, explainedGeneration != generation.number,
        input.failover == nil
      {
        explainedGeneration = generation.number
        effects.log(.failoverNotHastened(generation.address, reason: reason))
      }
      return false
    }
    state = .refusing(refusals, readySince: readySince ?? now)
    guard let sentinel = Self.sentinelToAsk(input, waited: now - (readySince ?? now)) else {
      return false
    }
    request(from: sentinel, generation, input, &effects)
    return true
  }

  /// Gathers evidence while the master's host is silent. Returns true if it requests a failover.
  mutating func update(
    _ detector: inout HostLossDetector, _ input: TrackerInput, _ effects: inout Effects
  ) -> Bool {
    guard let generation = input.generation, requestedGeneration != generation.number,
      let timing = input.configuration.hostLoss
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
      since: detector.since, now)
    let evidence = HostLossDetector.Evidence(
      replicas: input.failover == nil ? replicas.filter { !input.nodes.isRefusing($0) } : [],
      heardAt: input.votes.filter { $0.master == generation.address }
        .map { $0.askedAt - $0.silentMilliseconds }.max() ?? .min,
      obstacle: conditions.whyUnsafe(input))
    for query in detector.update(evidence, now: now) { effects.append(.queryLink(query)) }
    guard detector.isLost else {
      lostSince = nil
      if input.failover == nil, let reason = detector.takeExplanation(now: now) {
        effects.log(.failoverNotHastened(generation.address, reason: reason))
      }
      return false
    }
    let readySince = lostSince ?? now
    lostSince = readySince
    let sentinel = Self.sentinelToAsk(input, waited: now - readySince, lostHost: generation.address)
    { $0.report.map { conditions.isFresh($0, at: now) } ?? false }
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
    _ generation: Generation, _ cause: FailoverConditions.Cause, since: Int64, _ now: Int64
  ) -> FailoverConditions {
    FailoverConditions(
      generation: generation, cause: cause, since: since,
      changeCount: changeTimes.count { now - $0 < Self.changeWindowMilliseconds })
  }

  private mutating func request(
    from sentinel: (record: SentinelRecord, id: String), _ generation: Generation,
    _ input: TrackerInput, _ effects: inout Effects
  ) {
    (count, requestedGeneration, lostSince) = (count + 1, generation.number, nil)
    let name = input.names.name(of: generation.address, at: sentinel.record)
    let replicas = ReplicaSelection(input).candidates
    let areLevel = Set(replicas.map { input.nodes[$0]?.identity?.offset }).count == 1
    effects.append(
      .failOver(
        at: sentinel.record.address, id: sentinel.id, from: name,
        interchangeableReplicas: areLevel ? replicas : []))
    effects.log(.failoverHastened(generation.address, sentinel: sentinel.record.address))
  }

  /// All hosts ask the sentinel with the lowest MYID, because two leaders may promote two nodes. A
  /// host that cannot reach it waits before it asks the next one, unless it runs on `lostHost`.
  private static func sentinelToAsk(
    _ input: TrackerInput, waited: Int64, lostHost: NodeAddress? = nil,
    isAnswering: (SentinelRecord) -> Bool = \.isReachable
  ) -> (record: SentinelRecord, id: String)? {
    let peers = input.sentinels.own.flatMap { $0.peers ?? [] }
    var delay: Int64 = 0
    for id in input.sentinels.knownIDs.sorted() {
      let records = input.sentinels.records.filter { $0.id == id }
      if let record = records.first(where: isAnswering) {
        return waited >= delay ? (record, id) : nil
      }
      let addresses = records.map(\.address) + peers.filter { $0.id == id }.map(\.address)
      if !addresses.contains(where: { $0.host == lostHost?.host }) {
        delay += nextSentinelMilliseconds
      }
    }
    return nil
  }
}
