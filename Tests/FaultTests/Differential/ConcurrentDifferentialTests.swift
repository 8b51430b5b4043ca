// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// The rule: no command can tell that it was sent together with others. Several clients send
/// pipelines concurrently, first to the master and then through a daemon with the recommended
/// setup.
@Suite("Concurrent clients get the same replies as from Redis itself", .faultTest, .fullTier)
struct ConcurrentDifferentialTests {
  private static let clientCount = 6
  /// Counts the distinct times at which it has run, as a sliding-window rate limiter does.
  private static let limiter =
    "redis.call('ZADD',KEYS[1],0,table.concat(redis.call('TIME'),'.'))return(1)"
  /// `@` stands for a client's own prefix, and `%` for the one that all clients share.
  private static let commands = [
    "SET @s 1", "INCR @s", "GET @s", "DEL @s", "EXPIRE @s 100", "HSET @h f v", "HSET @s f v",
    "HGETALL @h", "SET @s", "LPUSH @list a", "RPUSH @list b", "LLEN @list", "LRANGE @list 0 -1",
    "DEL @list", "EXISTS @list @zset", "RPUSH @other c", "RENAME @other @list",
    "LMOVE @other @list LEFT LEFT", "ZADD @zset 2 a", "ZINCRBY @zset 1 b", "ZCARD @zset",
    "EVAL return(redis.call('RPUSH',KEYS[1],'d')) 1 @list", "EVAL \(limiter) 1 %times",
    "EVAL \(limiter) 1 %times", "INCRBY %total 0",
  ]

  @Test func repliesMatchRedisWithSentinel() async throws {
    try await withLab(.slowToFailOver()) { lab, daemon in
      try await Self.compare(lab.masterAgreed(with: daemon), daemon)
    }
  }

  @Test func repliesMatchRedisOnACluster() async throws {
    try await ClusterRig.with { rig in
      let shard = try #require(rig.shards.first { $0.owns(HashSlot(key: "t".utf8)) })
      try await Self.compare(shard.master, rig.daemon)
    }
  }

  private static func compare(_ master: Node, _ daemon: Daemon) async throws {
    try await eventually("a writer") {
      try await master.query(["KEYS", "holdfast:stamps*"]).elements?.isEmpty == false
    }
    for seed in TestRun.seeds(1...4, exploring: 100) {
      let expected = try await replies(from: master.endpoint, seed, "{t}plain\(seed):", master)
      let found = try await replies(from: daemon.endpoint, seed, "{t}proxied\(seed):", master)
      let differences = zip(found, expected).filter { $0 != $1 }.map { "\($0), not \($1)" }
      #expect(differences.isEmpty, "HOLDFAST_SEED=\(seed)")
    }
  }

  /// Each client's list and sorted set have a blocked consumer, whose element is compared too.
  private static func replies(
    from endpoint: Endpoint, _ seed: UInt64, _ prefix: String, _ master: Node
  ) async throws -> [String] {
    var random = SeededGenerator(seed: seed)
    var consumers: [LabClient] = []
    var apps: [(client: LabClient, lines: [String], bytes: [UInt8])] = []
    for number in 0..<clientCount {
      func request(_ line: String) -> [UInt8] {
        let text = line.replacing("@", with: "\(prefix)\(number):").replacing("%", with: prefix)
        var bytes: [UInt8] = []
        bytes.writeCommand(text.split(separator: " ").map { Array($0.utf8) })
        return bytes
      }
      for line in ["BLPOP @list 0", "BZPOPMIN @zset 0"] {
        let consumer = try await LabClient.connect(master.endpoint)
        // Redis executes both before it replies, so the pop is blocked by then.
        try await consumer.write(request("PING") + request(line))
        _ = try await consumer.receive()
        consumers.append(consumer)
      }
      let lines = (0..<30).map { _ in random.pick(commands) } + ["RPUSH @list z", "ZADD @zset 9 z"]
      let bytes = lines.flatMap(request)
      apps.append((try await LabClient.connect(endpoint), lines, bytes))
    }
    for app in apps { try await app.client.write(app.bytes) }
    var replies: [String] = []
    for app in apps {
      for line in app.lines {
        replies.append("\(line): \(try await app.client.receive(timeoutMilliseconds: 30_000))")
      }
    }
    for consumer in consumers {
      replies.append("popped \(try await consumer.receive().elements?.dropFirst() ?? [])")
    }
    return replies + ["distinct times: \(try await master.query(["ZCARD", prefix + "times"]))"]
  }
}
