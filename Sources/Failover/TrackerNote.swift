// SPDX-License-Identifier: Apache-2.0

/// Something worth a line in the journal.
public enum TrackerNote: Sendable, Equatable {
  /// A node became the master of a new generation; `old` is nil at the first. Where no sentinel
  /// names the new one yet, `epoch` is the old one's, and the switch `isEarly`.
  case masterSwitched(
    old: NodeAddress?, new: NodeAddress, epoch: UInt64, isEarly: Bool, generation: UInt64,
    evidence: String)
  /// The same generation is used again after a gap.
  case masterReachable(NodeAddress, generation: UInt64)
  /// The master does not answer us.
  case masterUnreachableFromHere(NodeAddress, reason: String)
  /// A node claims to be master and is not used.
  case staleMasterRefused(NodeAddress, reason: String)
  /// A majority of the sentinels follows: the generation is no longer provisional.
  case generationConfirmed(UInt64, epoch: UInt64)
  /// A promotion that was followed early was not completed: what was written to it is lost, unless
  /// its leader comes back and completes it.
  case generationAbandoned(UInt64, NodeAddress)
  /// Writes wait.
  case fenceRaised(number: UInt64, reason: String)
  /// Writes go on.
  case fenceLifted(number: UInt64, reason: String)
  /// No failover can come: requests fail fast.
  case hopeless(reason: String)
  /// A master's host refuses connections: a sentinel was told to replace the master at once.
  case failoverHastened(NodeAddress, sentinel: NodeAddress)
  /// The same, but Sentinel is left alone, for this reason.
  case failoverNotHastened(NodeAddress, reason: String)
  /// A sentinel began a failover.
  case failoverStarted(sentinel: NodeAddress)
  /// A sentinel gave one up; the rest of the event's name (`no-good-slave`, `not-elected`, ...).
  case failoverAborted(sentinel: NodeAddress, reason: String)
  /// One sentinel takes the master for down.
  case subjectivelyDown(NodeAddress, sentinel: NodeAddress)
  /// A quorum takes the master for down.
  case objectivelyDown(NodeAddress, sentinel: NodeAddress)
  /// A sentinel takes the master for up again.
  case masterUp(NodeAddress, sentinel: NodeAddress)
  /// A sentinel stopped answering.
  case sentinelLost(NodeAddress, reason: String)
  /// A sentinel answers (again).
  case sentinelBack(NodeAddress)
  /// Too few sentinels are alive for a failover.
  case quorumLost(alive: Int, needed: Int)
  /// Enough are alive again.
  case quorumRestored(alive: Int, needed: Int)
  /// Sentinels name different masters by the same epoch.
  case sentinelsDisagree(epoch: UInt64, masters: [NodeAddress])
  /// A sentinel watches another deployment whose master has the same name.
  case strangerFound(NodeAddress)
  /// The watched sentinels changed.
  case sentinelSetChanged([NodeAddress])
  /// A sentinel entered or left TILT (its clock jumped; it decides nothing meanwhile).
  case tilt(sentinel: NodeAddress, isOn: Bool)
  /// A sentinel does not know the configured master's name.
  case masterNameUnknown(sentinel: NodeAddress)
  /// A replica became promotable, or stopped being so.
  case replicaChanged(NodeAddress, isPromotable: Bool)
  /// After a planned failover the former master is no replica yet; or it is one now.
  case formerMaster(NodeAddress, isAwaited: Bool)
  /// A peer refused our credentials.
  case authenticationFailed(NodeAddress, isSentinel: Bool, message: String)
  /// This process stood still: nothing is sent before the master has answered again.
  case stoodStill
  /// TLS with a peer failed.
  case tlsFailed(NodeAddress, isSentinel: Bool, message: String)
}

extension TrackerNote: CustomStringConvertible {
  /// The one-line log message.
  public var description: String {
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
      "master \(node) refuses connections; asked sentinel \(sentinel) for a fast failover"
    case .failoverNotHastened(let node, let reason):
      "master \(node) refuses connections; skipping fast failover and waiting for Sentinel: "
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
