// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

private let masterInfo = """
  # Server\r\nredis_version:7.0.15\r\nredis_mode:cluster\r\ntcp_port:6379\r\nuptime_in_days:12\r
  arch_bits:64\r\n\r\n# Clients\r\nconnected_clients:77\r\nmaxclients:4064\r\nblocked_clients:5\r
  \r\n# Memory\r\nused_memory:1000\r\nmaxmemory:209715200\r\nmaxmemory_policy:allkeys-lru\r
  \r\n# Stats\r\ntotal_connections_received:500\r\ntotal_commands_processed:9000\r
  rejected_connections:3\r\n\r\n# Replication\r\nrole:slave\r\nconnected_slaves:2\r
  slave0:ip=10.0.0.2,port=6379,state=online\r\nslave1:ip=10.0.0.3,port=6379,state=online\r
  slave_priority:7\r\n\r\n# Keyspace\r\ndb0:keys=4,expires=0,avg_ttl=0\r\n
  """

private func master() -> FakeMaster {
  let master = FakeMaster()
  master.info = masterInfo
  master.settings = [
    ("maxmemory", "209715200"), ("requirepass", "s3cret"), ("masterauth", "s3cret"),
    ("timeout", "300"), ("maxclients", "4064"), ("tls-key-file-pass", "s3cret"),
  ]
  return master
}

private func fields(_ text: String) -> [String: String] {
  var fields: [String: String] = [:]
  for line in text.split(separator: "\r\n") where !line.hasPrefix("#") {
    let parts = line.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
    if parts.count == 2 { fields[String(parts[0])] = String(parts[1]) }
  }
  return fields
}

private func count(_ line: String, _ master: FakeMaster) -> Int {
  master.log.filter { $0 == line }.count
}

@Suite("INFO merges the master's fields with the daemon's")
struct InfoTests {
  @Test func mergesMasterAndDaemonFields() {
    let rig = Rig.serving(master()) {
      $0.port = 6390
      $0.hostClientsMax = 500
    }
    rig.worker.host.statistics = { own in
      var other = WorkerStatistics()
      (other.clients, other.blocked, other.connections, other.commands) = (10, 2, 20, 1000)
      (other.answeredHere, other.refusedConnections, other.resent) = (100, 4, 6)
      other += own
      return other
    }
    let client = rig.connect()
    rig.send(client, "GET a", "PING")
    let blocked = rig.connect()
    rig.push(blocked, "BLPOP list 0")
    rig.pump()
    let info = fields(rig.send(client, "INFO")[0])
    let expected = [
      "redis_version": "7.0.15", "redis_mode": "standalone", "tcp_port": "6390",
      "uptime_in_days": "12", "arch_bits": "64", "connected_clients": "12", "maxclients": "500",
      "blocked_clients": "3", "used_memory": "1000", "maxmemory": "209715200",
      "maxmemory_policy": "allkeys-lru", "total_connections_received": "22",
      "total_commands_processed": "1103", "rejected_connections": "4", "role": "master",
      "connected_slaves": "2", "slave_priority": "7", "db0": "keys=4,expires=0,avg_ttl=0",
      "holdfast_state": "serving", "holdfast_clients": "12", "holdfast_resent": "6",
      "holdfast_master": "127.0.0.1:6379",
    ]
    for (name, value) in expected { #expect(info[name] == value, "\(name)") }
    #expect(info["slave0"] == nil && info["slave1"] == nil, "nobody goes round the daemon")
  }

  @Test func forwardsOnlyRequestedSections() {
    let master = master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    #expect(!rig.send(client, "INFO Server MEMORY memory")[0].contains("holdfast_state"))
    #expect(count("INFO server memory", master) == 1)
    #expect(rig.send(client, "INFO server holdfast")[0].contains("holdfast_state:serving\r\n"))
    for all in ["default", "ALL", "everything"] {
      #expect(rig.send(client, "INFO \(all)")[0].contains("\r\n\r\n# Holdfast\r\n"), "\(all)")
    }
    let before = master.log.count
    #expect(rig.send(client, "INFO HoldFast")[0].hasPrefix("# Holdfast\r\nholdfast_version:"))
    #expect(rig.send(client, "INFO " + String(repeating: "x", count: 65)) == [""])
    #expect(master.log.count == before, "not asked")
  }

  @Test func replyIsCachedForOneSecondAcrossClients() {
    let master = master()
    let rig = Rig.serving(master)
    master.isHoldingReplies = true
    let clients = (0..<20).map { _ in rig.connect() }
    for client in clients { rig.push(client, "SET a 1", "INFO", "INFO", "GET a") }
    rig.pump()
    master.isHoldingReplies = false
    rig.pump()
    for client in clients {
      let replies = client.replies()
      #expect(replies.count == 4 && replies[0] == "+OK" && replies[3] == "1")
      #expect(replies[1...2].allSatisfy { $0.contains("maxmemory_policy:allkeys-lru") })
    }
    #expect(count("INFO", master) == 1)
    rig.advance(980)
    master.info = "# Memory\r\nmaxmemory_policy:noeviction\r\n"
    #expect(rig.send(clients[0], "INFO")[0].contains("allkeys-lru"))
    rig.advance(40)
    #expect(rig.send(clients[0], "INFO")[0].contains("noeviction"), "at most a second old")
    #expect(count("INFO", master) == 2)
    rig.expectNothingHeld()
  }

  /// However long it takes: who waits for it gets it, and asks no more.
  @Test func slowReplyIsDeliveredWithoutSecondQuery() {
    let master = master()
    let rig = Rig.serving(master) { $0.commandTimeoutMilliseconds = 60_000 }
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.push(client, "INFO")
    rig.advance(4_000, step: 100)
    #expect(client.replies().isEmpty)
    master.isHoldingReplies = false
    rig.pump()
    #expect(client.replies().first?.contains("allkeys-lru") == true)
    #expect(count("INFO", master) == 1)
  }

  @Test func returnsKnownFieldsImmediatelyWithoutMaster() {
    let rig = Rig.serving(master())
    let client = rig.connect()
    rig.announce(.waiting(reason: "gone"))
    let info = fields(rig.send(client, "INFO")[0])
    #expect(info["holdfast_state"] == "waiting" && info["redis_version"] == "7.0.15")
    #expect(info["role"] == "master" && info["loading"] == "0")
    #expect(info["connected_clients"] == "1" && info["cluster_enabled"] == "0")
    for unknown in ["maxmemory", "maxmemory_policy", "used_memory", "connected_slaves", "db0"] {
      #expect(info[unknown] == nil, "\(unknown) is not invented")
    }
    #expect(rig.send(client, "INFO clients holdfast")[0].hasPrefix("# Clients\r\nconnected"))
    rig.announce(.failoverImpossible(reason: "no quorum"))
    #expect(rig.send(client, "INFO")[0].contains("holdfast_state:waiting"))
    rig.expectNothingHeld()
  }

  /// An app may start together with the daemon.
  @Test func waitsALittleForTheFirstMaster() {
    let rig = Rig()
    let client = rig.connect()
    rig.push(client, "INFO holdfast", "INFO")
    rig.pump()
    #expect(client.replies().count == 1)
    rig.advance(500)
    rig.serve(master())
    rig.advance(40)
    #expect(client.replies().first?.contains("maxmemory_policy:allkeys-lru") == true)

    let early = Rig()
    let other = early.connect()
    early.push(other, "INFO")
    early.advance(960)
    #expect(other.replies().isEmpty)
    early.advance(60)
    let info = fields(other.replies().first ?? "")
    #expect(info["holdfast_state"] == "waiting" && info["redis_version"] == nil)
  }

  @Test func retriesAfterConnectionLoss() {
    let master = master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.push(client, "INFO", "CONFIG GET maxmemory")
    rig.pump()
    rig.cut(master)
    master.isHoldingReplies = false
    rig.advance(300)
    let replies = client.replies()
    #expect(replies.first?.contains("allkeys-lru") == true && replies.count == 2)
    rig.expectNothingHeld()
  }

  @Test func aLostMasterEndsTheWait() {
    let master = master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.push(client, "INFO")
    rig.pump()
    rig.announce(.waiting(reason: "silent"))
    rig.advance(200)
    #expect(client.replies().first?.contains("holdfast_state:waiting") == true)
  }

  @Test(arguments: ["NOPERM this user has no permissions", "BUSY Redis is busy running a script."])
  func omitsMasterFieldsIfRedisRejectsInfo(_ error: String) {
    let master = master()
    let rig = Rig.serving(master)
    master.fault = { line, _ in line == "INFO" ? .error(error) : nil }
    let info = fields(rig.send(rig.connect(), "INFO")[0])
    #expect(info["holdfast_state"] == "serving" && info["maxmemory"] == nil)
  }

  @Test func passesOtherErrorsThrough() {
    let master = master()
    let rig = Rig.serving(master)
    master.fault = { line, _ in line == "INFO a b" ? .error("ERR syntax error") : nil }
    #expect(rig.send(rig.connect(), "INFO a b") == ["-ERR syntax error"])
  }

  @Test func rejectsOversizedReply() {
    let master = master()
    let rig = Rig.serving(master)
    master.info = String(repeating: "errorstat_X:count=1\r\n", count: 60_000)
    let client = rig.connect()
    #expect(rig.send(client, "INFO")[0].hasPrefix("-DENIED Redis' reply to INFO exceeds"))
    #expect(rig.send(client, "GET a") == ["nil"])
  }

  /// Each asks something else: all are answered, and no more is kept than a few.
  @Test func concurrentQueriesAreBounded() {
    let master = master()
    let rig = Rig.serving(master)
    master.isHoldingReplies = true
    let clients = (0..<40).map { _ in rig.connect() }
    for (index, client) in clients.enumerated() { rig.push(client, "INFO section\(index)") }
    rig.pump()
    #expect(master.log.filter { $0.hasPrefix("INFO section") }.count == 16)
    master.isHoldingReplies = false
    rig.advance(200)
    for client in clients {
      #expect(client.replies().first?.contains("allkeys-lru") == true)
    }
  }

  /// 6 MB of names cost a second, and 40 MB of combining characters 18.
  @Test func longNamesMatchNothing() {
    let master = master()
    let rig = Rig.serving(master)
    let client = rig.connect()
    let name = String(repeating: "e\u{301}", count: 100_000)
    #expect(rig.send(client, "INFO \(name)", "CONFIG GET \(name)") == ["", "[]"])
    let many = (0..<10_000).map { "n\($0)" }.joined(separator: " ")
    rig.send(client, "INFO \(many)", "CONFIG GET \(many)")
    let longest = master.log.map(\.utf8.count).max() ?? 0
    #expect(longest < 500, "64 names are enough")
  }

  @Test func explicitlyAllowedInfoPassesThrough() {
    let master = master()
    let rig = Rig.serving(master) { $0.opened = ["INFO"] }
    let client = rig.connect()
    #expect(rig.send(client, "INFO") == [masterInfo])
    #expect(rig.send(client, "INFO") == [masterInfo])
    #expect(count("INFO", master) == 2)
    #expect(rig.send(client, "INFO holdfast")[0].hasPrefix("# Holdfast"))
    #expect(rig.send(client, "CONFIG GET requirepass") == ["[]"], "that was not opened")
  }

  /// It is answered in its turn, also for a client with a connection of its own.
  @Test func worksOnDedicatedConnection() {
    let rig = Rig.serving(master())
    let client = rig.connect()
    let replies = rig.send(client, "WATCH a", "INFO", "UNWATCH", "HELLO 3", "SUBSCRIBE x", "INFO")
    #expect(replies[0] == "+OK" && replies[1].contains("allkeys-lru") && replies[2] == "+OK")
    #expect(replies.last?.contains("allkeys-lru") == true)
    rig.send(client, "UNSUBSCRIBE x")
    rig.expectNothingHeld()
    #expect(rig.upstream.pool.spares.count == 1, "given back")
  }

  @Test func disconnectCancelsWait() {
    let master = master()
    let rig = Rig.serving(master)
    master.isHoldingReplies = true
    let client = rig.connect()
    rig.push(client, "INFO")
    rig.pump()
    rig.leave(client)
    master.isHoldingReplies = false
    rig.advance(200)
    #expect(rig.upstream.answers.askers.isEmpty)
    rig.expectNothingHeld()
  }
}

@Suite("CONFIG GET returns the master's settings without secrets")
struct ConfigGetTests {
  @Test func returnsMasterValuesWithDaemonOverrides() {
    let master = master()
    let rig = Rig.serving(master) {
      $0.idleClientMilliseconds = 60_000
      $0.hostClientsMax = 500
    }
    let client = rig.connect()
    #expect(rig.send(client, "CONFIG GET maxmemory") == ["[maxmemory 209715200]"])
    #expect(
      rig.send(client, "CONFIG GET *") == ["[maxmemory 209715200 timeout 60 maxclients 500]"])
    rig.send(client, "HELLO 3")
    rig.push(client, "CONFIG GET maxmemory")
    rig.pump()
    #expect(String(decoding: client.received, as: UTF8.self).contains("%1\r\n$9\r\nmaxmemory\r\n"))
    #expect(count("CONFIG GET maxmemory", master) == 1, "asked once")
  }

  /// An app that needs no password for the socket must not find out Redis'.
  @Test(arguments: ["requirepass", "masterauth", "tls-key-file-pass"])
  func secretsAreLeftOut(_ name: String) {
    let rig = Rig.serving(master())
    #expect(rig.send(rig.connect(), "CONFIG GET \(name)") == ["[]"])
  }

  @Test func daemonOwnedSettingsNeedNoMaster() {
    let rig = Rig()
    let client = rig.connect()
    #expect(
      rig.send(client, "CONFIG GET TIMEOUT maxclients timeout")
        == ["[TIMEOUT 0 maxclients 10000]"])
  }

  @Test func returnsACLErrorUnlessValueIsKnown() {
    let master = master()
    let rig = Rig.serving(master)
    let refusal = "NOPERM this user has no permissions to run the 'config|get' command"
    master.fault = { line, _ in line.hasPrefix("CONFIG") ? .error(refusal) : nil }
    let client = rig.connect()
    #expect(rig.send(client, "CONFIG GET maxmemory") == ["-\(refusal)"])
    // What clients ask when they connect, and the daemon knows.
    #expect(rig.send(client, "CONFIG GET databases") == ["[databases 16]"])
    #expect(rig.send(client, "CONFIG GET databases save") == ["[databases 16]"])
  }

  @Test func waitsForAMasterAsAnyCommand() {
    let rig = Rig.serving(master()) { $0.waitMilliseconds = 1_000 }
    let client = rig.connect()
    rig.announce(.waiting(reason: "gone"))
    rig.push(client, "CONFIG GET maxmemory", "PING")
    rig.advance(900)
    #expect(client.replies().isEmpty)
    rig.advance(200)
    let replies = client.replies()
    #expect(replies.count == 2 && replies[0].hasPrefix("-NOMASTER"))
    rig.push(client, "CONFIG GET maxmemory")
    rig.announce(.serving(isProvisional: false))
    rig.advance(100)
    #expect(client.replies() == ["[maxmemory 209715200]"])
    rig.expectNothingHeld()
  }

  @Test func aBusyRedisIsAskedAgain() {
    let master = master()
    let rig = Rig.serving(master) { $0.waitMilliseconds = 1_000 }
    var isBusy = true
    master.fault = { line, _ in
      isBusy && line.hasPrefix("CONFIG") ? .error("BUSY Redis is busy running a script.") : nil
    }
    let client = rig.connect()
    rig.push(client, "CONFIG GET maxmemory")
    rig.advance(500)
    #expect(client.replies().isEmpty)
    isBusy = false
    rig.advance(200)
    #expect(client.replies() == ["[maxmemory 209715200]"])
    isBusy = true
    rig.advance(1_000)
    rig.push(client, "CONFIG GET maxmemory")
    rig.advance(1_200)
    #expect(client.replies() == ["-BUSY Redis is busy running a script."])
    #expect(master.log.filter { $0.hasPrefix("CONFIG") }.count < 40, "not in a circle")
    rig.expectNothingHeld()
  }

  /// A master that stands still: the wait is bounded.
  @Test func frozenMasterCausesNoMasterError() {
    let master = master()
    let rig = Rig.serving(master) {
      $0.waitMilliseconds = 2_000
      $0.commandTimeoutMilliseconds = 10_000
    }
    master.isFrozen = true
    let client = rig.connect()
    rig.push(client, "CONFIG GET maxmemory", "ECHO a")
    rig.advance(2_100)
    let replies = client.replies()
    #expect(replies.count == 2 && replies[0].hasPrefix("-NOMASTER") && replies[1] == "a")
  }

  @Test func bypassesCacheIfConfigSetIsAllowed() {
    let master = master()
    let rig = Rig.serving(master) { $0.opened = ["CONFIG|SET"] }
    let client = rig.connect()
    rig.send(client, "CONFIG GET maxmemory")
    master.settings = [("maxmemory", "5")]
    #expect(rig.send(client, "CONFIG GET maxmemory") == ["[maxmemory 5]"])
  }

  @Test func returnsNewValueAfterConfigSet() {
    let rig = Rig.serving(master()) { $0.areKeyspaceEventsOpen = true }
    let client = rig.connect()
    rig.send(client, "CONFIG GET notify*")
    rig.send(client, "CONFIG SET notify-keyspace-events KEA")
    #expect(
      rig.send(client, "CONFIG GET notify-keyspace-events").last == "[notify-keyspace-events KEA]")
  }
}
