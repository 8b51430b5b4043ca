// SPDX-License-Identifier: Apache-2.0

/// Whether a promoted replica is used before a sentinel reports it.
///
/// This saves about a second in each failover. If the leader dies within that second, the others
/// may keep the old master, and the writes since the promotion are lost.
package enum EarlyCutOver: String, Sendable, CaseIterable {
  /// Always wait for a second sentinel to report the new master.
  case never
  /// Only if a quorum marked the old master as down.
  case crash
  /// Also in a planned failover.
  case always

  /// Whether to use a promotion that only its leader knows about.
  func follows(isForced: Bool) -> Bool {
    switch self {
    case .never: false
    case .crash: !isForced
    case .always: true
    }
  }
}

/// What happens to requests while failover is impossible, for example without a quorum or a
/// replica.
package enum WhenImpossible: String, Sendable, CaseIterable {
  /// They wait as usual, because an operator may be fixing the problem.
  case wait
  /// They fail immediately with the reason.
  case fail
}

/// The settings of a ``MasterTracker``. Times are in milliseconds.
package struct TrackerConfiguration: Sendable {
  /// The name under which the sentinels monitor the master.
  package var masterName: String
  /// The first sentinels to ask; never dropped.
  package var seeds: [NodeAddress]
  /// What the tracker does about failovers.
  package var policy = FailoverPolicy()
  /// The maximum number of monitored sentinels. Seeds count, but are always monitored.
  package var sentinelsMax = 32
  /// The poll interval while everything is healthy.
  package var pollMilliseconds: Int64 = 4500
  /// The master's probe interval while everything is healthy.
  package var probeMilliseconds: Int64 = 1500
  /// The interval for an awaited or suspect node, and for a sentinel without a subscription.
  package var urgentProbeMilliseconds: Int64 = 100
  /// How long polling stays urgent after an event.
  package var urgentMilliseconds: Int64 = 3000
  /// How long a majority must report a lower epoch, over two polls, before it is accepted.
  package var resetMilliseconds: Int64 = 3000
  /// How long failover must be impossible before that is reported.
  package var impossibleAfterMilliseconds = Self.usualImpossibleAfterMilliseconds
  /// The default of ``impossibleAfterMilliseconds``.
  package static let usualImpossibleAfterMilliseconds: Int64 = 1500
  /// At startup, how long to wait for other sentinels after the first reply.
  package var settleMilliseconds: Int64 = 200
  /// After this much silence, a sentinel is tried at the address that others list for it.
  package var movedMilliseconds: Int64 = 30_000
  /// A discovered sentinel that is neither reachable nor listed is forgotten after this time.
  package var forgetMilliseconds: Int64 = 60_000
  /// How long a promoted replica accepts writes without a majority's confirmation. The leader
  /// checks the replica once a second, and then informs the others.
  package var provisionalMilliseconds = Self.usualProvisionalMilliseconds
  /// The default of ``provisionalMilliseconds``.
  package static let usualProvisionalMilliseconds: Int64 = 1200
  /// This host's extra delay before a fast failover, because all hosts see the same crash.
  package var fastFailoverDelayMilliseconds: Int64 = 0
  /// The master that the previous process last saw.
  package var savedMaster: SeenMaster?
  /// How long requests wait for a master.
  package var waitMilliseconds = FailoverPolicy.defaultWaitMilliseconds
  /// How long to wait for an unreachable leader, even if requests time out sooner. It may still
  /// promote its replica, and writes to the old master would then be lost.
  var leaderTimeoutMilliseconds: Int64 { max(waitMilliseconds, 15_000) }

  /// Creates the default settings for this master and these seeds.
  package init(masterName: String, seeds: [NodeAddress]) {
    self.masterName = masterName
    self.seeds = seeds
  }
}
