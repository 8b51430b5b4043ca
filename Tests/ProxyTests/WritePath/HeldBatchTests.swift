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

  @Test func generalPathClassifiesPlainWritesLikeTheFastPath() {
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

  @Test func aClusterRetriesOnlyTheLostWritesOfABatch() throws {
    let shard = StampedShard(isCluster: true)
    let client = shard.rig.connect()
    shard.rig.advance(300, step: 50)
    var survivor: JournaledMaster.Data?
    shard.master.server.fault = { [unowned shard] line, _ in
      if line == "MULTI", shard["n"] == "2" { survivor = shard.master.data }
      return nil
    }
    shard.master.server.isHoldingWaits = true
    #expect(shard.rig.send(client, "INCR n", "INCR n", "INCR n") == [])
    #expect(shard.rig.upstream.held.items.map(\.ownStamps.count) == [3])
    shard.failOver(to: try #require(survivor))
    #expect(shard.replies(to: client) == [":1", ":2", ":3"] && shard["n"] == "3")
  }

  @Test(arguments: ["INCR n", "INCR refused"]) func aClustersBatchCanBeCutAtAnyByte(second: String)
  {
    let shard = StampedShard(isCluster: true)
    let (rig, client) = (shard.rig, shard.rig.connect())
    shard.master.keyErrors["refused"] = "NOPERM"
    rig.advance(300, step: 50)
    for length in 1...120 {
      rig.push(client, "SET n 0", second, "INCR n")
      rig.endIteration()
      for (id, connection) in rig.sortedConnections where connection.run() > 0 {
        rig.deliver(id, connection, limit: length)
      }
      rig.pump()
      #expect(
        client.replies() == (second == "INCR n" ? ["+OK", ":1", ":2"] : ["+OK", "-NOPERM", ":1"]))
    }
    #expect(rig.worker.miscounts == [])
  }

  @Test(arguments: [false, true], [false, true])
  func theGeneralPathGivesTheSameReplies(isCluster: Bool, isExactlyOnce: Bool) {
    expectSameRepliesWithoutFastPaths(seeds: TestRun.seeds(1...20, exploring: 1000)) {
      seed, usesFastPaths in
      let simulation = ExactlyOnceSimulation(
        seed: seed, isCluster: isCluster, isExactlyOnce: isExactlyOnce, usesFastPaths: usesFastPaths
      )
      simulation.run(ExactlyOnceSimulation.Fault.allCases, rounds: 4)
      #expect(simulation.rig.worker.miscounts == [])
      return simulation.rig.replyLog
    }
  }
}
