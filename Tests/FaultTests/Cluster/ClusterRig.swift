// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

extension RedisCluster.Shard {
  /// The shard's slot at this position.
  func slot(_ offset: Int = 0) throws -> HashSlot {
    try #require(slots.joined().dropFirst(offset).first.flatMap(HashSlot.init(index:)))
  }

  /// A key in the shard's slot at this position.
  func key(_ name: String, slot offset: Int = 0) throws -> String { try slot(offset).key(name) }

  /// A name without a hash tag that hashes to this shard, for session ids and user ids.
  func name(_ prefix: String) throws -> String {
    try #require((0..<1000).lazy.map { "\(prefix)-\($0)" }.first { owns(HashSlot(key: $0.utf8)) })
  }

  var replica: Node { get throws { try #require(replicas.first) } }

  func thawUntilDemoted() async throws {
    master.thaw()
    try await eventually("demotion of \(master)") {
      try await master.info("replication")["role"] == "slave"
    }
  }
}

extension RedisCluster {
  /// When a frozen master wakes. In both cases it still considers itself the master.
  enum Wake: CaseIterable { case promotion, election }

  /// Freezes a master, wakes it, and waits until it has become a replica.
  func freezeMaster(of shard: Shard, until wake: Wake) async throws {
    let id = try #require(try await shard.master.query(["CLUSTER", "MYID"]).text)
    shard.master.freeze()
    switch wake {
    case .promotion: try await waitForPromotion(in: shard)
    case .election:
      try await eventually("the flag fail on \(shard.master)", every: 10) { () -> Bool in
        let nodes = try await shard.replica.query(["CLUSTER", "NODES"]).text ?? ""
        return nodes.split(separator: "\n").contains { $0.hasPrefix(id) && $0.contains(",fail ") }
      }
    }
    try await shard.thawUntilDemoted()
  }
}

extension HashSlot {
  func key(_ name: String) -> String { "{\(tag)}\(name)" }
}

/// A cluster and a daemon in front of it, by default with the recommended setup.
struct ClusterRig: Sendable {
  let cluster: RedisCluster
  let daemon: Daemon
  let setup: DaemonSetup
  /// The daemon's arguments, other than the seeds and the setup.
  let arguments: [String]
  /// The shards when the cluster had formed.
  let shards: [RedisCluster.Shard]

  static func with(
    _ options: RedisCluster.Options = .recommended(), setup: DaemonSetup = .recommended,
    arguments: [String] = [], environment: [String: String] = [:],
    _ body: @Sendable (ClusterRig) async throws -> Void
  ) async throws {
    try await RedisCluster.with(options) { cluster in
      try await with(
        cluster, shards: await cluster.shards(), setup: setup, arguments: arguments,
        environment: environment, body)
    }
  }

  /// Runs the body with another daemon on the same cluster, by default with the same setup.
  func withAnotherDaemon(
    setup: DaemonSetup? = nil, arguments: [String] = [],
    _ body: @Sendable (ClusterRig) async throws -> Void
  ) async throws {
    try await Self.with(
      cluster, shards: shards, setup: setup ?? self.setup, arguments: arguments, body)
  }

  /// Runs the body with `count` daemons that have the same arguments. This one is the first.
  func withDaemons(
    _ count: Int, _ body: @Sendable ([ClusterRig]) async throws -> Void
  ) async throws {
    guard count > 1 else { return try await body([self]) }
    try await withAnotherDaemon(arguments: arguments) { next in
      try await next.withDaemons(count - 1) { others in try await body([self] + others) }
    }
  }

  private static func with(
    _ cluster: RedisCluster, shards: [RedisCluster.Shard], setup: DaemonSetup, arguments: [String],
    environment: [String: String] = [:],
    _ body: @Sendable (ClusterRig) async throws -> Void
  ) async throws {
    let daemon = try await Daemon.start(
      for: cluster, setup: setup, arguments: arguments, environment: environment)
    try await withDaemon(daemon) { daemon in
      try await body(
        ClusterRig(
          cluster: cluster, daemon: daemon, setup: setup, arguments: arguments, shards: shards))
    }
  }

  /// Opens a connection whose failures name the calling check.
  func connect(check: String = #function) async throws -> ClusterApp {
    ClusterApp(client: try await daemon.connect(), check: check)
  }

  /// One key on each shard.
  func keys(_ name: String) throws -> [String] { try shards.map { try $0.key(name) } }

  /// Runs independent checks in order, and continues after one of them throws.
  func run(_ checks: (ClusterRig) async throws -> Void...) async {
    for check in checks {
      do {
        try await check(self)
      } catch {
        Issue.record(error)
      }
    }
  }
}

/// An app's connection to the daemon. A command is a line of space-separated arguments.
struct ClusterApp: Sendable {
  let client: LabClient
  let check: String

  @discardableResult
  func ask(_ line: String) async throws -> RESPValue {
    try await send(line)
    return try await receive(line)
  }

  func send(_ line: String) async throws { try await client.send(Self.arguments(line)) }

  /// - Parameter subject: What the reply is for, to be named in a failure.
  func receive(_ subject: String) async throws -> RESPValue {
    do {
      return try await client.receive()
    } catch {
      throw LabError.failed("\(check): \(subject): \(error)")
    }
  }

  /// Gives a request time to reach Redis, and returns its reply if it was not made to wait.
  func earlyReply() async throws -> RESPValue? {
    do {
      return try await client.receive(timeoutMilliseconds: 300)
    } catch LabError.timeout {
      return nil
    }
  }

  /// Sends the commands in one write, without waiting for replies.
  func send(_ lines: [String]) async throws {
    var bytes: [UInt8] = []
    for line in lines { bytes.writeCommand(Self.arguments(line)) }
    try await client.write(bytes)
  }

  func receive(_ lines: [String]) async throws -> [RESPValue] {
    var replies: [RESPValue] = []
    for line in lines { replies.append(try await receive(line)) }
    return replies
  }

  func pipeline(_ lines: [String]) async throws -> [RESPValue] {
    try await send(lines)
    return try await receive(lines)
  }

  func expect(
    _ line: String, _ expected: RESPValue, sourceLocation: SourceLocation = #_sourceLocation
  ) async throws {
    let reply = try await ask(line)
    #expect(reply == expected, "\(check): \(line)", sourceLocation: sourceLocation)
  }

  func expect(
    _ line: String, error code: String, sourceLocation: SourceLocation = #_sourceLocation
  ) async throws {
    let reply = try await ask(line)
    #expect(reply.errorWord == code, "\(check): \(line): \(reply)", sourceLocation: sourceLocation)
  }

  /// Returns the elements of the reply, and throws if it has none.
  func elements(_ line: String) async throws -> [RESPValue] {
    let reply = try await ask(line)
    guard let elements = reply.elements, !elements.isEmpty else {
      throw LabError.failed("\(check): \(line): \(reply)")
    }
    return elements
  }

  private static func arguments(_ line: String) -> [String] {
    line.split(separator: " ").map(String.init)
  }
}

extension RESPValue {
  static var okay: RESPValue { .simple("OK") }

  static func bulks(_ texts: String...) -> RESPValue { .array(texts.map { .text($0) }) }
}
