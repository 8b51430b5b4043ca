// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Proxy

/// Provokes each rejection on the server under test. Checks how its real reply is classified, and
/// that the command then takes effect exactly once through the daemon.
@Suite("Error replies of the real server", .faultTest)
struct ErrorClassificationTests {
  /// One way to increment the key `name`, or to publish on the channel `name`.
  private struct Form: Sendable {
    let name: String
    let command: [String]
    /// The script publishes before its write, so it may get Redis' error instead of a retry.
    var mayFail = false
    var publishes = false
  }

  private static let increment = "return redis.call('INCR', KEYS[1])"
  private static let publish = "redis.call('PUBLISH', KEYS[1], 'x') "
  private static let library = """
    #!lua name=test
    redis.register_function('count', function(KEYS) \(publish)\(increment) end)
    redis.register_function('forge', function(KEYS, ARGV)
      redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1])
    end)
    """

  private static func forms(_ node: Node) async throws -> [Form] {
    func script(_ name: String, _ source: String, by command: String = "EVAL") -> Form {
      Form(
        name: name, command: [command, source, "1", name], mayFail: source.hasPrefix(publish),
        publishes: source.contains(publish) || command == "FCALL")
    }
    let protected = "return redis.pcall('INCR', KEYS[1])"
    var forms = [
      Form(name: "plain", command: ["INCR", "plain"]), script("call", increment),
      script("pcall", protected), script("publish", publish + increment),
      script("publish-pcall", publish + protected),
    ]
    guard try await version(of: node)[0] >= 7 else { return forms }
    try await node.query(["FUNCTION", "LOAD", library])
    // The daemon never sees this script's source.
    let digest = try await node.query(["SCRIPT", "LOAD", "#!lua\n" + increment]).text ?? ""
    forms.append(script("function", "count", by: "FCALL"))
    forms.append(script("flags", "#!lua flags=allow-oom\n" + publish + increment))
    forms.append(script("digest", digest, by: "EVALSHA"))
    return forms
  }

  private static func version(of node: Node) async throws -> [Int] {
    let text = try #require(try await node.info("server")["redis_version"])
    return text.split(separator: ".").compactMap { Int($0) }
  }

  @Test(
    "A rejected command, script or function takes effect once",
    arguments: RejectedCommandTests.refusals)
  func rejected(_ refusal: RejectedCommandTests.Refusal) async throws {
    let settings = setting("pool.workers=1", "failover.waitMilliseconds=60000")
    try await RejectedCommandTests.withRedis(arguments: settings) { node, daemon in
      var forms = try await Self.forms(node)
      // Before 6.2.7, Redis lets scripts write without enough replicas.
      if refusal.name == "NOREPLICAS",
        try await Self.version(of: node).lexicographicallyPrecedes([6, 2, 7])
      {
        forms.removeLast(forms.count - 1)
      }
      let subscriber = try await LabClient.connect(node.endpoint)
      try await subscriber.command("PSUBSCRIBE", "*")
      var clients: [LabClient] = []
      for _ in 0...forms.count { clients.append(try await daemon.connect()) }
      let session = clients.removeLast()
      // Loads the session scripts.
      try await session.command("SESSION.CREATE", "{}", "USER", "ann")

      try await refusal.begin(node)
      try await eventually(refusal.name) {
        try await node.query(refusal.refusesReads ? ["GET", "k"] : ["DEL", "k"]).errorWord
          == refusal.name
      }
      for (client, form) in zip(clients, forms) { try client.sendImmediately(form.command) }
      try session.sendImmediately(["SESSION.CREATE", "{}", "USER", "bob"])
      try await Self.checkClassification(of: forms.filter { !$0.mayFail }, refusal, at: node)
      // Each round proves that both processes have run, however busy the machine is.
      for _ in 0..<12 {
        _ = try await daemon.info()
        try await node.query(["PING"])
        try await Task.sleep(for: .milliseconds(25))
      }
      try await refusal.end(node)

      for (client, form) in zip(clients, forms) {
        let reply = try await client.receive(timeoutMilliseconds: 60_000)
        let count = try await node.query(["GET", form.name])
        if form.mayFail, reply.errorWord != nil {
          #expect(count == .null, "\(form.name): \(reply)")
        } else {
          #expect(reply == .integer(1) && count == .text("1"), "\(form.name): \(reply), \(count)")
        }
      }
      #expect(try await session.receive(timeoutMilliseconds: 60_000).errorWord == nil)
      try await node.query(["PUBLISH", "end", "x"])
      var channels: [String] = []
      while channels.last != "end" {
        channels.append(try #require(try await subscriber.receive().elements?[2].text))
      }
      for form in forms where form.publishes {
        #expect(channels.count { $0 == form.name } == 1, "\(form.name) in \(channels)")
      }
    }
  }

  private static func checkClassification(
    of forms: [Form], _ refusal: RejectedCommandTests.Refusal, at node: Node
  ) async throws {
    let isReplica = ["READONLY", "MASTERDOWN"].contains(refusal.name)
    let client = try await LabClient.connect(node.endpoint)
    for version in ["2", "3"] {
      try await client.command("HELLO", version)
      for form in forms {
        let reply = try await client.command(form.command)
        var frame: [UInt8] = []
        if case .error(let text) = reply { frame.writeError(text) }
        let found = frame.withUnsafeBytes { ServerReply.read($0, isScript: form.name != "plain") }
        #expect(found == (isReplica ? .notMaster : .tryLater), "\(form.name): \(reply)")
      }
    }
  }

  @Test("A script that writes and then imitates a rejection runs once")
  func imitated() async throws {
    let texts = [
      "READONLY You can't write against a read only replica.",
      "READONLY Can not run script with write flag on readonly replica",
      "MASTERDOWN Link with MASTER is down", "LOADING Redis is loading the dataset in memory",
      "BUSY Redis is busy running a script.", "NOREPLICAS Not enough good replicas to write.",
      "MISCONF Errors writing to the AOF file", "ERR max number of clients reached",
      "NOSCRIPT No matching script. Please use EVAL.", "UNBLOCKED force unblock",
    ].flatMap { [$0, $0 + " script: 2a, on @user_script:1."] }
    let endings = [
      "return redis.error_reply(ARGV[1])", "error({err = ARGV[1]})", "error('-' .. ARGV[1], 0)",
    ]
    try await RejectedCommandTests.withRedis { node, daemon in
      let client = try await daemon.connect()
      var calls: [[String]] = []
      for ending in endings {
        let source = "redis.call('INCR', KEYS[1]) " + ending
        let digest = try await client.command("SCRIPT", "LOAD", source).text ?? ""
        calls += [["EVAL", source], ["EVALSHA", digest]]
      }
      if try await Self.version(of: node)[0] >= 7 {
        try await node.query(["FUNCTION", "LOAD", Self.library])
        calls.append(["FCALL", "forge"])
      }
      let direct = try await LabClient.connect(node.endpoint)
      for call in calls {
        for text in texts {
          let expected = try await direct.command(call + ["1", "n", text])
          try await direct.command("DEL", "n")
          #expect(try await client.command(call + ["1", "n", text]) == expected)
          try #require(try await direct.command("GET", "n") == .text("1"), "\(call): \(text)")
        }
      }
      // A script that could imitate NOSCRIPT is still reloaded when it is really missing.
      try await direct.command("SCRIPT", "FLUSH")
      #expect(try await client.command(calls[1] + ["1", "m", "OWN error"]).errorWord == "OWN")
      #expect(try await direct.command("GET", "m") == .text("1"))
    }
  }
}
