// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Proxy

/// Redis rejects the start of a pipeline, executes some of the rest, and the connection is lost.
/// After the retries, the data must be as if every executed command had run once, in order.
@Suite("Retried pipelines", .faultTest(.cpuBound))
struct RetriedPipelineTests {
  private static let states = [
    "DEL k", "SADD k a", "SADD k a; EXPIRE k 900", "HSET k a 1; EXPIRE k 900",
    "SETEX k 900 v; SADD j a",
  ]
  private static let writes = [
    "SADD k a", "SADD k b", "SREM k a", "SREM k b", "HSET k a 2", "HSET k b 2", "HDEL k a",
    "EXPIRE k 100", "EXPIRE k 500", "EXPIRE k 0", "PERSIST k", "SET k 1", "SETEX k 300 2",
    "SETEX k 0 3", "DEL k", "DEL k j", "MSET k 4 j 4", "SADD j b", "EXPIRE j 100", "INCR k",
    "SUNIONSTORE j k", "SUNIONSTORE k j", "RENAME k j", "GETEX k EX 700",
  ]
  private static let known = [
    ("SADD k a; EXPIRE k 900", "SREM k b; SADD k b; SREM k a"),
    ("DEL k", "EXPIRE k 100; HSET k a 2"),
  ]

  private static func commands(_ text: String) -> [[[UInt8]]] {
    text.split(separator: ";").map { $0.split(separator: " ").map { Array($0.utf8) } }
  }

  @Test("Up to five writes leave the same data and expiry as a single run")
  func upToFiveWrites() async throws {
    let seeds = TestRun.seeds(1...(TestRun.isLong ? 1500 : 300), exploring: 100_000)
    try await Topology.withSingle { lab in
      let node = lab.initialMaster
      let failures = try await LabThread.run {
        let server = try RepeatedServer(node)
        var failures = try Self.known.compactMap { try Self.failure(of: $1, after: $0, server) }
        for seed in seeds where failures.count < 5 {
          var random = SeededGenerator(seed: seed)
          let pipeline = (0..<random.number(in: 2..<6)).map { _ in random.pick(Self.writes) }
          let failure = try Self.failure(
            of: pipeline.joined(separator: "; "), after: random.pick(Self.states), server)
          if let failure { failures.append("HOLDFAST_SEED=\(seed): \(failure)") }
        }
        return failures
      }
      for failure in failures { Issue.record("\(failure)") }
    }
  }

  private static func failure(
    of text: String, after state: String, _ server: RepeatedServer
  ) throws -> String? {
    let (pipeline, before, reader) = (commands(text), commands(state), CommandReader())
    for rejected in pipeline.indices {
      let facts = pipeline.enumerated().map { index, words in
        var bytes: [UInt8] = []
        bytes.writeCommand(words)
        return reader.facts(
          bytes, of: ClientID(slot: 0, serial: 1), wasSent: index >= rejected, hasRewrites: false,
          call: nil)
      }
      let verdicts = Replay.verdicts(facts, policy: .standard)
      let retried = pipeline.indices.filter { verdicts[$0] == .resend }
      for end in rejected + 1...pipeline.count {
        let order = Array(rejected..<end) + retried
        let once = Set(order).sorted()
        guard order != once else { continue }
        let found = try server.outcome(of: order.map { pipeline[$0] }, after: before)
        let expected = try server.outcome(of: once.map { pipeline[$0] }, after: before)
        if found.state != expected.state {
          return "after \(state): \(text) in the order \(order) leaves \(found), not \(expected)"
        }
      }
    }
    return nil
  }
}
