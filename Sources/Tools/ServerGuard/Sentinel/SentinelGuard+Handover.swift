// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor

// A guard's use of ``SentinelHandover``.
extension SentinelGuard {
  /// Sentinel's timer is imprecise, so the best moment is estimated again this long before it.
  private static let correction = Duration.milliseconds(400)
  /// The part of the timeout that is never spent waiting for the best moment.
  private static let reserve = Duration.seconds(5)
  private static let checkMilliseconds = 5 + HandoverNotice.drainMilliseconds

  func handOver(until deadline: ContinuousClock.Instant) async throws -> Attempt {
    let survey = await survey()
    var local = self
    if let master = survey.master {
      let ids: [String] = survey.polls.filter { $0.master == master }.compactMap(\.record?.runID)
      let endpoints = file.localEndpoints(usesTLS: usesTLS)
      let direct = await nodes.bypassingDNS(for: master, through: endpoints) {
        // Every sentinel must agree, because a failover's leader still has the old master's ID.
        let node = try await $0.probe.link(to: master).report().identity
        return node.isMaster && ids.allSatisfy { $0 == node.runID } && !ids.isEmpty
      }
      local.nodes = direct ?? nodes
    }
    return try await local.handOver(survey, until: deadline, mayDelay: true)
  }

  private func isOwn(_ address: NodeAddress) -> Bool {
    nodes.probe.endpoints[address] != nil || file.isOwn(address)
  }

  private func handOver(
    _ survey: SentinelSurvey, until deadline: ContinuousClock.Instant, mayDelay: Bool
  ) async throws -> Attempt {
    guard let master = survey.polls.compactMap(\.master).first(where: isOwn) else {
      if survey.isFailingOver { return .waiting("a failover is in progress") }
      if survey.replicas.contains(where: file.isOwn) { return .done("The node is not the master.") }
      throw GuardError(
        survey.whyNoMajority ?? "the sentinels do not list this node; check replica-announce-ip")
    }
    let own = await nodes.reports(of: [master])
    if await nodes.isStopped(master, after: own.failures[master]) {
      return .done("The node is not running.")
    }
    guard own[master] != nil else { return own.attempt(without: master) }
    if let reason = survey.whyNoMajority { throw GuardError(reason) }
    if let reason = survey.whyUnsettled { return .waiting(reason) }
    var site = SentinelHandover.Site(
      masterName: masterName, master: master, sentinels: survey.polls.map(\.address),
      nodeLinks: ServerLinks(nodes.probe), sentinelLinks: ServerLinks(sentinels.probe))
    site.mastersHost.formUnion(survey.polls.map(\.address.host).filter(NodeFile.isLocal))
    let leaders = SwitchoverFacts.leaders(among: survey.polls, mastersHost: site.mastersHost)
    guard let leader = leaders.first else { throw GuardError("no replica can be promoted") }
    let delay = Duration.milliseconds(
      SwitchoverTiming.delayMilliseconds(
        replicas: leader.replicas ?? [], checkMilliseconds: Self.checkMilliseconds))
    if mayDelay, .now + delay + Self.reserve < deadline {
      try await Task.sleep(for: max(.zero, delay - Self.correction))
      return try await handOver(await update(survey), until: deadline, mayDelay: false)
    }
    let start = ContinuousClock.now + (delay <= Self.correction * 2 ? delay : .zero)
    let promoted: NodeAddress
    do {
      var handover = try await SentinelHandover(site, purpose: .nodeStop)
      handover.facts.avoidsSlowNodes = avoidsSlowNodes
      handover.facts.areWritesReplicated = areWritesInSync
      try await Task.sleep(until: start)
      try await handover.check()
      try await handover.start()
      promoted = try await handover.finish(until: deadline)
    } catch let refusal as FailoverRefusal where !refusal.isFinal {
      return .waiting("\(refusal)")
    }
    // Without the permission to end the pause, writes get their replies only when it expires.
    try await Task.sleep(for: .milliseconds(2 * SentinelHandover.renewedPauseMilliseconds))
    // A sentinel that missed the failover would treat the stop as a crash.
    while await update(survey).polls.compactMap(\.master).contains(where: isOwn),
      .now < deadline
    {
      try await Task.sleep(for: Servers.pollInterval * 10)
    }
    return .done("Handed over the master role to \(promoted).")
  }
}
