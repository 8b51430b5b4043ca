// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import Sessions
import TestSupport
import Testing

@testable import Proxy

/// What is reported is what visitors saw, and it names the app, the user and the route.
@Suite(.needsRedis) struct IncidentTests {
  private static let id = "the-visitors-session"

  @discardableResult private static func call(_ host: SteppedHost, _ line: String) -> RESPValue {
    host.call("SESSION.IN shop SESSION.\(line)").reply
  }

  private static func logged(_ host: SteppedHost) -> [SessionIncident] {
    host.rig.notes.compactMap { if case .incident(let incident, _) = $0 { incident } else { nil } }
  }

  private static func locks(_ host: SteppedHost) -> [[String: RESPValue]] {
    host.call("HOLDFAST.LOCKS").reply.elements?.compactMap(\.dictionary) ?? []
  }

  @Test(arguments: SteppedHost.Mode.allCases)
  func aBusyLockNamesItsHolderAndItsWaiters(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      Self.call(host, "CREATE {} ID \(Self.id) USER ann")
      Self.call(host, "LOCK \(Self.id) TTL 60000 LABEL /export OPEN")
      host.pass(milliseconds: 200)
      let waiter = host.rig.connect()
      host.rig.push(waiter, "SESSION.IN shop SESSION.LOCK \(Self.id) WAIT 300 LABEL /pay OPEN")
      host.settle()
      let row = try #require(Self.locks(host).first)
      #expect(["namespace", "user", "route"].map { row[$0]?.text } == ["shop", "ann", "/export"])
      #expect(row["age"] == .integer(200) && row["waiting-routes"]?.elements == [.text("/pay")])
      #expect(FakeClient.text(host.reply(to: waiter).reply).hasSuffix("/export took it 500 ms ago"))
      let incident = try #require(Self.logged(host).first)
      #expect(incident.kind == .lock && incident.namespace.text == "shop")
      #expect(incident.user == Array("ann".utf8) && incident.route == "/pay")
      #expect(!"\(row) \(incident.cause)".contains(Self.id))
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases, [false, true])
  func aSaveIsListedWhileItWaitsForALock(mode: SteppedHost.Mode, isReleased: Bool) async throws {
    try await SteppedHost.with(mode) { host in
      Self.call(host, "CREATE {} ID \(Self.id) USER ann")
      let token = Self.call(host, "LOCK \(Self.id) TTL 60000 LABEL /export").elements?.first?.text
      let waiter = host.rig.connect()
      host.rig.push(
        waiter, "SESSION.IN shop SESSION.SET \(Self.id) a WAIT 300 ROUTE /pay/secret LABEL /pay")
      host.pass(milliseconds: 150)
      let row = try #require(Self.locks(host).first)
      #expect(["user", "route"].map { row[$0]?.text } == ["ann", "/export"])
      #expect(row["waiters"] == .integer(1) && row["waiting-routes"]?.elements == [.text("/pay")])
      if isReleased {
        Self.call(host, "UNLOCK \(Self.id) \(try #require(token))")
        #expect(host.reply(to: waiter).reply == .integer(2))
        #expect(Self.locks(host).isEmpty && Self.logged(host).isEmpty)
        return
      }
      #expect(FakeClient.text(host.reply(to: waiter).reply).contains("; /export took it "))
      let incident = try #require(Self.logged(host).first)
      #expect(incident.user == Array("ann".utf8) && incident.route == "/pay")
      #expect(incident.cause.contains("/export took it") && !"\(incident)".contains("secret"))
    }
  }

  @Test(arguments: [#"{"n":2} VERSION 1 MERGE {"n":0} CHECK"#, "unused OVERLAP n"])
  func aConflictIsLoggedForEachUser(save: String) async throws {
    try await SteppedHost.with(.sentinel) { host in
      for user in ["ann", "ann", "bob"] {
        let id = Self.call(host, #"CREATE {"n":0} USER \#(user)"#).elements?.first?.text ?? ""
        Self.call(host, #"SET \#(id) {"n":1}"#)
        #expect(
          FakeClient.text(Self.call(host, "SET \(id) \(save) LABEL /add")).hasPrefix("-LOCKB"))
        #expect(Self.call(host, "GET \(id)").elements?.first?.text == #"{"n":1}"#)
      }
      #expect(host.rig.worker.statistics.incidents["shop", .conflict] == 3)
      #expect(Self.logged(host).map { String(decoding: $0.user, as: UTF8.self) } == ["ann", "bob"])
      #expect(Self.logged(host).allSatisfy { $0.route == "/add" && $0.cause.hasSuffix("same key") })
    }
  }

  @Test func manyRefusalsAreBoundedAndHideNoLogout() async throws {
    try await SteppedHost.with(.sentinel) { host in
      Self.call(host, "CREATE {} ID \(Self.id) USER ann")
      for route in 0..<100 { Self.call(host, "SET \(Self.id) unused LABEL /\(route) OVERLAP n") }
      Self.call(host, "LOGOUTALL ann")
      #expect(Self.logged(host).map(\.kind) == Array(repeating: .conflict, count: 64) + [.logout])
    }
  }

  @Test func eachLogoutOfAUserIsLoggedWithItsExtent() async throws {
    try await SteppedHost.with(.sentinel) { host in
      Self.call(host, "CREATE {} ID \(Self.id) USER ann")
      for option in [" EXCEPT \(Self.id)", " EXCEPT \(Self.id)", ""] {
        Self.call(host, "CREATE {} USER ann")
        Self.call(host, "LOGOUTALL ann\(option)")
      }
      #expect(Self.logged(host).map(\.sparesOne) == [true, true, false])
    }
  }

  @Test(arguments: TestRun.seeds(1...6)) func countsEqualTheRefusalsThatAreFinal(seed: UInt64)
    async throws
  {
    try await SteppedHost.with(seed.isMultiple(of: 2) ? .sentinel : .cluster) { host in
      var random = SeededGenerator(seed: seed)
      Self.call(host, #"CREATE {"n":0} ID \#(Self.id)"#)
      Self.call(host, #"SET \#(Self.id) {"n":1}"#)
      var token: String?
      var (refusals, lockRefusals) = (UInt64(0), UInt64(0))
      for _ in 0..<40 {
        let wait = ["0 LATER 30", "30 LATER 1", "0", "30 LATER 0"][
          .random(in: 0..<4, using: &random)]
        let choice = Int.random(in: 0..<5, using: &random)
        if choice == 0, let held = token.take() {
          Self.call(host, "UNLOCK \(Self.id) \(held)")
          continue
        }
        let save = #"SET \#(Self.id) {"n":2} VERSION 1 MERGE {"n":0} CHECK WAIT \#(wait)"#
        let lock = "LOCK \(Self.id) TTL 60000 WAIT \(wait) OPEN"
        let reply = Self.call(host, choice < 3 ? lock : save)
        token = token ?? reply.elements?[6].text
        let text = FakeClient.text(reply)
        #expect(Self.locks(host).allSatisfy { $0["waiters"] == .integer(0) }, "seed \(seed)")
        let isRepeated = !["0", "30 LATER 0"].contains(wait) && text.contains("the lock is held")
        guard text.hasPrefix("-LOCKBUSY"), !isRepeated else { continue }
        refusals += 1
        if choice < 3 { lockRefusals += 1 }
      }
      let counts = host.rig.worker.statistics
      #expect(refusals > 0 && counts.busyLocks == lockRefusals, "seed \(seed)")
      #expect(counts.incidents["shop", .lock] + counts.incidents["shop", .conflict] == refusals)
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases, ["LOCK ID WAIT 0 OPEN", "GET ID TURN /cart"])
  func aFailoverThatOnlyDelaysARequestIsNoError(mode: SteppedHost.Mode, line: String) async throws {
    try await SteppedHost.with(mode) { host in
      host.call("SESSION.CREATE a ID \(Self.id)")
      host.settle()
      host.loseMasters()
      let client = host.rig.connect()
      host.rig.push(client, "SESSION." + line.replacing("ID", with: Self.id))
      host.pass(milliseconds: 500)
      #expect(client.received.isEmpty)
      host.failOver()
      #expect(host.reply(to: client).reply.elements?.first?.text == "a")
      let counts = host.rig.worker.statistics
      #expect(counts.failedTotal == 0 && counts.noMaster == 0 && counts.locksWithoutMaster == 0)
    }
  }

  @Test func aLockThatFailsWithoutAMasterIsCounted() async throws {
    try await SteppedHost.with(.sentinel) { host in
      host.settle()
      host.loseMasters()
      #expect(FakeClient.text(Self.call(host, "LOCK \(Self.id)")).hasPrefix("-NOMASTER"))
      #expect(host.rig.worker.statistics.locksWithoutMaster == 1)
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases)
  func eachEndOfASessionIsCountedAndRevocationsAreLogged(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      let handles = (0..<5).map {
        Self.call(host, "CREATE {} ID \(Self.id)-\($0) USER ann").elements?.last?.text ?? ""
      }
      Self.call(host, "DESTROY \(Self.id)-0")
      Self.call(host, "KILL ann \(handles[1])")
      Self.call(host, "CREATE {} USER ann LIMIT 3 EVICT")
      Self.call(host, "LOGOUTALL ann")
      Self.call(host, "LOGOUTALL bob")
      let counts = host.rig.worker.statistics.incidents
      #expect([.destroyed, .killed, .evicted, .logout].map { counts["shop", $0] } == [1, 1, 1, 3])
      #expect(Self.logged(host).map(\.kind) == [.killed, .evicted, .logout])
      #expect(Self.logged(host).allSatisfy { $0.user == Array("ann".utf8) })
    }
  }

  @Test func countsStayBounded() throws {
    var counts = IncidentCounts()
    for number in 0..<1000 {
      counts.add(SessionIncident(.lock, in: try #require(Namespace("app\(number)".utf8))))
    }
    #expect(counts.namespaces.count == 101 && counts[IncidentCounts.others, .lock] == 900)
  }
}
