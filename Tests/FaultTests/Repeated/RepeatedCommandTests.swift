// SPDX-License-Identifier: Apache-2.0
import Glibc
import ProxyTestKit
import RESP
import RedisLab
import Synchronization
import TestSupport
import Testing

@testable import Proxy

/// A reply is lost, another client writes, and the command runs again: what comes of it must be
/// what comes of running it once, before the other's write or after it.
@Suite(
  "Retried commands", .faultTest(.cpuBound), .fullTier)
struct RepeatedCommandTests {
  /// They leave no data; BITFIELD is sent again where it only reads.
  private static let notTried: Set<String> = ["SCRIPT|LOAD", "FUNCTION|LOAD", "BITFIELD"]

  private static let regressions: [UInt64] = [
    41_388,  // The example of a replay in Tests/README.md.
    284_806_465,  // EXPIRE and SADD, both retried, gave a new key an expiry.
    932_981_692,  // PFCOUNT between two runs of PFMERGE changed the cached count.
  ]

  private static func seeds(_ count: UInt64) -> [UInt64] {
    TestRun.seeds(1...count, regressions: regressions, exploring: 19 * count)
  }

  @Test("Each retryable write in the command table is idempotent on a real Redis")
  func rows() async throws {
    try await Topology.withSingle { lab in
      let node = lab.initialMaster
      let (failures, missing) = try await LabThread.run {
        let server = try RepeatedServer(node)
        // One of each row is enough to see what is wrong with it.
        var failures: [String: String] = [:]
        var met: Set<String> = []
        for example in RepeatedCase.known + Self.seeds(4400).map({ RepeatedCase(seed: $0) }) {
          guard let (name, replay) = example.classified, failures[name] == nil else { continue }
          switch replay {
          case .absolute, .settling: met.insert(name)
          case .read, .guarded, .once: continue
          }
          let failure = try TestRun.namingErrors(example.seed) {
            try Self.failure(of: example, isAbsolute: replay == .absolute, server)
          }
          if let failure { failures[name] = "\(name): \(failure)\n  \(example)" }
        }
        let known = try server.commandNames()
        return (failures, CommandRows.repeatable.intersection(known).subtracting(met))
      }
      for failure in failures.values { Issue.record("\(failure)") }
      let isWhole = TestRun.seed == nil
      let untried = missing.subtracting(Self.notTried).sorted()
      #expect(!isWhole || untried.isEmpty, "no case had \(untried)")
    }
  }

  private static func failure(
    of example: RepeatedCase, isAbsolute: Bool, _ server: RepeatedServer
  ) throws -> String? {
    let (command, other) = (example.command, example.other)
    let twice = try server.outcome(of: [command, other, command], after: example.before)
    let first = try server.outcome(of: [command, other], after: example.before)
    let second = try server.outcome(of: [other, command], after: example.before)
    guard RepeatedServer.isExplained(twice.state, by: [first, second]) else {
      return "twice leaves \(twice), first \(first), second \(second)"
    }
    guard isAbsolute else { return nil }
    let reply = twice.replies[2]
    return reply == first.replies[0] || reply == second.replies[1]
      ? nil : "the reply is \(reply), not \(first.replies[0]) or \(second.replies[1])"
  }

  @Test("The reply that replaces a lost one is that of a second run, and hides no error")
  func secondReplies() async throws {
    try await Topology.withSingle { lab in
      let node = lab.initialMaster
      let (failures, names) = try await LabThread.run {
        let (server, client) = (try RepeatedServer(node), try node.connectBlocking())
        var (failures, names) = ([String](), Set<[UInt8]>())
        for example in Self.seeds(4400).map({ RepeatedCase(seed: $0) }) where failures.count < 5 {
          let second = RequestArguments.withView(of: example.command) {
            SecondReply(to: $0, in: .standard)
          }
          guard let second else { continue }
          try server.prepare(example.before + [example.command])
          try client.write(second.read ?? .command(["PING"]))
          guard let value = second.value(after: try client.receive()) else { continue }
          names.insert(example.command[0])
          let real = try client.command(example.command)
          if value != real { failures.append("\(value), not \(real)\n  \(example)") }
        }
        return (failures, names)
      }
      #expect(failures == [])
      #expect(TestRun.seed != nil || names.count >= 20)
    }
  }

  @Test("Each retryable pair of writes is idempotent on a real Redis")
  func pairs() async throws {
    try await Topology.withSingle { lab in
      let node = lab.initialMaster
      let (failures, count) = try await LabThread.run {
        let server = try RepeatedServer(node)
        var (failures, count) = ([String](), 0)
        let examples = Self.seeds(4400).map { RepeatedCase(seed: $0, isPipeline: true) }
        for example in RepeatedCase.knownPipelines + examples
        where failures.count < 20 && example.isSentAgainAsPipeline {
          count += 1
          let both = [example.command, example.other]
          let (once, twice) = try TestRun.namingErrors(example.seed) {
            (
              try server.outcome(of: both, after: example.before),
              try server.outcome(of: both + both, after: example.before)
            )
          }
          if twice.state != once.state { failures.append("\(twice), not \(once)\n  \(example)") }
        }
        return (failures, count)
      }
      for failure in failures { Issue.record("\(failure)") }
      #expect(TestRun.seed != nil || count > 200)
    }
  }

  @Test("A write that loses its reply and races with another takes effect once or is UNCERTAIN")
  func throughTheDaemon() async throws {
    try await Self.cut { rig, seed in
      let example = RepeatedCase(seed: seed)
      guard example.classified != nil else { return nil }
      return try rig.failure(of: example).map { "\($0)\n  \(example)" }
    }
  }

  @Test(
    "Two pipelined commands that lose their replies each take effect once or are UNCERTAIN",
    arguments: [false, true])
  func pipelines(isTransaction: Bool) async throws {
    try await Self.cut { rig, seed in
      let example = RepeatedCase(seed: seed, isPipeline: true)
      guard example.isPipeline else { return nil }
      return try rig.pipelineFailure(of: example, isTransaction: isTransaction)
        .map { "\($0)\n  \(example)" }
    }
  }

  private static func cut(
    _ failure: @escaping @Sendable (CutRig, UInt64) throws -> String?
  ) async throws {
    // The default retries fewer commands.
    for (replay, retriesMin) in [("standard", 50), ("strict", 10)] {
      try await Topology.withSingle { lab in
        let node = lab.initialMaster
        let relay = try Relay(to: node.endpoint)
        defer { relay.stop() }
        let arguments = ["--redis", "\(relay.endpoint)"] + setting("replay=\(replay)")
        try await withDaemon(await Daemon.start(arguments: arguments)) { daemon in
          let (failures, answers) = try await LabThread.run {
            let rig = try CutRig(node, relay, daemon)
            var failures: [String] = []
            for seed in Self.seeds(440) where failures.count < 5 {
              let found = try TestRun.namingErrors(seed) { try failure(rig, seed) }
              if let found { failures.append(found) }
            }
            return (failures, (rig.uncertain, rig.repeated))
          }
          for failure in failures { Issue.record("\(replay): \(failure)") }
          let isWhole = TestRun.seed == nil
          #expect(!isWhole || (answers.0 > 50 && answers.1 > retriesMin), "\(replay): \(answers)")
        }
      }
    }
  }
}

/// A client of the daemon whose replies are lost on the daemon's way to Redis.
private final class CutRig {
  private let server: RepeatedServer
  private let node: Node
  private let relay: Relay
  private let client: BlockingClient
  private(set) var uncertain = 0
  private(set) var repeated = 0

  init(_ node: Node, _ relay: Relay, _ daemon: Daemon) throws {
    server = try RepeatedServer(node)
    self.node = node
    self.relay = relay
    client = try BlockingClient(daemon.endpoint)
  }

  func failure(of example: RepeatedCase) throws -> String? {
    let key = String(decoding: example.command.dropFirst().first ?? [], as: UTF8.self)
    // By its text the relay finds the request among others.
    guard key.contains(":") else { return nil }
    try server.prepare(example.before)
    let write = example.other
    relay.beforeCut = { [node] in _ = try? node.connectBlocking().command(write) }
    relay.mode = .cutReply(containing: key)
    let reply = try client.command(example.command)
    guard relay.mode == .pass else {
      relay.mode = .pass
      return nil
    }
    let state = try server.state()
    var outcomes = [
      try server.outcome(of: [example.command, write], after: example.before),
      try server.outcome(of: [write, example.command], after: example.before),
    ]
    if Self.isUncertain(reply) {
      uncertain += 1
      outcomes.append(try server.outcome(of: [write], after: example.before))
    } else {
      repeated += 1
    }
    guard !RepeatedServer.isExplained(state, by: outcomes) else { return nil }
    return "answered \(reply), which leaves \(RepeatedServer.Outcome(state: state, replies: []))"
      + ", not one of \(outcomes)"
  }

  /// Both commands come at once, alone or as a transaction. What is answered ran once, in its
  /// order; what is `UNCERTAIN` did or did not.
  func pipelineFailure(of example: RepeatedCase, isTransaction: Bool) throws -> String? {
    let key = String(decoding: example.other.dropFirst().first ?? [], as: UTF8.self)
    guard key.contains(":") else { return nil }
    let both = [example.command, example.other]
    try server.prepare(example.before)
    relay.beforeCut = nil
    relay.mode = .cutReply(containing: key)
    var replies = try client.pipeline(
      isTransaction ? [[Array("MULTI".utf8)]] + both + [[Array("EXEC".utf8)]] : both)
    guard relay.mode == .pass else {
      relay.mode = .pass
      return nil
    }
    let state = try server.state()
    var isUncertain = replies.suffix(isTransaction ? 1 : 2).map(Self.isUncertain)
    if isTransaction {
      isUncertain = [isUncertain[0], isUncertain[0]]
      // Redis refuses a whole transaction for one command that it does not know.
      guard replies.last?.errorWord != "EXECABORT" else {
        return state == (try server.outcome(of: [], after: example.before)).state
          ? nil
          : "answered EXECABORT, which leaves \(RepeatedServer.Outcome(state: state, replies: []))"
      }
      replies = isUncertain[0] ? [] : replies.last?.elements ?? []
    }
    if isUncertain.contains(true) { uncertain += 1 } else { repeated += 1 }
    var outcomes = [try server.outcome(of: both, after: example.before)]
    if isUncertain[0] { outcomes.append(try server.outcome(of: [both[1]], after: example.before)) }
    if isUncertain[1] { outcomes.append(try server.outcome(of: [both[0]], after: example.before)) }
    if isUncertain == [true, true] {
      outcomes.append(try server.outcome(of: [], after: example.before))
    }
    let isExplained = outcomes.contains { outcome in
      // What a read answered is what its place in the order shows.
      outcome.state == state
        && (isUncertain[0] || !RepeatedCase.isRead(example.command)
          || outcome.replies.first == replies.first)
    }
    guard !isExplained else { return nil }
    return "answered \(replies), which leaves \(RepeatedServer.Outcome(state: state, replies: []))"
      + ", not one of \(outcomes)"
  }

  private static func isUncertain(_ reply: RESPValue) -> Bool {
    if case .error(let text) = reply { text.hasPrefix("UNCERTAIN ") } else { false }
  }
}
