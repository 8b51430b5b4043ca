// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("The write path", .faultTest)
struct WritePathFaultTests {
  @Test("On a cluster, the barrier leaves no key, and sessions are readable without replicas")
  func cluster() async throws {
    try await ClusterRig.with { rig in
      let app = ClusterApp(client: try await rig.daemon.connect(), check: "the app")
      _ = try await app.ask("HOLDFAST.DURABILITY REPLICATED REPLICAS ALL TIMEOUT 10000")
      let id = try #require(try await app.ask("SESSION.CREATE cart USER ann").elements?.first?.text)
      #expect(try await app.ask("KEYS holdfast:barrier*") == .array([]))
      for shard in rig.shards { await shard.replicas.first?.kill() }
      _ = try await app.ask("HOLDFAST.DURABILITY REPLICATED REPLICAS ALL TIMEOUT 100")
      for command in ["GET \(id) SLIDE 0 FULL", "TOUCH \(id)", "LIST ann", "STATS ACTIVE"] {
        let reply = try await app.ask("SESSION.\(command)")
        #expect(reply.errorWord == nil && reply != .null, "\(command): \(reply)")
      }
    }
  }

  @Test(
    "Subscribers fill only their own budget, unless that is turned off, and status warns",
    arguments: ["pool.blockingPerWorker", "pool.leasedPerWorker"])
  func budgets(_ key: String) async throws {
    let limits = setting("pool.blockingPerWorker=0", "\(key)=4", "failover.waitMilliseconds=200")
    try await withFixed(arguments: limits) { _, daemon in
      var subscribers: [ClusterApp] = []
      for index in 0..<4 {
        subscribers.append(ClusterApp(client: try await daemon.connect(), check: "a subscriber"))
        _ = try await subscribers[index].ask("SUBSCRIBE jobs")
      }
      let app = try await daemon.connect()
      try await eventually("the warning") {
        let troubles = try await app.command("HOLDFAST.STATUS").dictionary?["troubles"]?.elements
        return troubles?.first?.text == "4 of the 4 connections of \(key) are in use"
      }
      #expect(
        try await app.command("WATCH", "a").errorWord
          == (key.contains("leased") ? "OVERLOADED" : nil))
      withExtendedLifetime(subscribers) {}
    }
  }
}
