// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Sessions
import Testing

@testable import Proxy

// Between two steps of a command its client leaves, the master changes, or its data wait.
extension SessionCommandTests {
  /// Redis too executes what it has read of a client that is gone.
  @Test(arguments: [
    "SESSION.DESTROY \(id)", "SESSION.SET \(id) \(String(repeating: "x", count: 900))",
  ])
  func commandCompletesAfterClientDisconnects(_ command: String) {
    let master = Self.master()
    let rig = Rig.serving(master)
    rig.send(rig.connect(), "SESSION.STATS LOGINS 2026-01-01 2026-01-01")
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.push(client, command)
    rig.pump()
    #expect(!master.log.contains { $0.hasPrefix("EVALSHA") }, "its first step is a read")
    rig.leave(client)
    #expect(rig.worker.statistics.clients == 1)
    master.isHoldingReplies = false
    rig.advance(500)
    #expect(master.store.executed.contains { $0.hasPrefix("EVALSHA") })
    #expect(!rig.worker.hasOwnWork)
    rig.expectNothingHeld()
  }

  /// The next holder's write must not be overtaken by that of the one before.
  @Test func locksOfAClientThatLeftStayUntilItsCommandIsFinished() throws {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SESSION.TOUCH \(Self.id)")
    try #require(rig.worker.clients[client.id]).hasLocks = true
    let usual = master.scriptAnswer
    master.scriptAnswer = { _ in Array("*1\r\n$4\r\nWAIT\r\n".utf8) }
    rig.push(client, "SESSION.SET \(Self.id) x")
    rig.pump()
    rig.leave(client)
    rig.advance(300)
    #expect(!rig.worker.locks.exits.isEmpty)
    master.scriptAnswer = usual
    rig.advance(300)
    #expect(rig.worker.locks.exits.isEmpty)
    rig.expectNothingHeld()
  }

  /// The next master may lack the steps before it.
  @Test(arguments: [false, true]) func aLaterStepIsNotSentToTheNextMaster(isSent: Bool) {
    let old = Self.master()
    let rig = Rig.serving(old)
    let client = rig.connect()
    rig.send(client, "SESSION.DESTROY \(Self.id)")
    old.fault = { line, _ in
      if !isSent, line.hasPrefix("EVALSHA") { rig.fence() }
      return line.hasPrefix("ZREM") ? .bytes([], isLast: false) : nil
    }
    rig.push(client, "SESSION.DESTROY \(Self.id)")
    rig.pump()
    let next = Self.master()
    rig.serve(next)
    rig.advance(500)
    let names = next.log.map { $0.prefix { $0 != " " } }.filter {
      ["EVALSHA", "ZREM"].contains($0)
    }
    #expect(names.first == "EVALSHA" && names.last == "ZREM")
    #expect(client.replies() == ["[:1 confirmed]"])
    rig.expectNothingHeld()
  }

  @Test func aClientFollowsSessionsToAnotherDatabase() {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SESSION.TOUCH \(Self.id)")
    var configuration = rig.worker.configuration
    configuration.sessions.database = 2
    rig.worker.reconfigure(configuration)
    var databases: Set<Int> = []
    master.fault = { line, connection in
      if line.hasPrefix("EVALSHA") { databases.insert(connection.database) }
      return nil
    }
    #expect(rig.send(client, "SESSION.TOUCH \(Self.id)") == [":7"])
    #expect(databases == [2])
  }

  @Test func pendingSessionDataCountsTowardInFlightLimit() {
    let master = Self.master()
    let rig = Rig.serving(master) { $0.inFlightBytesMax = 20_000 }
    rig.send(rig.connect(), "SESSION.STATS LOGINS 2026-01-01 2026-01-01")
    master.isHoldingReplies = true
    let clients = (0..<40).map { _ in rig.connect() }
    for client in clients {
      rig.push(client, "SESSION.SET \(Self.id) \(String(repeating: "x", count: 900))")
      rig.pump()
    }
    #expect(clients.last?.replies().first?.hasPrefix("-OVERLOADED") == true)
    master.isHoldingReplies = false
    rig.advance(500)
    rig.expectNothingHeld()
  }
}
