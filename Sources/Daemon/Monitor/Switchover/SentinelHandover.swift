// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Replaces a running master through Sentinel, for operators, guards and daemons alike.
///
/// The daemons stop their writes, the master is paused, and the failover is requested only once
/// every candidate has the master's offset. Sentinel may then select any of them, and no node gets
/// ahead of the promoted one and needs a full resync.
///
/// A node has one pause for all clients, and another host's handover may rely on it. So a pause is
/// only ended after the demotion. If the handover fails or its process dies, the pause expires.
package struct SentinelHandover: Sendable {
  /// The servers, and how to reach them.
  package struct Site: Sendable {
    let masterName: String
    let master: NodeAddress
    let sentinels: [NodeAddress]
    let nodeLinks: ServerLinks
    let sentinelLinks: ServerLinks
    /// The names of the master's host.
    package var mastersHost: Set<String>
    /// See `SwitchoverFacts.leaders`.
    var isHostHealthy = false

    package init(
      masterName: String, master: NodeAddress, sentinels: [NodeAddress], nodeLinks: ServerLinks,
      sentinelLinks: ServerLinks
    ) {
      (self.masterName, self.master, self.sentinels) = (masterName, master, sentinels)
      (self.nodeLinks, self.sentinelLinks, mastersHost) = (nodeLinks, sentinelLinks, [master.host])
    }
  }

  /// See `WriteFreeze.renewed`.
  package static let renewedPauseMilliseconds: Int64 = 300
  static let heldPauseMilliseconds: Int64 = 3000
  private static let catchUpMilliseconds: Int64 = 2000
  private static let drainRounds: Int64 = 5
  private static let drainMillisecondsMax: Int64 = 800
  /// The timeout of the optional queries, which must not prolong the pause.
  static let recheckMilliseconds: Int64 = 200
  static let pollInterval = Duration.milliseconds(10)
  /// Redis checks the ACL when it queues a command, or before it rejects an argument.
  private static let trials: [[String]] = [
    ["CLIENT", "PAUSE", "invalid"], ["REPLICAOF", "localhost", "invalid"], ["MULTI"],
    ["CLIENT", "UNPAUSE"], ["DISCARD"],
  ]

  let site: Site
  let purpose: SwitchoverPurpose
  let master: ServerLink
  let leader: ServerLink
  private let otherSentinels: [NodeAddress: ServerLink]
  let replicas: [NodeAddress: ServerLink]
  package var facts: SwitchoverFacts
  var writePause: WritePause?
  /// How long reading the sentinels and the replicas took before the pause.
  private var roundMilliseconds: Int64 = 0

  var freeze: WriteFreeze { facts.freeze(for: purpose) }
  var now: Int64 { TopologyMonitor.nowMilliseconds }
  private var pauseMilliseconds: Int64 {
    guard freeze == .renewed else { return Self.heldPauseMilliseconds }
    // With distant servers, the shortest pause would expire during every check.
    return min(
      max(Self.renewedPauseMilliseconds, 4 * roundMilliseconds), Self.heldPauseMilliseconds)
  }

  /// Connects to the servers and chooses the leader. Changes nothing.
  package init(_ site: Site, purpose: SwitchoverPurpose) async throws(FailoverRefusal) {
    (self.site, self.purpose) = (site, purpose)
    let own = try await site.nodeLinks.reach(site.master, after: Self.trials)
    let sentinels = await answers(of: site.sentinels) { try await Sentinel($0, site) }
    let polls: [SentinelPoll] = site.sentinels.compactMap { sentinels[$0]?.poll }
    let able: [Sentinel] = SwitchoverFacts.leaders(
      among: polls, mastersHost: site.mastersHost, isHostHealthy: site.isHostHealthy
    )
    .compactMap { sentinels[$0.address] }
    guard let chosen = able.first(where: { $0.denial == nil }) else {
      let lack = polls.isEmpty ? "no sentinel is reachable" : "no sentinel can promote a replica"
      throw FailoverRefusal(able.first?.denial ?? lack, isFinal: true)
    }
    var facts = SwitchoverFacts(address: site.master, master: own.node, leader: chosen.poll)
    facts.otherSentinels = polls.filter { $0.id != chosen.poll.id }
    facts.mayPause = Self.denial(own.replies[0]) == nil
    facts.mayDemote = own.replies.dropFirst().allSatisfy { Self.denial($0) == nil }
    otherSentinels = sentinels.filter { $0.value.poll.id != chosen.poll.id }.mapValues(\.link)
    (master, leader, self.facts) = (own.link, chosen.link, facts)
    replicas = await answers(of: facts.candidates.map(\.address)) {
      try await site.nodeLinks.reach($0).link
    }
  }

  /// Waits until the replicas keep up, so that the master is not paused in vain. Changes nothing.
  package mutating func check() async throws(FailoverRefusal) {
    try await waitForReplicas(pausing: false)
  }

  /// Requests the failover, and returns the time of that request. Call ``check()`` first.
  ///
  /// - Parameter deadline: No failover is requested after this time.
  @discardableResult
  package mutating func start(by deadline: Int64 = .max) async throws(FailoverRefusal) -> Int64 {
    if freeze != .unavailable {
      await drainWrites()
      try await waitForReplicas(pausing: true)
    }
    var request = FailoverRequest(
      masterName: site.masterName, sentinelID: facts.leader.id,
      master: facts.leader.master ?? site.master)
    request.deadlineMilliseconds =
      purpose == .forced ? deadline : min(deadline, writePause?.requestDeadline ?? .max)
    switch await request.send(on: leader) {
    case .accepted(let sentAt): return sentAt
    case .unnecessary, nil:
      throw FailoverRefusal("\(leader.address) reports that a failover is already in progress")
    case .rejected(let reason):
      let isLate = now > request.deadlineMilliseconds
      throw FailoverRefusal("\(leader.address): \(reason)", isFinal: !isLate)
    case .unanswered(let reason):
      throw FailoverRefusal(
        "\(leader.address) did not reply to SENTINEL FAILOVER: \(reason)", isFinal: true)
    }
  }

  /// Sends the ``HandoverNotice``, and lets writes in flight finish. A slow master needs more time
  /// for them, so this counts its round trips. Safety does not depend on this step.
  private func drainWrites() async {
    let notice = HandoverNotice.command(masterName: site.masterName)
    guard (try? await leader.require(notice)) != nil else { return }
    let end = now + Self.drainMillisecondsMax
    for _ in 0..<Self.drainRounds where now < end {
      try? await Task.sleep(for: .milliseconds(HandoverNotice.drainMilliseconds / Self.drainRounds))
      _ = try? await master.ask([["PING"]])
    }
    // After a long drain, repeat the notice so that the daemons' fences outlast the wait for the
    // replicas.
    if now >= end { _ = try? await leader.ask([notice]) }
  }

  private mutating func waitForReplicas(pausing: Bool) async throws(FailoverRefusal) {
    if pausing { try await pause() }
    let deadline = now + Self.catchUpMilliseconds
    while true {
      let began = now
      try await readServers()
      if !pausing { roundMilliseconds = now - began }
      let isExpiring = writePause?.isExpiring(at: now) == true
      let isLast =
        now >= deadline || Task.isCancelled || isExpiring && writePause?.isRenewable == false
      switch facts.verdict(for: purpose) {
      case .refuse(let reason): throw FailoverRefusal(reason)
      case .wait(.unsettled, let reason): throw FailoverRefusal(.unsettled, reason)
      case .wait(.lagging, _) where purpose == .forced && (!pausing || isExpiring): return
      case .wait(.lagging, let reason): if isLast { throw FailoverRefusal(.lagging, reason) }
      case .start where !isExpiring: return
      case .start:
        guard isLast else { break }
        throw FailoverRefusal(.unsettled, "the servers answer too slowly")
      }
      if isExpiring { try await pause() } else { try? await Task.sleep(for: Self.pollInterval) }
    }
  }

  /// Also reads the offset again, because an earlier pause may have expired.
  mutating func pause() async throws(FailoverRefusal) {
    var times =
      writePause
      ?? WritePause(wanted: pauseMilliseconds, downAfter: facts.downAfterMilliseconds, now: now)
    let duration = times.renew(at: now)
    let own: ServerLink.Inspection
    do throws(ConnectionError) {
      own = try await master.inspect(after: [["CLIENT", "PAUSE", "\(duration)", "WRITE"]])
    } catch {
      throw FailoverRefusal("\(master.address) does not answer (\(error.failure.reason))")
    }
    if case .error(let text) = own.replies[0] {
      throw FailoverRefusal("CLIENT PAUSE failed on \(master.address): \(text)")
    }
    times.answered(at: now)
    (facts.master, writePause) = (own.node, times)
    // Another handover has demoted this node. As a paused replica, it would delay the new master's
    // writes.
    if !own.node.identity.isMaster { _ = try? await master.ask([["CLIENT", "UNPAUSE"]]) }
  }

  /// The replicas come last, because a crash of the master shows in their links.
  private mutating func readServers() async throws(FailoverRefusal) {
    // Poll every sentinel, because a failover in progress is known only to its leader.
    let polls = await pollOtherSentinels()
    facts.otherSentinels = facts.otherSentinels.map { polls[$0.address] ?? $0 }
    do throws(ConnectionError) {
      facts.leader = try await leader.poll(
        site.masterName, timeoutMilliseconds: TopologyMonitor.askMilliseconds)
    } catch {
      throw FailoverRefusal("\(leader.address) does not answer (\(error.failure.reason))")
    }
    facts.replicas = await answers(of: Array(replicas.keys)) { [replicas] in
      try await replicas[$0]?.inspect().node
    }
  }

  func pollOtherSentinels() async -> [NodeAddress: SentinelPoll] {
    await answers(of: Array(otherSentinels.keys)) { [otherSentinels, site] in
      try await otherSentinels[$0]?.poll(
        site.masterName, timeoutMilliseconds: Self.recheckMilliseconds)
    }
  }

  private static func denial(_ reply: RESPValue) -> String? {
    guard case .error(let text) = reply else { return nil }
    return text.hasPrefix("NOPERM") || text.hasPrefix("ERR unknown") ? text : nil
  }

  private struct Sentinel {
    let link: ServerLink
    let poll: SentinelPoll
    /// Why this sentinel would reject any request for a failover.
    let denial: String?

    init(_ address: NodeAddress, _ site: Site) async throws {
      link = try await site.sentinelLinks.open(address)
      // A master's name cannot contain spaces.
      let trial = try await link.ask(
        [["SENTINEL", "FAILOVER", "no such master"]],
        timeoutMilliseconds: ServerLinks.replyMilliseconds)
      denial = SentinelHandover.denial(trial[0]).map { "\(address): \($0)" }
      poll = try await link.poll(
        site.masterName, timeoutMilliseconds: TopologyMonitor.askMilliseconds)
    }
  }
}
