// SPDX-License-Identifier: Apache-2.0

/// Follows a ``MasterRestart`` until the shard has another master, or uses the restarted one.
struct ShardRestartWatch {
  private(set) var restart: MasterRestart?
  /// The last reply of the accepted master process.
  private var last: (id: String, identity: NodeIdentity)?

  mutating func update(
    master: ClusterMember, _ followers: [ClusterMember], _ probes: ClusterProbes, now: Int64,
    _ notes: inout [ClusterNote]
  ) {
    let node = probes.identity(of: master)
    if last?.id != master.id || node?.runID == last?.identity.runID {
      return accept(node, of: master)
    }
    guard let former = last?.identity, let address = master.address else { return }
    var isLoading = false
    if case .failed(let failure) = probes.result(at: address) { isLoading = failure.isLoading }
    if restart?.address != address {
      restart =
        node != nil || isLoading ? MasterRestart(at: address, former: former, now: now) : nil
    }
    guard var restart else { return }
    restart.current = node ?? restart.current
    let replicas = Self.replicas(followers, probes, since: restart.seenAt)
    if let note = restart.update(replicas, now: now) { notes.append(.common(note)) }
    self.restart = restart
    if restart.verdict == .usable, node != nil { accept(node, of: master) }
  }

  private mutating func accept(_ node: NodeIdentity?, of master: ClusterMember) {
    (restart, last) = (nil, node.flatMap { $0.isMaster ? (master.id, $0) : nil })
  }

  private static func replicas(_ followers: [ClusterMember], _ probes: ClusterProbes, since: Int64)
    -> [MasterRestart.Replica]
  {
    followers.compactMap { follower in
      guard let address = follower.address, follower.allowsFailover,
        !follower.isFailed || probes.identity(of: follower) != nil,
        probes.result(at: address) != .failed(.refused)
      else { return nil }
      let isFresh = probes[address]?.resultAt ?? .min >= since
      return (address, isFresh ? probes.identity(of: follower) : nil)
    }
  }
}
