// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The scripts of locks on a real Redis.
@Suite(.needsRedis) struct LockScriptTests {
  /// One attempt: word, freed, token, number.
  private func change(
    _ runner: Runner, freeing: [UInt8] = [], secret: String = "", ttl: Int = 60_000, floor: Int = 1,
    times: Int = 1
  ) throws -> (word: String?, freed: Int64?, token: [UInt8], number: Int64) {
    let (lock, session) = (runner.keys.lock(bytes("a")), runner.keys.session(bytes("a")))
    var replies: [RESPValue] = []
    for _ in 0..<times {
      replies.append(
        try runner.send(
          RedisCall(
            .script(
              LockScript.change, keys: [lock, lock + bytes(":wanted"), session],
              arguments: [freeing, bytes(secret), bytes(ttl), bytes(floor), [], []]),
            replay: .guarded, isWrite: true)))
    }
    let elements = try #require(replies.last?.elements)
    // All but the time left, which passes: the last of a refusal, or of a grant.
    let count = elements.first?.text == "NONE" ? 2 : 4
    #expect(replies.allSatisfy { $0.elements?.prefix(count) == elements.prefix(count) })
    var token: [UInt8] = []
    if elements.count > 2, case .bulk(let found) = elements[2] { token = found }
    return (
      elements[0].text, elements[1].integerValue, token,
      elements.count > 3 ? elements[3].integerValue ?? 0 : 0
    )
  }

  @Test(arguments: [1, 2]) func acquiresReleasesAndHandsOver(times: Int) async throws {
    try await withSessions { _, runner in
      let first = try change(runner, secret: "one", times: times)
      #expect(first.word == "OK" && first.token == bytes("one:\(first.number)"))
      #expect(try change(runner, secret: "two", times: times).word == "NONE")
      #expect(try change(runner, freeing: bytes("other"), times: times).freed == 0)
      let second = try change(runner, freeing: first.token, secret: "two", times: times)
      #expect(second.word == "OK" && second.freed == 1 && second.number > first.number)
      #expect(
        try change(runner, freeing: first.token, times: times).freed == 0, "it is another's now")
      #expect(try change(runner, freeing: second.token, times: times).freed == 1)
      let third = try change(runner, secret: "three", times: times)
      #expect(third.number > second.number)
    }
  }

  /// Else everybody would wait until its time is over, beside all else that goes wrong then. On a
  /// Redis of its own: others need theirs.
  @Test func releasesLockAtMaxmemory() async throws {
    try await Topology.with(
      TopologyOptions {
        $0.replicas = 0
        $0.sentinels = 0
      }
    ) { lab in
      let runner = try Rig(
        node: lab.initialMaster, configuration: SessionConfiguration(), isReplaying: false
      ).connect()
      let lock = try change(runner, secret: "one")
      _ = try runner.redis(bytes("CONFIG"), bytes("SET"), bytes("maxmemory"), bytes("1"))
      #expect(try change(runner, freeing: lock.token).freed == 1)
    }
  }

  /// Its answer was lost, and with it its number.
  @Test(arguments: [1, 2]) func releasesByTokenWithoutFencingNumber(times: Int) async throws {
    try await withSessions { _, runner in
      let first = try change(runner, secret: "one")
      #expect(try change(runner, freeing: bytes("one"), times: times).freed == 0)
      #expect(try change(runner, freeing: bytes("on:"), times: times).freed == 0)
      let second = try change(runner, freeing: bytes("one:"), secret: "two", times: times)
      #expect(second.word == "OK" && second.freed == 1 && second.number > first.number)
    }
  }

  @Test func fencingNumberIncreasesAcrossDataLoss() async throws {
    try await withSessions { _, runner in
      let first = try change(runner, secret: "one")
      let keys = try runner.allKeys()
      _ = try runner.client.command([bytes("DEL")] + keys)
      let far = Int(first.number) + 1_000_000_000
      #expect(try change(runner, secret: "two", floor: far).number == Int64(far))
      #expect(try change(runner, freeing: bytes("two:\(far)"), secret: "three").number > Int64(far))
    }
  }

  @Test func extendsOnlyWithFullToken() async throws {
    try await withSessions { _, runner in
      let lock = try change(runner, secret: "one", ttl: 5_000)
      let key = runner.keys.lock(bytes("a"))
      for (token, held) in [(lock.token, Int64(1)), (bytes("one"), 0)] {
        let reply = try runner.send(
          RedisCall(
            .script(LockScript.extend, keys: [key], arguments: [token, bytes(90_000)]),
            replay: .guarded, isWrite: true))
        #expect(reply.elements?.last?.integerValue == held)
      }
      let left = try runner.redis(bytes("PTTL"), key).integerValue ?? 0
      #expect((60_001...90_000).contains(left))
    }
  }

  @Test func writeRequiresCurrentLockToken() async throws {
    try await withSessions { _, runner in
      let id = try runner.create("x")
      let key = runner.keys.lock(try runner.stored(id))
      _ = try runner.redis(bytes("SET"), key, bytes("one:5"), bytes("PX"), bytes(60_000))
      let set = [bytes("SET"), id, bytes("y"), bytes("TOKEN")]
      #expect(try runner.run(set + [bytes("one:5")]) == .value(.integer(2)))
      _ = try runner.redis(bytes("SET"), key, bytes("freed:one:5"), bytes("PX"), bytes(60_000))
      guard case .error(let text) = try runner.run(set + [bytes("one:5")]) else {
        Issue.record("written without the lock")
        return
      }
      #expect(text.hasPrefix("LOCKLOST"))
    }
  }

  /// A number that was not given here stops nobody, and does not stay.
  @Test(arguments: [
    "inf", "nan", "-inf", "1e300", "9007199254740993", "9007199254740991", "-5", "1.5", "text", "",
  ])
  func aDamagedFenceIsReplacedByRedisTime(_ damaged: String) async throws {
    try await withSessions { _, runner in
      try setFence(runner, damaged)
      let time = try #require(try runner.redis(bytes("TIME")).elements?.compactMap(\.integerValue))
      let first = try change(runner, secret: "one")
      #expect(first.word == "OK")
      #expect(abs(first.number - time[0] * 1_000_000) < 60_000_000)
      let second = try change(runner, freeing: first.token, secret: "two", floor: Int.max)
      #expect(second.word == "OK" && second.number > first.number)
      #expect(second.number - first.number < 60_000_000)
    }
  }

  private func setFence(_ runner: Runner, _ number: String) throws {
    let key = runner.keys.session(bytes("a"))
    _ = try runner.redis(
      bytes("HSET"), key, bytes("version"), bytes(1), bytes("fence"), bytes(number))
    _ = try runner.redis(bytes("EXPIRE"), key, bytes(100))
  }

  /// The next master's clock may be behind.
  @Test func sessionStoresLastFencingNumber() async throws {
    try await withSessions { _, runner in
      try setFence(runner, "0")
      let ahead = try change(runner, secret: "one").number + 1_000_000_000
      _ = try runner.redis(bytes("DEL"), runner.keys.lock(bytes("a")))
      #expect(try change(runner, secret: "two", floor: Int(ahead)).number == ahead)
      _ = try runner.redis(bytes("DEL"), runner.keys.lock(bytes("a")))
      #expect(try change(runner, secret: "three").number == ahead + 1)
    }
  }

  @Test func locksSessionKeyOfWrongType() async throws {
    try await withSessions { _, runner in
      _ = try runner.redis(
        bytes("SET"), runner.keys.session(bytes("a")), bytes("x"), bytes("EX"), bytes(100))
      let first = try change(runner, secret: "one")
      #expect(first.word == "OK" && first.number > 0)
      #expect(try change(runner, freeing: first.token, secret: "two").number > first.number)
    }
  }
}
