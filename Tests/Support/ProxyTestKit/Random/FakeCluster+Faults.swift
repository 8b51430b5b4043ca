// SPDX-License-Identifier: Apache-2.0
import TestSupport

extension FakeCluster {
  /// Makes one random change that loses no data. The worker may learn of it only later.
  ///
  /// - Parameter keys: Keys in use, whose slots may move.
  package func disturb(keys: [String], _ random: inout SimulationRandom) {
    let shard = random.number(0...masters.count - 1)
    let key = random.pick(keys)
    switch random.number(0...11) {
    case 0: promote(shard)
    case 1: unavailable.insert(shard)
    case 2: isDown = random.chance(30)
    case 3...5: if owner(of: key) != shard, !isOpen(slotOf: key) { open(slotOf: key, to: shard) }
    case 6, 7: for key in keys where random.chance(50) { migrate(key) }
    case 8, 9: close(slotOf: key)
    default: unavailable = []
    }
    if random.chance(60) { announce() }
  }

  /// Ends every outage and migration, and tells the worker.
  package func heal(keys: [String]) {
    (isDown, unavailable) = (false, [])
    for key in keys { close(slotOf: key) }
    announce()
  }

  /// The redirects that the nodes have sent.
  package var coverage: Coverage {
    redirectCounts.reduce(into: Coverage()) { $0.count($1.key, times: $1.value) }
  }
}
