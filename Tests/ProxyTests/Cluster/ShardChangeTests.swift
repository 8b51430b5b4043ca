// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// Requests while a shard switches over, joins the cluster or is lost. `{a}` is on shard 2.
@Suite struct ShardChangeTests {
  private var cluster = FakeCluster()
  private var rig: Rig { cluster.rig }

  /// Announces the new master of shard 2.
  private func switchOver() {
    cluster.promote(2)
    cluster.switchedOver = [2]
    cluster.publish()
  }

  private func executedCount(of name: String) -> Int {
    cluster.masters.flatMap(\.store.executed).count { $0.hasPrefix(name) }
  }

  // MARK: Switchovers

  @Test func pausedWritesAreRedirectedByTheOldMaster() {
    let (client, later, old) = (rig.connect(), rig.connect(), cluster.masters[2])
    old.isFrozen = true
    rig.send(client, "INCR {a}", "INCR {a}")
    switchOver()
    #expect(rig.send(later, "INCR {a}later") == [] && client.replies() == [])
    old.isFrozen = false
    rig.advance(60)
    #expect(client.replies() == [":1", ":2"] && later.replies() == [":1"])
    #expect(!old.log.contains("INCR {a}later"))
    rig.expectNothingHeld()
  }

  @Test func aBlockedConnectionOutlastsASwitchover() {
    let (consumer, old) = (rig.connect(), cluster.masters[2])
    rig.send(consumer, "BLPOP {a} 0")
    switchOver()
    for connection in old.readyConnections where connection.blockedOn != nil {
      connection.blockedOn = nil
      connection.outbox.writeError("UNBLOCKED force unblock from blocking operation")
    }
    rig.advance(200)
    rig.send(rig.connect(), "RPUSH {a} job")
    #expect(consumer.replies() == ["[{a} job]"] && !consumer.isClosed)
  }

  /// After `CLUSTER FAILOVER FORCE`, the old master can still acknowledge a write and lose it.
  @Test(arguments: [false, true]) func aLateOrMissingAcknowledgementIsUncertain(isLate: Bool) {
    let (client, old) = (rig.connect(), cluster.masters[2])
    rig.send(client, "HOLDFAST.DURABILITY ASYNC")
    old.isHoldingReplies = true
    rig.send(client, "INCR {a}")
    switchOver()
    old.isHoldingReplies = !isLate
    rig.advance(1_000)
    #expect(client.replies() == ["-\(ErrorReply.uncertain)"])
    #expect(rig.send(client, "SET {a} 1") == ["+OK"])
  }

  @Test(arguments: [
    ("role:slave\r\nmaster_link_status:up\r\nmaster_replid2:0a1", ":1"),
    ("role:slave\r\nmaster_link_status:up\r\nmaster_replid2:000", "-\(ErrorReply.uncertain)"),
    ("role:slave\r\nmaster_link_status:down\r\nmaster_replid2:0a1", "-\(ErrorReply.uncertain)"),
    ("role:master\r\nmaster_replid2:0a1", "-\(ErrorReply.uncertain)"),
  ])
  mutating func anUnstampedWriteIsConfirmedOnlyIfTheOldMasterRejoinsWithoutLoss(
    info: String, expected: String
  ) {
    cluster = FakeCluster { $0.isExactlyOnce = false }
    let (client, old) = (rig.connect(), cluster.masters[2])
    rig.send(client, "HOLDFAST.DURABILITY REPLICATED REPLICAS 1 TIMEOUT 5000")
    old.replicaCount = 0
    #expect(rig.send(client, "INCR {a}") == [])
    old.info = info
    switchOver()
    cluster.masters[2].replicaCount = 0
    rig.advance(700)
    if expected == ":1" { #expect(client.replies() == [], "no replica follows the new master") }
    cluster.masters[2].replicaCount = 1
    rig.advance(200)
    #expect(client.replies() == [expected] && executedCount(of: "INCR") == 1)
    rig.expectNothingHeld()
  }

  // MARK: Scripts that could imitate a redirect

  @Test func aScriptsRedirectIsFollowedIfTheNewMasterAnswersItsProbe() {
    let (client, old) = (rig.connect(), cluster.masters[2])
    old.isFrozen = true
    rig.send(client, "EVAL err 1 {a}")
    switchOver()
    old.isFrozen = false
    rig.advance(100)
    #expect(client.replies() == ["+OK"] && executedCount(of: "EVAL") == 1)
    rig.expectNothingHeld()
  }

  /// The node changes its state only between two reads from its connections.
  @Test func anOutageThatEndsAfterARepeatedScriptDoesNotReachTheApp() {
    let client = rig.connect()
    var attempts = 0
    cluster.isDown = true
    cluster.masters[2].fault = { [cluster] command, connection in
      guard cluster.isDown, command.hasSuffix("{a}") else { return nil }
      if command.hasPrefix("EVAL") { attempts += 1 }
      if attempts == 2, connection.inbox.isEmpty { cluster.isDown = false }
      return .error("CLUSTERDOWN The cluster is down")
    }
    rig.send(client, "EVAL err 1 {a}")
    rig.advance(100)
    #expect(client.replies() == ["+OK"] && executedCount(of: "EVAL") == 1)
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    ("CLUSTERDOWN The cluster is down", ErrorReply.unverifiedRedirect),
    ("TRYAGAIN in a minute", "TRYAGAIN in a minute"),
  ])
  func anUnconfirmedErrorIsPassedOnOnlyIfNoNodeSendsIt(error: String, expected: String) {
    cluster.masters[2].fault = { command, _ in command.hasPrefix("EVAL err") ? .error(error) : nil }
    #expect(rig.send(rig.connect(), "EVAL err 1 {a}") == ["-\(expected)"])
    #expect(cluster.masters[2].log.count { $0.hasPrefix("EVAL err") } == 1)
  }

  @Test func anEvaluatedScriptExistsOnEveryShard() {
    for master in cluster.masters { master.digest = { Script("test", $0).digest } }
    let (client, digest) = (rig.connect(), Script("test", "s").digest)
    rig.send(client, "EVAL s 1 {a}")
    rig.push(client, "MULTI", "EVALSHA \(digest) 1 {b}", "EXEC")
    rig.advance(100)
    #expect(client.replies().last == "[ran]")
    #expect(rig.send(client, "SCRIPT EXISTS \(digest)") == ["[:1]"])
  }

  @Test func aScriptIsSharedUntilItIsFlushed() {
    let cluster = FakeCluster { $0.opened = ["SCRIPT|FLUSH"] }
    for master in cluster.masters { master.digest = { Script("test", $0).digest } }
    let (rig, client, digest) = (cluster.rig, cluster.rig.connect(), Script("test", "s").digest)
    rig.send(client, "EVAL s 1 {a}")
    #expect(rig.send(client, "EVALSHA \(digest) 1 {b}") == ["ran"])
    rig.send(client, "SCRIPT FLUSH")
    for master in cluster.masters { master.scripts = [] }
    #expect(rig.send(client, "SCRIPT EXISTS \(digest)") == ["[:0]"])
    #expect(rig.send(client, "EVALSHA \(digest) 1 {c}").first?.hasPrefix("-NOSCRIPT") == true)
  }

  // MARK: Masters without slots

  private func addShardWithOneKey() {
    cluster.addShard()
    cluster.masters[3].store.values[0] = ["{a}imported": "1"]
    for master in cluster.masters {
      master.fault = { [unowned master] command, _ in
        guard command == "DBSIZE" else { return nil }
        return .bytes(Array(":\(master.store.values[0]?.count ?? 0)\r\n".utf8), isLast: false)
      }
    }
    cluster.publish()
  }

  @Test func aMasterWithoutSlotsCountsInCommandsThatCoverAllMasters() throws {
    addShardWithOneKey()
    let client = rig.connect()
    #expect(rig.send(client, "SET {b} 1", "DBSIZE") == ["+OK", ":2"])
    rig.send(client, "FUNCTION LOAD library")
    #expect(cluster.masters.allSatisfy { $0.log.contains("FUNCTION LOAD library") })
    var (cursor, keys) = ("0", [String]())
    for _ in cluster.masters {
      rig.push(client, "SCAN \(cursor)")
      rig.pump()
      let page = try #require(client.values().first?.elements)
      cursor = page[0].text ?? ""
      keys += page[1].elements?.compactMap(\.text) ?? []
    }
    #expect(cursor == "0" && keys == ["{b}", "{a}imported"])
  }

  @Test func noCommandWaitsForAMasterWithoutSlots() {
    addShardWithOneKey()
    let client = rig.connect()
    cluster.masters[3].isFrozen = true
    #expect(rig.send(client, "SET {b} 1", "DBSIZE") == ["+OK"])
    cluster.kill(3)
    #expect(rig.send(client, "DBSIZE") == [":1", ":1"])
  }

  // MARK: Lost shards

  @Test func requestsForALostShardFailImmediately() {
    let (redirected, waiting, later) = (rig.connect(), rig.connect(), rig.connect())
    cluster.isDown = true
    rig.send(redirected, "INCR {a}")
    cluster.kill(2)
    cluster.isDown = false
    rig.send(waiting, "GET {a}", "GET {b}")
    cluster.lost = [2]
    cluster.publish()
    let error = "-\(ErrorReply.noMaster("shard 2 is lost"))"
    #expect(redirected.replies() == [error] && waiting.replies() == [error, "nil"])
    #expect(rig.send(later, "BLPOP {a} 0", "SET {a} 1", "SET {b} 1") == [error, error, "+OK"])
    rig.expectNothingHeld()
  }
}
