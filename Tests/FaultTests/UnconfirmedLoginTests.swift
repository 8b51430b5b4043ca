// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// A login that fails with `UNREPLICATED` leaves no session that counts toward the user's limit.
@Suite(.faultTest, .fullTier) struct UnconfirmedLoginTests {
  private static let arguments = setting(
    "durability.mode=replicated", "durability.replicas=in-sync", "sessions.idStorage=plain",
    "failover.waitMilliseconds=2000")

  @Test func sentinel() async throws {
    try await withLab(.slowToFailOver(), setup: .builtInDefaults, arguments: Self.arguments) {
      lab, daemon in
      try await Self.check(
        daemon, stalling: lab.nodes.filter { $0 !== lab.initialMaster },
        id: "session-without-replica", user: "ann")
    }
  }

  @Test func cluster() async throws {
    try await ClusterRig.with(.slowToFailOver, setup: .builtInDefaults, arguments: Self.arguments) {
      try await Self.check(
        $0.daemon, stalling: $0.shards[0].replicas,
        id: $0.shards[0].name("session-without-replica"), user: $0.shards[1].name("ann"))
    }
  }

  private static func check(_ daemon: Daemon, stalling replicas: [Node], id: String, user: String)
    async throws
  {
    let app = try await daemon.connect()
    try await eventually("a first login") {
      try await app.command(["SESSION.CREATE", "data", "USER", "bob"]).elements != nil
    }
    // A paused replica still answers the servers' health checks.
    for replica in replicas { try await replica.query(["CLIENT", "PAUSE", "60000", "WRITE"]) }
    let failure = try await app.command(["SESSION.CREATE", "data", "USER", user, "ID", id])
    #expect(failure.errorWord == "UNREPLICATED")
    for replica in replicas { try await replica.query(["CLIENT", "UNPAUSE"]) }

    let login = ["SESSION.CREATE", "data", "USER", user, "LIMIT", "1", "REJECT"]
    let reply = try await eventually("the replicas' return") { () -> RESPValue? in
      let reply = try await app.command(login)
      return reply.errorWord == "NOMASTER" ? nil : reply
    }
    #expect(reply.errorWord == nil)
    #expect(try await app.command(["SESSION.GET", id]) == .null)
  }
}
