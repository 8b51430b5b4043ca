// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Commands of the daemon's own name never reach Redis, which would repeat their arguments.
struct ReservedCommandTests {
  private static let secret = String(repeating: "5e", count: 32)

  @Test(arguments: [
    ("SESSION.GTE", "'SESSION.GTE'"), ("session.gte", "'SESSION.GTE'"), ("SESSION", "'SESSION'"),
    ("HOLDFAST.STATE", "'HOLDFAST.STATE'"), ("Holdfast", "'HOLDFAST'"), ("SESSION.", "'SESSION.'"),
    // A name may have run into its argument.
    ("SESSION.GET\(secret)", nil), ("SESSION.GET:x", nil),
    ("SESSION.\(String(repeating: "A", count: 100))", nil),
  ]) func unknownReservedCommandsNeverReachRedis(name: String, shown: String?) throws {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let line = "\(name) \(Self.secret)"
    let reply = try #require(rig.send(client, line).first)
    #expect(reply.hasPrefix("-ERR unknown command") && reply.contains("SESSION.HELP"))
    #expect(!reply.contains(Self.secret) && !reply.contains("5E5E"))
    #expect(shown.map { reply.contains($0) } ?? !reply.contains("'"))
    #expect(rig.send(client, "SET a 1", line, "GET a") == ["+OK", reply, "1"], "in their turn")

    #expect(rig.send(client, "MULTI", line).last == reply)
    #expect(rig.send(client, "EXEC").first?.hasPrefix("-EXECABORT") == true)
    #expect(rig.send(client, "WATCH a", line).last == reply, "on a connection of its own")
    rig.send(client, "UNWATCH")
    rig.send(client, "SUBSCRIBE c")
    #expect(rig.send(client, line) == [reply], "subscribed, RESP2")
    rig.send(client, "RESET", "HELLO 3", "SUBSCRIBE c")
    #expect(rig.send(client, line) == [reply], "subscribed, RESP3")
    #expect(!master.log.contains { $0.contains(Self.secret) })
    rig.expectNothingHeld()
  }

  /// Nothing is lost to a command that Redis does not understand either.
  @Test func resetWithArgumentsDoesNotEndTransaction() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let replies = rig.send(client, "MULTI", "SET a 1", "RESET x", "SET a 2", "EXEC")
    #expect(replies[2].hasPrefix("-ERR wrong number of arguments"))
    #expect(replies[3] == "+QUEUED" && replies[4].hasPrefix("-EXECABORT"))
    #expect(rig.send(client, "GET a") == ["nil"])
  }

  /// Their own names are not Redis' to know either.
  @Test func subscribersReservedCommandsNeverReachRedis() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "SUBSCRIBE c")
    for name in ["SESSION.GET", "SESSION.DESTROY", "SESSION.LOCK", "HOLDFAST.PING"] {
      let reply = rig.send(client, "\(name) \(Self.secret)").first ?? ""
      #expect(reply.hasPrefix("-ERR Can't execute '\(name.lowercased())'"), "\(reply)")
    }
    #expect(!master.log.contains { $0.contains(Self.secret) })
    #expect(rig.send(client, "UNSUBSCRIBE").count == 1)
    rig.expectNothingHeld()
  }

  @Test func unauthenticatedClientGetsOnlyNoAuth() {
    let rig = Rig.serving(FakeMaster()) {
      $0.guarded = [.tcp]
      $0.password = { _ in "pw" }
    }
    let client = rig.connect(nil, .tcp)
    #expect(rig.send(client, "SESSION.GTE \(Self.secret)") == ["-NOAUTH Authentication required."])
  }

  /// Others are Redis' to complain about, whatever they begin with.
  @Test func otherNamesPass() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    let client = rig.connect()
    for name in ["SESSIONS.GET", "SESSIO", "JSON.GET", "HOLDFASTER"] {
      rig.send(client, "\(name) a")
      #expect(master.log.contains { $0.hasPrefix(name) }, "\(name)")
    }
  }
}
