// SPDX-License-Identifier: Apache-2.0

/// Finds the node that is much slower than the others of its shard, for Sentinel and Cluster alike.
///
/// A node is slow if its delays exceed a budget, and are four times those of each peer. The
/// comparison keeps a sick app host, or a load that all servers share, from blaming one server.
/// Delays that would follow a master to any host do not count: its own work, and ``Congestion``.
package struct SlowNodeDetector: Sendable {
  private static let budgetMilliseconds: Int64 = 2000
  /// This smaller delay keeps a node marked as slow, so that the mark ends only once the node is
  /// clearly healthy.
  private static let suspicionMilliseconds: Int64 = 500
  private static let promptMilliseconds: Int64 = 1000
  private static let outlierFactor: Int64 = 4
  private static let markMilliseconds: Int64 = 30_000
  /// Longer than TCP's first retransmission takes.
  private static let stalledMilliseconds: Int64 = 400
  /// On a full link, one replica's connection can lose several retransmissions in a row.
  private static let congestedStallMilliseconds: Int64 = 3500
  /// A delay below this, or one that a master's own work explains, is investigated only briefly.
  private static let noticeableMilliseconds: Int64 = 100
  private static let followUpMilliseconds: Int64 = 1000

  package private(set) var speeds = NodeSpeeds()
  private var peers: [NodeAddress: [NodeAddress]] = [:]
  private var nodes: [NodeAddress: NodeDelays] = [:]
  /// When each node was last marked as slow. The mark outlasts a change of role, and the node's
  /// absence.
  private var markedAt: [NodeAddress: Int64] = [:]
  /// When each node was last suspected. That outlasts a change of master, because it matters in the
  /// failover.
  private var suspectedAt: [NodeAddress: Int64] = [:]
  private var lostPacketAt: [NodeAddress: Int64] = [:]
  /// The nodes whose shards need frequent samples for a verdict.
  private var investigated: Set<NodeAddress> = []

  package init() {}

  /// Sets the nodes of each shard, and ends the marks that have expired.
  package mutating func watch(_ shards: [Set<NodeAddress>], at now: Int64) {
    let previous = Set(nodes.keys).union(markedAt.keys).union(suspectedAt.keys).union(
      lostPacketAt.keys)
    peers = [:]
    for shard in shards {
      for node in shard { peers[node] = shard.filter { $0 != node }.sorted { "\($0)" < "\($1)" } }
    }
    nodes = peers.keys.reduce(into: [:]) { $0[$1] = nodes[$1] ?? NodeDelays() }
    for node in previous { judge(node, now) }
  }

  package func isWatching(_ node: NodeAddress) -> Bool { nodes[node] != nil }

  /// Whether to ask a node many times a second, because it or a peer stands out.
  package func needsFrequentSamples(of node: NodeAddress) -> Bool {
    investigated.contains(node) || !investigated.isDisjoint(with: peers[node] ?? [])
  }

  package mutating func asked(_ node: NodeAddress, at now: Int64) { nodes[node]?.asked(at: now) }

  /// The node has refused or closed the connection, or has replied with an error.
  package mutating func interrupted(_ node: NodeAddress, at now: Int64) {
    nodes[node]?.interrupted()
    judge(node, now)
  }

  package mutating func answered(_ node: NodeAddress, _ sample: NodeSample, at now: Int64) {
    if sample.wasRetransmitted { lostPacketAt[node] = now }
    let others = answeringPeers(of: node, now)
    nodes[node]?.answered(sample, peers: others, at: now)
    for member in [node] + (peers[node] ?? []) { judge(member, now) }
  }

  private func answeringPeers(of node: NodeAddress, _ now: Int64) -> [NodeDelays] {
    (peers[node] ?? []).compactMap { nodes[$0] }.filter {
      $0.last != nil && now - ($0.askedAt ?? now) < NodeDelays.window
    }
  }

  /// Whether a master's traffic fills the link of this node's host, which other shards may share.
  private func isCongested(_ address: NodeAddress, _ now: Int64) -> Bool {
    nodes.contains { $0.key.host == address.host && $0.value.congestion.isRecent(at: now) }
  }

  private mutating func judge(_ address: NodeAddress, _ now: Int64) {
    let node = nodes[address] ?? NodeDelays()
    let shard = [address] + (peers[address] ?? [])
    let own = node.sum(at: now, isCongested: isCongested(address, now))
    let others = answeringPeers(of: address, now).map { $0.sum(at: now) }
    let isLagExplained = shard.contains {
      ($0 == address || nodes[$0]?.isMaster == true) && isCongested($0, now)
    }
    // A master is not compared with its replicas' lag, which its own slowness would cause.
    let worstPeer = others.map { $0.total + (node.isMaster ? 0 : $0.lag) }.max()
    func standsOut(_ delay: Int64) -> Bool {
      worstPeer.map { delay > Self.outlierFactor * $0 } ?? false
    }
    // Lost packets may concern only this host, unless they delay replication too.
    let isShared = !own.isLossy || (node.isMaster ? others : [own]).contains(where: \.wasBehind)
    let delay = own.counted + (isLagExplained ? 0 : own.lag)
    let isSuspected = isShared && standsOut(delay) && delay > Self.suspicionMilliseconds
    if let at = markedAt[address], now - at >= Self.markMilliseconds { markedAt[address] = nil }
    if isSuspected, delay > Self.budgetMilliseconds || markedAt[address] != nil {
      markedAt[address] = max(markedAt[address] ?? .min, node.lateAt ?? now)
    }
    let isSlow = markedAt[address] != nil
    speeds.slow.include(address, if: isSlow)
    // Another host may not have noticed the congestion, and may then avoid a lagging replica.
    let isLagging = standsOut(own.lag) && own.lag > Self.suspicionMilliseconds
    if isSuspected || isLagging || node.currentLag >= Self.stalledMilliseconds / 2 {
      suspectedAt[address] = node.lateAt
    }
    if let at = suspectedAt[address], now - at >= NodeDelays.window { suspectedAt[address] = nil }
    speeds.suspected.include(address, if: suspectedAt[address] != nil)
    if let at = lostPacketAt[address], now - at >= Self.markMilliseconds {
      lostPacketAt[address] = nil
    }
    speeds.lossy.include(address, if: lostPacketAt[address] != nil)
    let stall = isLagExplained ? Self.congestedStallMilliseconds : Self.stalledMilliseconds
    speeds.stalled.include(address, if: node.currentLag >= stall)
    let silence = now - (node.askedAt ?? now)
    speeds.prompt.include(
      address,
      if: !isSlow && now - (node.answeringSince ?? now) >= NodeDelays.window
        && max(own.counted, silence) < Self.promptMilliseconds)

    if let at = markedAt[address] {
      return investigated.include(address, if: now - at > Self.markMilliseconds / 2)
    }
    // Every host reconnects after a failover, which delays the nodes. More samples would add to it.
    guard !shard.contains(where: { nodes[$0]?.wasJustPromoted(at: now) == true }) else {
      return investigated.include(address, if: false)
    }
    let wasJustLate = node.lateAt.map { now - $0 < Self.followUpMilliseconds } ?? false
    let isNoticeable = delay >= Self.noticeableMilliseconds && standsOut(delay)
    investigated.include(
      address, if: isNoticeable || wasJustLate && (own.wasBehind || standsOut(own.total)))
  }
}

extension Set {
  fileprivate mutating func include(_ element: Element, if isMember: Bool) {
    guard isMember != contains(element) else { return }
    if isMember { insert(element) } else { remove(element) }
  }
}
