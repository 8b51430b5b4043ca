// SPDX-License-Identifier: Apache-2.0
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

  /// Returns a session id that is not on the shard of the global epoch.
  private func sessionID() throws -> String {
    let ids: [String] = (0..<100).map { "session-on-another-shard-\($0)" }
    let epochShard = cluster.owner(of: "sessions:epoch")
    let found = ids.first { cluster.owner(of: $0) != epochShard }
    return try #require(found)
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
    let id = try sessionID()
    let source = cluster.owner(of: id)
    cluster.open(slotOf: id, to: (source + 1) % 3)
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:1 confirmed]"])
    cluster.masters[source].replicaCount = 0
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:1 pending]"])
  }

  @Test func aSessionWithoutATombstoneNeedsTheReplicasOfTheGlobalEpoch() throws {
    answerScripts(with: "*1\r\n$5\r\nEPOCH\r\n")
    let id = try sessionID()
    rig.send(rig.connect(), "SET sessions:epoch first")
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:0 confirmed]"])
    cluster.masters[cluster.owner(of: "sessions:epoch")].replicaCount = 0
    #expect(replies(to: "SESSION.DESTROY \(id)") == ["[:0 pending]"])
  }

  @Test func aKillThatFindsNothingNeedsTheReplicasOfEveryShard() {
    answerScripts(with: "*3\r\n$2\r\nOK\r\n*0\r\n$1\r\n0\r\n")
    let command = "SESSION.KILL ann " + String(repeating: "a", count: 24)
    #expect(replies(to: command) == ["[:0 confirmed]"])
    cluster.masters[(cluster.owner(of: "ann") + 1) % 3].replicaCount = 0
    #expect(replies(to: command) == ["[:0 pending]"])
  }

  @Test func aCallThatWaitsForItsShardIsCharged() throws {
    let id = try sessionID()
    cluster.kill(cluster.owner(of: id))
    let client = rig.connect()
    #expect(rig.send(client, "SESSION.DESTROY \(id)") == [])
    rig.leave(client)
    let byteCount = rig.shard.context.budget.commandBytes
    #expect(byteCount > 0)
    #expect(rig.shard.miscounts == [])
    rig.advance(20_000)
    rig.expectNothingHeld()
  }
}
