// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP

/// A worker with exactly-once writes and one master, which is a cluster's only shard or stands
/// alone.
final class StampedShard {
  private static let slots = (0..<HashSlot.count).reduce(into: SlotMap()) { $0[$1] = 0 }

  let rig: Rig
  let isCluster: Bool
  private(set) var master = JournaledMaster(number: 0)
  /// A fake server does not retain its commands.
  private var formerMasters: [JournaledMaster] = []

  init(isCluster: Bool, _ change: (inout ProxyConfiguration) -> Void = { _ in }) {
    self.isCluster = isCluster
    rig = Rig {
      if isCluster { $0.cluster = ClusterOptions(foldsDatabases: false) }
      $0.durability = .replicated(.count(1), timeoutMilliseconds: 15_000)
      ($0.isExactlyOnce, $0.sparesMax) = (true, 3)
      change(&$0)
    }
    announce()
    rig.pump()
  }

  subscript(key: String) -> String? {
    get { master.data[0]?[key] }
    set { master.server.store.values[0, default: [:]][key] = newValue }
  }

  /// Replaces the master without running the event loop.
  func failOver(to data: JournaledMaster.Data, isProvisional: Bool = false) {
    master.server.isFrozen = true
    formerMasters.append(master)
    master = JournaledMaster(number: formerMasters.count, data: data)
    announce(isProvisional: isProvisional)
  }

  func announce(isProvisional: Bool = false, isFenced: Bool = false) {
    let fence = Fence(
      number: 1, reason: "a failover", sinceMilliseconds: rig.now, coveredMilliseconds: .min)
    rig.masters[master.server.port] = master.server
    let view = MasterView(
      generation: UInt64(formerMasters.count + 1),
      address: NodeAddress(host: "127.0.0.1", port: master.server.port),
      runID: master.server.runID, state: .serving(isProvisional: isProvisional),
      fence: isFenced ? fence : nil, replicaCount: 2, heardMilliseconds: rig.now)
    guard isCluster else { return rig.worker.masterChanged(view, nowMilliseconds: rig.now) }
    rig.worker.clusterChanged(
      ClusterView(shards: [view], slots: Self.slots), nowMilliseconds: rig.now)
  }

  /// Sends a new client's commands. The master executes them, but no reply arrives yet.
  func execute(_ commands: [String]) -> FakeClient {
    let client = rig.connect()
    rig.send(client, "SET warm 1", "MULTI", "GET warm", "EXEC")
    master.server.isHoldingReplies = true
    rig.push(client, Rig.bytes(commands))
    rig.pump()
    master.server.isHoldingReplies = false
    return client
  }

  /// Lets the worker recover, and returns the replies, with errors shortened to their codes.
  func replies(to client: FakeClient) -> [String] {
    rig.advance(500, step: 50)
    return client.replies().map { $0.hasPrefix("-") ? String($0.prefix { $0 != " " }) : $0 }
  }
}
