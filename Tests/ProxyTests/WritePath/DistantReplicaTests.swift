// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import TestSupport
import Testing

@testable import Failover
@testable import Proxy
@testable import Simulators

/// Replicas that take longer to acknowledge than one round of the barrier lasts.
@Suite struct DistantReplicaTests {
  @Test(arguments: [false, true], ["WAIT", "2", "ALL", "IN-SYNC"])
  func waitForReplicasEndsOnceALaggingReplicaHasTheWrite(isCluster: Bool, mode: String) {
    for seed in TestRun.seeds(1...4, exploring: 200) {
      var random = SimulationRandom(state: seed)
      let (shard, lag) = (
        LaggingShard(isCluster: isCluster) { ($0.durability, $0.hostLoss) = (.async, nil) },
        Int64(random.number(7...24) * 10)
      )
      shard.lags = [1: random.pick([0, lag]), 2: lag]
      let (first, second, reply) =
        mode == "WAIT"
        ? ("SET a 1", "WAIT 2 2000", ":2")
        : ("HOLDFAST.DURABILITY REPLICATED REPLICAS \(mode) TIMEOUT 2000", "SET a 1", "+OK")
      #expect(shard.rig.send(shard.client, first).count == 1)
      #expect(shard.send(second, for: lag) == [], "HOLDFAST_SEED=\(seed)")
      #expect(shard.run(for: 200) == [reply], "HOLDFAST_SEED=\(seed)")
    }
  }

  @Test func aSlowReplicaDelaysNoWriteEvenAfterAcknowledgingOne() {
    var random = SimulationRandom(state: 1)
    let shard = LaggingShard(isCluster: false) {
      $0.durability = .replicated(.inSync, timeoutMilliseconds: 2000)
      $0.hostLoss = HostLossTiming(limitMilliseconds: 600)
    }
    shard.hasMajority = true
    shard.publish { $0.roster?.slow = [NodeAddress(host: "127.0.0.1", port: 2)] }
    shard.redis.server.log = []
    for _ in 0..<40 {
      shard.lags = random.pick([[1: 0, 2: 0], [1: 0, 2: 200], [1: 10, 2: 0]])
      #expect(shard.send("SET a 1", for: 30) == ["+OK"])
      if random.chance(20) { _ = shard.run(for: 500) }
    }
    #expect(!shard.redis.server.log.contains("WAIT 2 50"))

    (shard.hasMajority, shard.lags) = (false, [1: 0])
    _ = shard.run(for: 500)
    #expect(shard.send("SET a 1", for: 500) == [], "it may have been promoted meanwhile")
  }
}
