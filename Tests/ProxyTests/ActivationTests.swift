// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Visitors' new sessions of one turn are counted by one script for each link.
@Suite struct ActivationTests {
  /// A master whose scripts answer as those of a new session do.
  private static func master() -> FakeMaster {
    let master = SessionCommandTests.master()
    master.scriptAnswer = { command in
      let isCreate = command.count > 9 && !command[3].hasSuffix("sessions:active")
      return isCreate
        ? SessionCommandTests.answer([5000, 9000, 5000].map { .integer($0) }) : Array(":1\r\n".utf8)
    }
    return master
  }

  /// So many clients ask for a session in the same turn; Redis' clock is known from the first one.
  private static func visit(_ rig: Rig, count: Int) -> [FakeClient] {
    rig.send(rig.connect(), "SESSION.CREATE first")
    for master in rig.masters.values { master.log = [] }
    let clients = (0..<count).map { _ in rig.connect() }
    for client in clients {
      Rig.bytes(["SESSION.CREATE visitor"]).withUnsafeBytes {
        rig.worker.clientReceived(client.id, $0, nowMilliseconds: rig.now)
      }
    }
    return clients
  }

  /// How many sessions each call has counted.
  private static func counted(at master: FakeMaster) -> [Int] {
    master.store.executed.filter { $0.contains("sessions:active") }
      .map { ($0.split(separator: " ").count - 5) / 2 }
  }

  @Test(arguments: [(1, 1, [1]), (1, 2, [1]), (10, 2, [5, 5]), (250, 1, [100, 100, 50])])
  func countsNewSessionsInOneCallPerLink(clients: Int, links: Int, calls: [Int]) {
    let master = Self.master()
    let rig = Rig.serving(master) { ($0.linksPerGroup, $0.durability) = (links, .async) }
    let visitors = Self.visit(rig, count: clients)
    rig.endIteration()
    #expect(master.readyConnections.count { !$0.inbox.isEmpty } == min(clients, links))
    rig.pump()
    #expect(visitors.allSatisfy { $0.replies().first?.hasPrefix("[") == true })
    #expect(Self.counted(at: master) == [1] + calls)
    #expect(rig.worker.statistics.clients == clients + 1)
    #expect(rig.worker.statistics.commands == clients + 1)
    rig.expectNothingHeld()
  }

  @Test func sessionsAreCountedOnMasterThatCreatesThem() {
    let (old, next) = (Self.master(), Self.master())
    let rig = Rig.serving(old) { $0.linksPerGroup = 1 }
    let visitors = Self.visit(rig, count: 3)
    old.isFrozen = true
    rig.pump()
    rig.serve(next)
    rig.advance(500)
    #expect(visitors.allSatisfy { $0.replies().first?.hasPrefix("[") == true })
    #expect(Self.counted(at: next).contains(3))
    #expect(rig.worker.statistics.resent == 3, "what the apps sent")
    rig.expectNothingHeld()
  }

  /// The former master has created the session, but the reply was held for a replica.
  @Test func retriedCreationIsCountedOnNewMaster() {
    let (old, next) = (Self.master(), Self.master())
    let rig = Rig.serving(old) { $0.durability = .replicated(.all, timeoutMilliseconds: 5000) }
    let visitors = Self.visit(rig, count: 1)
    old.isHoldingWaits = true
    rig.pump()
    #expect(Self.counted(at: old) == [1] && visitors[0].replies() == [])
    rig.serve(next)
    rig.advance(500)
    #expect(visitors[0].replies().first?.hasPrefix("[") == true)
    #expect(Self.counted(at: next) == [1])
  }

  @Test func rejectedCallIsNotSupersededByLaterCall() {
    let master = Self.master()
    let rig = Rig.serving(master) { $0.linksPerGroup = 1 }
    var refusals = 1
    let visitors = Self.visit(rig, count: 3)
    master.fault = { line, _ in
      guard line.contains("sessions:active"), refusals > 0 else { return nil }
      refusals -= 1
      return .bytes(Array("-NOSCRIPT No matching script\r\n".utf8), isLast: false)
    }
    for _ in 0..<10 where refusals > 0 {
      rig.endIteration()
      for (id, connection) in rig.sortedConnections {
        connection.run()
        if refusals > 0, !connection.outbox.isEmpty { rig.deliver(id, connection) }
      }
    }
    #expect(refusals == 0)
    rig.push(rig.connect(), "SESSION.CREATE later")
    rig.advance(500)
    #expect(visitors.allSatisfy { $0.replies().first?.hasPrefix("[") == true })
    #expect(Self.counted(at: master).sorted() == [1, 1, 3])
    #expect(rig.worker.statistics.noMaster == 0)
  }
}
