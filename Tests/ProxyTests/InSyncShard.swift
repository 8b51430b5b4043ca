// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Failover
@testable import Proxy
@testable import Simulators

/// A master whose replicas are identified by their ports.
final class InSyncShard {
  let redis = SimulatedRedis(ModelNode(port: 6379, master: nil), minReplicas: 0)
  let rig: Rig
  let client: FakeClient
  var acknowledging: Set<Int>
  private let ports: [Int]

  init(
    replicas ports: [Int], minReplicas: Int? = 1,
    _ change: (inout ProxyConfiguration) -> Void = { _ in }
  ) {
    (self.ports, acknowledging) = (ports, Set(ports))
    rig = Rig.serving(redis.server) {
      $0.durability = .replicated(.inSync, timeoutMilliseconds: 300)
      ($0.minReplicas, $0.waitMilliseconds) = (minReplicas, 3000)
      change(&$0)
    }
    client = rig.connect()
    report(down: [])
    #expect(send("SET first 1", for: 300) == ["+OK"])
  }

  /// Publishes what the sentinels report.
  func report(down: Set<Int>, evidence: ReplicaRoster.Evidence = .current) {
    let members = ports.map {
      ReplicaRoster.Member(
        addresses: [NodeAddress(host: "127.0.0.1", port: $0)], priority: 100,
        isDown: down.contains($0), isEmpty: false, isFormerMaster: false, isUnreachable: false,
        isLinked: true, offset: 0)
    }
    var view = rig.worker.view
    view.roster = ReplicaRoster(
      lists: [.init(members: members, unidentifiedCount: 0)], isFormerMasterJoining: false,
      evidence: evidence)
    view.availableReplicaCount = ports.count - down.count
    rig.worker.masterChanged(view, nowMilliseconds: rig.now)
  }

  /// Lets time pass, and returns each reply, shortening errors to their codes.
  func run(for milliseconds: Int64) -> [String] {
    for _ in 0..<milliseconds / 20 {
      for port in acknowledging { redis.replicas[port] = (redis.offset, rig.now) }
      redis.advance(to: rig.now)
      rig.advance(20)
    }
    return client.replies().map { String($0.prefix { $0 != " " }) }
  }

  func send(_ command: String, for milliseconds: Int64) -> [String] {
    rig.push(client, command)
    return run(for: milliseconds)
  }

  func has(_ key: String) -> Bool { redis.server.store.values[0]?[key] != nil }
}
