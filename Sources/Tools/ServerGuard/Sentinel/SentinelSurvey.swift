// SPDX-License-Identifier: Apache-2.0
import Monitor
import Failover

/// What the sentinels report.
struct SentinelSurvey {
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

  var nodes: [NodeAddress] { (replicas + polls.compactMap(\.master)).distinct }

  /// One entry for each sentinel and each of a node's addresses. Two guards of the same group have
  /// a sentinel in common, because each needs answers from a majority.
  func listings(of addresses: [NodeAddress], masterName: String) -> [String] {
    polls.flatMap { poll in addresses.map { "\(poll.id) \(masterName) \($0)" } }
  }

  /// Counts the guards of other deployments as silent.
  func excludingForeign(_ peers: [NodeAddress: Peer], masterName: String) -> [NodeAddress: Peer] {
    peers.reduce(into: peers) { peers, peer in
      guard let beacon = peer.value.beacon else { return }
      let expected = listings(of: [peer.key], masterName: masterName)
      let isListed = beacon.listings.isEmpty || beacon.listings.contains(where: expected.contains)
      if !isListed || !beacon.clusterNodes.isEmpty { peers[peer.key] = .foreignGuard(at: peer.key) }
    }
  }

  /// Whether sentinels are running, but the guard's login or master name does not work with any.
  var isMisconfigured: Bool {
    polls.isEmpty
      && (!answers.values.isEmpty || !answers.failures.values.allSatisfy(\.isConnectionFailure))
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
