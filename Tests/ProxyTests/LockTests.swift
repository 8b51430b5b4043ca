// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

extension Rig {
  /// A client that was given a lock of scope connection.
  func connectLockHolder() throws -> FakeClient {
    let client = connect()
    send(client, "SESSION.LOCK \(SessionCommandTests.id) SCOPE CONNECTION")
    let ask = try #require(asks.last)
    worker.answerAsk(client.id, ask.position, .value(.integer(3)), nowMilliseconds: now)
    pump()
    return client
  }
}

/// What a shard does for the queue of locks: commands go there in order, calls come from there,
/// ends are told.
@Suite struct LockCommands {
  private let lock = "SESSION.LOCK \(SessionCommandTests.id)"

  /// As `nc` and scripts in a pipe do it.
  @Test func halfClosedClientGetsLockListBeforeClose() throws {
    let rig = Rig.serving(FakeMaster())
    let client = rig.connect()
    rig.push(client, "HOLDFAST.LOCKS", "PING")
    rig.worker.clientInputEnded(client.id, nowMilliseconds: rig.now)
    rig.pump()
    let ask = try #require(rig.asks.first)
    rig.worker.answerAsk(client.id, ask.position, .value(.integer(0)), nowMilliseconds: rig.now)
    rig.pump()
    #expect(client.replies() == [":0", "+PONG"] && client.isClosed)

    let other = rig.connect()
    rig.push(other, "HOLDFAST.LOCKS")
    rig.worker.clientInputEnded(other.id, nowMilliseconds: rig.now)
    rig.pump()
    rig.worker.answerAsk(
      other.id, try #require(rig.asks.last).position, .value(.integer(0)), nowMilliseconds: rig.now)
    rig.pump()
    #expect(other.replies() == [":0"] && other.isClosed)
  }

  @Test func lockRequestKeepsPipelineOrder() throws {
    let master = SessionCommandTests.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "PING")
    master.isHoldingReplies = true
    rig.push(client, "SET a 1", lock, "GET a")
    rig.pump()
    #expect(rig.asks.isEmpty, "the write before it may still be under way")
    master.isHoldingReplies = false
    rig.pump()
    #expect(client.replies() == ["+OK"])
    let ask = try #require(rig.asks.first)
    #expect(ask.arguments.count == 2 && ask.client == client.id)
    #expect(!master.log.contains("GET a"), "what follows waits for the lock")
    rig.worker.answerAsk(client.id, ask.position, .value(.integer(3)), nowMilliseconds: rig.now)
    rig.pump()
    #expect(client.replies() == [":3", "1"])
    rig.expectNothingHeld()
  }

  /// Clients of the daemon before have seen no restart.
  @Test func lockRequestWaitsBrieflyForFirstMaster() {
    let rig = Rig()
    rig.announce(.waiting(reason: "nobody was asked yet"))
    let early = rig.connect()
    rig.push(early, lock)
    rig.advance(500)
    #expect(rig.asks.isEmpty)
    rig.serve(SessionCommandTests.master())
    rig.advance(50)
    #expect(rig.asks.map(\.client) == [early.id])

    let other = Rig()
    other.announce(.waiting(reason: "nobody was asked yet"))
    other.push(other.connect(), lock)
    other.advance(1_100)
    #expect(other.asks.count == 1, "the queue says that there is no master")
  }

  /// An app sees no difference to a command that found no master.
  @Test func lockFailureWithoutMasterIsCounted() throws {
    let rig = Rig.serving(SessionCommandTests.master())
    let client = rig.connect()
    for answer in ["NOMASTER no lock is given", "LOCKBUSY the lock is held"] {
      rig.push(client, lock)
      rig.pump()
      let position = try #require(rig.asks.last).position
      rig.worker.answerAsk(client.id, position, .error(answer), nowMilliseconds: rig.now)
      rig.pump()
    }
    #expect(rig.worker.statistics.noMaster == 1)
    rig.expectNothingHeld()
  }

  @Test func callsGoToTheMasterAndAreRepeatedOnTheNext() {
    let old = SessionCommandTests.master()
    let rig = Rig.serving(old)
    let call = RedisCall(
      .script(Script("test", "return 1"), keys: [[1]], arguments: []), replay: .guarded,
      isWrite: true)
    rig.worker.run(call, ticket: 5, nowMilliseconds: rig.now)
    rig.pump()
    #expect(rig.callAnswers.map(\.0) == [5] && rig.callAnswers[0].1 == "[OK :7]")
    old.isFrozen = true
    rig.worker.run(call, ticket: 6, nowMilliseconds: rig.now)
    rig.pump()
    rig.serve(SessionCommandTests.master([.integer(8)]))
    #expect(rig.callAnswers.last?.0 == 6 && rig.callAnswers.last?.1 == "[OK :8]")
    rig.expectNothingHeld()
  }

  @Test(arguments: [0, 1_000] as [Int64]) func callsNeverReturnNoScript(wait: Int64) {
    let master = SessionCommandTests.master()
    let rig = Rig.serving(master) { $0.waitMilliseconds = wait }
    master.fault = { line, _ in line.hasPrefix("SCRIPT") ? .error("NOPERM no scripts") : nil }
    let call = RedisCall(
      .script(Script("test", "return 1"), keys: [[1]], arguments: []), replay: .guarded,
      isWrite: true)
    rig.worker.run(call, ticket: 1, nowMilliseconds: rig.now)
    rig.advance(3_000)
    #expect(rig.callAnswers.map { String($0.1.prefix(9)) } == ["-NOMASTER"])
  }

  @Test func callsEndInTimeWithoutAMaster() {
    let rig = Rig { $0.waitMilliseconds = 500 }
    rig.worker.run(
      RedisCall(.command([Array("GET".utf8), [1]]), replay: .read, isWrite: false), ticket: 1,
      nowMilliseconds: rig.now)
    rig.advance(700)
    #expect(rig.callAnswers.first?.1.hasPrefix("-NOMASTER") == true)
    rig.expectNothingHeld()
  }

  /// A failover would give the lock to another as well.
  @Test func callsWaitForReplicasIfConfigured() {
    for (replicas, answer) in [(2, "[OK :7]"), (0, "-UNREPLICATED")] {
      let rig = Rig.serving(SessionCommandTests.master(replicas: replicas)) {
        $0.durability = .replicated(.all, timeoutMilliseconds: 300)
      }
      let call = RedisCall(
        .script(Script("test", "return 1"), keys: [[1]], arguments: []), replay: .guarded,
        isWrite: true)
      rig.worker.run(call, ticket: 5, nowMilliseconds: rig.now)
      rig.advance(500)
      #expect(rig.callAnswers.first?.1.hasPrefix(answer) == true)
      rig.expectNothingHeld()
    }
  }

  /// They are different clients' calls: none waits for the end of another.
  @Test func waitingCallsTimeOutIndependently() {
    let rig = Rig { $0.waitMilliseconds = 500 }
    for ticket in UInt64(1)...4 {
      rig.worker.run(
        RedisCall(.command([Array("GET".utf8), [1]]), replay: .read, isWrite: false),
        ticket: ticket, nowMilliseconds: rig.now)
      rig.advance(100)
    }
    rig.advance(150)
    #expect(rig.callAnswers.map(\.0) == [1])
    rig.advance(300)
    #expect(rig.callAnswers.map(\.0) == [1, 2, 3, 4])
    rig.expectNothingHeld()
  }

  @Test func exitedProcessSettlesAfterItsCommandsComplete() {
    let master = SessionCommandTests.master()
    let rig = Rig.serving(master)
    let client = rig.connect(Peer(pid: 1, uid: 2, gid: 3, processKey: 9))
    rig.send(client, "PING")
    master.isHoldingReplies = true
    rig.push(client, "SET a 1")
    rig.pump()
    rig.worker.processGone(9, nowMilliseconds: rig.now)
    rig.pump()
    #expect(rig.endings.isEmpty, "its connection is still open")
    rig.leave(client)
    rig.pump()
    #expect(rig.endings.isEmpty, "its write is still under way")
    master.isHoldingReplies = false
    rig.advance(100)
    #expect(rig.endings == [.processSettled(9)])
  }

  @Test func aProcessWhoseSocketLivesOnElsewhereIsWaitedForBriefly() {
    let rig = Rig.serving(SessionCommandTests.master())
    _ = rig.connect(Peer(pid: 1, uid: 2, gid: 3, processKey: 9))
    rig.worker.processGone(9, nowMilliseconds: rig.now)
    rig.advance(500)
    #expect(rig.endings.isEmpty)
    rig.advance(600)
    #expect(rig.endings == [.processSettled(9)])
  }

  /// A queue's worker on the same host may wait for hours.
  @Test func blockedClientDoesNotDelayAnotherProcessCleanup() {
    let rig = Rig.serving(SessionCommandTests.master())
    let worker = rig.connect(Peer(pid: 1, uid: 2, gid: 3, processKey: 8))
    rig.send(worker, "BLPOP jobs 0")
    let client = rig.connect(Peer(pid: 2, uid: 2, gid: 3, processKey: 9))
    rig.push(client, lock)
    rig.pump()
    rig.worker.processGone(9, nowMilliseconds: rig.now)
    rig.leave(client)
    rig.pump()
    #expect(
      rig.endings == [
        .connectionGone(client.id), .processSettled(9), .connectionSettled(client.id),
      ])
  }

  /// A lock that was given in an answer which nobody has read is nobody's.
  @Test func reportsUnreadLockReplyOnDisconnect() throws {
    let rig = Rig.serving(SessionCommandTests.master())
    for (isAnswered, hasUnread) in [(true, false), (true, true), (false, false)] {
      rig.unread = []
      let client = rig.connect()
      rig.send(client, "PING", lock)
      if isAnswered {
        rig.worker.answerAsk(
          client.id, try #require(rig.asks.last).position, .value(.integer(1)),
          nowMilliseconds: rig.now)
        rig.pump()
      }
      rig.leave(client, hasUnread: hasUnread)
      rig.pump()
      #expect(rig.unread == (isAnswered && !hasUnread ? [] : [1]))
    }
  }

  @Test func reportsDisconnectOnlyForLockClients() {
    let rig = Rig.serving(SessionCommandTests.master())
    let client = rig.connect()
    let other = rig.connect()
    rig.push(client, lock)
    rig.pump()
    rig.leave(other)
    #expect(rig.endings.isEmpty, "it never asked for a lock")
    rig.leave(client)
    rig.pump()
    #expect(rig.endings == [.connectionGone(client.id), .connectionSettled(client.id)])
    rig.worker.answerAsk(client.id, 0, .value(.null), nowMilliseconds: rig.now)
    rig.expectNothingHeld()
  }
}
