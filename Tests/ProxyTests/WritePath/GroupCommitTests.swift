// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import TestSupport
import Testing

@testable import Proxy

/// Clients increment one counter on a master whose replies take 4 ms.
private final class DistantWriters {
  let shard: StampedShard
  let clients: [FakeClient]
  var restMilliseconds: (_ client: Int) -> Int64 = { $0 == 0 ? 0 : 1 }
  var pipeline = 1
  var latencies: [Int64] = []
  private(set) var replies: [String] = []
  private(set) var sentCount = 0
  private(set) var hasDelayed = false
  private var sentAt: [Int: Int64] = [:]
  private var dueAt: [Int: Int64] = [:]
  private var arrivals: [LinkID: Int64] = [:]

  var rig: Rig { shard.rig }

  init(isCluster: Bool, usesFastPaths: Bool = true) {
    let shard = StampedShard(isCluster: isCluster) { $0.usesFastPaths = usesFastPaths }
    self.shard = shard
    shard.rig.replyLog = []
    clients = (0..<4).map { _ in shard.rig.connect() }
    rig.advance(300, step: 50)
    for client in clients { rig.send(client, "SET warm 1") }
  }

  func run(for milliseconds: Int) {
    for _ in 0..<milliseconds {
      rig.now += 1
      if rig.now % 20 == 0 { rig.worker.tick(nowMilliseconds: rig.now) }
      for (id, connection) in rig.sortedConnections where arrivals[id] == rig.now {
        arrivals[id] = nil
        rig.deliver(id, connection)
      }
      rig.endIteration()
      for index in clients.indices { act(index) }
      hasDelayed = hasDelayed || rig.worker.isDelayingWrites
      for (id, connection) in rig.sortedConnections where arrivals[id] == nil {
        connection.run()
        if !connection.outbox.isEmpty { arrivals[id] = rig.now + 4 }
      }
    }
  }

  func runUntilDelayed() throws {
    for _ in 0..<1000 where !rig.worker.isDelayingWrites { run(for: 1) }
    try #require(rig.worker.isDelayingWrites)
  }

  private func act(_ index: Int) {
    for reply in clients[index].replies() {
      replies.append(reply)
      latencies.append(rig.now - (sentAt.removeValue(forKey: index) ?? 0))
      dueAt[index] = rig.now + restMilliseconds(index)
    }
    guard sentAt[index] == nil, dueAt[index] ?? 0 <= rig.now else { return }
    (sentAt[index], sentCount) = (rig.now, sentCount + pipeline)
    rig.push(clients[index], Rig.bytes(Array(repeating: "INCR n", count: pipeline)))
    rig.endIteration()
  }
}

@Suite struct GroupCommitTests {
  @Test(arguments: [false, true]) func clientsThatWriteInALoopShareOneGroupCommit(isCluster: Bool) {
    let writers = DistantWriters(isCluster: isCluster)
    writers.run(for: 100)
    #expect(writers.latencies.max() == 8, "two groups take turns until the loop is recognized")
    writers.latencies = []
    writers.run(for: 100)
    #expect(writers.latencies.max() == 5 && writers.latencies.count == 80)
  }

  @Test(arguments: [false, true]) func pipelinesAndIndependentRequestsAreNotDelayed(isPiped: Bool) {
    let writers = DistantWriters(isCluster: false)
    if isPiped { writers.pipeline = 8 } else { writers.restMilliseconds = { Int64(3 + $0) } }
    writers.run(for: 300)
    #expect(writers.replies.count > 80 && !writers.hasDelayed)
  }

  @Test func aClientThatStopsDelaysTheOthersOnce() {
    let writers = DistantWriters(isCluster: false)
    writers.run(for: 100)
    (writers.latencies, writers.restMilliseconds) = ([], { $0 == 0 ? 0 : 1000 })
    writers.run(for: 50)
    #expect(writers.latencies.filter { $0 > 5 } == [6] && writers.latencies.last == 4)
  }

  @Test func aDelayedWriteIsNotSentToAFencedMaster() throws {
    let writers = DistantWriters(isCluster: false)
    writers.run(for: 100)
    try writers.runUntilDelayed()
    let before = writers.shard["n"]
    writers.shard.announce(isFenced: true)
    writers.run(for: 50)
    #expect(writers.shard["n"] == before)
    writers.shard.announce()
    writers.run(for: 300)
    #expect(writers.shard["n"] != before && writers.replies.allSatisfy { $0.hasPrefix(":") })
  }

  @Test(arguments: [false, true]) func faultsDuringADelayFailNoWrite(isCluster: Bool) {
    expectSameRepliesWithoutFastPaths(seeds: TestRun.seeds(1...4, exploring: 200)) {
      seed, usesFastPaths in
      var random = SimulationRandom(state: seed)
      let writers = DistantWriters(isCluster: isCluster, usesFastPaths: usesFastPaths)
      let (shard, rig) = (writers.shard, writers.rig)
      for _ in 0..<3 {
        writers.run(for: random.number(100...200))
        #expect(throws: Never.self) { try writers.runUntilDelayed() }
        if random.chance(60) { rig.cut(shard.master.server) }
        if random.chance(60) { shard.failOver(to: shard.master.data) }
      }
      writers.restMilliseconds = { _ in 10_000 }
      writers.run(for: 500)
      let expected = (1...writers.sentCount).map { ":\($0)" }
      #expect(writers.replies.sorted() == expected.sorted(), "HOLDFAST_SEED=\(seed)")
      #expect(rig.worker.miscounts == [] && !rig.worker.isDelayingWrites)
      return rig.replyLog
    }
  }
}
