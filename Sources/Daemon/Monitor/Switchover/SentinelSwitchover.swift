// SPDX-License-Identifier: Apache-2.0

import Failover

// A daemon's use of ``SentinelHandover``.
extension TopologyMonitor {
  private static let promotionTime = Duration.seconds(15)

  /// Starts a switchover, and returns the sentinel that leads it.
  ///
  /// - Parameter allowsLag: If nil, lag is allowed unless writes may be confirmed without a slow
  ///   replica.
  package func commandFailover(allowsLag: Bool?) async throws(FailoverRefusal) -> NodeAddress {
    let isForced = allowsLag ?? !configuration.policy.avoidsSlowNodes
    var handover = try await prepareHandover(isForced ? .forced : .requested)
    try await handover.check()
    try await start(&handover, by: .max)
    return handover.leader.address
  }

  /// Whether a switchover would pause the master, which makes a test write unnecessary.
  package func switchoverPausesMaster() async throws(FailoverRefusal) -> Bool {
    try await prepareHandover(.requested).freeze == .held
  }

  /// How long to delay a switchover so that writes pause as briefly as possible. Zero for
  /// asynchronous writes, which resume at the promotion in any case.
  package func switchoverDelayMilliseconds() async -> Int64 {
    let start = Self.nowMilliseconds
    guard configuration.areWritesReplicated(), var handover = try? await prepareHandover(.forced),
      (try? await handover.check()) != nil
    else { return 0 }
    let drain = handover.freeze == .unavailable ? 0 : HandoverNotice.drainMilliseconds
    return SwitchoverTiming.delayMilliseconds(
      replicas: handover.facts.leader.replicas ?? [],
      checkMilliseconds: Self.nowMilliseconds - start + drain)
  }

  func prepareHandover(_ purpose: SwitchoverPurpose) async throws(FailoverRefusal)
    -> SentinelHandover
  {
    guard case .sentinels(_, let name) = configuration.mode else {
      throw FailoverRefusal("there are no sentinels because redis.address is set")
    }
    let status = status
    guard let master = status.view.address else { throw FailoverRefusal("no master is known yet") }
    let all = status.sentinels.filter { $0.isReachable && !$0.isForeign }.map(\.address)
    // A sentinel on a slow master's host would only delay the others.
    let remote = all.filter { $0.host != master.host }
    let areRemoteEnough = purpose == .automatic && 2 * remote.count > status.sentinelsKnown
    var site = SentinelHandover.Site(
      masterName: name, master: master, sentinels: areRemoteEnough ? remote : all,
      nodeLinks: nodeLinks, sentinelLinks: sentinelLinks)
    site.isHostHealthy = purpose != .automatic && !nodeSpeeds.mayBeSick(master)
    var handover = try await SentinelHandover(site, purpose: purpose)
    handover.facts.areWritesReplicated = configuration.areWritesReplicated()
    handover.facts.avoidsSlowNodes = configuration.policy.avoidsSlowNodes
    if configuration.policy.avoidsSlowNodes {
      handover.facts.exemptNodes = status.avoidedByAnyDaemon(given: nodeSpeeds)
    }
    return handover
  }

  /// Returns when the leader has accepted. The demotion follows in the background.
  func start(_ handover: inout SentinelHandover, by deadline: Int64) async throws(FailoverRefusal) {
    let sentAt = try await handover.start(by: deadline)
    inbox.post(.failoverAccepted(by: handover.leader.address, sentAt: sentAt))
    guard handover.freeze == .held else { return }
    Task { [started = handover] in
      var handover = started
      // The tracker reports a failover that is aborted or stuck.
      _ = try? await handover.finish(until: .now + Self.promotionTime)
    }
  }
}
