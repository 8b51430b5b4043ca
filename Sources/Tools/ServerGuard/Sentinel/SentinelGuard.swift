// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor

/// Guards a node that Sentinel monitors.
struct SentinelGuard: GuardedTopology {
  let file: NodeFile
  let masterName: String
  let seeds: [NodeAddress]
  let usesTLS: Bool
  var nodes: Servers
  let sentinels: Servers
  let avoidsSlowNodes: Bool
  let areWritesInSync: Bool

  func situation(_ disk: DiskState, markAt location: MarkLocation?) async -> StartSituation {
    let survey = await survey()
    let listed = survey.nodes
    let own = listed.filter(file.isOwn)
    let configured = listed.first(where: file.follows) ?? file.master
    let others = (listed + [configured].compactMap { $0 }).filter { !own.contains($0) }
    let peers = survey.excludingForeign(
      await nodes.peers(others, markAt: location), masterName: masterName)
    // A failover may have begun while a dead host delayed the answers.
    let latest = await update(survey)
    guard latest.master == survey.master else { return .decided(.wait(.failoverInProgress)) }
    return SentinelStart(
      survey: latest.master == nil ? survey : latest, peers: peers, disk: disk, ownAddresses: own,
      configuredMaster: configured, ports: file.ports.map(\.number), wasGuarded: file.wasGuarded,
      isPromotable: file["replica-priority"] != "0",
      listings: survey.listings(of: own, masterName: masterName)
    ).situation
  }

  /// Forces a failover, because after an election that found no candidate, Sentinel would wait
  /// twice `failover-timeout` before it tries again.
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

  func survey() async -> SentinelSurvey {
    SentinelSurvey(
      await sentinels.discover(from: seeds, peers: { ($0.peers ?? []).map(\.address) }, poll))
  }

  /// Asks only the sentinels that have answered, so that a dead one causes no delay.
  func update(_ survey: SentinelSurvey) async -> SentinelSurvey {
    SentinelSurvey(await Answers(of: survey.polls.map(\.address), poll))
  }
}
