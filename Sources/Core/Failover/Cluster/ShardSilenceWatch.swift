// SPDX-License-Identifier: Apache-2.0

/// Gets the proofs for ``SilentReplicas`` from a cluster's masters.
///
/// A new pong between a shard's master and a voter shows that they still reach each other. A node
/// pings one other node per second (`cluster.c`, `clusterCron`), so that takes longer in a large
/// cluster.
struct ShardSilenceWatch {
  /// The pongs that one node has received from another.
  private struct Pongs {
    /// A node that restarts sets all its pong times to its start.
    let runID: String
    var last: Int64?
    /// When the topology with ``last`` was asked for.
    var readAt: Int64
    /// A time after which a pong has arrived.
    var arrivedAfter = Int64.min
  }

  private struct Path: Hashable {
    let receiverID: String
    let senderID: String
  }

  /// After a partition, other nodes count a voter's suspicion until its gossip withdraws it.
  private static let doubtMilliseconds: Int64 = 5000

  var replicas = SilentReplicas()
  private var pongs: [Path: Pongs] = [:]
  /// When each voter last suspected the master, or did not answer this host.
  private var doubtedAt: [String: Int64] = [:]

  mutating func update(
    _ shard: ShardTable.Shard, master: ClusterMember, _ followers: [ClusterMember],
    isServing: Bool, _ input: ClusterInput, _ probes: ClusterProbes
  ) {
    defer { if replicas.wantedProof == nil { pongs = [:] } }
    guard replicas.isActive(at: input.now), isServing, !master.isClusterDown, !master.isFailed,
      let identity = probes.identity(of: master)
    else { return replicas.reset() }
    doubtedAt = doubtedAt.filter { input.now - $0.value < Self.doubtMilliseconds }
    let others = replicas.wantedProof == nil ? [] : input.voters.filter { $0.id != master.id }
    for voter in others {
      readPong(at: master, from: voter, probes)
      readPong(at: voter, from: master, probes)
      let line = probes[voter.address]?.lastTopology?.reply.topology?.table[master.id]
      if line?.isSuspected == true || probes.failure(of: voter) != nil {
        doubtedAt[voter.id] = input.now
      }
    }
    let witnesses = others.filter { doubtedAt[$0.id] == nil }
    let unlinked = followers.filter {
      probes.failure(of: $0) != nil || probes.identity(of: $0)?.isDetachedReplica == true
    }
    replicas.update(
      master: identity, listed: followers.compactMap(\.address),
      unlinked: Set(unlinked.compactMap(\.address)), at: input.now
    ) { [pongs] proof in
      let inContact = witnesses.count { voter in
        [(master.id, voter.id), (voter.id, master.id)].contains {
          pongs[Path(receiverID: $0, senderID: $1)]?.arrivedAfter ?? .min >= proof.heardSince
        }
      }
      let (times, majority) = input.confirmingVotes(for: shard, probes)
      // The master does not help to flag itself as failed.
      return probes[master.address]?.resultAt ?? .min >= proof.askedSince
        && inContact + (shard.slots.isEmpty ? 0 : 1) >= majority
        && times.count { $0 >= proof.askedSince } >= majority
    }
  }

  private mutating func readPong(
    at receiver: ClusterMember, from sender: ClusterMember, _ probes: ClusterProbes
  ) {
    let path = Path(receiverID: receiver.id, senderID: sender.id)
    guard let (reply, askedAt) = probes[receiver.address]?.lastTopology,
      reply.nodeID == receiver.id, askedAt != pongs[path]?.readAt,
      let line = reply.topology?.table[sender.id]
    else { return }
    var next = Pongs(runID: reply.identity.runID, last: line.pongMilliseconds, readAt: askedAt)
    if let known = pongs[path], known.runID == next.runID {
      next.arrivedAfter =
        next.last != nil && next.last != known.last ? known.readAt : known.arrivedAfter
    }
    pongs[path] = next
  }
}
