// SPDX-License-Identifier: Apache-2.0

/// Tracks whether a master that was replaced while it was alive has become a replica.
enum FormerMaster {
  /// There is no former master, or it counts as a replica like any other.
  case settled
  /// It is alive and not replicating yet.
  case awaited
  /// Its process is gone. It is still probed, because it may restart as a master.
  case stopped

  /// Sentinel reconfigures a former master about ten seconds after a planned failover, and a full
  /// synchronization follows. After this time it counts as a replica in any case.
  private static let joinMilliseconds: Int64 = 60_000

  mutating func update(_ input: TrackerInput, _ effects: inout Effects) {
    guard let generation = input.generation, let former = generation.previous else { return }
    let isNew = generation.adoptedAt == input.now
    guard isNew || self != .settled else { return }
    let notAwaited: Self = self == .settled ? .settled : .stopped
    var next: Self =
      switch input.nodes.result(of: former) {
      case .identified(let identity):
        identity.isReplica(of: generation.address, generation.lastIdentity) ? .settled : .awaited
      case .failed(.refused): notAwaited
      case .failed, .unknown: isNew ? notAwaited : .awaited
      }
    if input.now - generation.adoptedAt >= Self.joinMilliseconds { next = .settled }
    if (next == .awaited) != (self == .awaited) {
      effects.log(.formerMaster(former, isAwaited: next == .awaited))
    }
    self = next
  }
}
