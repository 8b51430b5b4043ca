// SPDX-License-Identifier: Apache-2.0
import Glibc
import ProxyTestKit
import RESP
import TestSupport
import Testing

@testable import Proxy

/// What one client may have the daemon hold, and what becomes of the others meanwhile.
@Suite struct BudgetTests {
  private static let large = String(repeating: "x", count: 300_000)

  private static func unfinished(_ byteCount: Int) -> [UInt8] {
    Array("*2\r\n$3\r\nGET\r\n$60000000\r\n".utf8) + [UInt8](repeating: 120, count: byteCount)
  }

  /// An idle client may take 1.2 KiB. Its socket and the tables take 370 bytes of that.
  @Test func idleClientFitsMemoryBudget() throws {
    let rig = Rig.serving()
    let id = rig.connect().id
    let client = try #require(rig.worker.clients[id])
    // Swift's module of glibc lacks this function.
    let allocatedBytes = unsafeBitCast(
      try #require(dlsym(nil, "malloc_usable_size")),
      to: (@convention(c) (UnsafeRawPointer) -> Int).self)
    #expect(allocatedBytes(Unmanaged.passUnretained(client).toOpaque()) <= 856)
  }

  @Test func repliesCountUntilTheKernelHasThem() {
    let rig = Rig.serving { $0.outputBytesMax = 1_000_000 }
    let honest = rig.connect()
    rig.send(honest, "SET big \(Self.large)")
    let greedy = (0..<5).map { _ in
      let client = rig.connect()
      client.isTaking = false
      return client
    }
    for client in greedy {
      rig.push(client, "GET big")
      rig.pump()
    }
    #expect(rig.worker.statistics.unreadBytes <= 1_000_000)
    #expect(greedy.contains { $0.wasAborted }, "all together hold too much")
    #expect(rig.send(honest, "GET a") == ["nil"])
    let held = greedy.first { !$0.isClosed }
    #expect(rig.worker.statistics.unreadBytes > 0)
    for client in greedy where !client.isClosed {
      rig.worker.clientTook(client.id, unsentBytes: 0, nowMilliseconds: rig.now)
    }
    #expect(held != nil && rig.worker.statistics.unreadBytes == 0)
  }

  @Test func oversizedReplyIsNotBuffered() {
    let rig = Rig.serving { $0.outputBytesPerClientMax = 200_000 }
    let client = rig.connect()
    rig.send(rig.connect(), "SET big \(Self.large)")
    rig.push(client, "GET a", "GET big", "GET a")
    var most = 0
    for _ in 0..<20 {
      rig.endIteration()
      for (id, connection) in rig.sortedConnections {
        connection.run()
        // As it comes from a socket.
        if !connection.outbox.isEmpty { rig.deliver(id, connection, limit: 60_000) }
        most = max(most, rig.worker.context.budget.upstreamBytes)
      }
    }
    #expect(most < 200_000, "\(most)")
    let replies = client.replies()
    #expect(replies.map { String($0.prefix(7)) } == ["nil", "-TOOBIG", "nil"])
    rig.expectNothingHeld()
  }

  @Test func largePartialRequestTimesOut() {
    let rig = Rig.serving()
    let slow = rig.connect()
    rig.push(slow, Self.unfinished(100_000))
    let typing = rig.connect()
    rig.push(typing, Array("*2\r\n$3\r\nGE".utf8))
    rig.advance(29_000)
    #expect(!slow.isClosed && rig.worker.context.budget.inputBytes > 100_000)
    rig.advance(2_000)
    #expect(slow.isClosed)
    #expect(slow.replies().first?.hasPrefix("-ERR the request was not received") == true)
    #expect(!typing.isClosed, "it holds next to nothing")
    #expect(rig.worker.context.budget.inputBytes < 100)
  }

  @Test func partialRequestTimeoutRestartsForEachRequest() {
    let rig = Rig.serving()
    let client = rig.connect()
    let request = Rig.bytes(["SET a \(Self.large)"])
    for _ in 0..<5 {
      rig.push(client, Array(request[..<200_000]))
      rig.advance(20_000)
      rig.push(client, Array(request[200_000...]))
      rig.pump()
    }
    #expect(client.replies() == [String](repeating: "+OK", count: 5))
    #expect(!client.isClosed)
  }

  @Test func closesClientWithLargestPartialRequestFirst() {
    let rig = Rig.serving { $0.inFlightBytesMax = 1_000_000 }
    let small = rig.connect()
    rig.push(small, Self.unfinished(50_000))
    let greedy = rig.connect()
    rig.push(greedy, Self.unfinished(900_000))
    let late = rig.connect()
    rig.push(late, Self.unfinished(80_000))
    rig.pump()
    #expect(greedy.isClosed && !small.isClosed && !late.isClosed)
    #expect(greedy.replies() == ["-\(ErrorReply.unfinishedTooLarge)"])
    #expect(rig.send(rig.connect(), "SET b \(String(repeating: "y", count: 70_000))") == ["+OK"])
  }

  @Test func dedicatedConnectionsCountTowardInFlightLimit() {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.inFlightBytesMax = 500_000
      $0.sparesMax = 4
    }
    let clients = (0..<4).map { _ in rig.connect() }
    for client in clients { rig.send(client, "WATCH a") }
    master.isFrozen = true
    for client in clients { rig.push(client, "SET a \(Self.large)") }
    rig.pump()
    #expect(rig.worker.context.budget.commandBytes <= 500_000)
    #expect(clients.filter { !$0.replies().isEmpty }.count == 3)
  }

  @Test func largeLocalRepliesDoNotStarveOtherClients() {
    let rig = Rig.serving()
    let greedy = rig.connect()
    rig.push(greedy, Rig.bytes([String](repeating: "COMMAND", count: 500)))
    #expect(rig.worker.hasNextTurn)
    let other = rig.connect()
    rig.push(other, "PING")
    rig.endIteration()
    #expect(other.replies() == ["+PONG"])
    #expect(greedy.replies().count < 20)
    rig.pump()
    #expect(greedy.replies().count > 400)
    rig.expectNothingHeld()
  }

  @Test func oneProcessCannotExhaustConnectionLimits() {
    let rig = Rig.serving {
      $0.clientsMax = 40
      $0.dedicatedMax = 8
      $0.sparesMax = 8
    }
    func peer(_ key: UInt64) -> Peer { Peer(pid: 5, uid: 5, gid: 5, processKey: key) }
    let greedy = (0..<40).map { _ in rig.connect(peer(1)) }
    rig.pump()
    #expect(greedy.filter { !$0.isClosed }.count == 35)
    for client in greedy where !client.isClosed { rig.push(client, "WATCH a") }
    rig.advance(200)
    #expect(greedy.filter { $0.replies() == ["+OK"] }.count == 6, "of the connections to Redis")
    let other = rig.connect(peer(2))
    #expect(rig.send(other, "WATCH a", "UNWATCH") == ["+OK", "+OK"])
    // It gets what its own others give back.
    if let first = greedy.first { rig.leave(first) }
    rig.advance(200)
    #expect(greedy.filter { $0.replies() == ["+OK"] }.count == 1)
  }

  @Test func replyThatBreaksConnectionsFailsOnlyItsClient() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.linksPerGroup = 1 }
    master.fault = { line, _ in line == "GET poison" ? .dropAfter : nil }
    let (greedy, honest) = (rig.connect(), rig.connect())
    rig.push(greedy, "GET poison")
    rig.push(honest, "SET a 1", "GET a")
    rig.advance(2_000)
    #expect(
      greedy.replies().first?.hasPrefix("-UNCERTAIN the connection to the master broke repeatedly")
        == true)
    #expect(honest.replies() == ["+OK", "1"])
    #expect(master.log.filter { $0 == "GET poison" }.count == 4)
    #expect(rig.send(greedy, "GET a") == ["1"])
    rig.expectNothingHeld()
  }

  /// Each command of a lost connection was looked for among all others once.
  @Test func lostConnectionIsHandledInLinearTime() {
    let master = FakeMaster()
    let rig = Rig.serving(master) {
      $0.linksPerGroup = 1
      $0.inFlightPerClientMax = 1024
    }
    let clients = (0..<100).map { _ in rig.connect() }
    master.isHoldingReplies = true
    for (number, client) in clients.enumerated() {
      rig.push(client, Rig.bytes((0..<100).map { "SET k\(number)-\($0) 1" }))
    }
    rig.pump()
    #expect(rig.worker.context.budget.commands == 10_000)
    let took = threadCPUTime { rig.cut(master) }
    master.isHoldingReplies = false
    rig.advance(500)
    #expect(clients.allSatisfy { $0.replies().count == 100 })
    // Unoptimised; twice as many commands took four times as long before.
    #expect(took < .seconds(3), "\(took)")
    rig.expectNothingHeld()
  }
}
