// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// A login with `LIMIT` that fails with `UNREPLICATED` leaves no session that counts toward it.
@Suite(.faultTest, .fullTier) struct UnconfirmedLoginTests {
  private static let arguments = setting(
    "durability.mode=replicated", "durability.replicas=in-sync", "sessions.idStorage=plain",
    "failover.waitMilliseconds=2000")

  @Test func loginFailsIfReplicasAreStalledWithSentinel() async throws {
    try await withLab(.slowToFailOver(), setup: .optedOut, arguments: Self.arguments) {
      lab, daemon in
      try await Self.check(
        daemon, stalling: lab.nodes.filter { $0 !== lab.initialMaster },
        id: "session-without-replica", user: "ann")
    }
  }

  @Test func loginFailsIfReplicasAreStalledOnACluster() async throws {
    try await ClusterRig.with(.slowToFailOver, setup: .optedOut, arguments: Self.arguments) {
      try await Self.check(
        $0.daemon, stalling: $0.shards[0].replicas,
        id: $0.shards[0].name("session-without-replica"), user: $0.shards[1].name("ann"))
    }
  }

  /// A driver retries on a new connection, and takes `IDTAKEN` as proof of its first attempt. Over
  /// TCP, the daemon sees a closed connection only as the end of its input.
  @Test(arguments: [false, true]) func aClientThatReconnectsKeepsItsSession(isHalfClosed: Bool)
    async throws
  {
    try await withLab(.slowToFailOver(), setup: .optedOut, arguments: Self.arguments) {
      lab, daemon in
      let (first, second) = (try await daemon.connect(), try await daemon.connect())
      try await Self.stall(lab.nodes.filter { $0 !== lab.initialMaster }, after: first)
      let id = "session-without-replica"
      let read = ["SESSION.GET", id, "NOTOUCH"]
      try await first.send([
        "SESSION.CREATE", "data", "USER", "ann", "LIMIT", "1", "EVICT", "ID", id,
      ])
      if isHalfClosed { first.shutdownWrite() } else { first.close() }
      try await eventually("the session") { try await second.command(read).elements != nil }
      // This login's wait ends after that of the first.
      #expect(try await second.command(["SESSION.CREATE", "data"]).errorWord == "UNREPLICATED")
      #expect(try await second.command(read).elements != nil)
      if isHalfClosed { #expect(try await first.receive().errorWord == "UNREPLICATED") }
    }
  }

  /// Stops replication after a first login. A paused replica still answers health checks.
  private static func stall(_ replicas: [Node], after app: LabClient) async throws {
    try await eventually("a first login") {
      try await app.command(["SESSION.CREATE", "data", "USER", "bob"]).elements != nil
    }
    for replica in replicas { try await replica.query(["CLIENT", "PAUSE", "60000", "WRITE"]) }
  }

  private static func check(_ daemon: Daemon, stalling replicas: [Node], id: String, user: String)
    async throws
  {
    let app = try await daemon.connect()
    try await stall(replicas, after: app)
    let login = ["SESSION.CREATE", "data", "USER", user, "LIMIT", "1"]
    let failure = try await app.command(login + ["EVICT", "ID", id])
    #expect(failure.errorWord == "UNREPLICATED")
    for replica in replicas { try await replica.query(["CLIENT", "UNPAUSE"]) }

    let reply = try await eventually("the replicas' return") { () -> RESPValue? in
      let reply = try await app.command(login + ["REJECT"])
      return reply.errorWord == "NOMASTER" ? nil : reply
    }
    #expect(reply.errorWord == nil)
    #expect(try await app.command(["SESSION.GET", id]) == .null)
  }
}
