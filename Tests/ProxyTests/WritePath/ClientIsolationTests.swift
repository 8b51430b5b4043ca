// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import TestSupport
import Testing

@testable import Proxy
@testable import Simulators

/// The rule: whatever waits is counted against a limit, and costs other clients nothing.
@Suite struct ClientIsolationTests {
  private static func answer(_ name: String, with value: RESPValue, on shard: InSyncShard) {
    var reply: [UInt8] = []
    reply.write(value, .two)
    shard.redis.server.fault = { line, _ in
      line.hasPrefix(name) ? .result(reply) : nil
    }
  }

  @Test(arguments: [4, 40], [1, 8]) func heldRepliesStayWithinTheOutputLimit(
    clientCount: Int, burst: Int
  ) {
    let shard = InSyncShard(replicas: [1, 2]) {
      ($0.outputBytesMax, $0.outputBytesPerClientMax) = (1 << 20, 1 << 19)
    }
    let rig = shard.rig
    Self.answer("LPOP", with: .text(String(repeating: "x", count: 20_000)), on: shard)
    shard.acknowledging = [1]
    #expect(shard.send("SET small 1", for: 200).isEmpty)
    let clients = (0..<clientCount).map { _ in rig.connect() }
    for _ in 0..<16 / burst {
      for client in clients {
        rig.push(client, Rig.bytes(Array(repeating: "LPOP jobs", count: burst)))
        rig.pump()
      }
      let held = rig.upstream.held.items.reduce(0) { $0 + $1.reply.count }
      #expect(held <= 1 << 20 && rig.worker.statistics.unreadBytes >= held)
      #expect(rig.worker.miscounts == [])
    }
    #expect(rig.send(rig.connect(), "GET first") == ["1"])
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 2800) == ["+OK"])
    #expect(clients.allSatisfy { !$0.isClosed && $0.received.count > 16 * 20_000 })
    #expect(rig.worker.statistics.unreplicated == 0)
    rig.expectNothingHeld()
  }

  /// The replies are already on their way, so no backpressure can stop them.
  @Test func aBurstBeyondTheLimitEndsOnlyItsOwnWaitAndLosesNoJob() throws {
    let shard = InSyncShard(replicas: [1, 2]) {
      ($0.outputBytesMax, $0.outputBytesPerClientMax) = (1 << 20, 1 << 20)
    }
    let (rig, worker) = (shard.rig, shard.rig.connect())
    Self.answer("LPOP", with: .text(String(repeating: "x", count: 20_000)), on: shard)
    shard.acknowledging = [1]
    #expect(shard.send("SET small 1", for: 200).isEmpty)
    rig.push(worker, Rig.bytes(Array(repeating: "LPOP jobs", count: 100)))
    rig.endIteration()
    for (id, connection) in rig.sortedConnections {
      while connection.run(limit: 1) > 0 || !connection.outbox.isEmpty {
        rig.deliver(id, connection, limit: 65_536)
        rig.endIteration()
      }
    }
    #expect(rig.upstream.held.items.count < 50)
    shard.acknowledging = [1, 2]
    #expect(shard.run(for: 300) == ["+OK"])
    #expect(!worker.isClosed && worker.received.count > 100 * 20_000)
  }

  @Test(arguments: [0, 6]) func idleWorkersLeaveRoomForTransactions(blockingMax: Int) {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.closesSubscribers = false
      ($0.dedicatedMax, $0.blockingMax, $0.waitMilliseconds) = (2, blockingMax, 500)
    }
    master.isPatient = true
    let workers = (0..<8).map { _ in rig.connect() }
    for (index, worker) in workers.enumerated() {
      rig.send(worker, index < 4 ? "SUBSCRIBE x" : "BLPOP jobs 0")
    }
    #expect(rig.worker.statistics.dedicated[.blocking] == blockingMax)
    let replies = rig.send(rig.connect(), "WATCH a", "MULTI", "SET a 1", "EXEC")
    #expect(replies.last == (blockingMax == 0 ? nil : "[+OK]"))
    rig.advance(600)
    #expect(
      workers[7].replies().joined().hasSuffix(
        blockingMax == 0 ? "leasedPerWorker" : "blockingPerWorker"))
    guard blockingMax > 0 else { return }
    let successor = FakeMaster(port: 6380, runID: "run-b")
    rig.serve(successor)
    rig.advance(200)
    successor.publish("x", "m")
    rig.pump()
    #expect(workers.prefix(4).allSatisfy { $0.replies().last == "[message x m]" })
  }

  @Test(arguments: [
    (["pmessage", "*", "holdfast:barrier", ""], false),
    (["pmessage", "*", "__keyspace@0__:holdfast:barrier:{a}", "set"], false),
    (["message", "__keyevent@0__:del", "holdfast:barrier:{a}"], false),
    (["pmessage", "*", "chat", "holdfast:barrier:{a}"], true),
    (["pmessage", "*", "holdfast:barriers", ""], true),
  ])
  func subscribersDoNotSeeTheBarrier(message: [String], isDelivered: Bool) throws {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "PSUBSCRIBE *")
    try #require(master.readyConnections.first { !$0.otherChannels.isEmpty }).outbox.writeCommand(
      message)
    rig.pump()
    #expect(client.replies().count == (isDelivered ? 1 : 0))
  }
}
