// SPDX-License-Identifier: Apache-2.0
import Failover

/// The replicas that have acknowledged nothing yet, but may only need to be asked.
///
/// A master lists a replica with offset 0 while it loads its snapshot, and writes skip it then. It
/// does the same for a healthy one that has just connected, because a replica acknowledges only
/// once a second unless a `WAIT` blocks. So a round must first time out without it.
struct UnaskedReplicas {
  /// After a longer time without rounds, the replica may have a new connection. This exceeds the
  /// interval of the ``ReplicaGate``'s idle probes, which could otherwise never open it.
  private static let memoryMilliseconds: Int64 = 2000

  private(set) var addresses: [NodeAddress] = []
  private var unresponsive: [NodeAddress] = []
  private var observedAt = Int64.min / 2

  mutating func observe(_ answer: Barrier.Answer, askedAt: Int64, at now: Int64) {
    guard let replicas = answer.progress?.replicas else { return }
    let isContinuous = askedAt - observedAt <= Self.memoryMilliseconds
    let (waiting, asked) = (addresses, unresponsive)
    (addresses, unresponsive, observedAt) = ([], [], now)
    for replica in replicas where replica.offset == 0 {
      let address = replica.address
      if isContinuous, asked.contains(address) || answer.hasTimedOut && waiting.contains(address) {
        unresponsive.append(address)
      } else {
        addresses.append(address)
      }
    }
  }
}
