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
  let usesTLS: Bool
  var nodes: Servers
  let sentinels: Servers
  /// Whether the settings say that daemons confirm writes without a slow replica.
  let mayOmitReplica: Bool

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
    var failure = "no sentinel can promote \(replica) yet"
    var survey = await survey()
    for sentinel in survey.polls {
      survey = await update(survey)
      guard !survey.isFailingOver, survey.polls.allSatisfy({ $0.master == master }) else { break }
      let request = FailoverRequest(masterName: masterName, sentinelID: sentinel.id, master: master)
      let prefix = "SENTINEL FAILOVER failed on \(sentinel.address)"
      switch await request.send(to: sentinel.address, ServerLinks(sentinels.probe)) {
      case .accepted: return
      case .unnecessary: throw GuardError("another failover has begun")
      case .rejected(let reason) where reason.contains("NOGOOD"): failure = "\(prefix): \(reason)"
      case .rejected(let reason), .unanswered(let reason): throw GuardError("\(prefix): \(reason)")
      }
    }
    throw GuardError(failure)
  }

  func handOver(until deadline: ContinuousClock.Instant) async throws -> Attempt {
    let survey = await survey()
    var local = self
    if let master = survey.master {
      let ids: [String] = survey.polls.filter { $0.master == master }.compactMap(\.record?.runID)
      let endpoints = file.localEndpoints(usesTLS: usesTLS)
      let direct = await nodes.bypassingDNS(for: master, through: endpoints) {
        // During a failover, the leader still has the old master's ID.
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
      // The daemons' settings may be newer than the guard's, and stamps make this order harmless.
      handover.pausesFirst = mayOmitReplica || handover.hasStamps
      // The guard cannot tell which replica the daemons avoid.
      if mayOmitReplica { handover.facts.exemptNodes = Set(survey.replicas) }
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

  func problems() async -> [String] {
    let survey = await survey()
    if let reason = survey.whyNoMajority { return ["Cannot use the sentinels: \(reason)."] }
    let isListed = survey.nodes.contains { file.isOwn($0) || file.follows($0) }
    guard isListed else {
      return [
        "The sentinels list neither this node nor its master. Check sentinel.master and "
          + "replica-announce-ip."
      ]
    }
    let ofSentinels = await sentinels.problems(
      at: seeds + survey.polls.map(\.address), as: .sentinel)
    return await nodes.problems(at: survey.nodes, as: .node) + ofSentinels
  }

  @Sendable private func poll(_ sentinel: NodeAddress) async throws -> SentinelPoll {
    try await sentinels.probe.link(to: sentinel).poll(masterName)
  }

  private func survey() async -> SentinelSurvey {
    SentinelSurvey(
      await sentinels.discover(from: seeds, peers: { ($0.peers ?? []).map(\.address) }, poll))
  }

  /// Asks only the sentinels that have answered, so that a dead one causes no delay.
  private func update(_ survey: SentinelSurvey) async -> SentinelSurvey {
    SentinelSurvey(await Answers(of: survey.polls.map(\.address), poll))
  }
}
