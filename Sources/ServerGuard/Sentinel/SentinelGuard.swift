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

  func situation(_ disk: DiskState, markAt location: MarkLocation?) async -> StartSituation {
    let survey = await survey()
    let listed = survey.nodes
    let own = listed.filter(file.isOwn)
    let configured = listed.first(where: file.follows) ?? file.master
    let others = (listed + [configured].compactMap { $0 }).filter { !own.contains($0) }
    let peers = await nodes.peers(others, markAt: location)
    // A failover may have begun while a dead host delayed the answers.
    let latest = await update(survey)
    guard latest.master == survey.master else { return .decided(.wait(.failoverInProgress)) }
    return SentinelStart(
      survey: latest.master == nil ? survey : latest, peers: peers, disk: disk, ownAddresses: own,
      configuredMaster: configured, ports: file.ports.map(\.number), wasGuarded: file.wasGuarded,
      isPromotable: file["replica-priority"] != "0"
    ).situation
  }

  /// After an election without a candidate, Sentinel itself would wait twice `failover-timeout`.
  func promote(_ replica: NodeAddress, replacing master: NodeAddress) async throws {
    var failure: any Error = GuardError("no sentinel can promote \(replica) yet")
    var survey = await survey()
    for sentinel in survey.polls.map(\.address) {
      survey = await update(survey)
      guard !survey.isFailingOver, survey.polls.allSatisfy({ $0.master == master }) else { break }
      do {
        return try await sentinels.connect(to: sentinel).require("SENTINEL", "FAILOVER", masterName)
      } catch {
        failure = error
        // After a timeout, that sentinel may still be leading a failover.
        guard "\(error)".contains("NOGOOD") else { break }
      }
    }
    throw failure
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
    if await nodes.isStopped(master, after: own.failures[master]) {
      return .done("The node is not running.")
    }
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
