// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// When the daemon restarts, the next one takes clients over, and they notice nothing.
@Suite struct HandOverTests {
  private static func drain(_ rig: Rig, max: Int = 10) {
    rig.worker.drain(handOversMax: max, nowMilliseconds: rig.now)
    rig.pump()
  }

  @Test func idleClientIsHandedOverWithItsState() throws {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.send(client, "HELLO 3 SETNAME web:1", "CLIENT SETINFO LIB-NAME redis-py", "SELECT 2")
    Self.drain(rig)
    let state = try #require(rig.handedOver.first?.state)
    #expect(rig.worker.isDrained && !client.isClosed)

    let next = Rig.serving()
    let same = next.connect()
    next.worker.clientTakenOver(
      same.id, try #require(ConnectionState(state.value)), nowMilliseconds: next.now)
    let line = try #require(next.send(same, "CLIENT INFO").first)
    for part in [" name=web:1 ", " db=2 ", " resp=3 ", " lib-name=redis-py "] {
      #expect(line.contains(part), "\(line)")
    }
  }

  /// What it sends meanwhile stays in its connection.
  @Test func pendingRepliesAreDeliveredBeforeHandOver() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.send(client, "SET a 1", "GET a")
    Self.drain(rig)
    rig.advance(1_000)
    #expect(rig.handedOver.isEmpty && !client.isClosed)
    master.isHoldingReplies = false
    rig.advance(100)
    #expect(client.replies() == ["+OK", "1"])
    #expect(rig.handedOver.map(\.id) == [client.id] && rig.worker.isDrained)
  }

  /// Redis has refused it for now, or its master is gone.
  @Test(arguments: [true, false]) func commandsAwaitingRetryAreHandedOver(isGone: Bool) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.push(client, "GET a", "GET b")
    rig.pump()
    if isGone { rig.announce(.waiting(reason: "gone")) }
    rig.cut(master)
    Self.drain(rig)
    rig.advance(300)
    #expect(rig.handedOver.first?.state.input == Rig.bytes(["GET a", "GET b"]))
    #expect(rig.worker.isDrained)
    rig.expectNothingHeld()
  }

  /// There may be no next daemon: what is written already is answered, for a moment.
  @Test func unreadInputIsServedBeforeHandOver() {
    let rig = Rig.serving()
    let client = rig.connect()
    client.hasUnreadInput = true
    Self.drain(rig)
    #expect(rig.handedOver.isEmpty)
    #expect(rig.send(client, "SET a 1") == ["+OK"])
    rig.advance(300)
    #expect(rig.handedOver.map(\.id) == [client.id])
  }

  /// `nc -N`: the next daemon reads the end again.
  @Test func halfClosedClientIsHandedOver() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.send(client, "INCR a")
    Self.drain(rig)
    rig.advance(300)
    rig.push(client, "SET b 1")
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    master.isHoldingReplies = false
    rig.advance(100)
    #expect(client.replies() == [":1"])
    #expect(rig.handedOver.first?.state.input == Rig.bytes(["SET b 1"]) && rig.worker.isDrained)
  }

  /// Their connections carry what the next daemon cannot know.
  @Test(arguments: [
    ["SUBSCRIBE news"], ["WATCH a"], ["MULTI"], ["MULTI", "SET a 1"],
    ["CLIENT REPLY OFF"], ["CLIENT REPLY SKIP"], ["HELLO 3", "CLIENT TRACKING ON"],
    ["HOLDFAST.DURABILITY REPLICATED REPLICAS 1 TIMEOUT 70"],
  ])
  func clientsWithUntransferableStateAreClosed(_ lines: [String]) {
    let rig = Rig.serving()
    let client = rig.connect()
    for line in lines { rig.send(client, line) }
    Self.drain(rig)
    rig.advance(2_000)
    #expect(rig.handedOver.isEmpty && client.isClosed && rig.worker.isDrained)
  }

  @Test func aTransactionIsFinishedFirst() {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.send(client, "WATCH a", "MULTI", "SET a 1")
    Self.drain(rig)
    rig.advance(100)
    #expect(rig.handedOver.isEmpty)
    #expect(rig.send(client, "EXEC").last == "[+OK]")
    rig.advance(100)
    #expect(rig.handedOver.map(\.id) == [client.id])
  }

  @Test func clientsAboveHandOverLimitAreClosed() {
    let rig = Rig.serving()
    let clients = (0..<5).map { _ in rig.connect() }
    for client in clients { rig.send(client, "PING") }
    Self.drain(rig, max: 3)
    rig.advance(1_000)
    #expect(rig.handedOver.count == 3 && clients.count { $0.isClosed } == 2)
    #expect(rig.worker.isDrained)
  }

  @Test func tcpClientsAreNotHandedOver() {
    let rig = Rig.serving()
    let client = rig.connect(nil, .tcp)
    rig.send(client, "PING")
    Self.drain(rig)
    rig.advance(1_000)
    #expect(rig.handedOver.isEmpty && client.isClosed)
  }

  @Test func locksSurviveHandOver() throws {
    let rig = Rig.serving()
    _ = try rig.connectLockHolder()
    Self.drain(rig)
    #expect(rig.handedOver.count == 1)
    #expect(rig.endings.isEmpty)

    var state = try #require(rig.handedOver.first?.state)
    let lock = HeldLock(
      name: LockName([1]), token: [2], expiryMilliseconds: rig.now + 500, isConnectionScope: true)
    var over = lock
    over.expiryMilliseconds = 1
    state.locks = [lock, over]
    let next = Rig.serving()
    let same = next.connect()
    next.worker.clientTakenOver(
      same.id, try #require(ConnectionState(state.value)), nowMilliseconds: next.now)
    next.pump()
    #expect(next.endings == [.handedOverLock(same.id, nil, lock)])
    // What the daemon before has answered may lie unread in its socket.
    next.leave(same, hasUnread: true)
    next.pump()
    #expect(next.endings.contains(.connectionGone(same.id)), "the lock ends with its connection")
    #expect(next.unread.isEmpty)
  }

  @Test func newProcessAppliesItsOwnSettings() throws {
    let rig = Rig.serving()
    let client = rig.connect()
    rig.send(client, "PING")
    Self.drain(rig)
    let state = try #require(rig.handedOver.first?.state)

    let other = Rig.serving { $0.database = 3 }
    let same = other.connect()
    other.worker.clientTakenOver(same.id, state, nowMilliseconds: other.now)
    #expect(other.send(same, "CLIENT INFO").first?.contains(" db=3 ") == true)

    let guarded = Rig.serving { $0.guarded = [.socket] }
    let stranger = guarded.connect()
    guarded.worker.clientTakenOver(stranger.id, state, nowMilliseconds: guarded.now)
    guarded.pump()
    #expect(stranger.isClosed, "drivers give a password where they connect, and nowhere else")
  }

  /// A worker's wait, a request that found no master, half a request: the next daemon takes them.
  @Test func blockedAndPartialRequestsAreHandedOver() throws {
    let former = FakeMaster()
    former.isPatient = true
    let rig = Rig.serving(former)
    let worker = rig.connect()
    rig.send(worker, "BLPOP jobs 30")
    let half = rig.connect()
    let request = Rig.bytes(["SET a 1"])
    rig.push(half, Array(request.prefix(9)))
    rig.advance(10_000)
    Self.drain(rig)
    rig.advance(100)
    #expect(rig.worker.isDrained && !worker.isClosed && !half.isClosed)

    let master = FakeMaster()
    let next = Rig.serving(master)
    next.now = rig.now
    let clients = try [worker, half].map { client in
      let state = try #require(rig.handedOver.first { $0.id == client.id }?.state)
      let client = next.connect()
      next.worker.clientTakenOver(
        client.id, try #require(ConnectionState(state.value)), nowMilliseconds: next.now)
      next.pump()
      return client
    }
    next.advance(100)
    next.push(clients[1], Array(request.dropFirst(9)))
    next.pump()
    #expect(clients[1].replies() == ["+OK"])
    let wait = try #require(master.log.last { $0.hasPrefix("BLPOP jobs") }, "\(master.log)")
    let seconds = try #require(Double(wait.split(separator: " ")[2]))
    #expect(seconds > 15 && seconds < 20, "the time that is left: \(wait)")
  }

  @Test func waitForMasterKeepsItsDeadlineAcrossHandOver() throws {
    let rig = Rig()
    rig.announce(.waiting(reason: "nobody answers"))
    let client = rig.connect()
    rig.push(client, "SET a 1")
    rig.advance(5_000)
    Self.drain(rig)
    rig.advance(300)
    let state = try #require(rig.handedOver.first?.state)
    #expect(rig.worker.isDrained && client.replies().isEmpty)

    let next = Rig()
    next.now = rig.now
    next.announce(.waiting(reason: "nobody answers"))
    let same = next.connect()
    next.worker.clientTakenOver(same.id, state, nowMilliseconds: next.now)
    next.advance(9_000)
    #expect(same.replies().isEmpty)
    next.advance(2_000)
    #expect(same.replies().first?.hasPrefix("-NOMASTER") == true, "its time is not longer")
  }

  @Test func lockWaitIsHandedOverWithRemainingTime() throws {
    let rig = Rig.serving()
    let client = rig.connect()
    let lock = "SESSION.LOCK \(SessionCommandTests.id) WAIT"
    rig.send(client, "\(lock) 5000")
    let ask = try #require(rig.asks.first)
    rig.worker.drain(handOversMax: 1, nowMilliseconds: rig.now)
    rig.worker.leaveAsk(
      client.id, ask.position, .error("LOCKBUSY it is held"), leftMilliseconds: 300,
      nowMilliseconds: rig.now)
    rig.advance(100)
    #expect(rig.handedOver.first?.state.input == Rig.bytes(["\(lock) 300"]))
    #expect(rig.worker.isDrained && client.replies().isEmpty)
  }

  @Test func rejectsStateInUnknownFormat() {
    let values: [RESPValue] = [
      .null, .array([]), .array([RESPValue](repeating: .integer(2), count: 10)),
      .array([.integer(2), .integer(-1)] + [RESPValue](repeating: .bulk([]), count: 7)),
    ]
    for value in values { #expect(ConnectionState(value) == nil) }
  }
}
