// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// With default settings, a reply after a fault is the true one or an error.
@Suite(.faultTest) struct ExactReplyTests {
  private static let setUp = [
    "SET k v EX 1000", "DEL s h z d", "SADD s a", "HSET h a 1", "ZADD z 1 a",
  ]
  /// A second run would answer these differently.
  private static let inexact = [
    "DEL k", "UNLINK k", "PERSIST k", "SADD s b", "SREM s a", "HSET h b 1", "HDEL h a",
    "ZADD z 1 b", "ZREM z a", "EXPIRE k 0", "PEXPIRE k 1", "PEXPIREAT k 1",
  ]
  private static let renewals = ["EXPIRE k 500", "GETEX k EX 500", "EXPIREAT k 4000000000"]

  private static func words(_ line: String) -> [String] {
    line.split(separator: " ").map { String($0) }
  }

  @Test(arguments: [false, true], TestRun.seeds([1], exploring: 3))
  func aLostReplyIsNeverReplacedByAWrongOne(usesStamps: Bool, seed: UInt64) async throws {
    try await Topology.withSingle { lab in
      let (node, relay) = (lab.initialMaster, try Relay(to: lab.initialMaster.endpoint))
      defer { relay.stop() }
      let arguments =
        ["--redis", "\(relay.endpoint)"] + setting("durability.exactlyOnce=\(usesStamps)")
      // With stamps, a write that may have survived is not repeated, even if that would be exact.
      let exact =
        Self.renewals + ["HMSET h b 1"] + (usesStamps ? [] : ["SUNIONSTORE d s", "BITOP NOT d k"])
      try await withDaemon(await Daemon.start(arguments: arguments)) { daemon in
        var random = SeededGenerator(seed: seed)
        let client = try await daemon.connect()
        for line in (Self.inexact + exact).shuffled(using: &random) {
          for step in Self.setUp { try await node.query(Self.words(step)) }
          let truth = try await node.query(Self.words(line))
          for step in Self.setUp { _ = try await client.command(Self.words(step)) }
          relay.mode = .cutReply(containing: "\r\n\(Self.words(line)[0])\r\n")
          let reply = try await client.command(Self.words(line))
          #expect(relay.mode == .pass, "the reply to \(line) was not lost")
          let isAllowed = reply == truth || reply.errorWord == "UNCERTAIN" && !exact.contains(line)
          #expect(isAllowed, "\(line) got \(reply) instead of \(truth)")
        }
      }
    }
  }

  /// Takes every kind of scan halfway, loses the master, and finishes them on other connections.
  private func expectCompleteScans(
    _ daemon: Daemon, tag: String, seed: UInt64, loseMaster: () async throws -> Void
  ) async throws {
    var random = SeededGenerator(seed: seed)
    let client = try await daemon.connect()
    let names = (0..<random.number(in: 600..<1500)).map { "\(tag)element:\($0)" }
    let pairs = names.flatMap { [$0, "1"] }
    for command in [
      ["MSET"] + pairs, ["HSET", "\(tag)h"] + pairs, ["SADD", "\(tag)s"] + names,
      ["ZADD", "\(tag)z"] + pairs.reversed(),
    ] { #expect(try await client.command(command).errorWord == nil) }

    var scans = [["SCAN"], ["HSCAN", "\(tag)h"], ["SSCAN", "\(tag)s"], ["ZSCAN", "\(tag)z"]].map {
      (command: $0, cursor: "0", missing: Set(names))
    }
    func advance(_ index: Int, on client: LabClient) async throws {
      let page = try await client.command(
        scans[index].command + [scans[index].cursor, "COUNT", "50"])
      scans[index].cursor = try #require(page.elements?.first?.text, "\(page)")
      scans[index].missing.subtract(page.elements?.last?.elements?.compactMap(\.text) ?? [])
      #expect(UInt64(scans[index].cursor) ?? .max < 1 << 53, "JavaScript would round the cursor")
    }
    for index in scans.indices {
      while scans[index].missing.count > names.count / 2 { try await advance(index, on: client) }
    }
    try await loseMaster()
    for index in scans.indices {
      let other = try await daemon.connect()
      for _ in 0..<1000 where scans[index].cursor != "0" { try await advance(index, on: other) }
      #expect(
        scans[index].cursor == "0" && scans[index].missing.count == 0, "\(scans[index].command)")
    }
  }

  @Test(arguments: TestRun.seeds([1], exploring: 3))
  func scansAreCompleteAfterAFailover(seed: UInt64) async throws {
    try await withLab(.quickToFailOver(), setup: .onlyAddresses) { lab, daemon in
      try await expectCompleteScans(daemon, tag: "", seed: seed) {
        _ = try await daemon.connect().command("WAIT", "2", "5000")
        await lab.initialMaster.kill()
      }
    }
  }

  @Test(arguments: TestRun.seeds([1], exploring: 3))
  func scansAreCompleteAfterAShardsFailover(seed: UInt64) async throws {
    try await ClusterRig.with(.slowToFailOver, setup: .onlyAddresses) { rig in
      let shard = rig.shards[1]
      try await expectCompleteScans(rig.daemon, tag: shard.key(""), seed: seed) {
        await shard.master.kill()
      }
    }
  }

  @Test func aReadAtTheEndOfAStreamIsNotRepeatedBehindNewEntries() async throws {
    try await Topology.withSingle { lab in
      let (node, relay) = (lab.initialMaster, try Relay(to: lab.initialMaster.endpoint))
      defer { relay.stop() }
      try await withDaemon(await Daemon.start(arguments: ["--redis", "\(relay.endpoint)"])) {
        let client = try await $0.connect()
        try await client.send(["XREAD", "BLOCK", "3000", "STREAMS", "events", "$"])
        try await eventually("a blocked client") {
          try await node.info("clients")["blocked_clients"] == "1"
        }
        // The entry that ends the wait never reaches the daemon.
        _ = try await LabClient.connect(node.endpoint).pipeline([
          ["MULTI"], ["CLIENT", "KILL", "TYPE", "normal"], ["XADD", "events", "*", "a", "1"],
          ["EXEC"],
        ])
        #expect(try await client.receive().errorWord == "UNCERTAIN")
      }
    }
  }
}
