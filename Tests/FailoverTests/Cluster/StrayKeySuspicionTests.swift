// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct StrayKeySuspicionTests {
  private var suspicion = StrayKeySuspicion()

  /// Returns whether to search while the shards have masters on these ports.
  private mutating func update(_ ports: [Int], isMigrating: Bool = false, at now: Int64) -> Bool {
    let shards = ports.map { port in
      MasterView(
        generation: 1, address: NodeAddress(host: "10.0.0.1", port: port), runID: "\(port)",
        state: .serving(isProvisional: false))
    }
    return suspicion.update(shards, isServing: true, isMigrating: isMigrating, at: now)
  }

  @Test mutating func separateFailoversCauseNoSearchAfterStartup() {
    let results = [
      update([1, 2], at: 0), update([1, 2], at: 1000), update([3, 2], at: 2000),
      update([3, 4], at: 9000),
    ]
    #expect(results == [true, false, false, false])
  }

  @Test mutating func overlappingFailoversCauseASearch() {
    let results = [update([1, 2], at: 0), update([3, 2], at: 1000), update([3, 4], at: 1500)]
    #expect(results == [true, false, true])
  }

  @Test mutating func aMigrationCountsForAMinute() {
    let results = [
      update([1, 2], at: 0), update([1, 2], isMigrating: true, at: 1000),
      update([3, 2], at: 30_000), update([3, 2], at: 62_000),
    ]
    #expect(results == [true, true, true, false])
  }
}
