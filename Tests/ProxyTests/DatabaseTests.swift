// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Which databases there are is for Redis to say, and a refusal is no storm of connections.
@Suite struct DatabaseTests {
  private static let outOfRange = "-ERR DB index is out of range"
  private static let noPermission =
    "NOPERM this user has no permissions to run the 'select' command"
  private static let sessionID = String(repeating: "ab", count: 32)

  @Test(arguments: [1, 2, 16, 40])
  func databaseRangeMatchesRedis(count: Int) {
    let master = FakeMaster()
    master.databasesMax = count
    let rig = Rig.serving(master)
    let client = rig.connect()
    for number in [0, count - 1] {
      #expect(rig.send(client, "SELECT \(number)", "SET a \(number)") == ["+OK", "+OK"])
    }
    #expect(rig.send(client, "SELECT \(count)", "GET a") == [Self.outOfRange, "\(count - 1)"])
    #expect(rig.send(client, "SELECT -1") == [Self.outOfRange])
    rig.expectNothingHeld()
  }

  /// What Redis was asked once is known: a client's start costs it nothing.
  @Test func knownDatabaseIsSelectedWithoutRoundTrip() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    #expect(rig.send(rig.connect(), "SELECT 5") == ["+OK"])
    let count = rig.connectCount
    master.isFrozen = true
    #expect(rig.send(rig.connect(), "SELECT 5") == ["+OK"])
    #expect(rig.connectCount == count)
  }

  /// One that was selected once takes connections again when it is used again.
  @Test func limitsConcurrentlyOpenDatabases() {
    let rig = Rig.serving { $0.groupsMax = 4 }
    var clients: [FakeClient] = []
    for number in 1..<12 {
      let client = rig.connect()
      #expect(rig.send(client, "SELECT \(number)", "GET a") == ["+OK", "nil"])
      rig.leave(client)
      rig.advance(6_000)
    }
    for number in 1..<12 {
      clients.append(rig.connect())
      rig.send(clients[number - 1], "SELECT \(number)", "GET a")
    }
    #expect(rig.upstream.pool.groupCount <= 4)
  }

  /// More than are remembered.
  @Test func selectsMoreDatabasesThanAreCached() {
    let master = FakeMaster()
    master.databasesMax = 2_000
    let rig = Rig.serving(master) { $0.groupsMax = 2_000 }
    let client = rig.connect()
    for number in 1..<1_030 { #expect(rig.send(client, "SELECT \(number)") == ["+OK"]) }
  }

  @Test func selectOfUnknownDatabaseWaitsForMaster() {
    let rig = Rig()
    let (client, late) = (rig.connect(), rig.connect())
    #expect(rig.send(client, "SELECT 5", "PING").isEmpty)
    rig.advance(1_000)
    rig.serve(FakeMaster())
    rig.advance(100)
    #expect(client.replies() == ["+OK", "+PONG"])
    rig.announce(.failoverImpossible(reason: "none"))
    #expect(rig.send(late, "SELECT 6").first?.hasPrefix("-NOMASTER") == true)
    rig.expectNothingHeld()
  }

  @Test func rejectedDefaultDatabaseIsReportedOnceWithoutReconnectStorm() {
    let master = FakeMaster()
    master.databasesMax = 2
    let rig = Rig { $0.database = 3 }
    rig.serve(master)
    let client = rig.connect()
    for _ in 0..<40 {
      rig.advance(100)
      #expect(rig.send(client, "GET a") == [Self.outOfRange])
    }
    #expect(rig.connectCount < 10, "\(rig.connectCount) connections in 4 s")
    #expect(rig.databaseReports.map(\.number) == [3] && rig.databaseReports[0].refusal != nil)
    #expect(rig.reports.allSatisfy { $0 == .ready }, "the node is well")
    #expect(rig.send(client, "HOLDFAST.PING") == ["+WAITING"])
    // Others are served.
    #expect(rig.send(client, "SELECT 1", "MULTI", "SET a 1", "EXEC").last == "[+OK]")

    master.databasesMax = 16
    rig.advance(6_000)
    #expect(rig.databaseReports.map { $0.refusal == nil } == [false, true])
    #expect(rig.send(client, "SELECT 3", "GET a", "HOLDFAST.PING") == ["+OK", "nil", "+READY"])
    rig.expectNothingHeld()
  }

  @Test func userWithoutSelectCanUseDatabaseZero() {
    let master = FakeMaster()
    master.fault = { line, _ in
      line.hasPrefix("SELECT") ? .error(Self.noPermission) : nil
    }
    let rig = Rig.serving(master)
    let client = rig.connect()
    #expect(
      rig.send(client, "SET a 1", "SELECT 1", "SELECT 0", "GET a") == [
        "+OK", "-\(Self.noPermission)", "+OK", "1",
      ])
    #expect(rig.databaseReports.map(\.number) == [1], "sessions live there")
    let count = rig.connectCount
    for _ in 0..<50 {
      rig.advance(80)
      #expect(rig.send(client, "SESSION.TOUCH \(Self.sessionID)") == ["-\(Self.noPermission)"])
    }
    #expect(rig.connectCount - count < 5)
    master.fault = nil
    rig.advance(6_000)
    #expect(rig.databaseReports.last?.refusal == nil, "without anybody's asking")
    #expect(rig.send(client, "SELECT 1", "GET a") == ["+OK", "nil"])
  }

  @Test func rejectedDatabaseIsRetriedOnNewMaster() {
    let (small, large) = (FakeMaster(), FakeMaster(port: 6380, runID: "run-b"))
    small.databasesMax = 2
    let rig = Rig.serving(small)
    let client = rig.connect()
    #expect(rig.send(client, "SELECT 7") == [Self.outOfRange])
    rig.serve(large)
    #expect(rig.send(client, "SELECT 7", "GET a") == ["+OK", "nil"])
  }

  @Test func aClientOpensFewConnections() {
    let master = FakeMaster()
    master.databasesMax = 1000
    let rig = Rig.serving(master) {
      $0.groupsMax = 8
      $0.linksPerGroup = 2
    }
    let client = rig.connect()
    let before = rig.connectCount
    let replies = (1...100).map { rig.send(client, "SELECT \($0)")[0] }
    #expect(replies.filter { $0 == "+OK" }.count <= 16)
    #expect(Set(replies.filter { $0 != "+OK" }.map { $0.prefix(11) }) == ["-OVERLOADED"])
    #expect(rig.connectCount - before <= 32)
    #expect(rig.send(client, "GET a").errorCodes == ["-OVERLOADED"], "its last SELECT failed")
    #expect(rig.send(client, "SELECT 0", "GET a") == ["+OK", "nil"])
    rig.advance(10_000)
    #expect(rig.send(client, "SELECT 200", "GET a") == ["+OK", "nil"], "idle ones make room")
  }

  @Test func aRefusedDatabaseCostsOneConnectionForReadsAndOneForWrites() {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.linksPerGroup = 4 }
    let client = rig.connect()
    let before = rig.connectCount
    for number in 16..<200 {
      #expect(rig.send(client, "SELECT \(number)") == [Self.outOfRange])
    }
    #expect(rig.connectCount - before == 2, "there is no higher one either")
  }

  @Test func selectWorksOnDedicatedConnection() {
    let rig = Rig.serving(FakeMaster())
    let client = rig.connect()
    #expect(
      rig.send(client, "WATCH a", "SELECT 3", "MULTI", "SET a 3", "EXEC") == [
        "+OK", "+OK", "+OK", "+QUEUED", "[+OK]",
      ])
    #expect(rig.send(client, "GET a", "SELECT 99") == ["3", Self.outOfRange])
    rig.expectNothingHeld()
  }
}
