// SPDX-License-Identifier: Apache-2.0

/// Why a running master is replaced.
package enum SwitchoverPurpose: Sendable, CaseIterable {
  /// An operator has requested the switchover.
  case requested
  /// An operator has requested the switchover, and accepts a lagging replica.
  case forced
  /// The master is about to stop, so a refusal only leaves the failover to the servers.
  case nodeStop
  /// A daemon has decided on the switchover, so it must be free of risk.
  case automatic
}

package enum SwitchoverVerdict: Sendable, Equatable {
  case start
  case wait(SwitchoverDelay, String)
  case refuse(String)
}

/// How a handover keeps the old master's offset from advancing.
package enum WriteFreeze: Sendable {
  /// Only the daemons' fences stop writes.
  case unavailable
  /// Short pauses that are renewed, because `CLIENT UNPAUSE` is denied.
  case renewed
  /// One pause, which is ended after the demotion.
  case held
}

/// What the servers report just before a switchover with Sentinel.
package struct SwitchoverFacts: Sendable {
  package struct Node: Sendable {
    package var identity: NodeIdentity
    /// Nil if `TIME` is denied.
    package var clock: ClockOffset?

    package init(identity: NodeIdentity, clock: ClockOffset?) {
      (self.identity, self.clock) = (identity, clock)
    }
  }

  package let address: NodeAddress
  /// Read before the replicas.
  package var master: Node
  package var leader: SentinelPoll
  package var otherSentinels: [SentinelPoll] = []
  /// The replicas that answer.
  package var replicas: [NodeAddress: Node] = [:]
  package var mayPause = true
  /// Whether the master allows both `REPLICAOF` and `CLIENT UNPAUSE`.
  package var mayDemote = true
  /// This property and the next come from the caller's own settings.
  package var areWritesReplicated = DurabilityPolicy().mode == .replicated
  package var avoidsSlowNodes = FailoverPolicy().avoidsSlowNodes
  /// The slow nodes that some daemon's writes might not have waited for.
  package var exemptNodes: Set<NodeAddress> = []

  package init(address: NodeAddress, master: Node, leader: SentinelPoll) {
    (self.address, self.master, self.leader) = (address, master, leader)
  }

  /// The sentinels that can lead, in an order that all hosts share, because two leaders may promote
  /// two nodes.
  ///
  /// - Parameter isHostHealthy: Whether the master's host is neither slow nor about to stop. It
  ///   then comes first, because a leader that is cut off together with the selected replica
  ///   completes its failover alone, and overrules the other sentinels when it returns. Otherwise
  ///   it comes last, because a failover dies with its leader.
  package static func leaders(
    among polls: [SentinelPoll], mastersHost names: Set<String>, isHostHealthy: Bool = false
  ) -> [SentinelPoll] {
    func rank(_ poll: SentinelPoll) -> (Int, String) {
      (names.contains(poll.address.host) == isHostHealthy ? 0 : 1, poll.id)
    }
    let newest: UInt64? = polls.compactMap(\.record?.configEpoch).max()
    return polls.filter { poll in
      poll.record?.configEpoch == newest && poll.isTilted != true
        && (poll.replicas ?? []).contains(where: \.isPromotable)
    }.sorted { rank($0) < rank($1) }
  }

  /// The replicas that the leader might select. The leader ranks them by outdated offsets, so any
  /// of them may win.
  package var candidates: [ReplicaRecord] {
    (leader.replicas ?? []).filter { $0.priority > 0 && !$0.flags.contains(.subjectivelyDown) }
  }

  /// The shortest timeout of any sentinel, and at most the default one.
  package var downAfterMilliseconds: Int64 {
    ([leader] + otherSentinels).compactMap(\.record?.downAfterMilliseconds).filter { $0 > 0 }
      .reduce(30_000, min)
  }

  package func freeze(for purpose: SwitchoverPurpose) -> WriteFreeze {
    guard mayPause, leader.unannouncedCount == 0 else { return .unavailable }
    return mayDemote ? .held : purpose == .nodeStop ? .renewed : .unavailable
  }

  /// Whether daemons may confirm writes without a slow replica. Their settings may differ from a
  /// guard's, but they restrict a sentinel first, unless all sentinels share the replica's host.
  private var mayAnyDaemonOmitReplica: Bool {
    avoidsSlowNodes && areWritesReplicated
      || ([leader] + otherSentinels).contains { $0.record?.restriction.isVoteOnly == true }
  }

  /// Whether daemons might confirm writes without this replica. A guard (`nodeStop`) cannot tell
  /// which replica is slow, so it assumes this of every replica if daemons may omit any.
  private func isExempt(_ replica: NodeAddress, _ purpose: SwitchoverPurpose) -> Bool {
    exemptNodes.contains(replica) || purpose == .nodeStop && mayAnyDaemonOmitReplica
  }

  package func verdict(for purpose: SwitchoverPurpose) -> SwitchoverVerdict {
    if let problem = sentinelProblem { return .wait(.unsettled, problem) }
    if let problem = roleProblem ?? freezeProblem(purpose) { return .refuse(problem) }
    for replica in candidates {
      if let objection = objection(to: replica, purpose) { return objection }
    }
    let lagging: [String] = candidates.compactMap { replica in
      guard let node = replicas[replica.address]?.identity else {
        // Sentinel skips a disconnected replica, but a slow one may reconnect at any moment.
        let isDead = replica.flags.contains(.disconnected) && !isExempt(replica.address, purpose)
        let isIgnored = isDead && (purpose == .requested || purpose == .forced)
        return isIgnored ? nil : "replica \(replica.address) does not answer"
      }
      let isLevel =
        node.isLinkedToMaster && node.replicationID == master.identity.replicationID
        && node.offset >= master.identity.offset
      return isLevel ? nil : "replica \(replica.address) is not in sync"
    }
    return lagging.isEmpty ? .start : .wait(.lagging, lagging.joined(separator: ", "))
  }

  private var sentinelProblem: String? {
    for poll in [leader] + otherSentinels {
      if poll.record?.flags.contains(.failoverInProgress) == true {
        return "\(poll.address) reports that a failover is already in progress"
      }
      if let problem = SwitchoverChecks.roleProblem(at: poll.address, replicas: poll.replicas ?? [])
      {
        return problem
      }
    }
    return nil
  }

  private var roleProblem: String? {
    guard master.identity.isMaster else { return "\(address) does not answer as the master" }
    // A sentinel may know the master under another name.
    guard leader.master == address || leader.record?.runID == master.identity.runID else {
      return "sentinel \(leader.address) reports another master"
    }
    return candidates.isEmpty ? "no replica can be promoted" : nil
  }

  private func freezeProblem(_ purpose: SwitchoverPurpose) -> String? {
    guard freeze(for: purpose) == .unavailable else { return nil }
    let isHidden = leader.unannouncedCount > 0
    let cause =
      isHidden
      ? "a replica with replica-announced no cannot be checked"
      : "Holdfast's user needs +client|pause, +client|unpause and +replicaof to pause the master"
    switch purpose {
    case .forced: return nil
    case .automatic: return cause
    case .nodeStop where isHidden: return cause
    case .requested, .nodeStop:
      // Without a pause, a slow replica could fall behind again between the check and the daemons'
      // fences.
      let slow = candidates.first { isExempt($0.address, purpose) }
      return slow.map { "replica \($0.address) may be slow, and \(cause)" }
    }
  }

  private func objection(to replica: ReplicaRecord, _ purpose: SwitchoverPurpose)
    -> SwitchoverVerdict?
  {
    guard let node = replicas[replica.address] else { return nil }
    if purpose != .nodeStop, let clock = node.clock, let reference = master.clock,
      let problem = SwitchoverChecks.clockProblem(of: replica.address, clock, master: reference)
    {
      return .refuse(problem)
    }
    // A guard always makes these checks, because its settings may differ from the daemons'.
    guard areWritesReplicated || purpose == .nodeStop else { return nil }
    let problem =
      SwitchoverChecks.linkProblem(
        of: replica, linkStatus: node.identity.isLinkedToMaster ? "up" : "down")
      ?? SwitchoverChecks.chainProblem(
        of: node.identity, at: replica.address, among: leader.replicas ?? [],
        master: (address, master.identity))
    return problem.map { .wait(.unsettled, $0) }
  }
}
