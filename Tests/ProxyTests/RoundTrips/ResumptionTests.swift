// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Proxy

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

  @Test(arguments: SteppedHost.Mode.allCases, TestRun.seeds(1...3))
  func theFailoverReportCountsItsWaitOnce(mode: SteppedHost.Mode, seed: UInt64) async throws {
    try await SteppedHost.with(mode) { host in
      var random = SeededGenerator(seed: seed)
      let waited = {
        host.rig.worker.router.upstreams.flatMap(\.meter.failover.waits).count { $0 >= 490 }
      }
      for (number, line) in (Self.earlier + Self.later).shuffled(using: &random).enumerated() {
        let (client, id) = (host.rig.connect(), "the-delayed-session-\(seed)-\(number)")
        host.call("SESSION.CREATE a ID \(id)")
        host.pass(milliseconds: 100)
        let before = waited()
        let own = host.shards.indices.filter { host.shards[$0] === host.shard(of: id) }
        let lost = Bool.random(using: &random) ? own : nil
        host.loseMasters(lost)
        host.rig.push(client, line.replacing("ID", with: id))
        host.pass(milliseconds: 500)
        host.failOver(lost)
        host.pass(milliseconds: 200)
        #expect(client.replies().first?.hasPrefix("-") == false, "\(line), seed \(seed)")
        #expect(waited() - before == 1, "\(line), seed \(seed)")
      }
    }
  }

  /// One connection carries the commands of many sessions, and each read sees the write before it.
  @Test(arguments: SteppedHost.Mode.allCases, TestRun.seeds(1...6))
  func aPipelineKeepsEachSessionsOrder(mode: SteppedHost.Mode, seed: UInt64) async throws {
    try await SteppedHost.with(mode) { host in
      var random = SeededGenerator(seed: seed)
      let ids = (0..<6).map { "the-pipelined-session-\($0)" }
      for id in ids { host.call("SESSION.CREATE 0 ID \(id)") }
      var (values, expected) = (ids.map { _ in "0" }, [String?]())
      let client = host.rig.connect()
      for step in 1...40 {
        let index = Int.random(in: ids.indices, using: &random)
        let isWrite = Bool.random(using: &random)
        if isWrite { values[index] = "\(step)" }
        host.rig.push(
          client, isWrite ? "SESSION.SET \(ids[index]) \(step)" : "SESSION.GET \(ids[index])")
        expected.append(isWrite ? nil : values[index])
      }
      for _ in 0..<Int.random(in: 1...20, using: &random) { host.step() }
      let shard = Int.random(in: host.shards.indices, using: &random)
      host.loseMasters([shard])
      host.pass(milliseconds: 100)
      host.failOver([shard])
      host.pass(milliseconds: 2000)
      let replies = client.values()
      #expect(replies.map { $0.elements?.first?.text } == expected, "seed \(seed)")
      #expect(replies.allSatisfy { !FakeClient.text($0).hasPrefix("-") }, "seed \(seed)")
    }
  }
}
