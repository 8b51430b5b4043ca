// SPDX-License-Identifier: Apache-2.0

/// Decides when nodes are probed and asked for the topology.
///
/// A cluster announces nothing, so everything is polled. Probes are cheap. Topology queries are
/// not, and many hosts share the nodes, so a healthy cluster gets one per host every few seconds.
struct ClusterScheduler {
  /// The `staleView` reports about one shard.
  private struct Refresh {
    var isWanted = false
    var startedAt = Int64.min / 2
    /// Consecutive refreshes that changed nothing, as during `CLUSTERDOWN`.
    var fruitlessCount = 0
    var hasAskedVoters = false
  }

  /// The probe interval for a troubled shard, which bounds the delay after a promotion.
  private static let incidentProbeMilliseconds: Int64 = 50
  private static let incidentTickMilliseconds: Int64 = 25
  /// No failover takes this long, so a shard that is still troubled is probed less often.
  private static let incidentMilliseconds: Int64 = 60_000
  private static let outageProbeMilliseconds: Int64 = 500
  private static let seedMilliseconds: Int64 = 250
  private static let replicaWaitMilliseconds: Int64 = 5000
  /// The interval for finding out where a seed leads, and the same for one that did not answer.
  private static let seedCheckMilliseconds: Int64 = 20_000
  private static let seedRetryMilliseconds: Int64 = 5000
  /// Healthy replicas are probed, and one node is asked for the topology, every this many ticks.
  private static let ticksPerPoll: Int64 = 5
  private static let fruitlessCountMax = 5

  private let configuration: ClusterTracker.Configuration
  private(set) var tickMilliseconds = Self.incidentTickMilliseconds
  private var troubledSince: [Int: Int64] = [:]
  private var awaitsReplicaSince: [Int: Int64] = [:]
  private var refreshes: [Int: Refresh] = [:]
  private var rotation: Int
  private var rotatedAt: Int64?
  private var seedsCheckedAt: [NodeAddress: Int64] = [:]

  init(_ configuration: ClusterTracker.Configuration) {
    self.configuration = configuration
    rotation = Int(configuration.rotationOffset)
  }

  mutating func viewIsStale(shard: Int) { refreshes[shard, default: Refresh()].isWanted = true }

  mutating func routingChanged() {
    for index in refreshes.keys { refreshes[index]?.fruitlessCount = 0 }
  }

  /// Starts the probes that are due.
  ///
  /// - Parameters:
  ///   - needsSeeds: Whether no member of the cluster answers.
  ///   - contacts: Remembered addresses to ask along with the seeds.
  mutating func schedule(
    _ input: ClusterInput, _ view: ClusterView, needsSeeds: Bool, contacts: [NodeAddress],
    _ probes: inout ClusterProbes
  ) -> [(address: NodeAddress, probe: ClusterProbe)] {
    let tick = configuration.tickMilliseconds
    // Slightly less than whole ticks, so that an idle daemon wakes only once for all probes.
    let (everyTick, everyPoll) = (tick * 7 / 10, tick * Self.ticksPerPoll - tick * 3 / 10)
    var intervals: [(address: NodeAddress?, milliseconds: Int64)] = []
    for (index, shard) in input.table.shards.enumerated() {
      guard let shard, let master = input.members[shard.masterID] else {
        (troubledSince[index], refreshes[index]) = (nil, nil)
        continue
      }
      let followers = input.followers(of: shard)
      refreshIfDue(index, master, followers, input.now, &probes)
      askVotersIfDue(index, followers, input, &probes)
      if followers.contains(where: { Self.isReturning($0, probes) }) {
        probes.requestTopology(master.address, spacing: ClusterProbes.relaxedSpacingMilliseconds)
      }
      let isSilent = !view.shards[index].isServing || probes.identity(of: master) == nil
      if awaitsReplica(index, master, followers, input.now, probes) {
        intervals.append((master.address, Self.incidentProbeMilliseconds))
      }
      // A master that is cut off from the other nodes still answers this host.
      guard isSilent || master.isClusterDown || master.isFailed || master.isSuspected else {
        troubledSince[index] = nil
        continue
      }
      let since = troubledSince[index] ?? input.now
      troubledSince[index] = since
      let interval =
        input.now - since < Self.incidentMilliseconds
        ? Self.incidentProbeMilliseconds : Self.outageProbeMilliseconds
      intervals += (followers + (isSilent ? [master] : [])).map { ($0.address, interval) }
    }
    rotate(input, interval: troubledSince.isEmpty ? everyPoll : everyTick, &probes)
    for member in input.members.all {
      let identity = probes.identity(of: member)
      Self.requestTopologyIfNeeded(member, identity, &probes)
      let isSettled = !member.isMaster && identity?.isLinkedToMaster == true
      intervals.append((member.address, isSettled ? everyPoll : everyTick))
    }
    for seed in configuration.seeds {
      if needsSeeds {
        let spacing = input.members.isEmpty ? Self.seedMilliseconds : everyTick
        probes.requestTopology(seed, spacing: spacing)
      }
      recheckIfDue(seed, input, &probes)
      intervals.append((seed, .max))
    }
    for contact in contacts {
      probes.requestTopology(contact, spacing: ClusterProbes.relaxedSpacingMilliseconds)
      intervals.append((contact, .max))
    }

    var started: [(address: NodeAddress, probe: ClusterProbe)] = []
    for case (let address?, let interval) in intervals {
      guard let probe = probes.startIfDue(address, interval: interval, now: input.now) else {
        continue
      }
      started.append((address, probe))
    }
    let shortest = intervals.map(\.milliseconds).min() ?? tick
    let isUrgent =
      shortest == Self.incidentProbeMilliseconds || probes.hasPromptRequests
      || refreshes.values.contains(where: \.isWanted)
    tickMilliseconds =
      isUrgent
      ? Self.incidentTickMilliseconds
      : troubledSince.isEmpty && !needsSeeds ? tick : min(tick, Self.seedMilliseconds)
    return started
  }

  /// Whether a replica that is flagged `fail` follows its master again. Locks may be waiting for
  /// that replica, and the flag is cleared only by reading another node's topology.
  private static func isReturning(_ follower: ClusterMember, _ probes: ClusterProbes) -> Bool {
    follower.isFailed && probes.identity(of: follower)?.isLinkedToMaster == true
  }

  /// Whether a master is about to report its first replica, which locks wait for.
  private mutating func awaitsReplica(
    _ index: Int, _ master: ClusterMember, _ followers: [ClusterMember], _ now: Int64,
    _ probes: ClusterProbes
  ) -> Bool {
    let isWaiting =
      probes.identity(of: master)?.replicaCount == 0
      && followers.contains { probes.identity(of: $0)?.isMaster == false }
    let since = awaitsReplicaSince[index] ?? now
    awaitsReplicaSince[index] = isWaiting ? since : nil
    return isWaiting && now - since < Self.replicaWaitMilliseconds
  }

  /// Asks a master that has redirected a request where the slot went.
  private mutating func refreshIfDue(
    _ index: Int, _ master: ClusterMember, _ followers: [ClusterMember], _ now: Int64,
    _ probes: inout ClusterProbes
  ) {
    guard var refresh = refreshes[index], refresh.isWanted else { return }
    let (elapsed, relaxed) = (now - refresh.startedAt, ClusterProbes.relaxedSpacingMilliseconds)
    if elapsed > 2 * relaxed { refresh.fruitlessCount = 0 }
    let isFruitless = refresh.fruitlessCount >= Self.fruitlessCountMax
    guard elapsed >= (isFruitless ? relaxed : ClusterProbes.promptSpacingMilliseconds) else {
      return
    }
    refreshes[index] = Refresh(startedAt: now, fruitlessCount: refresh.fruitlessCount + 1)
    probes.requestTopology(master.address, spacing: 0)
    for follower in followers { probes.request(follower.address) }
  }

  /// If a refresh shows that a replica was removed, asks whether all masters have forgotten it.
  private mutating func askVotersIfDue(
    _ index: Int, _ followers: [ClusterMember], _ input: ClusterInput, _ probes: inout ClusterProbes
  ) {
    let relaxed = ClusterProbes.relaxedSpacingMilliseconds
    guard let refresh = refreshes[index], !refresh.hasAskedVoters,
      input.now - refresh.startedAt <= relaxed,
      followers.contains(where: { $0.unlistedSince != nil })
    else { return }
    refreshes[index]?.hasAskedVoters = true
    for voter in input.voters { probes.requestTopology(voter.address, spacing: relaxed) }
  }

  /// Finds out where a seed leads now. A member's own IP address is covered by its probes.
  private mutating func recheckIfDue(
    _ seed: NodeAddress, _ input: ClusterInput, _ probes: inout ClusterProbes
  ) {
    guard let checkedAt = seedsCheckedAt[seed] else { return seedsCheckedAt[seed] = input.now }
    var interval = Self.seedCheckMilliseconds
    if case .failed = probes.result(at: seed) { interval = Self.seedRetryMilliseconds }
    guard input.now - checkedAt >= interval else { return }
    seedsCheckedAt[seed] = input.now
    if !input.members.all.contains(where: { $0.address == seed }) {
      probes.requestRecheck(seed)
    } else if !seed.isLiteral {
      probes.requestNameCheck(seed)
    }
  }

  /// Asks the reachable nodes in turn, so that no outdated node can hide a change.
  private mutating func rotate(
    _ input: ClusterInput, interval: Int64, _ probes: inout ClusterProbes
  ) {
    guard let rotatedAt else { return self.rotatedAt = input.now }
    guard input.now - rotatedAt >= interval else { return }
    let reachable = input.members.all.filter { probes.identity(of: $0) != nil }
    guard !reachable.isEmpty else { return }
    (self.rotatedAt, rotation) = (input.now, rotation + 1)
    probes.requestTopology(reachable[rotation % reachable.count].address, spacing: 0)
  }

  private static func requestTopologyIfNeeded(
    _ member: ClusterMember, _ identity: NodeIdentity?, _ probes: inout ClusterProbes
  ) {
    guard let endpoint = probes[member.address] else {
      if member.isMaster { probes.requestTopology(member.address, spacing: 0) }
      return
    }
    guard case .answered(let reply) = endpoint.result, !endpoint.isInFlight else { return }
    if let identity, !member.isConfirmed(by: identity) {
      // A probe has revealed a promotion or a restart. The spacing applies only if the topology
      // did not settle the question.
      let spacing = reply.topology == nil ? 0 : ClusterProbes.promptSpacingMilliseconds
      probes.requestTopology(member.address, spacing: spacing)
    } else if endpoint.isForeign, let address = member.address, !address.isLiteral {
      // The name may lead to the member by now, and only a new connection finds out.
      probes.requestRecheck(address, spacing: ClusterProbes.relaxedSpacingMilliseconds)
    } else if identity == nil || member.isClusterDown {
      probes.requestTopology(member.address, spacing: ClusterProbes.relaxedSpacingMilliseconds)
    }
  }
}
