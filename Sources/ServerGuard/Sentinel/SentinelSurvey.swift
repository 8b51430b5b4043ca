// SPDX-License-Identifier: Apache-2.0
import Failover

/// What the sentinels report, and what follows from it for a node's start.
struct SentinelSurvey {
  enum StartVerdict: Equatable {
    /// The configuration already makes the node a replica.
    case startAsReplica
    case follow(NodeAddress)
    /// Every replica has restarted too.
    case startAsMaster
    case wait(String)
  }

  /// One poll for each sentinel that knows the master.
  let polls: [SentinelPoll]
  private let answers: Answers<SentinelPoll>

  init(_ answers: Answers<SentinelPoll>) {
    var ids: Set<String> = []
    self.answers = answers
    polls = answers.values.keys.distinct.compactMap { answers[$0] }.filter {
      $0.record != nil && $0.master != nil && ids.insert($0.id).inserted
    }
  }

  private var knownCount: Int {
    max(polls.count, 1 + (polls.compactMap(\.record?.otherSentinels).max() ?? 0))
  }

  var whyNoMajority: String? {
    guard 2 * polls.count <= knownCount else { return nil }
    let example = answers.failures.keys.distinct.first.map(answers.silence)
    let count =
      polls.isEmpty
      ? "no sentinel reports" : "only \(polls.count) of \(knownCount) sentinels report"
    return "\(count) the master; \(example ?? "check sentinel.master")"
  }

  /// The master of the latest epoch, if a majority names it.
  var master: NodeAddress? {
    let latest = polls.max { $0.record?.configEpoch ?? 0 < $1.record?.configEpoch ?? 0 }?.master
    return 2 * polls.count { $0.master == latest } > knownCount ? latest : nil
  }

  var isFailingOver: Bool {
    polls.contains { $0.record?.flags.contains(.failoverInProgress) == true }
  }

  var replicas: [NodeAddress] { polls.flatMap { $0.replicas ?? [] }.map(\.address).distinct }

  /// - Parameters:
  ///   - isEmpty: Whether the node has lost its data.
  ///   - isOwn: Whether an address is the starting node's. A node that does not recognize its
  ///     address waits for itself, which is safe.
  ///   - nodes: The reports of ``master`` and ``replicas``.
  func startVerdict(
    isConfiguredAsReplica: Bool, isEmpty: Bool, isOwn: (NodeAddress) -> Bool,
    _ nodes: Answers<NodeReport>
  ) -> StartVerdict {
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

  /// Why a switchover has to wait for the sentinels.
  var whyUnsettled: String? {
    if isFailingOver { return "a failover is in progress" }
    if Set(polls.map(\.record?.configEpoch)).count > 1 || master == nil {
      return "not all sentinels have seen the last failover"
    }
    return polls.lazy.compactMap {
      SwitchoverChecks.roleProblem(at: $0.address, replicas: $0.replicas ?? [])
    }.first
  }
}
