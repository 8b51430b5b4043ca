// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Wording

extension ClusterStatus {
  /// The cluster's part of the line in `systemctl status`.
  func summary(_ overall: MasterView) -> String {
    let head =
      switch overall.state {
      case .serving: "serving \(counted(owners.count, "shard"))"
      case .waiting(let reason): "waiting for a master (\(reason))"
      case .failoverImpossible(let reason): "no master (\(reason))"
      }
    return "\(head), \(nodesReachable) of \(nodesKnown) cluster nodes reachable"
  }

  /// The cluster's fields in `HOLDFAST.STATUS` and `HOLDFAST.TOP`.
  func fields(nowMilliseconds now: Int64) -> [(String, RESPValue)] {
    [
      ("nodes-reachable", .count(nodesReachable)), ("nodes-known", .count(nodesKnown)),
      ("slots-assigned", .count(assignedSlotCount)),
      ("shards", .array(shards.map { Self.row($0, now) })),
    ]
  }

  private static func row(_ shard: Shard, _ now: Int64) -> RESPValue {
    let replicas: [RESPValue] = shard.replicas.map { replica in
      .fields([
        ("address", .text("\(replica.address)")), ("promotable", .boolean(replica.isPromotable)),
        ("linked", .boolean(replica.isLinked)),
        ("failure", replica.failure.map { .text($0) } ?? .null),
        ("behind-bytes", replica.lagBytes.map { .integer($0) } ?? .null),
      ])
    }
    let master: RESPValue = shard.view.address.map { .text("\($0)") } ?? .null
    let age: RESPValue = shard.sinceMilliseconds.map { .integer(max(0, now - $0)) } ?? .null
    return .fields([
      ("shard", .count(shard.index)), ("master", master),
      ("state", .text(shard.view.isServing ? "serving" : "waiting")),
      ("failover-impossible", .boolean(shard.view.isFailoverImpossible)),
      ("reason", .text(shard.reason ?? "")), ("state-ms", age),
      ("generation", .integer(Int64(clamping: shard.view.generation))),
      ("epoch", .integer(Int64(clamping: shard.epoch))), ("slots", .text(shard.slots.slotList)),
      ("slot-count", .count(shard.slots.slotCount)), ("replicas", .array(replicas)),
    ])
  }
}
