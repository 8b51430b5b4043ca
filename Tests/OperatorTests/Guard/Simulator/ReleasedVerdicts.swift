// SPDX-License-Identifier: Apache-2.0
import Monitor
import Failover

@testable import ServerGuard

// The verdicts of version 1.1.0, for deployments that are partly upgraded and as a control.

extension NodeReport {
  func mayBeAhead(isMasterEmpty: Bool) -> Bool { hasReplicated || isMasterEmpty && hasData }
}

extension Answers<NodeReport> {
  /// Why a master must not return to these replicas. Nil after a cold start, in which no replica
  /// has more than its own disk held, unless the master has lost its data.
  func whyMasterMustWait(for replicas: [NodeAddress], isEmpty: Bool) -> String? {
    if let replica = replicas.first(where: { self[$0]?.mayBeAhead(isMasterEmpty: isEmpty) == true })
    {
      let master = isEmpty ? "this empty master" : "this master"
      return "replica \(replica) may have newer data, and no failover has replaced \(master) yet"
    }
    return replicas.first { self[$0] == nil }.map {
      "replica \(silence(of: $0)), and may have newer data"
    }
  }
}

extension SentinelSurvey {
  enum ReleasedVerdict: Equatable {
    /// The configuration already makes the node a replica.
    case startAsReplica
    case follow(NodeAddress)
    /// Every replica has restarted too.
    case startAsMaster
    case wait(String)
  }

  func releasedVerdict(
    isConfiguredAsReplica: Bool, isEmpty: Bool, isOwn: (NodeAddress) -> Bool,
    _ nodes: Answers<NodeReport>
  ) -> ReleasedVerdict {
    // Replicas must not wait, because a master waits for them after a cold start.
    if isConfiguredAsReplica, master.map(isOwn) != true { return .startAsReplica }
    guard let master else { return .wait(whyNoMajority ?? "the sentinels disagree on the master") }
    guard isOwn(master) else {
      // Each would wait for the other, until Sentinel might promote this node's older data.
      if nodes[master]?.identity.master.map(isOwn) == true {
        return .wait(
          "the sentinels name \(master), which has replicaof for this node; restart that node")
      }
      if nodes[master]?.identity.isMaster == true || replicas.contains(where: isOwn) {
        return .follow(master)
      }
      return .wait(
        "\(master) does not answer as the master; if it is this node, set replica-announce-ip")
    }
    if isFailingOver { return .wait("a failover is in progress") }
    if polls.contains(where: { $0.unannouncedCount > 0 }) {
      return .wait("a replica with replica-announced no may have newer data")
    }
    if let reason = nodes.whyMasterMustWait(for: replicas.filter { !isOwn($0) }, isEmpty: isEmpty) {
      return .wait(reason)
    }
    // Without a failover, the sentinels' files may have been reset, rather than the node's.
    let wasPromoted = polls.contains { $0.record?.configEpoch ?? 0 > 0 }
    return isConfiguredAsReplica && !wasPromoted ? .startAsReplica : .startAsMaster
  }
}

extension ClusterSurvey {
  enum ReleasedVerdict: Equatable {
    /// Another node has the slots, so this one becomes a replica when it rejoins.
    case rejoin
    /// Every replica has restarted too.
    case startAsMaster
    /// The cluster has failed to elect this replica. Without a majority, it needs a takeover.
    case promote(NodeAddress, hasMajority: Bool)
    case wait(String)
  }

  func releasedVerdict(_ reports: Answers<NodeReport>, isEmpty: Bool, electionTime: Duration)
    -> ReleasedVerdict
  {
    let ahead = reports.values.filter { $0.value.mayBeAhead(isMasterEmpty: isEmpty) }
    if tables.values.contains(where: isReplaced) {
      let late = replicas.first { tables[$0] != nil && ahead[$0] != nil }
      return late.map { .wait("replica \($0) does not follow the new master yet") } ?? .rejoin
    }
    guard let reason = reports.whyMasterMustWait(for: replicas, isEmpty: isEmpty) else {
      return .startAsMaster
    }
    // Only if every replica answers is it certain that none has won an election unseen.
    let all = replicas.compactMap { reports[$0] }
    let holders = replicas.compactMap { ahead[$0] }
    guard all.count == followers.count, followers.allSatisfy(isAnswering),
      holders.allSatisfy({ $0.linkDownTime >= electionTime }),
      let highest = holders.map(\.identity.offset).max(),
      let best = successors.first(where: { ahead[$0]?.identity.offset == highest })
    else { return .wait(reason) }
    return .promote(best, hasMajority: hasMajority)
  }
}
