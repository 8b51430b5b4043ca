// SPDX-License-Identifier: Apache-2.0
import Failover

/// One forced failover, in which the old master's offset is frozen so that no replica gets ahead of
/// the new master and needs a full resync.
struct SentinelHandover {
  /// Daemons stop sending writes when the leader announces its failover. This lets their last
  /// writes finish, and ends before the leader's third tick promotes a replica.
  private static let drainTime = Duration.milliseconds(50)
  /// The pause is short and renewed, so it ends by itself if the guard is killed.
  static let pauseMilliseconds = 300
  private static let renewalInterval = Duration.milliseconds(50)
  /// A failover that takes longer is stuck, and must not keep a healthy master paused.
  private static let pauseTimeMax = Duration.seconds(3)

  private let topology: SentinelGuard
  private let leader: Servers.Connection
  private let master: Servers.Connection
  private let replicas: Answers<Servers.Connection>
  /// The replicas that the leader might select.
  private let candidates: [NodeAddress]
  private let listed: [ReplicaRecord]
  private let hasUnannounced: Bool
  /// The leader's name for this node.
  private let formerMaster: NodeAddress?

  init(from master: NodeAddress, ledBy poll: SentinelPoll, _ topology: SentinelGuard) async throws {
    let listed = (poll.replicas ?? []).filter { !$0.flags.contains(.subjectivelyDown) }
    (self.topology, self.listed) = (topology, listed)
    self.master = try await topology.nodes.connect(to: master)
    leader = try await topology.sentinels.connect(to: poll.address)
    replicas = await topology.nodes.connect(to: listed.map(\.address))
    candidates = listed.filter { $0.priority > 0 }.map(\.address)
    hasUnannounced = poll.unannouncedCount > 0
    formerMaster = poll.master
  }

  /// The leader selects by old offsets, so every candidate must be up to date.
  func whyUnsafe() async -> String? {
    if hasUnannounced { return "a replica with replica-announced no cannot be checked" }
    guard let identity = try? await master.report().identity, identity.isMaster else {
      return "the sentinels name this node, but it does not answer as the master"
    }
    for address in candidates {
      guard let replica = replicas[address] else {
        return "replica \(replicas.silence(of: address))"
      }
      guard await replica.catchesUp(with: identity) else {
        return "replica \(address) is not in sync"
      }
      if let node = try? await replica.report().identity,
        let problem = SwitchoverChecks.chainProblem(
          of: node, at: address, among: listed, master: (master.address, identity))
      {
        return problem
      }
    }
    return nil
  }

  /// Returns the new master once the leader has seen its promotion.
  func run(until deadline: ContinuousClock.Instant) async throws -> NodeAddress {
    try await leader.require("SENTINEL", "FAILOVER", topology.masterName)
    // If the pause or the repointing fails, the failover is still an ordinary switchover.
    let pause = Task { try await keepWritesPaused() }
    defer { pause.cancel() }
    let promoted = try await pollLeader(until: deadline) { poll in
      guard let selected = poll.replicas?.first(where: { $0.flags.contains(.promoted) }) else {
        return nil
      }
      return await repoint(to: selected.address) ? selected.address : nil
    }
    // Paused writes then get READONLY, which daemons retry. That cannot wait for the leader,
    // because daemons soon give up on the old master's replies.
    try? await master.require("REPLICAOF", promoted.host, "\(promoted.port)")
    pause.cancel()
    _ = await pause.result
    try? await master.require("CLIENT", "UNPAUSE")
    return try await pollLeader(until: deadline) { _ in nil }
  }

  private func keepWritesPaused() async throws {
    let start = ContinuousClock.now
    let connection = try await topology.nodes.connect(to: master.address)
    try await Task.sleep(until: start + Self.drainTime)
    while .now < start + Self.pauseTimeMax {
      try await connection.require("CLIENT", "PAUSE", "\(Self.pauseMilliseconds)", "WRITE")
      try await Task.sleep(for: Self.renewalInterval)
    }
  }

  /// Returns the new master when the leader names it, or as soon as `findEarlier` does.
  private func pollLeader(
    until deadline: ContinuousClock.Instant, findEarlier: (SentinelPoll) async -> NodeAddress?
  ) async throws -> NodeAddress {
    repeat {
      if let poll = try? await topology.poll(leader.address), let named = poll.master {
        if let found = await findEarlier(poll) { return found }
        if named != formerMaster { return named }
        guard poll.record?.flags.contains(.failoverInProgress) == true else {
          throw GuardError("sentinel \(leader.address) has aborted the failover")
        }
      }
      try await Task.sleep(for: Servers.pollInterval)
    } while .now < deadline
    throw GuardError("sentinel \(leader.address) has not promoted a replica in time")
  }

  /// Returns false if the selected replica is not a master yet.
  private func repoint(to selected: NodeAddress) async -> Bool {
    guard let promoted = await topology.nodes.reports(of: [selected])[selected]?.identity,
      promoted.isMaster
    else { return false }
    for replica in replicas.values.values where replica.address != selected {
      guard let node = try? await replica.report().identity, !node.isMaster,
        Repointing.whyFullResync(of: node, from: promoted) == nil
      else { continue }
      try? await replica.require("REPLICAOF", selected.host, "\(selected.port)")
    }
    return true
  }
}
