// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP

/// Redis nodes and their sentinels, on free ports of 127.0.0.1 and in a temporary directory.
/// Everything is cleaned up by ``stop()``, or at the latest when this process exits.
package final class Topology: Sendable {
  package let options: TopologyOptions
  /// The Redis nodes; the first one started as master.
  package let nodes: [Node]
  package let sentinels: [Node]
  package let initialMaster: Node
  /// The temporary directory with logs, configuration and data.
  package var folder: String { temporary.path }

  private let temporary: TemporaryDirectory

  private init(options: TopologyOptions, folder: TemporaryDirectory) throws {
    self.options = options
    temporary = folder
    let server = try RedisServer.find()
    func place() throws -> Place {
      let port = try Ports.take()
      let tls = options.tls == nil ? nil : try Ports.take()
      let relay = options.relayed ? try Relay(to: .tcp("127.0.0.1", tls ?? port)) : nil
      return Place(port: port, tlsPort: tls, relay: relay)
    }

    let places = try (0...options.replicas).map { _ in try place() }
    let ports = places.map(\.announcedPort)
    nodes = try places.enumerated().map { index, place in
      try Node(
        name: "redis\(index)", isSentinel: false, place: place, tls: options.tls,
        source: "127.0.1.\(index + 1)", folder: folder, server: server, password: options.password,
        configuration: options.redisConfiguration(
          announcedPort: ports[index], replicaOf: index == 0 ? nil : ports[0]))
    }
    initialMaster = nodes[0]

    let watchers = try (0..<options.sentinels).map { _ in (id: sentinelID(), place: try place()) }
    let known = watchers.map { (id: $0.id, port: $0.place.announcedPort) }
    sentinels = try watchers.enumerated().map { index, watcher in
      let (id, place) = watcher
      return try Node(
        name: "sentinel\(index)", isSentinel: true, place: place, tls: options.tls,
        source: "127.0.2.\(index + 1)", folder: folder, server: server,
        password: options.sentinelPassword,
        configuration: options.sentinelConfiguration(
          announcedPort: known[index].port, id: id, others: known.filter { $0.id != id },
          ports: ports))
    }
  }

  /// Starts all processes, and waits until the replicas are connected and all sentinels see each
  /// other and the master.
  /// - Throws: `LabError`, after stopping everything.
  package static func start(_ options: TopologyOptions = TopologyOptions()) async throws -> Topology
  {
    let folder = try TemporaryDirectory("lab")
    let topology: Topology
    do {
      topology = try Topology(options: options, folder: folder)
    } catch {
      folder.remove()
      throw error
    }
    do {
      for group in [
        [topology.initialMaster], Array(topology.nodes.dropFirst()), topology.sentinels,
      ] {
        try await withThrowingTaskGroup(of: Void.self) { tasks in
          for node in group { tasks.addTask { try await node.start() } }
          try await tasks.waitForAll()
        }
      }
      try await topology.waitUntilAgreed()
      return topology
    } catch {
      await topology.stop()
      throw error
    }
  }

  /// Starts a single Redis server without sentinels.
  package static func single(
    _ change: (inout TopologyOptions) -> Void = { _ in }
  ) async throws -> Topology {
    try await start(TopologyOptions(singleWith: change))
  }

  /// Starts a topology, runs `body`, and stops the topology even if `body` throws. It first waits
  /// for a slot, because `HOLDFAST_LAB_SLOTS` limits how many topologies run at a time.
  package static func with<R: Sendable>(
    _ options: TopologyOptions = TopologyOptions(),
    _ body: @Sendable (Topology) async throws -> R
  ) async throws -> R {
    try await Slots.shared.run(.waiting) {
      let topology = try await start(options)
      let result: Result<R, any Error>
      do {
        result = .success(try await body(topology))
      } catch {
        result = .failure(error)
      }
      await topology.stop()
      return try result.get()
    }
  }

  /// Like ``with(_:_:)``, for a single Redis server without sentinels.
  package static func withSingle<R: Sendable>(
    _ change: (inout TopologyOptions) -> Void = { _ in },
    _ body: @Sendable (Topology) async throws -> R
  ) async throws -> R {
    try await with(TopologyOptions(singleWith: change), body)
  }

  /// Kills all processes, waits for them to exit, and removes the directory. Safe to call twice.
  package func stop() async {
    await withTaskGroup(of: Void.self) { group in
      for node in nodes + sentinels { group.addTask { await node.stop() } }
    }
    temporary.remove()
  }

  /// The sentinels as `host:port,host:port`, for the daemon's `--sentinels`.
  package var sentinelList: String {
    sentinels.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
  }

  /// Returns the node or sentinel that announces this port.
  package func node(port: Int) -> Node? { (nodes + sentinels).first { $0.port == port } }

  /// Returns the master according to a majority of all sentinels.
  /// - Throws: `LabError.failed` if there is no majority.
  package func currentMaster() async throws -> Node {
    guard !sentinels.isEmpty else { return initialMaster }
    let votes = await withTaskGroup(of: Int?.self) { group in
      for sentinel in sentinels where sentinel.isAnswering {
        group.addTask { try? await self.masterPort(by: sentinel) }
      }
      return await group.reduce(into: [Int: Int]()) { votes, port in
        if let port { votes[port, default: 0] += 1 }
      }
    }
    guard let winner = votes.first(where: { $0.value > sentinels.count / 2 }),
      let node = node(port: winner.key)
    else { throw LabError.failed("the sentinels do not agree on a master: \(votes)") }
    return node
  }

  /// Returns the master according to one sentinel.
  package func master(by sentinel: Node) async throws -> Node {
    let port = try await masterPort(by: sentinel)
    guard let node = node(port: port) else { throw LabError.failed("\(sentinel) names \(port)") }
    return node
  }

  /// Sends `SENTINEL FAILOVER` to a sentinel, by default the first one that can answer.
  /// - Throws: `LabError.failed` if the sentinel refuses.
  package func commandFailover(by sentinel: Node? = nil) async throws {
    guard let chosen = sentinel ?? sentinels.first(where: \.isAnswering) else {
      throw LabError.failed("no sentinel can start a failover")
    }
    let reply = try await chosen.query(["SENTINEL", "FAILOVER", options.masterName])
    guard reply == .simple("OK") else {
      throw LabError.failed("\(chosen): SENTINEL FAILOVER: \(reply)")
    }
  }

  /// Waits until a majority names a master other than `old` and that node confirms its role.
  @discardableResult
  package func waitForPromotion(
    insteadOf old: Node, timeoutMilliseconds: Int = 90_000
  ) async throws -> Node {
    try await eventually("promotion instead of \(old)", within: timeoutMilliseconds) {
      let master = try await self.currentMaster()
      guard master !== old, try await self.role(of: master)[0].text == "master" else { return nil }
      return master
    }
  }

  private func masterPort(by sentinel: Node) async throws -> Int {
    let reply = try await sentinel.query(
      ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", options.masterName], timeoutMilliseconds: 500)
    guard let parts = reply.elements, parts.count == 2, let port = parts[1].integerValue else {
      throw LabError.failed("\(sentinel) names no master: \(reply)")
    }
    return Int(port)
  }

  /// Returns the reply to `ROLE`, which has at least one element.
  func role(of node: Node) async throws -> [RESPValue] {
    guard let role = try await node.query(["ROLE"], timeoutMilliseconds: 1000).elements,
      !role.isEmpty
    else { throw LabError.failed("\(node) gives no ROLE") }
    return role
  }
}

extension TopologyOptions {
  fileprivate init(singleWith change: (inout TopologyOptions) -> Void) {
    replicas = 0
    sentinels = 0
    change(&self)
  }
}

private func sentinelID() -> String {
  String((0..<40).map { _ in "0123456789abcdef".randomElement() ?? "0" })
}
