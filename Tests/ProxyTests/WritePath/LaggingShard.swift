// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP

@testable import Simulators

/// A master, with Sentinel or as a cluster's only shard, with two replicas that can lag.
final class LaggingShard {
  private static let slots = (0..<HashSlot.count).reduce(into: SlotMap()) { $0[$1] = 0 }

  let redis = SimulatedRedis(ModelNode(port: 6379, master: nil), minReplicas: 0)
  let rig: Rig
  let client: FakeClient
  /// By port. A replica without an entry stays connected, but acknowledges nothing.
  var lags: [Int: Int64] = [1: 0, 2: 0]
  /// Whether the voters confirm the master on request.
  var hasMajority = false
  private let isCluster: Bool
  private var view: MasterView
  private var requestedAt: Int64?
  private var offsets: [(at: Int64, offset: Int)] = []

  init(isCluster: Bool, _ change: (inout ProxyConfiguration) -> Void = { _ in }) {
    self.isCluster = isCluster
    rig = Rig {
      if isCluster { $0.cluster = ClusterOptions(foldsDatabases: false) }
      $0.waitMilliseconds = 60_000
      change(&$0)
    }
    rig.masters[6379] = redis.server
    view = MasterView(
      generation: 1, address: NodeAddress(host: "127.0.0.1", port: 6379), runID: redis.server.runID,
      state: .serving(isProvisional: false))
    client = rig.connect()
    rig.onReport = { [unowned self] in if $0.event == .confirmationWanted { requestedAt = rig.now }
    }
    rig.onClusterReport = { [unowned self] in
      if case .confirmationWanted = $0 { requestedAt = rig.now }
    }
    let replicas = [1, 2].map { NodeAddress(host: "127.0.0.1", port: $0) }
    publish { $0.setHealthyReplicas(replicas, isCluster: isCluster) }
    _ = send("SET first 1", for: 200)
  }

  func publish(_ change: (inout MasterView) -> Void) {
    change(&view)
    guard isCluster else { return rig.worker.masterChanged(view, nowMilliseconds: rig.now) }
    rig.worker.clusterChanged(
      ClusterView(shards: [view], slots: Self.slots), nowMilliseconds: rig.now)
  }

  /// Lets time pass while another host writes, and returns the replies.
  func run(for milliseconds: Int64) -> [String] {
    for _ in 0..<milliseconds / 10 {
      rig.pump()
      offsets.append((rig.now, redis.offset))
      for (port, lag) in lags {
        redis.replicas[port] = (offsets.last { $0.at <= rig.now - lag }?.offset ?? 0, rig.now)
      }
      redis.advance(to: rig.now)
      redis.advanceOffset()
      if let time = requestedAt.take(), hasMajority { publish { $0.confirmedMilliseconds = time } }
      rig.advance(10)
    }
    return client.replies()
  }

  func send(_ command: String, for milliseconds: Int64) -> [String] {
    rig.push(client, command)
    return run(for: milliseconds)
  }
}
