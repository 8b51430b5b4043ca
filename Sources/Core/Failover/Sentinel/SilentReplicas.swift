// SPDX-License-Identifier: Apache-2.0

/// Finds the replicas that have stopped acknowledging writes although their master is up.
///
/// The replicas of an isolated master look the same, and one of them is about to be promoted. A
/// replica therefore counts as silent only once the sentinels have heard from the master since it
/// stopped. They ping the master every second, so that takes up to two seconds.
struct SilentReplicas {
  /// A replica that is behind, and whose offset has not changed since it was first seen.
  private struct Stall {
    let offset: UInt64
    /// When writes next waited. `WAIT` had then asked the replica for an acknowledgement.
    var since: Int64?
    var isConfirmed = false
  }

  /// A shorter stall, as for a fork, must not cost writes their protection.
  private static let silenceMilliseconds: Int64 = 1000
  /// The time that an acknowledgement gets to reach the master.
  private static let acknowledgementMilliseconds: Int64 = 250
  private static let checkMilliseconds: Int64 = 200
  /// Workers repeat their reports more often than this while writes wait.
  private static let reportMilliseconds: Int64 = 2000

  private var stalls: [NodeAddress: Stall] = [:]
  private var reportedAt = Int64.min / 2
  private var checkedAt = Int64.min / 2

  /// The last offset that each silent replica has acknowledged; 0 if it is not connected.
  var offsets: [NodeAddress: UInt64] { stalls.filter(\.value.isConfirmed).mapValues(\.offset) }

  /// A worker has reported that writes wait for replicas.
  mutating func reported(at now: Int64) {
    reportedAt = now
    for (address, stall) in stalls { stalls[address]?.since = stall.since ?? now }
  }

  mutating func update(_ input: TrackerInput, _ effects: inout Effects) {
    guard input.now - reportedAt < Self.reportMilliseconds || !offsets.isEmpty,
      input.view.isServing, input.failover == nil, let generation = input.generation,
      generation.number == input.view.generation, input.witnessHistory.informedAt <= input.now
    else { return stalls = [:] }
    let (master, previous) = (generation.lastIdentity, stalls)
    var behind = Dictionary(uniqueKeysWithValues: input.detachedReplicas.map { ($0, UInt64(0)) })
    for replica in master.replicas where replica.hasAcknowledged {
      behind[replica.address] = replica.hasReached(master.offset) ? nil : replica.offset
    }
    // The master drops a silent replica whose output buffer is full, which the replica cannot know.
    for (address, offset) in offsets where input.awaitedReplicas.contains(address) {
      if !master.replicas.contains(where: { $0.address == address && $0.hasAcknowledged }) {
        behind[address] = offset
      }
    }
    stalls = [:]
    for (address, offset) in behind {
      var stall =
        previous[address].flatMap { $0.offset == offset ? $0 : nil } ?? Stall(offset: offset)
      if !stall.isConfirmed { confirm(&stall, of: generation.address, input, &effects) }
      stalls[address] = stall
    }
  }

  private mutating func confirm(
    _ stall: inout Stall, of master: NodeAddress, _ input: TrackerInput, _ effects: inout Effects
  ) {
    guard let since = stall.since, input.now >= since + Self.acknowledgementMilliseconds else {
      return
    }
    let end = since + Self.silenceMilliseconds
    stall.isConfirmed =
      input.nodes.identity(of: master, since: end) != nil
      && input.isFailoverRuledOut {
        $0.askedAt >= max(end, since + Self.acknowledgementMilliseconds + $0.silentMilliseconds)
      }
    guard !stall.isConfirmed, input.now - reportedAt < Self.reportMilliseconds else { return }
    // Ticks are otherwise seconds apart.
    effects.becomeUrgent()
    guard input.now >= max(end, checkedAt + Self.checkMilliseconds) else { return }
    checkedAt = input.now
    effects.probe(master)
    effects.pollAll()
  }
}
