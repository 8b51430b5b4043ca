// SPDX-License-Identifier: Apache-2.0
import Histogram
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// The fast path gives the same results as the general path, wherever a batch ends.
@Suite struct BatchTests {
  private let master = FakeMaster()

  private func counts(_ rig: Rig, _ kind: TrafficClass) -> [UInt64] {
    let statistics = rig.worker.traffic.classes[Int(kind.rawValue)]
    return [statistics.count, statistics.errors, statistics.recent.totalCount]
  }

  @Test func mixedPipelineIsAnsweredAndCountedAtEverySplit() {
    let request =
      Rig.bytes(["SET a 1", "SET b 2", "GET a", "GET bad", "GET b", "PING", "GET a"])
      + Array("GET b\r\n\r\n".utf8) + Rig.bytes(["CLIENT REPLY SKIP", "GET a", "GET b", "GET c"])
    master.fault = { command, _ in command == "GET bad" ? .error("WRONGTYPE no") : nil }
    let rig = Rig.serving(master)
    let client = rig.connect()
    for split in request.indices {
      rig.push(client, Array(request[..<split]))
      rig.push(client, Array(request[split...]))
      rig.pump()
      #expect(
        client.replies() == [
          "+OK", "+OK", "1", "-WRONGTYPE no", "2", "+PONG", "1", "2", "2", "nil",
        ])
    }
    let rounds = UInt64(request.count)
    #expect(counts(rig, .write) == [2 * rounds, 0, 2 * rounds])
    #expect(counts(rig, .read) == [8 * rounds, rounds, 8 * rounds])
    rig.expectNothingHeld()
  }

  @Test func repliesThatArriveInPiecesKeepTheirOrderAndLatency() throws {
    let rig = Rig.serving(master)
    let client = rig.connect()
    #expect(rig.send(client, "MSET a 1 b 22") == ["+OK"])
    let (id, connection) = (try #require(rig.worker.sharedLink), try #require(rig.shared(master)))
    for limit in 1...30 {
      rig.push(client, "GET a", "GET b", "GET c", "GET a")
      rig.endIteration()
      connection.run()
      rig.now += 1
      while !connection.outbox.isEmpty { rig.deliver(id, connection, limit: limit) }
      rig.endIteration()
      #expect(client.replies() == ["1", "22", "nil", "1"])
    }
    let reads = rig.worker.traffic.classes[Int(TrafficClass.read.rawValue)]
    #expect(reads.sumMicroseconds == 30 * 4 * 1000)
    rig.expectNothingHeld()
  }

  @Test func commandsBeforeAMalformedRequestAreAnswered() {
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.push(client, Rig.bytes(["GET a", "GET b"]) + Array("*2\r\n$3\r\nGET\r\n$x\r\n".utf8))
    rig.pump()
    #expect(client.replies() == ["nil", "nil", "-ERR Protocol error: invalid bulk length"])
    #expect(client.isClosed)
  }

  @Test func fenceStopsAWriteThatFollowsReads() {
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.fence()
    #expect(rig.send(client, "GET a", "GET b", "SET a 1", "GET a") == ["nil", "nil"])
    #expect(!master.log.contains("SET a 1"))
    rig.liftFence()
    #expect(client.replies() == ["+OK", "1"])
  }

  @Test func fenceHoldsTheRepliesToABatchInFlight() {
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.push(client, "SET a 1", "SET b 2", "SET c 3")
    rig.endIteration()
    rig.fence()
    #expect(master.log.contains("SET c 3") && client.replies().isEmpty)
    rig.liftFence()
    #expect(client.replies() == ["+OK", "+OK", "+OK"])
    rig.expectNothingHeld()
  }
}
