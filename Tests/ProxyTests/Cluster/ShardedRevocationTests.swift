// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// Revocations that depend on a shard to which they do not write, and their memory in an outage.
@Suite struct ShardedRevocationTests {
  private let cluster = FakeCluster { $0.sessions.idStorage = .plain }
  private var rig: Rig { cluster.rig }

  init() {
    for master in cluster.masters { master.digest = { Script("test", $0).digest } }
  }

  private func answerScripts(with reply: String) {
    for master in cluster.masters { master.scriptAnswer = { _ in Array(reply.utf8) } }
  }

  /// Returns the replies to a command once its wait for replicas has ended.
  private func replies(to command: String) -> [String] {
    let client = rig.connect()
    rig.push(client, command)
    rig.advance(6_000)
    return client.replies()
  }

  @Test func aMigratedSessionNeedsTheReplicasOfItsSource() throws {
    answerScripts(with: "*1\r\n$2\r\nOK\r\n")
    let id = try cluster.sessionID()
    let source = cluster.owner(of: id)
    cluster.open(slotOf: id, to: (source + 1) % 3)
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:1 confirmed]"])
    cluster.masters[source].replicaCount = 0
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:1 pending]"])
  }

  @Test func aSessionWithoutATombstoneNeedsTheReplicasOfTheGlobalEpoch() throws {
    answerScripts(with: "*1\r\n$5\r\nEPOCH\r\n")
    let id = try cluster.sessionID()
    rig.send(rig.connect(), "SET sessions:epoch first")
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:0 confirmed]"])
    cluster.masters[cluster.owner(of: "sessions:epoch")].replicaCount = 0
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:0 pending]"])
  }

  @Test func aLogoutRestartsIfAFailoverInterruptsItsEpochRead() throws {
    let (id, client) = (try cluster.sessionID(), rig.connect())
    let shards = [cluster.owner(of: id), cluster.owner(of: "sessions:epoch")]
    rig.send(client, "SET sessions:epoch first")
    cluster.masters[shards[0]].scriptAnswer = { [epochMaster = cluster.masters[shards[1]]] _ in
      epochMaster.isFrozen = true
      return Array("*1\r\n$5\r\nEPOCH\r\n".utf8)
    }
    #expect(rig.send(client, "SESSION.DESTROY \(id)").isEmpty)
    for shard in shards {
      cluster.promote(shard)
      cluster.masters[shard].digest = { Script("test", $0).digest }
    }
    answerScripts(with: "*1\r\n$2\r\nOK\r\n")
    cluster.publish()
    rig.advance(6_000)
    #expect(client.replies() == ["[:1 confirmed]"])
  }

  @Test func aKillThatFindsNothingNeedsTheReplicasOfEveryShard() {
    answerScripts(with: "*3\r\n$2\r\nOK\r\n*0\r\n$1\r\n0\r\n")
    let command = "SESSION.KILL ann " + String(repeating: "a", count: 24)
    #expect(replies(to: command) == ["[:0 confirmed]"])
    cluster.masters[(cluster.owner(of: "ann") + 1) % 3].replicaCount = 0
    #expect(replies(to: command) == ["[:0 pending]"])
  }

  /// Counts the scripts that a master runs on this session.
  private func countScripts(on id: String, of master: FakeMaster) -> () -> Int {
    var count = 0
    master.digest = { Script("test", $0).digest }
    master.scriptAnswer = { command in
      if command.contains(where: { $0.contains(id) }) { count += 1 }
      return Array("*1\r\n$2\r\nOK\r\n".utf8)
    }
    return { count }
  }

  /// Deleting an attached key twice could end a new session under the same name.
  @Test func aPendingRevocationIsAppliedOncePerMaster() throws {
    let id = try cluster.sessionID()
    let shard = cluster.owner(of: id)
    let onOldMaster = countScripts(on: id, of: cluster.masters[shard])
    cluster.masters[shard].replicaCount = 0
    let client = rig.connect()
    rig.push(client, "SESSION.DESTROY \(id)")
    rig.pump()
    let applied = onOldMaster()
    rig.advance(30_000)
    #expect(client.replies() == ["[:1 pending]"])
    #expect(applied > 0 && onOldMaster() == applied)

    cluster.kill(shard)
    cluster.promote(shard)
    let onNewMaster = countScripts(on: id, of: cluster.masters[shard])
    cluster.publish()
    rig.advance(30_000)
    #expect(onNewMaster() == 1)
    #expect(rig.denied.isEmpty)
  }

  @Test func aRevocationInAHalfOpenSlotIsPendingAndAppliedAfterTheRepair() throws {
    let id = try cluster.sessionID()
    let slot = HashSlot(key: id.utf8).index
    answerScripts(with: "*1\r\n$2\r\nOK\r\n")
    let applied = countScripts(on: id, of: cluster.masters[cluster.owner(of: id)])
    cluster.halfOpenSlots = SlotSet(slot..<slot + 1)
    cluster.publish()
    #expect(replies(to: "SESSION.DESTROY \(id)-in-another-slot") == ["[:1 confirmed]"])
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:1 pending]"])
    rig.advance(30_000, step: 500)
    #expect(rig.denied.count == 1)
    let before = applied()
    cluster.halfOpenSlots = SlotSet()
    cluster.publish()
    rig.advance(1_000)
    #expect(applied() == before + 1 && rig.denied.isEmpty)
  }

  @Test(arguments: [false, true])
  func aPostponedRevocationKeepsItsNamespace(isRestored: Bool) throws {
    answerScripts(with: "*3\r\n$2\r\nOK\r\n*0\r\n$1\r\n0\r\n")
    let user = "__holdfast__:shop:ann"
    let slot = HashSlot(key: user.utf8).index
    cluster.halfOpenSlots = SlotSet(slot..<slot + 1)
    cluster.publish()
    let command = "SESSION.IN shop SESSION.KILL ann " + String(repeating: "a", count: 24)
    #expect(replies(to: command) == ["[:0 pending]"])
    if isRestored {
      var restored = PostponedRevocations()
      restored.restore(try #require(rig.denied.first))
      var frame: [UInt8] = []
      frame.writeCommand(command.split(separator: " ").map { Array($0.utf8) })
      let due = restored.takeDue(at: 0)
      return #expect(due?.frame == frame)
    }
    var isSearched = false
    cluster.masters[cluster.owner(of: user)].scriptAnswer = { command in
      if command.contains(where: { $0.contains("{\(user)}") }) { isSearched = true }
      return Array("*3\r\n$2\r\nOK\r\n*0\r\n$1\r\n0\r\n".utf8)
    }
    cluster.halfOpenSlots = SlotSet()
    cluster.publish()
    rig.advance(1_000)
    #expect(isSearched && rig.denied.isEmpty)
  }

  @Test func retriesForADeadShardDelayNoOthers() throws {
    answerScripts(with: "*1\r\n$2\r\nOK\r\n")
    let live = try cluster.sessionID()
    let dead = (cluster.owner(of: live) + 1) % 3
    let onLiveShard = countScripts(on: live, of: cluster.masters[cluster.owner(of: live)])
    cluster.kill(dead)
    let ids: [String] = (0..<200).map { "revoked-\($0)" }.filter { cluster.owner(of: $0) == dead }
    #expect(ids.count > 32)
    for id in ids + [live] {
      let revocation = PendingRevocation(members: [Array("s:\(id)".utf8)], hasPlainIDs: true)
      rig.worker.sessions.enforce(revocation, isOwner: true)
    }
    rig.advance(2_000)
    #expect(onLiveShard() == 1)
  }

  @Test func aCallThatWaitsForItsShardIsCharged() throws {
    let id = try cluster.sessionID()
    cluster.kill(cluster.owner(of: id))
    let client = rig.connect()
    #expect(rig.send(client, "SESSION.DESTROY \(id)") == [])
    rig.leave(client)
    let byteCount = rig.worker.context.budget.commandBytes
    #expect(byteCount > 0)
    #expect(rig.worker.miscounts == [])
    rig.advance(20_000)
    rig.expectNothingHeld()
  }
}
