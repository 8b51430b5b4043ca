// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import TestSupport
import Testing

@testable import Proxy

/// Pipelined writes whose replies are held as one.
@Suite struct HeldBatchTests {
  @Test(arguments: [false, true]) func eachWriteGetsItsOwnReply(isConfirmed: Bool) {
    let shard = InSyncShard(replicas: [1])
    shard.acknowledging = []
    shard.rig.push(shard.client, "SET a 1", "INCR n", "INCR n")
    #expect(shard.run(for: 40) == [])
    #expect(shard.rig.upstream.held.items.map(\.count) == [3] && shard.rig.worker.miscounts == [])
    if isConfirmed { shard.acknowledging = [1] }
    let expected = isConfirmed ? ["+OK", ":1", ":2"] : Array(repeating: "-UNREPLICATED", count: 3)
    #expect(shard.run(for: 600) == expected)
    #expect(shard.rig.worker.traffic.classes[Int(TrafficClass.write.rawValue)].count == 4)
  }

  @Test func aBatchStaysWithinTheOutputLimit() {
    let shard = InSyncShard(replicas: [1]) { $0.outputBytesPerClientMax = 100 }
    shard.acknowledging = []
    shard.rig.push(shard.client, Rig.bytes(Array(repeating: "SET a 1", count: 16)))
    shard.rig.pump()
    #expect(shard.rig.upstream.held.items.reduce(0) { $0 + $1.reply.count } <= 55)
    #expect(shard.rig.worker.miscounts == [])
  }

  @Test func theGeneralPathClassifiesPlainWritesAlike() {
    let reader = CommandReader()
    for spec in reader.table.tops {
      for rest in ["a", "a 1", "a 1 NX", "a 1 GET"] {
        reader.withArguments(Rig.bytes(["\(spec.name) \(rest)"])) { arguments in
          guard let index = reader.table.find(arguments), reader.table.facts(index).isPlainWrite
          else { return }
          let content = ReplyContent(of: index, arguments, in: reader.table)
          let narrowed = Array(":1\r\n".utf8).withUnsafeBytes(content.narrowed)
          let effect = reader.effect(of: index, arguments)
          #expect(effect == .write && narrowed == .acknowledgement, "\(spec.name)")
        }
      }
    }
  }

  @Test(arguments: [false, true]) func theGeneralPathGivesTheSameReplies(isExactlyOnce: Bool) {
    expectSameRepliesWithoutFastPaths(seeds: TestRun.seeds(1...20, exploring: 1000)) {
      seed, usesFastPaths in
      let simulation = ExactlyOnceSimulation(
        seed: seed, isCluster: false, isExactlyOnce: isExactlyOnce, usesFastPaths: usesFastPaths)
      simulation.run(ExactlyOnceSimulation.Fault.allCases, rounds: 4)
      #expect(simulation.rig.worker.miscounts == [])
      return simulation.rig.replyLog
    }
  }
}
