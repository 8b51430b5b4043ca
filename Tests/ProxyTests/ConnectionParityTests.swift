// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// What a client can see of a connection's state is as at Redis.
@Suite struct ConnectionParityTests {
  @Test func halfClosedClientReceivesAllReplies() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isHoldingReplies = true
    for _ in 0..<2_000 { rig.push(client, "INCR n") }
    rig.pump()
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    rig.pump()
    #expect(!client.isClosed)
    master.isHoldingReplies = false
    rig.pump()
    #expect(client.isClosed)
    #expect(client.replies() == (1...2_000).map { ":\($0)" })
    rig.expectNothingHeld()
  }

  @Test func halfClosedClientWithoutPendingRepliesIsClosed() {
    let rig = Rig.serving()
    let idle = rig.connect()
    let half = rig.connect()
    let subscribed = rig.connect()
    rig.push(half, Array("*2\r\n$3\r\nGET\r\n".utf8))
    rig.send(subscribed, "SUBSCRIBE a")
    for client in [idle, half, subscribed] {
      rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
      rig.pump()
      #expect(client.isClosed)
    }
    rig.expectNothingHeld()
  }

  @Test func halfCloseCancelsBlockingCommand() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "BLPOP q 0")
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    rig.pump()
    #expect(client.isClosed)
    rig.send(rig.connect(), "RPUSH q x")
    #expect(master.store.values[0]?["q"] == "x", "taken by nobody")
    rig.expectNothingHeld()
  }

  @Test func halfClosedClientWaitsForMaster() {
    let rig = Rig { $0.waitMilliseconds = 1_000 }
    let client = rig.connect()
    rig.push(client, "GET a", "GET b")
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    rig.pump()
    #expect(!client.isClosed)
    rig.advance(1_200)
    #expect(client.isClosed)
    #expect(client.replies().map { String($0.prefix(9)) } == ["-NOMASTER", "-NOMASTER"])
  }

  @Test func unsubscribeInATransactionIsRefusedAsSubscribeIs() {
    let rig = Rig.serving()
    let client = rig.connect()
    for command in ["UNSUBSCRIBE a b", "PUNSUBSCRIBE", "SUNSUBSCRIBE a"] {
      let replies = rig.send(client, "MULTI", command, "EXEC", "PING")
      #expect(replies.map { String($0.prefix(6)) } == ["+OK", "-DENIE", "-EXECA", "+PONG"])
    }
    #expect(rig.reports.allSatisfy { $0 == .ready }, "and no connection is torn down for it")
  }

  @Test func replySkipAppliesOnlyToNextCommand() {
    let rig = Rig.serving()
    let client = rig.connect()
    let replies = rig.send(client, "CLIENT REPLY SKIP", "SUBSCRIBE y", "UNSUBSCRIBE y", "ECHO 1")
    #expect(replies == ["[subscribe y :1]", "[unsubscribe y :0]", "1"])
    #expect(rig.send(client, "CLIENT REPLY SKIP", "ECHO 1", "ECHO 2") == ["2"])
    #expect(rig.send(client, "CLIENT REPLY SKIP", "RESET", "ECHO 1") == ["1"])
    rig.send(client, "SUBSCRIBE y")
    #expect(rig.send(client, "PING a") == ["[pong a]"])
    rig.expectNothingHeld()
  }

  @Test func commandsAreCountedOnceHoweverOftenTheyWait() throws {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.sparesMax = 3 }
    let client = rig.connect()
    rig.send(client, "GET a")
    rig.fence()
    rig.send(client, "SET a 1")
    rig.advance(500)
    rig.liftFence()
    rig.send(client, "SELECT 1", "MULTI", "INCR a", "EXEC")
    let waiting = rig.connect()
    rig.send(waiting, "BLPOP q 0")
    rig.fence()
    rig.liftFence()
    rig.advance(200)
    let set = try #require(rig.worker.table.find(named: "SET"))
    let multi = try #require(rig.worker.table.find(named: "MULTI"))
    let pop = try #require(rig.worker.table.find(named: "BLPOP"))
    for index in [set, multi, pop] {
      #expect(rig.worker.traffic.commands[Int(index.rawValue)] == 1)
    }
    #expect(rig.worker.clients[client.id]?.commandCount == 6)
    #expect(rig.worker.clients[waiting.id]?.commandCount == 1)
  }
}
