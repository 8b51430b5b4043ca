// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// The steps after the request. If any of them fails, Sentinel performs it later.
//
// The old master keeps its role until a second sentinel reports the new one. Before that, a failure
// of the leader or of the selected replica leaves the sentinels with the old master. If that node
// were a replica by then, the sentinels would need half a minute to notice.
extension SentinelHandover {
  /// What the handover has done to the other replicas.
  private enum Replicas {
    case untouched
    /// They follow the selected replica, which is not a master yet.
    case chained([ServerLink])
    case repointed([ServerLink])
    case givenBack

    var areRepointed: Bool { if case .repointed = self { true } else { false } }

    var moved: [ServerLink] {
      switch self {
      case .chained(let links), .repointed(let links): links
      case .untouched, .givenBack: []
      }
    }
  }

  /// Lets daemons read the old master's last replies, and the other sentinels see the new master.
  private static let drainTime = Duration.seconds(1)

  /// Points the other nodes at the promoted one, and returns it once the sentinels report it.
  @discardableResult
  package mutating func finish(until deadline: ContinuousClock.Instant) async throws -> NodeAddress
  {
    var others = Replicas.untouched
    let promoted: NodeAddress
    do {
      promoted = try await awaitPromotion(until: deadline, &others)
    } catch {
      await giveBack(&others)
      throw error
    }
    if let identity = await demote(inFavorOf: promoted) {
      if !others.areRepointed { _ = await repoint(to: promoted, identity) }
      if purpose != .nodeStop { try await completeDemotion() }
    }
    return promoted
  }

  /// Returns the promoted node's report; nil if it is not a master, and nothing was changed.
  private func demote(inFavorOf node: NodeAddress) async -> NodeIdentity? {
    guard let identity = try? await site.nodeLinks.reach(node).node.identity, isPromoted(identity)
    else { return nil }
    // Paused writes then get READONLY.
    _ = try? await master.ask(
      [Self.replicaOf(node)] + (freeze == .held ? [["CLIENT", "UNPAUSE"]] : []))
    return identity
  }

  /// Polls the leader until the sentinels report a new master. Meanwhile it keeps the old master
  /// paused, moves the other replicas to the selected one, and aborts a failover that is stuck.
  private mutating func awaitPromotion(
    until deadline: ContinuousClock.Instant, _ others: inout Replicas
  ) async throws -> NodeAddress {
    var watch = PromotionWatch(
      oldMaster: facts.leader.master, freeze: freeze,
      renewalMilliseconds: Self.heldPauseMilliseconds, now: now)
    var link = leader
    repeat {
      if watch.shouldRenew(writePause, at: now) { try? await pause() }
      let poll = try? await link.poll(
        site.masterName, timeoutMilliseconds: TopologyMonitor.askMilliseconds)
      switch watch.step(after: poll, at: now) {
      case .wait: break
      case .follow(let selected):
        await move(&others, to: selected)
        await demoteBeforePauseExpires(inFavorOf: selected, others)
      case .abort(let poll):
        await FailoverAbort(masterName: site.masterName, links: site.sentinelLinks).send(to: poll)
      case .giveBack: await giveBack(&others)
      case .fail: throw FailoverRefusal("sentinel \(link.address) has aborted the failover")
      case .confirm(let named):
        if let promoted = await confirmedMaster(leaderNames: named) { return promoted }
      case .reconnect(let givesBack):
        if let promoted = await confirmedMaster(leaderNames: nil) { return promoted }
        if givesBack { await giveBack(&others) }
        try await Task.sleep(for: Self.pollInterval * 10)
        do throws(ConnectionError) {
          link = try await site.sentinelLinks.open(link.address)
        } catch {
          watch.reconnectFailed(error.failure)
        }
      }
      try await Task.sleep(for: Self.pollInterval)
    } while .now < deadline
    throw FailoverRefusal(
      "sentinel \(link.address) has not promoted a replica in time", isFinal: true)
  }

  /// Demotes the old master early if its pause cannot be renewed, as with a short
  /// `down-after-milliseconds`. It would otherwise resume, and get ahead of the promoted replica.
  private mutating func demoteBeforePauseExpires(inFavorOf node: NodeAddress, _ others: Replicas)
    async
  {
    guard others.areRepointed, let times = writePause, !times.isRenewable,
      times.isExpiring(at: now)
    else { return }
    if await demote(inFavorOf: node) != nil { writePause = nil }
  }

  /// The new master, once the promotion can no longer die with its leader. The leader's report is
  /// enough only if no other sentinel answers.
  private func confirmedMaster(leaderNames named: NodeAddress?) async -> NodeAddress? {
    let polls = await pollOtherSentinels()
    guard !polls.isEmpty else { return named }
    let epoch = facts.leader.record?.configEpoch ?? 0
    return polls.values.first { $0.record?.configEpoch ?? 0 > epoch }?.master
  }

  private func move(_ others: inout Replicas, to selected: NodeAddress) async {
    if case .untouched = others { others = .chained(await chainReplicas(to: selected)) }
    guard case .chained(let chained) = others,
      let identity = try? await site.nodeLinks.open(selected)
        .inspect(timeoutMilliseconds: ServerLinks.replyMilliseconds).node.identity,
      isPromoted(identity)
    else { return }
    others = .repointed(chained + (await repoint(to: selected, identity)))
  }

  /// Points the moved replicas back at the old master, unless it has restarted and could erase
  /// their data. A restart closes the link to the master, so the check then fails.
  private func giveBack(_ others: inout Replicas) async {
    let moved = others.moved
    others = .givenBack
    guard !moved.isEmpty, (try? await master.inspect())?.node.identity.isMaster == true
    else { return }
    let command: [String] = Self.replicaOf(facts.leader.master ?? site.master)
    for replica in moved { _ = try? await replica.ask([command]) }
  }

  /// A paused master still pings its replicas, which advances their offsets. Behind the selected
  /// replica, the others cannot get ahead of it.
  private func chainReplicas(to selected: NodeAddress) async -> [ServerLink] {
    let timeout = Self.recheckMilliseconds
    guard writePause != nil,
      let source = try? await replicas[selected]?.inspect(timeoutMilliseconds: timeout).node
        .identity,
      source.isLinkedToMaster
    else { return [] }
    let others: [NodeAddress] = replicas.keys.filter { $0 != selected }
    let links = await answers(of: others) { [replicas] address -> ServerLink? in
      guard let replica = try await replicas[address]?.inspect(timeoutMilliseconds: timeout),
        replica.node.identity.isLinkedToMaster, replica.node.identity.offset == source.offset
      else { return nil }
      _ = try await replica.link.ask([Self.replicaOf(selected)])
      return replica.link
    }
    return Array(links.values)
  }

  private static func replicaOf(_ node: NodeAddress) -> [String] {
    ["REPLICAOF", node.host, "\(node.port)"]
  }

  /// False also for a node that has restarted, and so may have lost data.
  private func isPromoted(_ node: NodeIdentity) -> Bool {
    node.isMaster
      && (facts.candidates.contains { $0.runID == node.runID }
        || facts.replicas.values.contains { $0.identity.runID == node.runID })
  }

  /// Returns the replicas that now follow the promoted node.
  private func repoint(to node: NodeAddress, _ promoted: NodeIdentity) async -> [ServerLink] {
    let others: [NodeAddress] = (facts.leader.replicas ?? []).filter {
      $0.address != node && !$0.flags.contains(.subjectivelyDown)
    }.map(\.address)
    let links = await answers(of: others) { [site] address -> ServerLink? in
      let replica = try await site.nodeLinks.open(address)
        .inspect(timeoutMilliseconds: ServerLinks.replyMilliseconds)
      let own = replica.node.identity
      guard !own.isMaster, Repointing.whyFullResync(of: own, from: promoted) == nil
      else { return nil }
      _ = try await replica.link.ask([Self.replicaOf(node)])
      return replica.link
    }
    return Array(links.values)
  }

  /// Saves the old master's new role and disconnects its clients, which is how clients that bypass
  /// Holdfast notice a failover. Sentinel skips both steps for a node that already follows the new
  /// master.
  private func completeDemotion() async throws {
    // An operator's script may restart the node as soon as the switchover is reported.
    _ = try? await master.ask([["CONFIG", "REWRITE"]])
    try await Task.sleep(for: Self.drainTime)
    _ = try? await master.ask([
      ["CLIENT", "KILL", "TYPE", "normal"], ["CLIENT", "KILL", "TYPE", "pubsub"],
    ])
  }
}
