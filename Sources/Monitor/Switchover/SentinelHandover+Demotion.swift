// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// The steps after the request. If any of them fails, Sentinel performs it later.
extension SentinelHandover {
  private enum Progress {
    case requested
    /// These replicas follow the selected one, which is not a master yet.
    case chained([ServerLink])
    case demoted

    var isDemoted: Bool { if case .demoted = self { true } else { false } }
  }

  /// Daemons stop sending writes when the leader announces its failover. This lets their last
  /// writes finish, and ends before the leader's third tick promotes a replica.
  private static let fenceTime = Duration.milliseconds(50)
  /// Lets daemons read the old master's last replies, and the other sentinels see the new master.
  private static let drainTime = Duration.seconds(1)

  /// Points the other nodes at the promoted one, and returns it once the leader has seen it.
  @discardableResult
  package mutating func finish(until deadline: ContinuousClock.Instant) async throws -> NodeAddress
  {
    var progress = Progress.requested
    let result: Result<NodeAddress, any Error>
    do {
      result = .success(try await awaitPromotion(until: deadline, &progress))
    } catch {
      result = .failure(error)
    }
    switch (progress, result) {
    case (.chained(let replicas), .failure): await giveBack(replicas)
    case (.demoted, _) where purpose != .nodeStop: try await completeDemotion()
    default: break
    }
    return try result.get()
  }

  /// A master that has restarted could erase the replicas. This link ends with its process.
  private func giveBack(_ replicas: [ServerLink]) async {
    guard (try? await master.inspect())?.node.identity.isMaster == true else { return }
    let command: [String] = Self.replicaOf(facts.leader.master ?? site.master)
    for replica in replicas { _ = try? await replica.ask([command]) }
  }

  private mutating func awaitPromotion(
    until deadline: ContinuousClock.Instant, _ progress: inout Progress
  ) async throws -> NodeAddress {
    if !pausesFirst, freeze != .unavailable {
      try await Task.sleep(for: Self.fenceTime)
      try? await pause()
    }
    // A failover that takes longer is stuck, and must not keep a healthy master paused.
    let renewalsEnd = ContinuousClock.now + .milliseconds(Self.heldPauseMilliseconds)
    var link = leader
    repeat {
      if !progress.isDemoted, .now < renewalsEnd, let times = writePause, times.isRenewable,
        freeze == .renewed || times.isExpiring(at: now)
      {
        try? await pause()
      }
      if let poll = try? await link.poll(
        site.masterName, timeoutMilliseconds: TopologyMonitor.askMilliseconds),
        let named = poll.master
      {
        let isSeen = named != facts.leader.master
        let selected = poll.replicas?.first { $0.flags.contains(.promoted) }?.address
        if case .requested = progress, let selected {
          progress = .chained(await chainReplicas(to: selected))
        }
        // This cannot wait for the leader, because the pause may expire first.
        if !progress.isDemoted, let node = isSeen ? named : selected, await follow(node) {
          progress = .demoted
        }
        if isSeen { return named }
        guard poll.record?.flags.contains(.failoverInProgress) == true else {
          throw FailoverRefusal("sentinel \(link.address) has aborted the failover", isFinal: true)
        }
      } else {
        try await Task.sleep(for: Self.pollInterval * 10)
        link = (try? await site.sentinelLinks.open(link.address)) ?? link
      }
      try await Task.sleep(for: Self.pollInterval)
    } while .now < deadline
    throw FailoverRefusal(
      "sentinel \(link.address) has not promoted a replica in time", isFinal: true)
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

  /// Returns false if the selected replica is not a master yet.
  private func follow(_ selected: NodeAddress) async -> Bool {
    guard let promoted = try? await site.nodeLinks.reach(selected).node.identity, promoted.isMaster
    else { return false }
    let command: [String] = Self.replicaOf(selected)
    let others: [NodeAddress] = (facts.leader.replicas ?? []).filter {
      $0.address != selected && !$0.flags.contains(.subjectivelyDown)
    }.map(\.address)
    // Paused writes then get READONLY.
    async let demotion = try? master.ask(
      [command] + (freeze == .held ? [["CLIENT", "UNPAUSE"]] : []))
    _ = await answers(of: others) { [site] address -> [RESPValue]? in
      let replica = try await site.nodeLinks.open(address).inspect()
      let node = replica.node.identity
      guard !node.isMaster, Repointing.whyFullResync(of: node, from: promoted) == nil
      else { return nil }
      return try await replica.link.ask([command])
    }
    _ = await demotion
    return true
  }

  /// Sentinel leaves a node alone that already follows the new master. It would have saved the role
  /// and disconnected the clients, which is how those that bypass Holdfast notice a failover.
  private func completeDemotion() async throws {
    try await Task.sleep(for: Self.drainTime)
    _ = try? await master.ask([
      ["CONFIG", "REWRITE"], ["CLIENT", "KILL", "TYPE", "normal"],
      ["CLIENT", "KILL", "TYPE", "pubsub"],
    ])
  }
}
