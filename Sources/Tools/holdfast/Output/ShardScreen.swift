// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

/// Formats the cluster's part of the reply to `HOLDFAST.STATUS`.
struct ShardScreen {
  private static let slotCount: Int64 = 16_384
  /// After resharding, a shard may own thousands of ranges. The JSON output has them all.
  private static let rangesMax = 3

  private let status: Fields
  private let drawing: Drawing

  /// Nil unless the daemon uses a cluster.
  init?(_ status: Fields, _ drawing: Drawing) {
    guard status.text("mode") == "cluster" else { return nil }
    self.status = status
    self.drawing = drawing
  }

  /// How many of the shards with slots are served.
  var shardSummary: String {
    let owners = status.list("shards").filter { $0.number("slot-count") > 0 }
    let serving = owners.count { $0.text("state") == "serving" }
    return "\(serving) of \(counted(owners.count, "shard")) serving"
  }

  var nodeSummary: String {
    "\(status.number("nodes-reachable")) of \(status.number("nodes-known")) nodes reachable"
  }

  /// The slots without a shard; 0 until a shard is known.
  var unassignedSlotCount: Int64 {
    let assigned = status.number("slots-assigned")
    return assigned > 0 ? Self.slotCount - assigned : 0
  }

  var head: String {
    let text = drawing.field("Cluster", "\(shardSummary), \(nodeSummary)")
    // While all shards are served, the AT RISK line reports these slots.
    guard unassignedSlotCount > 0, !StatusScreen.isServing(status) else { return text }
    return text
      + drawing.field("PROBLEM", "hash slots without a shard: \(unassignedSlotCount)", .bad)
  }

  var table: String {
    let rows = status.list("shards").map { shard -> [String] in
      let ranges = shard.text("slots").split(separator: " ")
      let slots =
        ranges.isEmpty
        ? "none"
        : ranges.count > Self.rangesMax
          ? "\(shard.number("slot-count")) in \(ranges.count) ranges" : shard.text("slots")
      let replicas = shard.list("replicas").map(Self.describe).joined(separator: ", ")
      let state = shard.isTrue("failover-impossible") ? "no master" : shard.text("state")
      return [
        shard.text("shard"), shard.text("master"), state, slots,
        replicas.isEmpty ? "none" : replicas,
      ]
    }
    guard !rows.isEmpty else { return "" }
    let heading = ["#", "MASTER", "STATE", "SLOTS", "REPLICAS"]
    return "Shards:\n" + drawing.table([heading] + rows, indent: "  ")
  }

  private static func describe(_ replica: Fields) -> String {
    let address = replica.text("address")
    if !replica.isNull("failure") { return "\(address) (unreachable)" }
    var facts: [String] = []
    if !replica.isTrue("linked") {
      facts.append("not replicating")
    } else if !replica.isTrue("promotable") {
      facts.append("nofailover")
    }
    if let lag = replica["behind-bytes"].integerValue { facts.append("lag \(size(bytes: lag))") }
    return facts.isEmpty ? address : "\(address) (\(facts.joined(separator: ", ")))"
  }
}
