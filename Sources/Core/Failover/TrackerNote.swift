// SPDX-License-Identifier: Apache-2.0

/// A log event of the tracker.
package enum TrackerNote: Sendable, Equatable {
  /// A new generation started; `old` is nil for the first. After an early cut-over, `isEarly` is
  /// true and `epoch` is still the old master's.
  case masterSwitched(
    old: NodeAddress?, new: NodeAddress, epoch: UInt64, isEarly: Bool, generation: UInt64,
    evidence: String)
  /// The same generation is used again after a gap.
  case masterReachable(NodeAddress, generation: UInt64)
  /// The master is unreachable from this host.
  case masterUnreachableFromHere(NodeAddress, reason: String)
  /// A node claims to be master and is not used.
  case staleMasterRefused(NodeAddress, reason: String)
  /// A majority of the sentinels reports the master, so it is no longer provisional.
  case generationConfirmed(UInt64, epoch: UInt64)
  /// The promotion behind an early cut-over was not completed. Its writes are lost unless its
  /// leader comes back and completes it.
  case generationAbandoned(UInt64, NodeAddress)
  /// Writes are paused.
  case fenceRaised(number: UInt64, reason: String)
  /// Writes resume.
  case fenceLifted(number: UInt64, reason: String)
  /// Failover is impossible, so requests fail immediately.
  case hopeless(reason: String)
  /// The master is dead or its host is lost, and a fast failover was requested.
  case failoverHastened(NodeAddress, sentinel: NodeAddress)
  /// The master is unreachable, but fast failover was skipped for this reason.
  case failoverNotHastened(NodeAddress, reason: String)
  /// A sentinel began a failover.
  case failoverStarted(sentinel: NodeAddress)
  /// A sentinel aborted a failover; `reason` is the event's suffix, such as `no-good-slave`.
  case failoverAborted(sentinel: NodeAddress, reason: String)
  /// One sentinel marked the master as down.
  case subjectivelyDown(NodeAddress, sentinel: NodeAddress)
  /// A quorum marked the master as down.
  case objectivelyDown(NodeAddress, sentinel: NodeAddress)
  /// A sentinel marked the master as up again.
  case masterUp(NodeAddress, sentinel: NodeAddress)
  /// A sentinel stopped answering.
  case sentinelLost(NodeAddress, reason: String)
  /// A sentinel is reachable again.
  case sentinelBack(NodeAddress)
  /// Too few sentinels are alive for a failover.
  case quorumLost(alive: Int, needed: Int)
  /// Enough are alive again.
  case quorumRestored(alive: Int, needed: Int)
  /// Sentinels report different masters for the same epoch.
  case sentinelsDisagree(epoch: UInt64, masters: [NodeAddress])
  /// A sentinel watches another deployment whose master has the same name.
  case strangerFound(NodeAddress)
  /// The watched sentinels changed.
  case sentinelSetChanged([NodeAddress])
  /// A sentinel entered or left TILT mode, in which it decides nothing.
  case tilt(sentinel: NodeAddress, isOn: Bool)
  /// A sentinel does not know the configured master's name.
  case masterNameUnknown(sentinel: NodeAddress)
  /// A replica became promotable, or stopped being so.
  case replicaChanged(NodeAddress, isPromotable: Bool)
  /// The former master has not become a replica yet, or now counts as one.
  case formerMaster(NodeAddress, isAwaited: Bool)
  /// A peer refused our credentials.
  case authenticationFailed(NodeAddress, isSentinel: Bool, message: String)
  /// This process was stalled. Requests wait until the master is verified again.
  case stoodStill
  /// TLS with a peer failed.
  case tlsFailed(NodeAddress, isSentinel: Bool, message: String)
}

extension TrackerNote: CustomStringConvertible {
  /// The one-line log message.
  package var description: String {
    switch self {
    case .masterSwitched(let old, let new, let epoch, let isEarly, let generation, let evidence):
      "master is \(new)\(old.map { ", was \($0)" } ?? "") "
        + "(\(isEarly ? "" : "epoch \(epoch), ")generation \(generation)): \(evidence)"
    case .masterReachable(let node, let generation):
      "master \(node) is available again (generation \(generation))"
    case .masterUnreachableFromHere(let node, let reason):
      "master \(node) is unavailable from this host: \(reason)"
    case .staleMasterRefused(let node, let reason): "not using \(node) as the master: \(reason)"
    case .generationConfirmed(let generation, let epoch):
      "a majority of the reachable sentinels confirmed the new master "
        + "(epoch \(epoch), generation \(generation))"
    case .generationAbandoned(let generation, let node):
      "the promotion of \(node) was abandoned (generation \(generation)); "
        + "writes to it since the promotion may be lost"
    case .fenceRaised(let number, let reason): "writes paused (fence \(number)): \(reason)"
    case .fenceLifted(let number, let reason): "writes resumed (fence \(number)): \(reason)"
    case .hopeless(let reason): "no master, and failover is impossible: \(reason)"
    case .failoverHastened(let node, let sentinel):
      "master \(node) is unavailable; asked sentinel \(sentinel) for a fast failover"
    case .failoverNotHastened(let node, let reason):
      "master \(node) is unavailable; skipping fast failover and waiting for Sentinel: "
        + reason
    case .failoverStarted(let sentinel): "sentinel \(sentinel) is attempting a failover"
    case .failoverAborted(let sentinel, let reason):
      "sentinel \(sentinel) aborted the failover: \(reason)"
    case .subjectivelyDown(let node, let sentinel):
      "sentinel \(sentinel) marked master \(node) as down (+sdown)"
    case .objectivelyDown(let node, let sentinel):
      "sentinel \(sentinel) reports that a quorum marked master \(node) as down (+odown)"
    case .masterUp(let node, let sentinel): "sentinel \(sentinel) marked master \(node) as up again"
    case .sentinelLost(let sentinel, let reason):
      "sentinel \(sentinel) is unreachable: \(reason)"
    case .sentinelBack(let sentinel): "sentinel \(sentinel) is reachable"
    case .quorumLost(let alive, let needed):
      alive == 0
        ? "no sentinel is reachable; automatic failover may not be possible"
        : "quorum lost: a failover needs \(needed) sentinels, but only \(alive) "
          + (alive == 1 ? "is up" : "are up")
    case .quorumRestored(let alive, let needed):
      "quorum restored: \(alive) \(alive == 1 ? "sentinel is" : "sentinels are") up, "
        + "and a failover needs \(needed)"
    case .sentinelsDisagree(let epoch, let masters):
      "sentinels report different masters for epoch \(epoch) "
        + "(\(masters.map(\.description).joined(separator: " and "))); keeping the current master"
    case .strangerFound(let sentinel):
      "sentinel \(sentinel) monitors another deployment with the same master name; "
        + "ignoring its reports"
    case .sentinelSetChanged(let sentinels):
      "monitoring sentinels \(sentinels.map(\.description).joined(separator: ", "))"
    case .tilt(let sentinel, let isOn):
      "sentinel \(sentinel) \(isOn ? "entered" : "left") TILT mode"
    case .masterNameUnknown(let sentinel):
      "sentinel \(sentinel) does not monitor the configured master; check sentinel.master"
    case .replicaChanged(let node, let isPromotable):
      "replica \(node) \(isPromotable ? "can" : "cannot") be promoted"
    case .formerMaster(let node, let isAwaited):
      isAwaited
        ? "former master \(node) is not a replica yet; writes sent directly to it will be lost"
        : "former master \(node) now counts as a replica"
    case .authenticationFailed(let node, let isSentinel, let message):
      "\(isSentinel ? "sentinel" : "Redis") \(node) rejected the credentials: \(message) "
        + "(check \(isSentinel ? "sentinel" : "redis").passwordFile)"
    case .stoodStill:
      "holdfastd was stalled; re-verifying the master before sending requests"
    case .tlsFailed(let node, let isSentinel, let message):
      "TLS handshake with \(isSentinel ? "sentinel" : "Redis") \(node) failed: \(message)"
    }
  }
}
