// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import TestSupport
import Testing

@testable import Proxy

/// One client's request or reply does not keep breaking a connection that other clients use.
@Suite struct SharedConnectionTests {
  private static let large = String(repeating: "x", count: 1_100_000)

  @Test(arguments: [false, true]) func oversizedReplyBreaksTheSharedConnectionOnce(isAsync: Bool) {
    let master = FakeMaster()
    master.fault = { line, _ in line == "GET large" ? .dropAfter : nil }
    let rig = Rig.serving(master) { if isAsync { $0.durability = .async } }
    let (reader, greedy, counter) = (rig.connect(), rig.connect(), rig.connect())
    rig.push(reader, "GET small")
    rig.push(greedy, "GET large")
    rig.endIteration()
    for round in 0..<2 {
      if round > 0 { rig.push(greedy, "GET large") }
      for _ in 0..<40 {
        rig.push(counter, "INCR n")
        rig.advance(20)
      }
      #expect(greedy.replies().errorCodes == ["-UNCERTAIN"])
    }
    #expect(reader.replies() == ["nil"])
    // Only an asynchronous INCR shares a connection with the read, and only the first one.
    let expected = (isAsync ? ["-UNCERTAIN"] : []) + (1...80).map { ":\($0)" }
    #expect(counter.replies().errorCodes == Array(expected.prefix(80)))
    rig.expectNothingHeld()
  }

  @Test func aLookupIsRepeatedOnlyOncePerTickWhileTheClusterIsDown() {
    let shard = StampedShard(isCluster: true) { $0.linksPerGroup = 1 }
    let (rig, master) = (shard.rig, shard.master.server)
    let client = rig.connect()
    rig.send(client, "SET warm 1")
    var (isDropped, lookups) = (false, 0)
    master.fault = { line, _ in
      if line == "SET k v", !isDropped {
        isDropped = true
        return .dropBefore
      }
      guard line.hasPrefix("ZMSCORE") else { return nil }
      lookups += 1
      return lookups <= 50 ? .error("CLUSTERDOWN The cluster is down") : nil
    }
    rig.push(client, "SET k v")
    #expect(shard.replies(to: client) == [])
    #expect((1...11).contains(lookups))
    lookups = 50
    #expect(shard.replies(to: client) == ["+OK"])
    rig.expectNothingHeld()
  }

  @Test(arguments: [false, true]) func aWriteThatBreaksEveryConnectionFailsAlone(isCluster: Bool) {
    for seed in TestRun.seeds(1...12, exploring: 500) {
      var random = SimulationRandom(state: seed)
      let links = random.number(1...2)
      let shard = StampedShard(isCluster: isCluster) { $0.linksPerGroup = links }
      let (rig, master) = (shard.rig, shard.master.server)
      master.fault = { line, _ in line.hasSuffix(" broken") ? .dropBefore : nil }
      let clients = (0..<random.number(2...12)).map { _ in rig.connect() }
      let breaker = random.pick(clients)
      rig.send(breaker, "SET warm 1")
      let before = rig.connectCount
      for client in clients { rig.push(client, client === breaker ? "SET k broken" : "SET n 1") }
      #expect(shard.replies(to: breaker) == ["-UNCERTAIN"], "HOLDFAST_SEED=\(seed)")
      let others = clients.flatMap { $0.replies() }
      #expect(others == Array(repeating: "+OK", count: clients.count - 1), "HOLDFAST_SEED=\(seed)")
      #expect(master.store.changes["n"] == others.count, "HOLDFAST_SEED=\(seed)")
      #expect(rig.connectCount - before <= 6, "HOLDFAST_SEED=\(seed)")
      rig.expectNothingHeld()
    }
  }

  @Test(arguments: [(64 << 20, "-ERR"), (200_000, "-TOOBIG")])
  func longLineLeavesTheConnectionOpen(limit: Int, code: String) throws {
    let master = FakeMaster()
    master.fault = { line, _ in line.hasPrefix("EVAL") ? .error("ERR \(Self.large)") : nil }
    let rig = Rig.serving(master) { $0.outputBytesPerClientMax = limit }
    let (greedy, counter) = (rig.connect(), rig.connect())
    rig.push(greedy, "EVAL x 0")
    rig.push(counter, "INCR n")
    rig.endIteration()
    let connection = try #require(rig.shared(master))
    let id = try #require(rig.worker.sharedLink)
    connection.run()
    while !connection.outbox.isEmpty {
      rig.deliver(id, connection, limit: 60_000)
      #expect(rig.worker.context.budget.upstreamBytes <= limit + 60_000)
    }
    rig.pump()
    #expect(greedy.received.starts(with: "\(code) ".utf8))
    #expect(counter.replies() == [":1"])
  }

  @Test(arguments: ["proto-max-bulk-len", "client-query-buffer-limit"])
  func requestAboveAKnownLimitIsRejected(setting: String) {
    let master = FakeMaster()
    var limits: [UInt8] = []
    limits.writeCommand([setting, "1048576"])
    master.fault = { line, _ in line.hasPrefix("CONFIG GET") ? .bytes(limits, isLast: false) : nil }
    let rig = Rig.serving(master)
    let client = rig.connect()
    let replies = rig.send(client, "MULTI", "SET a \(Self.large)", "EXEC", "SET a \(Self.large)")
    #expect(replies.errorCodes == ["+OK", "-TOOBIG", "-EXECABORT", "-TOOBIG"])
    #expect(replies.last?.contains(setting) == true)
    #expect(master.store.appValues.count == 0)
    rig.expectNothingHeld()
  }

  @Test func largeRequestUsesItsOwnConnectionIfTheLimitsAreUnknown() {
    let master = FakeMaster()
    master.fault = { line, _ in
      line.hasPrefix("CONFIG") ? .error("NOPERM no") : line.hasPrefix("SET") ? .dropBefore : nil
    }
    let rig = Rig.serving(master)
    let (greedy, counter) = (rig.connect(), rig.connect())
    rig.push(greedy, "SET a \(Self.large)")
    for _ in 0..<20 {
      rig.push(counter, "INCR n")
      rig.advance(20)
    }
    #expect(greedy.replies().errorCodes == ["-UNCERTAIN"])
    #expect(counter.replies() == (1...20).map { ":\($0)" })
    rig.expectNothingHeld()
  }
}
