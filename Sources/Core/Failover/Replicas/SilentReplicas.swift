// SPDX-License-Identifier: Apache-2.0

/// Finds the replicas that have stopped acknowledging writes although their master is up.
///
/// The replicas of an isolated master look the same, and one of them is about to be promoted. A
/// replica therefore counts as silent only once the voters have heard from the master since it
/// stopped.
struct SilentReplicas {
  /// What shows that a master is up although a replica has stopped.
  struct Proof {
    /// The master and the voters were asked at or after this time.
    let askedSince: Int64
    /// The voters had heard from the master at or after this time.
    let heardSince: Int64
  }

  /// A replica that is behind, and whose offset has not changed since it was first seen.
  private struct Stall {
    let offset: UInt64
    /// When writes next waited. `WAIT` had then asked the replica for an acknowledgement.
    var since: Int64?
    var isConfirmed = false
  }

  /// The interval for asking the master and the voters while a proof is missing.
  static let checkMilliseconds: Int64 = 200
  /// A shorter stall, as for a fork, must not cost writes their protection.
  private static let silenceMilliseconds: Int64 = 1000
  /// The time that an acknowledgement gets to reach the master.
  private static let acknowledgementMilliseconds: Int64 = 250
  /// Workers repeat their reports more often than this while writes wait.
  private static let reportMilliseconds: Int64 = 2000

  private var stalls: [NodeAddress: Stall] = [:]
  private var reportedAt = Int64.min / 2
  /// A proof that writes are waiting for.
  private(set) var wantedProof: Proof?

  /// The last offset that each silent replica has acknowledged; 0 if it is not connected.
  var offsets: [NodeAddress: UInt64] { stalls.filter(\.value.isConfirmed).mapValues(\.offset) }

  /// Whether writes wait for a replica, or skip a silent one.
  func isActive(at now: Int64) -> Bool {
    now - reportedAt < Self.reportMilliseconds || stalls.values.contains(where: \.isConfirmed)
  }

  /// A worker has reported that writes wait for replicas.
  mutating func reported(at now: Int64) {
    reportedAt = now
    for (address, stall) in stalls { stalls[address]?.since = stall.since ?? now }
  }

  /// Starts over, because a failover may have begun.
  mutating func reset() { (stalls, wantedProof) = ([:], nil) }

  /// - Parameters:
  ///   - listed: The replicas that writes may wait for.
  ///   - unlinked: Those of them that are known to have no link to the master.
  mutating func update(
    master: NodeIdentity, listed: [NodeAddress], unlinked: Set<NodeAddress>, at now: Int64,
    isProven: (Proof) -> Bool
  ) {
    var behind = Dictionary(uniqueKeysWithValues: unlinked.map { ($0, UInt64(0)) })
    for replica in master.replicas where replica.hasAcknowledged {
      behind[replica.address] = replica.hasReached(master.offset) ? nil : replica.offset
    }
    // The master drops a silent replica whose output buffer is full, which the replica cannot know.
    for (address, offset) in offsets where listed.contains(address) {
      if !master.replicas.contains(where: { $0.address == address && $0.hasAcknowledged }) {
        behind[address] = offset
      }
    }
    let previous = stalls
    reset()
    for (address, offset) in behind {
      var stall =
        previous[address].flatMap { $0.offset == offset ? $0 : nil } ?? Stall(offset: offset)
      defer { stalls[address] = stall }
      guard !stall.isConfirmed, let since = stall.since else { continue }
      let proof = Proof(
        askedSince: since + Self.silenceMilliseconds,
        heardSince: since + Self.acknowledgementMilliseconds)
      guard now >= proof.heardSince else { continue }
      stall.isConfirmed = isProven(proof)
      if !stall.isConfirmed, now - reportedAt < Self.reportMilliseconds,
        proof.askedSince < wantedProof?.askedSince ?? .max
      {
        wantedProof = proof
      }
    }
  }
}
