// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor

/// Guards a node that Sentinel monitors.
struct SentinelGuard: GuardedTopology {
  /// Sentinel's timer is imprecise, so the best moment is estimated again this long before it.
  private static let correction = Duration.milliseconds(400)
  /// The part of the timeout that is never spent waiting for the best moment.
  private static let reserve = Duration.seconds(5)
  private static let checkMilliseconds: Int64 = 5

  let file: NodeFile
  let masterName: String
  let seeds: [NodeAddress]
  let nodes: Servers
  let sentinels: Servers

  func prepareStart() async throws -> Attempt {
    let survey = await survey()
    let isEmpty = file.isDataMissing
    let reports = await nodes.reports(
      of: survey.replicas + survey.polls.compactMap(\.master), checkingData: isEmpty)
    let verdict = survey.startVerdict(
      isConfiguredAsReplica: file.isReplica, isEmpty: isEmpty, isOwn: file.isOwn, reports
    )
    switch verdict {
    case .startAsReplica: return .done("Starting as a replica.")
    case .startAsMaster:
      if file.isReplica { try file.removeReplicaOf() }
      return .done("Starting as the master, because no known replica has outlived it.")
    case .wait(let reason): return .waiting(reason)
    case .follow(let master):
      try file.appendReplicaOf(master)
      return .done("Starting as a replica of \(master).")
    }
  }

  func handOver(until deadline: ContinuousClock.Instant) async throws -> Attempt {
    try await handOver(await survey(), until: deadline, mayDelay: true)
  }

  private func handOver(
    _ survey: SentinelSurvey, until deadline: ContinuousClock.Instant, mayDelay: Bool
  ) async throws -> Attempt {
    guard let master = survey.polls.compactMap(\.master).first(where: file.isOwn) else {
      if survey.isFailingOver { return .waiting("a failover is in progress") }
      if survey.replicas.contains(where: file.isOwn) { return .done("The node is not the master.") }
      throw GuardError(
        survey.whyNoMajority ?? "the sentinels do not list this node; check replica-announce-ip")
    }
    let own = await nodes.reports(of: [master])
    if own.failures[master] == .refused { return .done("The node is not running.") }
    guard own[master] != nil else { return .waiting(own.silence(of: master)) }
    if let reason = survey.whyNoMajority { throw GuardError(reason) }
    if let reason = survey.whyUnsettled { return .waiting(reason) }
    guard let (leader, delay) = Self.leader(among: survey.polls) else {
      throw GuardError("no replica can be promoted")
    }
    if mayDelay, .now + delay + Self.reserve < deadline {
      try await Task.sleep(for: max(.zero, delay - Self.correction))
      return try await handOver(await update(survey), until: deadline, mayDelay: false)
    }
    let start = ContinuousClock.now + (delay <= Self.correction * 2 ? delay : .zero)
    let handover = try await SentinelHandover(from: master, ledBy: leader, self)
    try await Task.sleep(until: start)
    if let reason = await handover.whyUnsafe() { return .waiting(reason) }
    let promoted = try await handover.run(until: deadline)
    // Without the permission to end the pause, writes get their replies only when it expires.
    try await Task.sleep(for: .milliseconds(2 * SentinelHandover.pauseMilliseconds))
    // A sentinel that missed the failover would treat the stop as a crash.
    while await update(survey).polls.compactMap(\.master).contains(where: file.isOwn),
      .now < deadline
    {
      try await Task.sleep(for: Servers.pollInterval * 10)
    }
    return .done("Handed over the master role to \(promoted).")
  }

  /// Prefers a sentinel on another host, because a leader that stops abandons its failover.
  private static func leader(among polls: [SentinelPoll]) -> (SentinelPoll, delay: Duration)? {
    let able = polls.filter {
      $0.isTilted != true && ($0.replicas ?? []).contains(where: \.isPromotable)
    }
    let remote = able.filter { !NodeFile.isLocal($0.address.host) }
    return (remote.isEmpty ? able : remote).map { poll -> (SentinelPoll, delay: Duration) in
      let delay = SwitchoverTiming.delayMilliseconds(
        replicas: poll.replicas ?? [], checkMilliseconds: checkMilliseconds)
      return (poll, .milliseconds(delay))
    }.min {
      // A delay of zero means that the sentinel has no good moment.
      $0.delay != .zero && ($1.delay == .zero || $0.delay < $1.delay)
    }
  }

  @Sendable func poll(_ sentinel: NodeAddress) async throws -> SentinelPoll {
    try await sentinels.probe.poll(sentinel: sentinel, masterName: masterName)
  }

  private func survey() async -> SentinelSurvey {
    SentinelSurvey(
      await sentinels.discover(from: seeds, peers: { ($0.peers ?? []).map(\.address) }, poll))
  }

  /// Asks only the sentinels that have answered, so that a dead one causes no delay.
  private func update(_ survey: SentinelSurvey) async -> SentinelSurvey {
    SentinelSurvey(await sentinels.each(survey.polls.map(\.address), poll))
  }
}
