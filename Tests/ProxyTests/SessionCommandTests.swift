// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// `SESSION.*` in the data path: order, replay, fences, confirmation. What scripts do is tested on
/// a real Redis.
@Suite struct SessionCommandTests {
  static let id = String(repeating: "ab", count: 32)

  /// A master whose scripts answer `OK` and these values.
  static func master(_ values: [RESPValue] = [.integer(7)], replicas: Int = 2) -> FakeMaster {
    let master = FakeMaster()
    master.digest = { Script("test", $0).digest }
    master.replicaCount = replicas
    master.isHoldingWaits = replicas == 0
    master.scriptAnswer = { _ in answer(values) }
    return master
  }

  static func answer(_ values: [RESPValue]) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.write(.array([.bulk(Array("OK".utf8))] + values), .two)
    return bytes
  }

  @Test func runsOnTheDatabaseOfSessions() {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    #expect(rig.send(client, "SESSION.TOUCH \(Self.id)") == [":7"])
    let script = master.readyConnections.first { $0.database == 1 }
    #expect(script != nil, "database 1, though the client is on 0")
    #expect(rig.send(client, "SET a 1", "GET a") == ["+OK", "1"])
    #expect(master.store.values[0]?["a"] == "1")
    rig.expectNothingHeld()
  }

  @Test func loadsAScriptThatRedisDoesNotKnow() {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SESSION.TOUCH \(Self.id)")
    master.scripts = []
    #expect(rig.send(client, "SESSION.TOUCH \(Self.id)") == [":7"])
    #expect(master.log.filter { $0.hasPrefix("SCRIPT LOAD") }.count == 2)
    rig.expectNothingHeld()
  }

  @Test func keepsOrderAmongRedisAndSessionCommands() {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let touch = "SESSION.TOUCH \(Self.id)"
    let replies = rig.send(client, "SET a 1", touch, "GET a", touch, touch, "INCR n", touch)
    #expect(replies == ["+OK", ":7", "1", ":7", ":7", ":1", ":7"])
    rig.expectNothingHeld()
  }

  /// Its first call may find that a second one is needed.
  @Test(arguments: ["SESSION.SET \(id) x", "SESSION.TOUCH \(id)", "SESSION.DESTROY \(id)"])
  func nothingOvertakesSecondCallOfSessionCommand(_ command: String) {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SESSION.TOUCH \(Self.id)")
    for next in ["SESSION.GET \(Self.id)", command, "GET a"] {
      master.isHoldingReplies = true
      rig.push(client, command)
      rig.pump()
      let sent = master.log.count
      rig.push(client, next)
      rig.pump()
      #expect(master.log.count == sent, "\(next) behind \(command)")
      master.isHoldingReplies = false
      rig.pump()
      #expect(client.replies().count == 2)
    }
    rig.expectNothingHeld()
  }

  /// A driver that shares one connection asks about many sessions at a time.
  @Test func commandsAboutOtherSessionsDoNotWait() {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SESSION.TOUCH \(Self.id)", "SESSION.SET \(Self.id) x")
    master.isHoldingReplies = true
    for number in 10..<30 {
      let id = String(repeating: "\(number)", count: 32)
      let sent = master.log.count
      rig.push(client, number.isMultiple(of: 2) ? "SESSION.SET \(id) x" : "SESSION.TOUCH \(id)")
      rig.pump()
      #expect(master.log.count > sent)
    }
    master.isHoldingReplies = false
    rig.pump()
    #expect(client.replies().count == 20)
    rig.expectNothingHeld()
  }

  /// Both go to the same database, by different connections.
  @Test func keepsOrderWithCommandsOnDedicatedConnection() {
    let master = Self.master()
    let rig = Rig.serving(master) { $0.database = 1 }
    let client = rig.connect()
    rig.send(client, "SET a 0")
    master.log = []
    let touch = "SESSION.TOUCH \(Self.id)"
    rig.send(client, "WATCH k", "SET a 1", touch, "GET a", touch, "MULTI", "SET a 2", "EXEC")
    let order = master.log.compactMap { line -> Substring? in
      let name = line.prefix { $0 != " " }
      return ["SET", "GET", "EVALSHA", "EXEC"].contains(name) ? name : nil
    }
    #expect(
      order == ["SET", "EVALSHA", "EVALSHA", "GET", "EVALSHA", "SET", "EXEC"],
      "the first loads the script")
    rig.expectNothingHeld()
  }

  @Test func isRetriedOnNewMaster() {
    let old = Self.master()
    let rig = Rig.serving(old)
    let client = rig.connect()
    rig.send(client, "SESSION.TOUCH \(Self.id)")
    old.isFrozen = true
    rig.push(client, "SESSION.TOUCH \(Self.id)", "SESSION.TOUCH \(Self.id)")
    rig.pump()
    let next = Self.master([.integer(9)])
    rig.serve(next)
    #expect(client.replies() == [":9", ":9"])
    rig.expectNothingHeld()
  }

  @Test func waitsForAMaster() {
    let rig = Rig { $0.waitMilliseconds = 500 }
    let client = rig.connect()
    rig.push(client, "SESSION.TOUCH \(Self.id)")
    rig.pump()
    #expect(client.replies().isEmpty)
    rig.serve(Self.master())
    #expect(client.replies() == [":7"])
    rig.announce(.waiting(reason: "gone"))
    rig.push(client, "SESSION.TOUCH \(Self.id)")
    rig.advance(700)
    #expect(client.replies().first?.hasPrefix("-NOMASTER") == true)
    rig.expectNothingHeld()
  }

  /// It may take minutes.
  @Test func scanGetsNewDeadlineInEachFailover() {
    let rig = Rig { $0.waitMilliseconds = 500 }
    let client = rig.connect()
    rig.push(client, "SESSION.LOGOUTALL *")
    rig.advance(400)
    rig.serve(Self.master())
    rig.announce(.waiting(reason: "gone"))
    rig.advance(700)
    #expect(client.replies().isEmpty, "its next call has waited for 400 ms")
    rig.serve(Self.master())
    rig.advance(2_000)
    #expect(client.replies().count { !$0.hasPrefix("-") } == 1)
    rig.expectNothingHeld()
  }

  @Test func underAFenceReadsDoNotSlideAndWritesWait() {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let writer = rig.connect()
    rig.send(client, "SESSION.TOUCH \(Self.id)")
    rig.fence()
    rig.push(writer, "SESSION.TOUCH \(Self.id)", "SESSION.GET \(Self.id)")
    rig.pump()
    #expect(writer.replies().isEmpty)
    #expect(rig.send(client, "SESSION.GET \(Self.id)").count == 1, "a read goes on")
    rig.liftFence()
    #expect(writer.replies().count == 2)
    rig.expectNothingHeld()
  }

  /// What compressing takes is nobody else's time, and the order of a client's commands stays.
  @Test func largeDataIsCompressedInBackground() {
    let master = Self.master([.integer(2)])
    let rig = Rig.serving(master)
    let client = rig.connect()
    let other = rig.connect()
    rig.send(client, "PING")
    rig.isCompressionHeld = true
    let data = String(repeating: "x", count: 100_000)
    rig.push(client, "SESSION.SET \(Self.id) \(data)", "PING")
    rig.pump()
    #expect(client.replies().isEmpty && rig.heldCompressions.count == 1)
    #expect(rig.send(other, "PING") == ["+PONG"])
    rig.fence()
    rig.pack()
    rig.pump()
    #expect(client.replies().isEmpty)
    rig.liftFence()
    #expect(client.replies() == [":2", "+PONG"])
    #expect(rig.heldCompressions.isEmpty, "not again after the wait")
    rig.expectNothingHeld()
  }

  /// Data belong to one command: the next one has its own, whatever became of the first.
  @Test func compressionResultAppliesOnlyToItsCommand() throws {
    let master = Self.master([.integer(2)])
    var written: [String] = []
    master.scriptAnswer = {
      written.append($0.count > 8 ? $0[8] : "")
      return Self.answer([.integer(2)])
    }
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "PING")
    rig.isCompressionHeld = true
    let (first, second) = (
      String(repeating: "x", count: 20_000), String(repeating: "y", count: 20_000)
    )
    rig.push(client, "SESSION.SET \(Self.id) \(first)", "SESSION.SET \(Self.id) \(second)")
    rig.pump()
    let twice = rig.heldCompressions
    rig.pack()
    rig.pump()
    // The first one's data come again, while the second one's are still being compressed.
    for (id, command, data) in twice {
      rig.worker.packed(id, command: command, StoredData(packing: data), nowMilliseconds: rig.now)
    }
    rig.pump()
    #expect(client.replies() == [":2"])
    rig.pack()
    rig.pump()
    #expect(client.replies() == [":2"])
    #expect(written.count == 2 && written[0] != written[1])
    rig.expectNothingHeld()
  }

  /// The commands before it are taken again, and it after them.
  @Test func compressionRestartsAfterDedicatedConnectionLoss() {
    let master = Self.master([.integer(2)])
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "WATCH w", "GET x")
    rig.isCompressionHeld = true
    master.isHoldingReplies = true
    rig.push(client, "GET x", "SESSION.SET \(Self.id) \(String(repeating: "x", count: 100_000))")
    rig.pump()
    #expect(rig.heldCompressions.count == 1)
    rig.cut(master)
    master.isHoldingReplies = false
    rig.pump()
    for _ in 1...3 {
      rig.pack()
      rig.advance(200)
    }
    #expect(client.replies().count == 2)
    rig.expectNothingHeld()
  }

  @Test func compressedWritesShareOneDeadlineWithoutMaster() {
    let rig = Rig { $0.waitMilliseconds = 500 }
    let client = rig.connect()
    rig.isCompressionHeld = true
    let data = String(repeating: "x", count: 20_000)
    for _ in 0..<3 { rig.push(client, "SESSION.SET \(Self.id) \(data)") }
    rig.pump()
    rig.pack()
    rig.advance(700)
    #expect(client.replies().count == 3, "one deadline for all")
    rig.expectNothingHeld()
  }

  @Test func disconnectDuringCompressionLeavesNoState() {
    let rig = Rig.serving(Self.master())
    let client = rig.connect()
    rig.isCompressionHeld = true
    rig.push(client, "SESSION.CREATE \(String(repeating: "x", count: 100_000))")
    rig.pump()
    rig.leave(client)
    rig.pack()
    rig.expectNothingHeld()
  }

  @Test(arguments: ["", " LOGIN"]) func createCountsALoginOnlyIfAsked(option: String) {
    let rig = Rig.serving(Self.master([.array([.text("OK"), .integer(1), .integer(0)])]))
    rig.send(rig.connect(), "SESSION.CREATE x USER u" + option)
    #expect(rig.worker.traffic.logins.good == (option.isEmpty ? 0 : 1))
  }

  @Test func aLoginThatWaitsIsCountedOnce() {
    let rig = Rig.serving(Self.master([.array([.text("OK"), .integer(1), .integer(0)])]))
    let client = rig.connect()
    rig.send(client, "PING")
    rig.fence()
    rig.push(client, "SESSION.LOGIN u OK")
    rig.pump()
    rig.announce(.waiting(reason: "gone"))
    rig.announce(.serving(isProvisional: false))
    #expect(client.replies().isEmpty)
    rig.liftFence()
    #expect(client.replies().count == 1)
    #expect(rig.worker.traffic.logins.good == 1)
    rig.expectNothingHeld()
  }

  @Test(arguments: [(2, "confirmed"), (0, "pending")])
  func destroyIsPendingUnlessReplicated(_ replicas: Int, _ state: String) {
    let master = Self.master([.integer(1)], replicas: replicas)
    let rig = Rig.serving(master) { $0.ignoreReplicas() }
    let client = rig.connect()
    rig.push(client, "SESSION.DESTROY \(Self.id)")
    rig.advance(500)
    #expect(client.replies() == ["[:1 \(state)]"])
    #expect(rig.denied.isEmpty == (state == "confirmed"))
    let isDenied = rig.send(client, "SESSION.TOUCH \(Self.id)") == ["nil"]
    #expect(isDenied == (state == "pending"))
    rig.expectNothingHeld()
  }

  /// As the old master's last seconds were lost, the new one has not heard of the end.
  @Test func pendingRevocationIsSentToNewMasterImmediately() {
    let master = Self.master([.integer(1)], replicas: 0)
    let rig = Rig.serving(master)
    rig.push(rig.connect(), "SESSION.LOGOUTALL *")
    // Tried again and again, ever more seldom.
    rig.advance(60_000)
    let next = Self.master([.integer(1)])
    next.digest = master.digest
    rig.serve(next)
    #expect(next.log.contains { $0.hasPrefix("EVALSHA") }, "before any client's command")
  }

  /// Data that are there already may be a write that no replica has.
  @Test func anUnchangedWriteIsReplicatedToo() throws {
    let master = Self.master()
    let fields = [
      "data": "a", "version": "1", "absolute": "99999999", "idle": "7200000", "seen": "1",
    ]
    master.fault = { line, _ in
      if line.hasPrefix("HMGET") {
        let values = line.split(separator: " ").dropFirst(2).map { name -> RESPValue in
          fields[String(name)].map { .bulk(Array($0.utf8)) } ?? .null
        }
        var session: [UInt8] = []
        session.write(.array(values), .two)
        return .bytes(session, isLast: false)
      }
      return line.hasPrefix("PTTL") ? .bytes(Array(":7199999\r\n".utf8), isLast: false) : nil
    }
    let rig = Rig.serving(master) { $0.durability = .replicated(.all, timeoutMilliseconds: 300) }
    let client = rig.connect()
    rig.send(client, "SESSION.GET \(Self.id)")
    master.log = []
    #expect(rig.send(client, "SESSION.SET \(Self.id) a") == [":1"])
    #expect(
      master.log.contains { $0.hasPrefix("PTTL") } && !master.log.contains { $0.hasPrefix("EVAL") })
    #expect(master.log.contains { $0.hasPrefix("WAIT") }, "a replica was asked")
    rig.expectNothingHeld()
  }

  /// Data that were written are kept for the replicas, a refusal and a new id are not.
  @Test(arguments: [
    ("SESSION.SET \(id) a VERSION 1", "CONFLICT", "-CONFLICT", false),
    ("SESSION.SET \(id) a VERSION 1", "OK", "-UNREPLICATED", true),
    ("SESSION.CREATE a USER u", "OK", "[", true),
    ("SESSION.DESTROY \(id)", "OK", "[:1 pending]", true),
  ])
  func replyReflectsMissingReplicas(
    _ command: String, _ word: String, _ expected: String, waits: Bool
  ) {
    let master = Self.master(replicas: 0)
    master.scriptAnswer = { _ in
      var bytes: [UInt8] = []
      bytes.write(.array([.bulk(Array(word.utf8)), .text("2"), .integer(9)]), .two)
      return bytes
    }
    let rig = Rig.serving(master) {
      $0.ignoreReplicas()
      $0.durability = .replicated(.all, timeoutMilliseconds: 300)
    }
    let client = rig.connect()
    rig.push(client, command)
    rig.advance(100)
    var replies = client.replies()
    #expect(replies.isEmpty == waits)
    rig.advance(1_000)
    replies += client.replies()
    #expect(replies.count == 1 && replies[0].hasPrefix(expected), "\(replies)")
  }

  @Test func pendingRevocationIsRetriedUntilReplicated() {
    let master = Self.master([.integer(1)], replicas: 0)
    let rig = Rig.serving(master) { $0.ignoreReplicas() }
    let client = rig.connect()
    rig.push(client, "SESSION.DESTROY \(Self.id)")
    rig.advance(3_000)
    #expect(client.replies() == ["[:1 pending]"])
    #expect(rig.denied.count == 1)
    #expect(rig.worker.hasOwnWork, "the next tick must not be far away")
    master.replicaCount = 2
    master.isHoldingWaits = false
    rig.advance(10_000)
    #expect(rig.denied.isEmpty && !rig.worker.hasOwnWork)
    #expect(rig.send(client, "SESSION.TOUCH \(Self.id)") == [":1"], "Redis itself is asked again")
    #expect(rig.worker.isDrained == false)
    rig.leave(client)
    #expect(rig.worker.isDrained, "the daemon's own commands keep nobody from stopping")
  }

  /// A replica that is away must not cost Redis a command for each of them, again and again.
  @Test func pendingRevocationsShareOneReplicationCheck() throws {
    let master = Self.master([.integer(1)], replicas: 0)
    let rig = Rig.serving(master) {
      $0.ignoreReplicas()
      $0.pendingRevocationsMax = 60
    }
    let client = rig.connect()
    for number in 0..<80 {
      rig.push(client, "SESSION.DESTROY \(String(repeating: "a", count: 62))\(10 + number)")
    }
    rig.advance(20_000)
    #expect(client.replies().count == 80)
    #expect(rig.denied.count == 60, "the oldest are left to the master")
    master.log = []
    rig.advance(20_000)
    #expect(master.log.count { $0.hasPrefix("EVALSHA") } <= 4)
    master.replicaCount = 2
    master.isHoldingWaits = false
    rig.advance(15_000)
    #expect(rig.denied.isEmpty && !rig.worker.hasOwnWork)

    // Another master may know of none of them.
    master.replicaCount = 0
    master.isHoldingWaits = true
    for number in 0..<20 {
      rig.push(client, "SESSION.DESTROY \(String(repeating: "a", count: 62))\(10 + number)")
    }
    rig.advance(20_000)
    let next = Self.master([.integer(1)])
    rig.serve(next)
    rig.advance(1_000)
    #expect(next.log.count { $0.hasPrefix("EVALSHA") } >= 20)
    #expect(rig.denied.isEmpty && !rig.worker.hasOwnWork)
  }

  @Test func enforcesAnotherWorkersRevocation() throws {
    let rig = Rig.serving(Self.master())
    let client = rig.connect()
    let stored = try #require(rig.storedMember(of: Self.id))
    let revocation = PendingRevocation(members: [stored])
    rig.worker.enforce(revocation, isOwner: false, nowMilliseconds: rig.now)
    #expect(rig.send(client, "SESSION.TOUCH \(Self.id)") == ["nil"])
    #expect(rig.send(client, "SESSION.SET \(Self.id) x").first?.hasPrefix("-NOSESSION") == true)
    rig.worker.stopEnforcing(revocation)
    #expect(rig.send(client, "SESSION.TOUCH \(Self.id)") == [":7"])
  }

  @Test(arguments: [
    ("SESSION.TOUCH", "-ERR"), ("SESSION.NONE x", "-ERR"), ("SESSION.TOUCH x y z", "-ERR"),
    ("SESSION.TOUCH short", "nil"), ("SESSION.HELP", "SESSION.CREATE"),
  ])
  func answersWithoutRedis(_ command: String, _ beginning: String) {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "PING")
    master.log = []
    let replies = rig.send(client, command, "PING")
    #expect(replies.count == 2 && replies[0].hasPrefix(beginning), "\(replies)")
    #expect(!master.log.contains { $0.hasPrefix("EVALSHA") })
  }

  @Test func isRefusedInATransaction() {
    let rig = Rig.serving(Self.master())
    let client = rig.connect()
    let replies = rig.send(client, "MULTI", "SESSION.TOUCH \(Self.id)", "EXEC")
    #expect(replies.count == 3 && replies[1].hasPrefix("-") && replies[2].hasPrefix("-EXECABORT"))
  }

  @Test func replyOffSuppressesSessionReplies() {
    let rig = Rig.serving(Self.master())
    let client = rig.connect()
    let replies = rig.send(
      client, "CLIENT REPLY OFF", "SESSION.TOUCH \(Self.id)", "CLIENT REPLY ON", "PING")
    #expect(replies == ["+OK", "+PONG"])
    rig.expectNothingHeld()
  }

  @Test func disconnectMidCommandLeavesNoState() {
    let master = Self.master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SESSION.TOUCH \(Self.id)")
    master.isFrozen = true
    rig.push(client, "SESSION.TOUCH \(Self.id)")
    rig.pump()
    rig.leave(client)
    master.isFrozen = false
    rig.pump()
    rig.expectNothingHeld()
  }
}

extension Rig {
  func storedMember(of id: String) -> [UInt8]? {
    SessionID(Array(id.utf8)).map {
      IndexMember.session($0.stored(as: worker.configuration.sessions.idStorage))
    }
  }
}
