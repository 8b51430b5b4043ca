// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Testing

@testable import Proxy

/// The daemon stops, and no next daemon takes its clients.
@Suite struct Drains {
  @Test func drainGivesNewConnectionGracePeriod() {
    let rig = Rig.serving(FakeMaster())
    let page = rig.connect()
    rig.send(page, "SELECT 1")
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.advance(80)
    #expect(!page.isClosed && rig.send(page, "GET a") == ["nil"])
    rig.advance(20)
    #expect(page.isClosed && rig.worker.isDrained)
  }

  /// Its page goes on, and connects to the next daemon.
  @Test func clientClosedByDrainKeepsItsLocks() throws {
    let rig = Rig.serving()
    let client = try rig.connectLockHolder()
    rig.advance(1_000)
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.advance(100)
    #expect(client.isClosed && rig.worker.isDrained)
    #expect(rig.endings == [.connectionGone(client.id)] && rig.unread.isEmpty)
  }

  @Test func drainDoesNotWaitForTheRestOfARequest() {
    let rig = Rig.serving(FakeMaster())
    let client = rig.connect()
    _ = rig.send(client, "PING")
    rig.advance(100)
    let half = Array("*2\r\n$3\r\nGET".utf8)
    half.withUnsafeBytes { rig.worker.clientReceived(client.id, $0, nowMilliseconds: rig.now) }
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.pump()
    #expect(client.isClosed && rig.worker.isDrained)
  }

  @Test func waitingRequestsFailWithNoMasterAtEndOfDrain() {
    let rig = Rig()
    rig.announce(.waiting(reason: "nobody answers"))
    let clients = ["SET a 1", "INCR a", "BLPOP q 0", "SESSION.CREATE x"].map { line in
      let client = rig.connect()
      rig.push(client, line)
      return client
    }
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.advance(1_000)
    #expect(clients.allSatisfy { $0.replies().isEmpty })
    rig.worker.endDrain(nowMilliseconds: rig.now)
    rig.pump()
    for client in clients {
      let reply = client.replies().first ?? ""
      #expect(reply.hasPrefix("-NOMASTER holdfastd is shutting down"), "\(reply)")
    }
  }

  /// Drivers look whether a connection is closed before a request, if at all, and not before each
  /// command of it.
  @Test func drainClosesClientOnlyBetweenRequests() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let busy = rig.connect()
    rig.advance(1_000)
    master.isHoldingReplies = true
    rig.push(busy, "SET a 1")
    rig.pump()
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.pump()
    #expect(rig.worker.isRestless)
    master.isHoldingReplies = false
    rig.pump()
    #expect(busy.replies() == ["+OK"] && !busy.isClosed)
    #expect(rig.send(busy, "GET a") == ["1"])
    rig.advance(20)
    #expect(busy.isClosed && rig.worker.isDrained)
  }

  @Test func drainAnswersWhatIsInFlight() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let idle = rig.connect()
    let busy = rig.connect()
    rig.advance(1_000)
    master.isHoldingReplies = true
    rig.push(busy, "SET a 1", "GET a")
    rig.pump()
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.pump()
    #expect(idle.isClosed && !busy.isClosed && !rig.worker.isDrained)
    // Its request is on the way: it is served first.
    let late = rig.connect()
    #expect(rig.send(late, "PING") == ["+PONG"])
    let silent = rig.connect()
    rig.advance(100)
    #expect(late.isClosed && !silent.isClosed)
    rig.advance(500)
    #expect(silent.isClosed)
    master.isHoldingReplies = false
    rig.pump()
    rig.advance(100)
    #expect(busy.replies() == ["+OK", "1"])
    #expect(busy.isClosed && rig.worker.isDrained)
  }

  @Test(arguments: ["WATCH a", "MULTI"])
  func drainWaitsBrieflyForOpenTransaction(_ line: String) {
    let rig = Rig.serving(FakeMaster())
    let client = rig.connect()
    let forgetful = rig.connect()
    rig.send(client, line)
    rig.send(forgetful, line)
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.advance(500)
    #expect(!client.isClosed && rig.send(client, "GET a").count == 1)
    #expect(rig.send(client, line == "MULTI" ? "EXEC" : "UNWATCH").count == 1)
    rig.advance(100)
    #expect(client.isClosed)
    #expect(!forgetful.isClosed)
    rig.advance(600)
    #expect(forgetful.isClosed && rig.worker.isDrained, "nobody waits for ever")
  }

  @Test func drainStopsWaitingForClientThatDoesNotRead() {
    let rig = Rig.serving(FakeMaster())
    let client = rig.connect()
    rig.send(client, "SET a 1")
    rig.worker.clientWritable(client.id, false, nowMilliseconds: rig.now)
    rig.push(client, "GET a", "GET a")
    rig.worker.drain(nowMilliseconds: rig.now)
    rig.pump()
    #expect(!rig.worker.isDrained, "it may only be slow")
    rig.advance(1_200)
    #expect(rig.worker.isDrained)
  }
}
