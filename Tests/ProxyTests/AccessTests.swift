// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Rules about clients, and who may administer.
struct AccessTests {
  private static func rig(_ change: (inout AccessPolicy.Rule) -> Void) -> Rig {
    var rule = AccessPolicy.Rule(text: "uid=33")
    rule.uids = [33]
    rule.kinds = [.read, .write, .session]
    change(&rule)
    var policy = AccessPolicy()
    policy.rules = [rule]
    policy.adminUIDs = [0]
    policy.adminGIDs = [50]
    return Rig.serving(FakeMaster()) { $0.access = policy }
  }

  private static let bound = Peer(pid: 1, uid: 33, gid: 33)
  private static let other = Peer(pid: 2, uid: 34, gid: 34)

  @Test(arguments: [
    ("GET a", true), ("SET a 1", false), ("PING", true), ("HELLO 3", true), ("INCR a", false),
    ("KEYS *", true), ("EVAL x 0", false), ("NOBODY-KNOWS-IT a", false), ("SESSION.HELP", false),
    ("SELECT 1", true),
  ]) func readersOnlyRead(command: String, isAllowed: Bool) throws {
    let rig = Self.rig { $0.kinds = [.read] }
    let client = rig.connect(Self.bound)
    let reply = try #require(rig.send(client, command).first)
    #expect(reply.hasPrefix("-DENIED") != isAllowed, "\(reply)")
    if !isAllowed {
      #expect(reply.contains("\"uid=33\" in access.rules"))
      #expect(rig.worker.statistics.denied == 1 && rig.workerNotes.count == 1)
    }
    #expect(rig.send(rig.connect(Self.other), "SET a 1").first == "+OK", "no rule names it")
  }

  @Test(arguments: [
    ("SESSION.IN shop SESSION.GET x", true), ("session.in shop session.list ann", true),
    ("SESSION.IN blog SESSION.GET x", false), ("SESSION.GET x", false), ("SESSION.HELP", true),
    ("SESSION.IN blog SESSION.LOCK x", false),
    ("SESSION.IN shop SESSION.ATTACH ann shop:1", true),
    ("SESSION.IN shop SESSION.ATTACH ann blog:1", false),
    ("SUBSCRIBE __holdfast__:namespace:shop __holdfast__:revocations", true),
    ("SUBSCRIBE __holdfast__:namespace:blog __holdfast__:revocations", false),
    ("SUBSCRIBE __holdfast__:revocations", false),
  ]) func aRuleBindsAUserToANamespace(command: String, isAllowed: Bool) throws {
    let rig = Self.rig { ($0.namespaces, $0.keyPrefixes) = (["shop"], [Array("shop:".utf8)]) }
    let client = rig.connect(Self.bound)
    rig.push(client, command)
    // The fake master runs no scripts, so an allowed command may end with a timeout.
    rig.advance(20_000, step: 1_000)
    let reply = try #require(client.replies().first)
    #expect(reply.hasPrefix("-DENIED") != isAllowed, "\(reply)")
  }

  /// It may change keys that are no session of anybody's.
  @Test(arguments: [
    ("SESSION.SWEEP", false), ("SESSION.SWEEP REMOVE PATTERN x*", false),
    ("SESSION.SWEEP PATTERN DRYRUN", false), ("SESSION.SWEEP DRYRUN", true),
    ("SESSION.SWEEP DRYRUN PATTERN x*", false), ("SESSION.SWEEP DRYRUN PATTERN x* DB 5", false),
  ])
  func sweepsAreForAdministrators(command: String, isAllowed: Bool) {
    let rig = Self.rig { _ in }
    for peer in [Self.other, nil] {
      let replies = rig.send(rig.connect(peer), command)
      #expect(replies.first?.hasPrefix("-DENIED") ?? false != isAllowed, "\(replies)")
    }
    let root = rig.send(rig.connect(Peer(pid: 3, uid: 0, gid: 0)), command)
    #expect(root.first?.hasPrefix("-DENIED") != true)
  }

  @Test func onlyAdministratorsLogEverybodyOut() {
    let rig = Self.rig { _ in }
    let refused = rig.send(rig.connect(Self.other), "SESSION.LOGOUTALL *").first
    #expect(refused?.hasPrefix("-DENIED") == true)
    let root = Peer(pid: 3, uid: 0, gid: 0)
    let wrong = rig.send(rig.connect(root), "SESSION.LOGOUTALL * EXCEPT x").first
    #expect(wrong?.hasPrefix("-ERR") == true)
    #expect(!rig.workerNotes.contains(.everybodyLoggedOut(uid: 0, pid: 3)), "nobody was")
    #expect(rig.send(rig.connect(root), "SESSION.LOGOUTALL *").first?.hasPrefix("-DENIED") != true)
    #expect(rig.workerNotes.last == .everybodyLoggedOut(uid: 0, pid: 3))
  }

  @Test func keysMustHaveAPrefix() {
    let rig = Self.rig { rule in
      rule.keyPrefixes = [Array("cart:".utf8), Array("s:".utf8)]
      rule.commands = ["DBSIZE"]
    }
    let client = rig.connect(Self.bound)
    #expect(rig.send(client, "SET cart:1 x") == ["+OK"])
    for command in ["SET user:1 x", "MSET cart:1 a user:2 b", "DEL s:1 t:1", "SCAN 0", "GET car"] {
      #expect(rig.send(client, command).first?.hasPrefix("-DENIED") == true, "\(command)")
    }
    #expect(rig.send(client, "DBSIZE").first?.hasPrefix("-DENIED") == false, "named by the rule")
  }

  /// Under `keys=app:` and `databases=0,3`, with everything else allowed.
  private static let allowedUnderKeys = [
    "GET app:1", "SET app:1 x", "MGET app:1 app:2", "RESTORE app:k 0 x", "WATCH app:a",
    "BLPOP app:l 0", "HGETDEL app:h FIELDS 1 f", "HGETEX app:h EX 5 FIELDS 1 f",
    "HSETEX app:h FIELDS 1 f v", "DELIFEQ app:k v", "MSETEX 2 app:a 1 app:b 2", "SORT app:l",
    "SORT app:l BY nosort GET #", "SORT app:l BY app:w_* GET app:o_*->f GET # STORE app:d",
    "SORT app:l LIMIT 0 1 GET plain", "SORT_RO app:l GET app:*", "MOVE app:k 3", "COPY app:a app:b",
    "COPY app:a app:b REPLACE", "COPY app:a app:b DB 3 REPLACE", "XREAD STREAMS app:s 0",
    "XREADGROUP GROUP g c CLAIM 5 STREAMS app:s >", "XGROUP CREATE app:s g $",
    "GEORADIUS app:g 1 2 3 m STORE app:d", "OBJECT ENCODING app:k", "MEMORY USAGE app:k",
    "EVAL x 1 app:a", "SPUBLISH app:c m", "SSUBSCRIBE app:c", "PING", "SELECT 3", "MULTI",
    "UNWATCH", "WAIT 0 0", "COMMAND COUNT", "SESSION.ATTACH u app:k", "SESSION.LOGOUTALL u",
  ]
  private static let refusedUnderKeys = [
    // Newer commands, and such as nobody knows
    "HGETDEL session:x FIELDS 1 f", "HGETEX session:x FIELDS 1 f", "HSETEX session:x FIELDS 1 f v",
    "DELIFEQ session:x v", "DELEX session:x", "MSETEX 2 app:a 1 session:x 2",
    "VADD session:x a b c",
    "JSON.GET app:x", "JSON.SET app:x $ 1", "OBJECT NONSENSE app:k", "XGROUP NONSENSE app:k",
    // Keys that patterns and options lead to
    "SORT app:l BY nosort GET other:*", "SORT app:l BY other:*", "SORT app:l GET *",
    "SORT app:l GET ap*", "SORT app:l GET # GET other:*->f", "SORT app:l STORE other:d",
    "SORT app:l NEWER x", "SORT_RO app:l GET other:*", "SORT other:l", "COPY app:a other:b",
    "GEORADIUS app:g 1 2 3 m STORE other:d", "GEORADIUS app:g 1 2 3 m NEWER STORE app:d",
    "GEORADIUSBYMEMBER app:g a 3 m STOREDIST other:d", "XREAD STREAMS app:s other:s 0 0",
    "XREAD NEWER STREAMS app:s 0", "OBJECT ENCODING other:k", "RESTORE other:k 0 x",
    "WATCH other:a", "EVAL x 1 other:a", "SSUBSCRIBE other:c", "SPUBLISH other:c m",
    // Other databases
    "MOVE app:k 7", "MOVE app:k x", "MOVE app:k", "MOVE other:k 3", "COPY app:a app:b DB 8",
    "COPY app:a app:b REPLACE DB 8", "COPY app:a app:b DB 3 DB 8", "COPY app:a app:b DB",
    "SELECT 7", "SWAPDB 0 7", "FLUSHALL", "MONITOR",
    // What looks at all keys
    "SCAN 0 MATCH app:*", "KEYS app:*", "RANDOMKEY", "DBSIZE", "FLUSHDB", "PUBLISH c m",
    "SUBSCRIBE c", "PSUBSCRIBE app:*", "EVAL x 0", "FCALL f 0", "SCRIPT LOAD x", "FUNCTION LOAD x",
    "SLOWLOG GET", "CLIENT TRACKING ON BCAST", "CONFIG SET a b", "MIGRATE h 1 '' 0 5 KEYS app:a",
    "SESSION.ATTACH u other:k", "SESSION.ATTACH u app",
  ]

  private static func narrow() -> Rig {
    var rule = AccessPolicy.Rule(text: "uid=33")
    rule.uids = [33]
    rule.kinds = [.read, .write, .session]
    rule.keyPrefixes = [Array("cart:".utf8), Array("app:".utf8)]
    rule.databases = [0, 3]
    return Rig.serving(SessionCommandTests.master()) {
      $0.access = AccessPolicy()
      $0.access?.rules = [rule]
      $0.opened = [
        "FLUSHALL", "FLUSHDB", "SWAPDB", "MONITOR", "MIGRATE", "CONFIG|SET",
      ]
    }
  }

  @Test(arguments: allowedUnderKeys) func prefixRuleAllowsCommand(command: String) {
    let rig = Self.narrow()
    let replies = rig.send(rig.connect(Self.bound), command)
    #expect(!replies.contains { $0.hasPrefix("-DENIED") }, "\(replies)")
  }

  @Test(arguments: refusedUnderKeys) func prefixRuleDeniesCommand(command: String) {
    let rig = Self.narrow()
    let client = rig.connect(Self.bound)
    let reply = rig.send(client, command).first ?? ""
    #expect(reply.hasPrefix("-DENIED") && reply.contains("access.rules"), "\(reply)")
    #expect(rig.send(client, "MULTI", command).last == reply)
    #expect(rig.send(client, "EXEC").first?.hasPrefix("-EXECABORT") == true, "in a transaction too")
  }

  /// A name allows the command, not other keys or databases. What names no keys is then allowed as
  /// it is.
  @Test(arguments: [
    ("GET app:1", true), ("GET other:1", false), ("SET app:1 x", false), ("DBSIZE", true),
    ("SCAN 0", true), ("EVAL x 0", true), ("EVAL x 1 app:a", true), ("EVAL x 1 other:a", false),
    ("MOVE app:k 0", true), ("MOVE app:k 7", false), ("SORT app:l GET other:*", false),
    ("FLUSHALL", false), ("SESSION.ATTACH u app:k", true), ("SESSION.ATTACH u other:k", false),
    ("SESSION.LIST u", false), ("PUBLISH c m", true), ("STRALGO LCS KEYS app:a other:b", false),
  ]) func allowedCommandStillObeysKeyAndDatabaseRules(command: String, isAllowed: Bool) {
    let rig = Self.narrow()
    var configuration = rig.worker.configuration
    configuration.access?.rules[0].kinds = []
    configuration.access?.rules[0].commands = [
      "GET", "DBSIZE", "SCAN", "EVAL", "MOVE", "SORT", "FLUSHALL", "SESSION.ATTACH", "PUBLISH",
      "STRALGO",
    ]
    rig.worker.reconfigure(configuration)
    let reply = rig.send(rig.connect(Self.bound), command).first ?? ""
    #expect(reply.hasPrefix("-DENIED") != isAllowed, "\(reply)")
  }

  /// A key that is attached ends with its user's sessions.
  @Test func attachRequiresPermissionToDeleteKey() {
    let rig = Self.rig { $0.kinds = [.session] }
    let client = rig.connect(Self.bound)
    #expect(
      rig.send(client, "SESSION.ATTACH u k").first?.hasPrefix("-DENIED SESSION.ATTACH") == true)
    let other = Self.rig { $0.databases = [1] }
    let reply = other.send(other.connect(Self.bound), "SESSION.ATTACH u k").first
    #expect(reply?.contains("in database 0") == true)
  }

  /// Some commands reach beyond the database that is selected.
  @Test(arguments: [
    ("FLUSHDB", true), ("FLUSHALL", false), ("SWAPDB 0 3", true), ("SWAPDB 3 7", false),
    ("MOVE k 3", true), ("MOVE k 7", false), ("COPY a b DB 7", false), ("COPY a b", true),
    ("MONITOR", false), ("JSON.GET a", true),
  ]) func databaseRuleDeniesCrossDatabaseCommands(command: String, isAllowed: Bool) {
    let rig = Self.narrow()
    var configuration = rig.worker.configuration
    configuration.access?.rules[0].keyPrefixes = []
    rig.worker.reconfigure(configuration)
    let reply = rig.send(rig.connect(Self.bound), command).first ?? ""
    #expect(reply.hasPrefix("-DENIED") != isAllowed, "\(reply)")
  }

  @Test func ruleRestrictsDatabases() {
    let rig = Self.rig { $0.databases = [1] }
    let client = rig.connect(Self.bound)
    #expect(rig.send(client, "GET a").first?.contains("in database 0") == true)
    #expect(rig.send(client, "SELECT 2").first?.hasPrefix("-DENIED") == true)
    #expect(rig.send(client, "SELECT 1") == ["+OK"])
    #expect(rig.send(client, "GET a").first?.hasPrefix("-") == false)
  }

  @Test func aRefusedCommandEndsItsTransaction() {
    let rig = Self.rig { $0.kinds = [.read] }
    let client = rig.connect(Self.bound)
    _ = rig.send(client, "MULTI")
    #expect(rig.send(client, "SET a 1").first?.hasPrefix("-DENIED") == true)
    #expect(rig.send(client, "EXEC").first?.hasPrefix("-EXECABORT") == true)
  }

  @Test func connectionsAreCounted() {
    let rig = Self.rig { $0.connectionsMax = 1 }
    let first = rig.connect(Self.bound)
    let second = rig.connect(Self.bound)
    rig.pump()
    #expect(second.isClosed && !first.isClosed)
    #expect(second.replies().first?.contains("more than 1 connections") == true)
    #expect(!rig.connect(Self.other).isClosed)
  }

  @Test func adminCommandsWorkAboveRulesConnectionLimit() {
    let rig = Self.rig {
      $0.uids = [0]
      $0.connectionsMax = 1
    }
    let root = Peer(pid: 3, uid: 0, gid: 0)
    let first = rig.connect(root)
    let second = rig.connect(root)
    #expect(rig.send(second, "HOLDFAST.PING").first?.hasPrefix("-") == false)
    #expect(rig.send(second, "GET a").first?.hasPrefix("-ERR max number of clients") == true)
    let third = rig.connect(root)
    rig.leave(first)
    #expect(rig.send(third, "GET a") == ["nil"], "those without a place take none from apps")
  }

  @Test func loweredRequestLimitAppliesToOpenConnections() {
    let rig = Self.rig { _ in }
    let client = rig.connect(Self.other)
    let long = "SET a " + String(repeating: "x", count: 5000)
    #expect(rig.send(client, long) == ["+OK"])
    var configuration = rig.worker.configuration
    configuration.requestLimits.bulkBytesMax = 1024
    rig.worker.reconfigure(configuration)
    #expect(rig.send(client, long).first?.hasPrefix("-") == true)
  }

  @Test func reloadedRulesApplyToOpenConnections() {
    let rig = Self.rig { $0.kinds = [.read] }
    let client = rig.connect(Self.bound)
    #expect(rig.send(client, "SET a 1").first?.hasPrefix("-DENIED") == true)
    var configuration = rig.worker.configuration
    configuration.access?.rules = []
    configuration.inFlightPerClientMax = 7
    rig.worker.reconfigure(configuration)
    #expect(rig.send(client, "SET a 1") == ["+OK"])
    #expect(rig.worker.clients[client.id]?.admission.requestsMax == 7)
    configuration.access?.rules = [AccessPolicy.Rule(text: "gid=9")]
    configuration.access?.rules[0].gids = [9]
    rig.worker.host.groupsOf = { _ in [9] }
    rig.worker.reconfigure(configuration)
    #expect(rig.send(client, "GET a").first?.contains("\"gid=9\"") == true)
  }

  @Test func aClientWithUnreadableGroupsIsDeniedIfARuleNamesAGroup() {
    let peer = Peer(pid: 1, uid: 34, gid: 34, groups: [.max])
    let byGroup = Self.rig { $0.gids = [9] }
    #expect(byGroup.send(byGroup.connect(peer), "GET a").first?.hasPrefix("-DENIED") == true)
    let byUser = Self.rig { _ in }
    #expect(byUser.send(byUser.connect(peer), "SET a 1") == ["+OK"])
  }

  @Test func denialLoggingIsRateLimited() {
    let rig = Self.rig { $0.kinds = [.read] }
    let client = rig.connect(Self.bound)
    for _ in 0..<5 { _ = rig.send(client, "SET a 1") }
    #expect(rig.workerNotes.count == 1 && rig.worker.statistics.denied == 5)
    rig.advance(10_000)
    _ = rig.send(client, "SET a 1")
    #expect(rig.workerNotes.count == 2)
  }

  @Test(arguments: ["HOLDFAST.FAILOVERS", "HOLDFAST.STATUS", "HOLDFAST.LOCKS", "HOLDFAST.RELOAD"])
  func administrationIsForAdministrators(command: String) {
    let rig = Self.rig { _ in }
    #expect(rig.send(rig.connect(Self.other), command).first?.hasPrefix("-DENIED") == true)
    rig.worker.host.groupsOf = { _ in [7, 50] }
    let isAsked = command != "HOLDFAST.FAILOVERS"
    #expect(rig.send(rig.connect(Self.other), command).isEmpty == isAsked, "by its group")
    #expect(rig.send(rig.connect(Peer(pid: 3, uid: 0, gid: 0)), command).isEmpty == isAsked)
    #expect(rig.asks.count == (isAsked ? 2 : 0))
  }

  /// A rule that names them must not keep them from mending it.
  @Test func noRuleLocksAdministratorsOut() {
    let rig = Self.rig { ($0.uids, $0.kinds) = ([0], [.read]) }
    let root = rig.connect(Peer(pid: 3, uid: 0, gid: 0))
    #expect(rig.send(root, "HOLDFAST.RELOAD").isEmpty && rig.asks.count == 1)
    #expect(
      rig.send(rig.connect(Peer(pid: 3, uid: 0, gid: 0)), "SET a 1").first?.hasPrefix("-DENIED")
        == true)
  }

  @Test func pushesEventsToWatchers() {
    let rig = Rig.serving(FakeMaster())
    let client = rig.connect()
    _ = rig.send(client, "HELLO 3")
    _ = client.replies()
    rig.worker.setWatching(client.id, true)
    rig.worker.pushEvent(.push([.text("holdfast.event"), .integer(1)]), nowMilliseconds: rig.now)
    rig.pump()
    #expect(
      String(decoding: client.received, as: UTF8.self).contains(">2\r\n$14\r\nholdfast.event\r\n:1")
    )
    rig.worker.setWatching(client.id, false)
    client.received = []
    rig.worker.pushEvent(.push([.integer(2)]), nowMilliseconds: rig.now)
    rig.pump()
    #expect(client.received.isEmpty)
  }
}
