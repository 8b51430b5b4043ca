// SPDX-License-Identifier: Apache-2.0

// Declarations of earlier releases. Static functions stand in for enum cases whose payload has
// grown: they construct a value, but cannot be used in a pattern that binds it.

extension LinkEvent {
  /// A command failed with `MASTERDOWN`, which is handled like `READONLY`.
  @available(*, deprecated, renamed: "readOnly")
  package static var masterDown: LinkEvent { .readOnly }
}

extension SentinelPoll {
  /// Creates a poll from two `SENTINEL MASTER` replies read before and after the master's address.
  ///
  /// If their epochs differ, the address could belong to either one. The poll then has no
  /// ``record``, so the sentinel has no vote until its next poll.
  @available(*, deprecated, message: "Use init(address:id:record:master:peers:replicas:isTilted:).")
  package init(
    address: NodeAddress, id: String, before: MasterRecord?, master: NodeAddress?,
    after: MasterRecord?, peers: [PeerSentinel]? = nil, replicas: [ReplicaRecord]? = nil
  ) {
    self.init(
      address: address, id: id, record: before?.configEpoch == after?.configEpoch ? after : nil,
      master: master, peers: peers, replicas: replicas)
  }

  /// The `SENTINEL MASTER` reply.
  @available(*, deprecated, renamed: "record")
  package var before: MasterRecord? {
    get { record }
    set { record = newValue }
  }

  /// The `SENTINEL MASTER` reply.
  @available(*, deprecated, renamed: "record")
  package var after: MasterRecord? {
    get { record }
    set { record = newValue }
  }
}

extension TLSFailure {
  /// A prefix for TLS error messages. ``text(_:)`` does not add it.
  @available(*, deprecated, message: "Match ProbeFailure.tls or LinkEvent.tlsFailed instead.")
  package static let prefix = "TLS: "
}

extension TrackerAction {
  /// Polls a sentinel, including its lists of sentinels and replicas.
  @available(*, deprecated, message: "Use pollSentinel(_:withLists:).")
  @_disfavoredOverload
  package static func pollSentinel(_ address: NodeAddress) -> TrackerAction {
    .pollSentinel(address, withLists: true)
  }
}

extension TrackerNote {
  /// A switch to a master that the sentinels already report.
  @available(*, deprecated, message: "Add the isEarly argument.")
  @_disfavoredOverload
  package static func masterSwitched(
    old: NodeAddress?, new: NodeAddress, epoch: UInt64, generation: UInt64, evidence: String
  ) -> TrackerNote {
    .masterSwitched(
      old: old, new: new, epoch: epoch, isEarly: false, generation: generation, evidence: evidence)
  }

  /// A confirmed generation, with epoch 0.
  @available(*, deprecated, message: "Use generationConfirmed(_:epoch:).")
  @_disfavoredOverload
  package static func generationConfirmed(_ generation: UInt64) -> TrackerNote {
    .generationConfirmed(generation, epoch: 0)
  }

  /// How urgent a note is.
  @available(*, deprecated, message: "Choose a log level by switching over the note.")
  package enum Severity: Sendable, Equatable {
    /// Routine.
    case info
    /// Significant, but nothing is wrong.
    case notice
    /// Something is degraded.
    case warning
    /// Requests wait or fail.
    case error
  }

  /// How urgent this note is.
  @available(*, deprecated, message: "Choose a log level by switching over the note.")
  package var severity: Severity {
    switch self {
    case .sentinelBack, .sentinelSetChanged, .generationConfirmed, .replicaChanged, .formerMaster:
      .info
    case .masterSwitched, .masterReachable, .masterUp, .quorumRestored, .failoverStarted,
      .fenceRaised, .fenceLifted, .failoverHastened, .failoverNotHastened:
      .notice
    case .staleMasterRefused, .subjectivelyDown, .objectivelyDown, .sentinelLost,
      .sentinelsDisagree, .tilt, .masterNameUnknown, .failoverAborted, .quorumLost, .strangerFound,
      .stoodStill:
      .warning
    case .masterUnreachableFromHere, .generationAbandoned, .hopeless, .authenticationFailed,
      .tlsFailed:
      .error
    }
  }
}

/// Whether to trigger a failover before Sentinel's `down-after-milliseconds` expires.
@available(*, deprecated, renamed: "FastFailoverMode")
package typealias Haste = FastFailoverMode

extension TrackerConfiguration {
  /// Whether to trigger a failover when the master is provably dead.
  @available(*, deprecated, renamed: "fastFailover")
  package var haste: FastFailoverMode {
    get { fastFailover }
    set { fastFailover = newValue }
  }

  /// This host's extra delay before a fast failover.
  @available(*, deprecated, renamed: "fastFailoverDelayMilliseconds")
  package var hasteDelayMilliseconds: Int64 {
    get { fastFailoverDelayMilliseconds }
    set { fastFailoverDelayMilliseconds = newValue }
  }
}
