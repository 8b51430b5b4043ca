// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

@Suite struct MasterSpreadTests {
  private func imbalance(_ masters: [NodeAddress]) -> Int {
    Dictionary(grouping: masters, by: \.host).values.reduce(0) { $0 + $1.count * $1.count }
  }

  @Test(arguments: TestRun.seeds(1...40)) func noPlacementIsMoreEven(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let nodes = (0..<random.number(in: 1..<7)).map { shard in
      (0..<random.number(in: 1..<4)).map { index in
        NodeAddress(host: "host\(random.number(in: 0..<4))", port: 7000 + 10 * shard + index)
      }
    }
    let moves = MasterSpread.plan(nodes.map { ($0[0], Array($0.dropFirst())) })
    let planned = nodes.map { shard in moves.first { $0.master == shard[0] }?.replica ?? shard[0] }
    let placements = nodes.reduce([[NodeAddress]()]) { all, shard in
      all.flatMap { placement in shard.map { placement + [$0] } }
    }
    #expect(placements.contains(planned) && imbalance(planned) == placements.map(imbalance).min())
    #expect(moves.isEmpty == (imbalance(nodes.map { $0[0] }) == imbalance(planned)))
  }
}
