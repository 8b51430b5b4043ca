// SPDX-License-Identifier: Apache-2.0
import Doctor
import RESP
import RedisLab
import Synchronization

/// A cluster of three masters with two replicas each.
final class ClusterDeployment: Deployment {
  private static let options = RedisCluster.Options.recommended()
  private let cluster: RedisCluster
  private let terminal: Terminal
  private let initialShards: [RedisCluster.Shard]
  private let promotionTime = Mutex<ContinuousClock.Instant?>(nil)

  private init(_ cluster: RedisCluster, _ shards: [RedisCluster.Shard], _ terminal: Terminal) {
    self.cluster = cluster
    initialShards = shards
    self.terminal = terminal
  }

  static func with(
    _ terminal: Terminal, _ body: @Sendable (ClusterDeployment) async throws -> Bool
  ) async throws -> Bool {
    terminal.say("Starting a Redis Cluster of three masters with two replicas each.", .step)
    let timeout = options.nodeTimeoutMilliseconds
    return try await RedisCluster.with(options) { cluster in
      let shards = try await cluster.shards()
      for shard in shards {
        let slots = shard.slots.map { "\($0.lowerBound)-\($0.upperBound)" }.joined(separator: ", ")
        let replicas = shard.replicas.map { "\($0.port)" }.joined(separator: ", ")
        terminal.say(
          "Slots \(slots): master on port \(shard.master.port), replicas on \(replicas).")
      }
      terminal.say("By itself, the cluster waits \(timeout / 1000) s for a dead master.")
      return try await body(ClusterDeployment(cluster, shards, terminal))
    }
  }

  var nodes: [Node] { cluster.nodes }

  var commandsToTry: [String] {
    [
      #"redis-cli -s "$HOLDFAST_SOCKET" MSET a 1 b 2 c 3"#,
      #"redis-cli -s "$HOLDFAST_SOCKET" MGET a b c"#,
    ]
  }

  func startDaemon(_ program: String) async throws -> Daemon {
    try await Daemon.start(for: cluster, setup: .onlyAddresses, executable: program)
  }

  func master() async throws -> Node {
    guard let shard = try await cluster.shards().first(where: { !$0.replicas.isEmpty }) else {
      throw LabError.failed("no master has a replica")
    }
    return shard.master
  }

  func storesSessions(on master: Node) async throws -> Bool {
    try await master.query(["KEYS", "session:{*"]).elements?.isEmpty == false
  }

  func waitForFailover(of master: Node) async throws {
    guard let shard = initialShards.first(where: { $0.master === master }) else {
      throw LabError.failed("\(master) was promoted before the demo killed a master")
    }
    let promoted = try await cluster.waitForPromotion(in: shard)
    promotionTime.withLock { $0 = .now }
    terminal.say("The other masters elected the replica on port \(promoted.port).")
  }

  func milestones(since kill: ContinuousClock.Instant) -> [Milestone] {
    guard let time = promotionTime.withLock({ $0 }) else { return [] }
    let text = "the demo sees the replica's promotion"
    return [Milestone(milliseconds: (time - kill).inMilliseconds, text: text)]
  }

  func keyOwner() async throws -> KeyOwner { try await cluster.keyOwner() }
}
