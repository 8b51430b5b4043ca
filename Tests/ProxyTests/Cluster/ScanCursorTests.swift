// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Testing

@testable import Proxy

@Suite struct ScanCursorTests {
  /// A map in which these shards own equal, consecutive ranges of slots.
  private func makeMap(_ shards: [Int]) -> ShardMap {
    var slots = SlotMap()
    for index in 0..<HashSlot.count { slots[index] = shards[index * shards.count / HashSlot.count] }
    var map = ShardMap()
    map.update(ClusterView(shards: [], slots: slots))
    return map
  }

  /// The cursor after the first shard has ended and the second has answered with `reply`.
  private func cursorInSecondShard(_ map: ShardMap, reply: UInt64) -> UInt64? {
    guard let next = ScanCursor.step(at: 0, in: map)?.cursor(after: 0) else { return nil }
    return ScanCursor.step(at: next, in: map)?.cursor(after: reply)
  }

  @Test func aCursorIsValidOnAHostThatNumbersShardsDifferently() throws {
    let largest: UInt64 = (1 << 50) - 1
    let map = makeMap([0, 1, 2])
    let cursor = try #require(cursorInSecondShard(map, reply: largest))
    let step = try #require(ScanCursor.step(at: cursor, in: makeMap([1, 2, 0])))
    let sent: UInt64 = step.cursor
    #expect(step.shard == 2)
    #expect(sent == largest)
    #expect(cursorInSecondShard(map, reply: largest + 1) == nil)
  }

  /// A shard is removed, a shard is added, and the last shard takes over the lowest slots.
  @Test func aScanRestartsOnceSlotsHaveMoved() throws {
    let cursor = try #require(cursorInSecondShard(makeMap([0, 1, 2]), reply: 5))
    let layouts: [[Int]] = [[0, 0, 2], [0, 1, 2, 3], [2, 0, 1, 1, 2, 2]]
    for shards in layouts {
      let step = try #require(ScanCursor.step(at: cursor, in: makeMap(shards)))
      let sent: UInt64 = step.cursor
      #expect(step.shard == shards[0])
      #expect(sent == 0)
    }
  }

  @Test func aScanFromAnArbitraryCursorEnds() throws {
    let map = makeMap([0, 1, 2])
    let starts: [UInt64] = [1, 16_383, 16_384, UInt64.max]
    for start in starts {
      var cursor = start
      for _ in 0..<3 where cursor != 0 {
        let next: UInt64? = ScanCursor.step(at: cursor, in: map)?.cursor(after: 0)
        cursor = try #require(next)
      }
      #expect(cursor == 0)
    }
  }
}
