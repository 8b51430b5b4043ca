// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("A session above Redis' limits, which CONFIG does not reveal", .faultTest)
struct OversizedSessionTests {
  private static let servers = ["proto-max-bulk-len 2mb", "rename-command CONFIG \"\""]
  private static let arguments = setting(
    "sessions.dataBytes=8MiB", "sessions.compressionBytes=8MiB")

  @Test("It breaks no connection that other clients use", arguments: [false, true])
  func oversized(isCluster: Bool) async throws {
    guard isCluster else {
      return try await withFixed({ $0.extraRedis = Self.servers }, arguments: Self.arguments) {
        try await Self.check($1, masters: [$0.initialMaster])
      }
    }
    var options = RedisCluster.Options.slowToFailOver
    (options.replicasPerMaster, options.extraConfiguration) = (0, Self.servers)
    try await ClusterRig.with(options, arguments: Self.arguments) { rig in
      try await Self.check(rig.daemon, masters: rig.shards.map(\.master))
    }
  }

  private static func check(_ daemon: Daemon, masters: [Node]) async throws {
    func links() async throws -> Set<String> {
      var all: Set<String> = []
      for master in masters {
        all.formUnion(try await LabClient.connect(master.endpoint).dataConnections().map(\.address))
      }
      return all
    }
    let client = try await daemon.connect()
    let id = try #require(try await client.command("SESSION.CREATE", "small").elements?.first?.text)
    let before = try await links()
    let oversized = String(repeating: "x", count: 3 << 20)
    #expect(try await client.command("SESSION.SET", id, oversized).errorWord != nil)
    #expect(before.isSubset(of: try await links()))

    let large = String(repeating: "y", count: 3 << 19)
    let replies = try await client.pipeline([["SESSION.SET", id, large], ["SESSION.GET", id]])
    #expect(replies[0] == .integer(2))
    #expect(replies[1].elements?.first?.text?.utf8.count == large.utf8.count)
  }
}
