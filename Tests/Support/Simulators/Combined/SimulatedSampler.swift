// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Scenarios

/// Runs the daemon's real detector of slow nodes against the simulated servers.
final class SimulatedSampler {
  private let servers: SimulatedServers
  private var detector = SlowNodeDetector()
  private var nextTick: Int64 = 0
  private var unansweredSince: [NodeAddress: Int64] = [:]

  init(_ servers: SimulatedServers) { self.servers = servers }

  /// Returns the verdicts for the tracker if they have changed.
  func watch(_ views: @autoclosure () -> [MasterView], at now: Int64) -> NodeSpeeds? {
    guard servers.scenario.settings.policy.avoidsSlowNodes, now >= nextTick else { return nil }
    let (before, shards) = (detector.speeds, views().map(\.failoverNodes))
    detector.watch(shards, at: now)
    let addresses = shards.joined().sorted { $0.port < $1.port }
    for address in addresses { sample(address, now) }
    nextTick = now + (addresses.contains(where: detector.needsFrequentSamples) ? 80 : 500)
    return detector.speeds == before ? nil : detector.speeds
  }

  private func sample(_ address: NodeAddress, _ now: Int64) {
    let node = servers[address.port].node
    let askedAt = unansweredSince.removeValue(forKey: address) ?? now
    detector.asked(address, at: now)
    if node.probeFailure == .timedOut { return unansweredSince[address] = askedAt }
    guard node.probeFailure == nil else { return detector.interrupted(address, at: now) }
    let identity = servers.identity(of: node)
    var sample = NodeSample(
      isMaster: identity.isMaster,
      offset: identity.isMaster || identity.isLinkedToMaster ? identity.offset : nil)
    (sample.durationMilliseconds, sample.workMilliseconds) = (now - askedAt, 0)
    detector.answered(address, sample, at: now)
  }
}
