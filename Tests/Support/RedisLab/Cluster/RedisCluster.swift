// SPDX-License-Identifier: Apache-2.0
import RESP
import Synchronization

/// A Redis Cluster or Valkey Cluster on 127.0.0.1, in a temporary directory.
///
/// Kill, restart, freeze and thaw its members through ``Node``. A restarted node keeps its
/// identity, unless it is restarted `empty`, which also deletes its `nodes.conf`.
package final class RedisCluster: Sendable {
  package struct Options: Sendable {
    package var masters = 3
    package var replicasPerMaster = 1
    /// `cluster-node-timeout`. With less, a busy machine causes failovers of healthy masters.
    package var nodeTimeoutMilliseconds = 3000
    /// `requirepass` and `masterauth` of all nodes.
    package var password: String?
    /// Whether relays carry all traffic, which ``RedisCluster/partition(_:)`` needs. Requires Redis
    /// 7.0 or later.
    package var isRelayed = false
    /// Certificates for TLS to clients, to replicas and on the bus. The lab itself uses a second,
    /// unencrypted port. Requires Redis 7.0 or later, and cannot be combined with `isRelayed`.
    package var tls: TLSFiles?
    /// The host name that all nodes announce and use in redirects. It must resolve to 127.0.0.1.
    package var hostname: String?
    /// More configuration lines for each node, such as ACL users. They override the lab's own.
    package var extraConfiguration: [String] = []

    package init(_ change: (inout Options) -> Void = { _ in }) { change(&self) }
  }

  struct Member {
    let node: Node
    let busRelay: Relay?

    /// The bus port that the other nodes connect to.
    var busPort: Int { busRelay?.port ?? node.serverPort + Ports.busOffset }
  }

  let options: Options
  private let folder: TemporaryDirectory
  private let state = Mutex<[Member]>([])

  private init(options: Options) throws {
    self.options = options
    folder = try TemporaryDirectory("cluster")
  }

  /// Forms a cluster whose masters own equal ranges of slots, runs the body, and stops all nodes.
  /// Like ``Topology/with(_:_:)``, it first waits for its turn to run processes.
  package static func with<R: Sendable>(
    _ options: Options = Options(), _ body: @Sendable (RedisCluster) async throws -> R
  ) async throws -> R {
    try await Slots.shared.run(.waiting) {
      let cluster = try RedisCluster(options: options)
      let result: Result<R, any Error>
      do {
        try await cluster.form()
        result = .success(try await body(cluster))
      } catch {
        result = .failure(error)
      }
      await cluster.stop()
      return try result.get()
    }
  }

  var members: [Member] { state.withLock { $0 } }

  /// All nodes, running or not: the initial masters, their replicas, then added nodes.
  package var nodes: [Node] { members.map(\.node) }

  /// The nodes as `host:port,host:port`, for the daemon's `--cluster`.
  package var addressList: String {
    let host = options.hostname ?? "127.0.0.1"
    return nodes.map { "\(host):\($0.port)" }.joined(separator: ",")
  }

  /// Adds a master without slots or replicas, and waits until all nodes know it.
  package func addMaster() async throws -> Node {
    let node = try addNode()
    try await node.start()
    try await waitUntilConverged()
    return node
  }

  /// Stops a master without slots or replicas, and makes the other nodes forget it.
  package func remove(_ node: Node) async throws {
    try await waitUntilConverged()
    let id = try await node.clusterID()
    await node.kill()
    for other in nodes where other.isAnswering {
      // Since Redis 7.2, a node may already have forgotten it through gossip.
      _ = try await other.query(["CLUSTER", "FORGET", id])
    }
  }

  /// Sends `CLUSTER FAILOVER` to a replica and waits for its promotion.
  /// - Parameter force: Whether to add `FORCE`, which works without the master.
  package func failOver(to replica: Node, force: Bool = false) async throws {
    try await replica.require(["CLUSTER", "FAILOVER"] + (force ? ["FORCE"] : []))
    try await eventually("promotion of \(replica)") {
      try await replica.info("replication")["role"] == "master"
    }
  }

  /// Cuts `side` off from the other nodes, replacing any earlier partition. Clients still reach
  /// every node. An empty `side` heals the network.
  package func partition(_ side: [Node]) throws {
    guard options.isRelayed else { throw LabError.failed("a partition needs the option isRelayed") }
    let inside = Set(side.map(\.port))
    for member in members {
      let others = nodes.filter { inside.contains($0.port) != inside.contains(member.node.port) }
      let sources = Set(others.compactMap(\.source))
      member.node.relay?.cutSources = sources
      member.busRelay?.cutSources = sources
    }
  }

  /// The relay in front of a node's cluster bus, if the cluster is relayed.
  package func busRelay(of node: Node) -> Relay? { members.first { $0.node === node }?.busRelay }

  /// How many elections replicas have won, according to the nodes' logs.
  package var failoverCount: Int { logLines(containing: "Failover election won") }

  /// How many times replicas have accepted `CLUSTER FAILOVER FORCE`, according to their logs.
  package var forcedFailoverRequestCount: Int { logLines(containing: "Forced failover") }

  private func logLines(containing text: String) -> Int {
    nodes.reduce(0) { $0 + (readFile($1.logFile) ?? "").ranges(of: text).count }
  }

  private func form() async throws {
    let masters = try (0..<options.masters).map { _ in try addNode() }
    let replicas = try masters.flatMap { master in
      try (0..<options.replicasPerMaster).map { _ in (node: try addNode(), master: master) }
    }
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      for (index, node) in nodes.enumerated() {
        tasks.addTask {
          try await node.start()
          // Distinct epochs spare the nodes from resolving collisions.
          try await node.require(["CLUSTER", "SET-CONFIG-EPOCH", "\(index + 1)"])
        }
      }
      try await tasks.waitForAll()
    }
    for (index, master) in masters.enumerated() {
      let first = HashSlot.count * index / masters.count
      let end = HashSlot.count * (index + 1) / masters.count
      try await master.require(["CLUSTER", "ADDSLOTS"] + (first..<end).map { "\($0)" })
    }
    let members = members
    for (index, member) in members.enumerated() {
      for other in members[..<index] { try await introduce(member.node, to: other) }
    }
    for (replica, master) in replicas {
      let id = try await master.clusterID()
      try await eventually("\(replica) replicating \(master)") {
        try await replica.require(["CLUSTER", "REPLICATE", id])
        return true
      }
    }
    try await waitUntilConverged()
  }

  /// Makes two nodes exchange their state now, whether or not they know each other.
  func introduce(_ node: Node, to other: Member) async throws {
    try await node.require([
      "CLUSTER", "MEET", "127.0.0.1", "\(other.node.port)", "\(other.busPort)",
    ])
  }

  private func addNode() throws -> Node {
    try state.withLock { members in
      let port = try Ports.takeWithBus()
      func relay(to port: Int) throws -> Relay? {
        options.isRelayed ? try Relay(to: .tcp("127.0.0.1", port)) : nil
      }
      let tlsPort = try options.tls.map { _ in try Ports.take() }
      let place = Place(port: port, tlsPort: tlsPort, relay: try relay(to: port))
      let busRelay = try relay(to: port + Ports.busOffset)
      let node = try Node(
        name: "node\(members.count)", isSentinel: false, place: place, tls: options.tls,
        source: "127.0.1.\(members.count + 1)", folder: folder, server: try RedisServer.find(),
        password: options.password,
        configuration: configuration(place: place, busRelay: busRelay))
      members.append(Member(node: node, busRelay: busRelay))
      return node
    }
  }

  private func configuration(place: Place, busRelay: Relay?) -> [String] {
    let port = place.announcedPort
    var lines = TopologyOptions { $0.password = options.password }
      .redisConfiguration(announcedPort: port, replicaOf: nil)
    lines += [
      "cluster-enabled yes", "cluster-node-timeout \(options.nodeTimeoutMilliseconds)",
      "cluster-require-full-coverage no",
    ]
    if let busRelay {
      lines += [
        "cluster-announce-ip 127.0.0.1", "cluster-announce-port \(port)",
        "cluster-announce-bus-port \(busRelay.port)",
      ]
    }
    if options.tls != nil {
      // The default bus port would be relative to the TLS port, and is not reserved.
      lines += ["tls-cluster yes", "cluster-port \(place.port + Ports.busOffset)"]
    }
    if let hostname = options.hostname {
      lines += [
        "cluster-announce-hostname \(hostname)", "cluster-preferred-endpoint-type hostname",
      ]
    }
    return lines + options.extraConfiguration
  }

  private func stop() async {
    await withTaskGroup(of: Void.self) { tasks in
      for member in members {
        tasks.addTask {
          await member.node.stop()
          member.busRelay?.stop()
        }
      }
    }
    folder.remove()
  }
}

extension Node {
  func clusterID() async throws -> String { try await require(["CLUSTER", "MYID"]).text ?? "" }
}
