// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import Scenarios

/// The parts of a host's daemon other than its tracker and its worker.
struct SimulatedDaemon {
  let locks: SimulatedLocks
  let heartbeats: SimulatedHeartbeats?
  let sampler: SimulatedSampler

  init(_ rig: Rig, _ servers: SimulatedServers) {
    rig.worker.host.wallClockMicroseconds = { [unowned rig] in
      (SimulatedRedis.epochMilliseconds + rig.now) * 1000
    }
    locks = SimulatedLocks(rig, seed: rig.worker.host.random.next())
    heartbeats = servers.scenario.settings.policy.hostLoss.map(SimulatedHeartbeats.init)
    sampler = SimulatedSampler(servers)
  }
}
