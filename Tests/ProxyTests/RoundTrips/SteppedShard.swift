// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import RedisLab
import Testing

@testable import Simulators

/// A master whose data is in a real Redis, so that the real scripts run. Its two replicas receive
/// only what a `WAIT` asks for, which is the least that Redis guarantees.
final class SteppedShard {
  private typealias Snapshot = [(key: [UInt8], dump: [UInt8], ttl: Int64)]

  private static let replicaPorts = [1, 2]
  private static let simulatedCommands: Set<Substring> = [
    "CLIENT", "HELLO", "INFO", "PING", "PUBLISH", "ROLE", "SELECT", "SUBSCRIBE", "WAIT",
  ]

  private let redis: BlockingClient
  private let owns: ([UInt8]) -> Bool
  private var master: SimulatedRedis
  private var generation: UInt64 = 1
  private var sent: (snapshot: Snapshot, offset: Int)?
  private var replicated: Snapshot = []
  /// Whether the replicas have stopped acknowledging.
  var isCutOff = false

  init(port: Int, _ redis: BlockingClient, owns: @escaping (_ key: [UInt8]) -> Bool) {
    (self.redis, self.owns) = (redis, owns)
    master = SimulatedRedis(ModelNode(port: port, master: nil), minReplicas: 0)
    start()
  }

  var server: FakeMaster { master.server }

  func view(isCluster: Bool, at now: Int64) -> MasterView {
    var view = MasterView(
      generation: generation, address: master.node.address, runID: server.runID,
      state: .serving(isProvisional: false), heardMilliseconds: now)
    view.setHealthyReplicas(Self.replicaPorts.map(master.node.address), isCluster: isCluster)
    return view
  }

  /// Completes the round trip to the replicas that the last `WAIT` began.
  func acknowledge(at now: Int64) {
    if let (snapshot, offset) = sent.take(), !isCutOff {
      replicated = snapshot
      for port in Self.replicaPorts { master.replicas[port] = (offset, now) }
    }
    master.advance(to: now)
  }

  func promoteReplica() {
    let deletions = keys().map { [Array("DEL".utf8), $0] }
    let copies = replicated.map {
      [Array("RESTORE".utf8), $0.key, Array("\($0.ttl)".utf8), $0.dump]
    }
    send(deletions + copies)
    master = SimulatedRedis(ModelNode(port: server.port + 10, master: nil), minReplicas: 0)
    (generation, sent) = (generation + 1, nil)
    start()
  }

  private func start() {
    for port in Self.replicaPorts { master.replicas[port] = (0, 0) }
    server.fault = { [unowned self] line, connection in
      let name = line.prefix { $0 != " " }
      if name == "WAIT" { sent = (snapshot(), master.offset) }
      guard !Self.simulatedCommands.contains(name) else { return nil }
      master.advanceOffset()
      var reply: [UInt8] = []
      do {
        try redis.write(connection.request)
        reply.write(try redis.receive(), connection.version)
      } catch {
        Issue.record(error)
      }
      return .bytes(reply, isLast: false)
    }
  }

  private func snapshot() -> Snapshot {
    let keys = keys()
    let reads = keys.flatMap { key in ["DUMP", "PTTL"].map { [Array($0.utf8), key] } }
    let replies = send(reads)
    return zip(keys, stride(from: 0, to: replies.count, by: 2)).compactMap { key, index in
      guard case .bulk(let dump) = replies[index] else { return nil }
      return (key, dump, max(0, replies[index + 1].integerValue ?? 0))
    }
  }

  private func keys() -> [[UInt8]] {
    (send([["KEYS", "*"].map { Array($0.utf8) }]).first?.elements ?? []).compactMap {
      guard case .bulk(let key) = $0, owns(key) else { return nil }
      return key
    }
  }

  @discardableResult private func send(_ commands: [[[UInt8]]]) -> [RESPValue] {
    do {
      return try redis.pipeline(commands)
    } catch {
      Issue.record(error)
      return []
    }
  }
}
