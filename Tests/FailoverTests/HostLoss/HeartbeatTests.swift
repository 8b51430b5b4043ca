// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Failover

@Suite struct HeartbeatTests {
  /// A connection to a master, driven at the times that its heartbeat asks for.
  private struct Connection {
    var now: Int64 = 10_000
    var heartbeat: Heartbeat
    var isActive = true
    var (replies, acknowledges, accepts) = (true, true, true)
    var (isClosed, isRefusing) = (false, false)
    var retransmissionCount: UInt32 = 0
    var actions: [Heartbeat.Action] = []
    private var acknowledgedAt: Int64 = 10_000
    private var replyCount = 0

    init() throws {
      let timing = try #require(HostLossTiming(limitMilliseconds: 600))
      heartbeat = Heartbeat(master: nodeA, timing: timing, nowMilliseconds: now)
      run(for: 1000)
      actions = []
    }

    mutating func run(for milliseconds: Int64) {
      let end = now + milliseconds
      while heartbeat.dueMilliseconds <= end, actions.last != .replaceConnection {
        now = max(now, heartbeat.dueMilliseconds)
        let socket = Heartbeat.Socket(
          millisecondsSinceAcknowledgment: now - acknowledgedAt, roundTripMilliseconds: 1,
          retransmissionCount: retransmissionCount, replyCount: replyCount)
        let step = heartbeat.tick(isClosed ? nil : socket, isActive: isActive, nowMilliseconds: now)
        actions += step
        if step.contains(.ping), acknowledges { acknowledgedAt = now }
        if step.contains(.ping), replies { replyCount += 1 }
        if step.contains(.connect), accepts { actions += heartbeat.connected(.accepted) }
        if step.contains(.connect), isRefusing { actions += heartbeat.connected(.refused) }
      }
      now = end
    }

    mutating func cut() { (replies, acknowledges, accepts) = (false, false, false) }

    var silences: [HostSilence] {
      actions.compactMap { if case .report(.silent(_, let silence)) = $0 { silence } else { nil } }
    }
  }

  @Test(arguments: [true, false]) func aHealthyMasterIsOnlyPinged(isActive: Bool) throws {
    var connection = try Connection()
    connection.isActive = isActive
    connection.run(for: 10_000)
    #expect(connection.actions == Array(repeating: .ping, count: isActive ? 100 : 10))
  }

  @Test func aBusyMasterWithAFullAcceptQueueIsNotSilent() throws {
    var connection = try Connection()
    (connection.replies, connection.accepts) = (false, false)
    connection.run(for: 5000)
    #expect(connection.actions.allSatisfy { $0 == .ping })
  }

  @Test func unreadPingsAreBounded() throws {
    var connection = try Connection()
    connection.replies = false
    connection.run(for: 60_000)
    #expect(connection.actions.last == .replaceConnection && connection.actions.count < 120)
  }

  @Test(arguments: [true, false]) func silenceCountsFromTheFirstUnansweredPing(isActive: Bool)
    throws
  {
    var connection = try Connection()
    connection.isActive = isActive
    connection.cut()
    let firstPing = connection.now + (isActive ? 100 : 1000)
    connection.run(for: 2000)
    #expect(Set(connection.silences.map(\.sinceMilliseconds)) == [firstPing])
    #expect(connection.silences.first?.checkedMilliseconds == firstPing + 160)
    #expect(connection.silences.allSatisfy { !$0.isNetworkLossy })
  }

  /// After a short outage, TCP's backoff keeps the established connection silent.
  @Test func anAnsweredConnectionEndsTheSilence() throws {
    var connection = try Connection()
    connection.cut()
    connection.run(for: 350)
    #expect(!connection.silences.isEmpty)
    connection.accepts = true
    connection.run(for: 50)
    #expect(connection.actions.last == .report(.silenceEnded(nodeA)))
    connection.actions = []
    connection.run(for: 2000)
    #expect(connection.silences == [])
  }

  @Test func aHostThatDisappearsAfterItsProcessIsSilent() throws {
    var connection = try Connection()
    connection.cut()
    (connection.isClosed, connection.isRefusing) = (true, true)
    connection.run(for: 300)
    #expect(connection.actions == [.connect, .connect, .connect])
    connection.isRefusing = false
    connection.run(for: 1000)
    #expect(connection.silences.last?.isConnectionClosed == true)
    connection.accepts = true
    connection.run(for: 200)
    #expect(connection.actions.suffix(2) == [.report(.silenceEnded(nodeA)), .replaceConnection])
  }

  @Test func lateTickReportsSilenceOnlyAfterConnectionAttempt() throws {
    var connection = try Connection()
    connection.cut()
    connection.run(for: 100)
    connection.now += 190
    connection.run(for: 40)
    #expect(connection.actions.last == .connect && connection.silences == [])
    connection.run(for: 40)
    #expect(!connection.silences.isEmpty)
  }

  @Test func aStallRestartsTheSilenceButDoesNotEndIt() throws {
    var connection = try Connection()
    connection.cut()
    connection.run(for: 400)
    connection.now += 500
    connection.actions = []
    let resumedAt = connection.now
    connection.run(for: 400)
    #expect(!connection.actions.contains(.report(.silenceEnded(nodeA))))
    #expect(Set(connection.silences.map(\.sinceMilliseconds)) == [resumedAt])
  }

  @Test func aHostThatAnswersRightAfterAStallEndsTheSilence() throws {
    var connection = try Connection()
    connection.cut()
    connection.run(for: 400)
    connection.now += 500
    (connection.actions, connection.accepts) = ([], true)
    connection.run(for: 20)
    #expect(connection.actions.last == .report(.silenceEnded(nodeA)))
  }

  @Test(arguments: [(1000, true), (61_000, false)] as [(Int64, Bool)])
  func aRetransmissionMarksTheNetworkAsLossyForAMinute(age: Int64, isLossy: Bool) throws {
    var connection = try Connection()
    connection.retransmissionCount = 1
    connection.run(for: age)
    connection.cut()
    connection.run(for: 200)
    connection.retransmissionCount = 2
    connection.run(for: 500)
    #expect(connection.silences.last?.isNetworkLossy == isLossy)
  }
}
