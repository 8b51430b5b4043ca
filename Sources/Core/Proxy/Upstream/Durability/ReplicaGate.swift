// SPDX-License-Identifier: Apache-2.0
import Failover

/// Keeps in-sync writes from being sent while the replicas could not confirm them.
///
/// Any sign of a shortage closes the gate. It opens when a barrier round succeeds, or the control
/// plane has found more replicas. An open gate promises nothing: every write is still confirmed.
struct ReplicaGate {
  /// Without waiting writes, a closed gate is checked this often.
  private static let idleProbeMilliseconds: Int64 = 1000

  /// The gate closes after a shortage of this length, even if the writes' timeout is longer.
  static let shortageMax: Milliseconds = 1000

  private(set) var isClosed = false
  /// What the last round found while the gate was closed; nil if it failed or none has ended.
  private(set) var coverage: ReplicaCoverage?
  /// The offset that the replicas must reach. It stays fixed, so that slow ones can.
  private(set) var probeOffset: UInt64?
  private var wantedUntil = Int64.min
  private var probedAt = Int64.min / 2

  mutating func close() {
    guard !isClosed else { return }
    (isClosed, coverage, probeOffset, probedAt) = (true, nil, nil, .min / 2)
  }

  /// Follows changes in the control plane's count of replicas. A view that only repeats the count
  /// may be older than the last round.
  mutating func follow(
    _ view: MasterView, after previous: MasterView, minReplicas: Int, at now: Int64
  ) {
    let count = view.availableReplicaCount ?? 0
    let before = view.generation == previous.generation ? previous.availableReplicaCount ?? 0 : -1
    let hasEnough = view.hasReplicas(atLeast: minReplicas)
    // While writes wait, the rounds know better: a replica is online before it acknowledges.
    let hasRecovered = count > before && hasEnough && !(isWanted(at: now) && coverage != nil)
    if before < 0 || hasRecovered { self = ReplicaGate() }
    if count != before, !hasEnough { close() }
  }

  /// A write waits, at most until this time.
  mutating func want(until time: Int64) { wantedUntil = max(wantedUntil, time) }

  func isWanted(at now: Int64) -> Bool { isClosed && now <= wantedUntil }

  func isProbeDue(at now: Int64) -> Bool {
    isWanted(at: now) || isClosed && now - probedAt >= Self.idleProbeMilliseconds
  }

  mutating func probeFailed(at now: Int64) { (coverage, probedAt) = (nil, now) }

  mutating func probed(offset: UInt64, _ coverage: ReplicaCoverage, minReplicas: Int, at now: Int64)
  {
    (probeOffset, self.coverage, probedAt) = (offset, coverage, now)
    if coverage.isSufficient(minReplicas: minReplicas) { self = ReplicaGate() }
  }
}

extension ReplicaCoverage {
  func isSufficient(minReplicas: Int) -> Bool { missing.isEmpty && holderCount >= minReplicas }
}
