// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import TestSupport
import Testing

/// A command that a failover has delayed continues when the master is back, not at its deadline.
@Suite(.needsRedis) struct ResumptionTests {
  private static let earlier = [
    "SESSION.GET ID TURN /cart", "SESSION.LOCK ID OPEN", "SESSION.GET ID", "SET ID a",
  ]
  private static let later = ["SESSION.SET ID b", "SESSION.GET ID", "SESSION.DESTROY ID", "GET ID"]

  @Test(arguments: SteppedHost.Mode.allCases, TestRun.seeds(1...3))
  func whateverItsConnectionDidBefore(mode: SteppedHost.Mode, seed: UInt64) async throws {
    try await SteppedHost.with(mode) { host in
      var random = SeededGenerator(seed: seed)
      for shard in host.shards.indices {
        let clients = (0..<12).map { number in
          let (client, id) = (host.rig.connect(), "session-\(number)-before-failover-\(shard)")
          host.call("SESSION.CREATE a ID \(id)")
          host.rig.push(client, Self.earlier[number % 4].replacing("ID", with: id))
          _ = host.reply(to: client)
          return (client, id)
        }
        // The lost connections have unanswered commands, which their master could still execute.
        for (_, id) in clients { host.rig.push(host.rig.connect(), "SESSION.GET \(id)") }
        host.rig.endIteration()
        host.loseMasters([shard])
        for (client, id) in clients {
          let line = Self.later[.random(in: 0..<4, using: &random)]
          host.rig.push(client, line.replacing("ID", with: id))
        }
        host.pass(milliseconds: 100)
        host.failOver([shard])
        host.pass(milliseconds: 500)
        let replies = clients.map { $0.0.replies() }
        #expect(
          replies.allSatisfy { $0.first?.hasPrefix("-") == false },
          "shard \(shard), seed \(seed): \(replies)")
      }
    }
  }
}
