// SPDX-License-Identifier: Apache-2.0
import Failover
import Wording

/// A server as the topology diagram and the node table show it.
struct Node {
  let role: String
  let name: String
  let tone: Tone
  /// A few words, which must fit into a box of the diagram.
  let state: String
  /// Further facts, for the table.
  var details = ""
}

extension Node {
  init(_ replica: ReplicaRecord, lagBytes: Int64?) {
    let lag = lagBytes.map { "Lag \(size(bytes: $0))" }
    let (tone, state): (Tone, String) =
      if replica.flags.isDown {
        (.bad, "Down")
      } else if !replica.isFollowing {
        (.warning, "Not replicating")
      } else {
        (.good, lag ?? "Replicating")
      }
    var details = [replica.isPromotable ? "Can be promoted" : "Cannot be promoted"]
    details.append("priority \(replica.priority)")
    if !replica.isFollowing, let lagBytes { details.append("\(size(bytes: lagBytes)) behind") }
    self.init(
      role: "Replica", name: "\(replica.address)", tone: tone, state: state,
      details: details.joined(separator: ", "))
  }

  init(_ sentinel: TrackerStatus.Sentinel, master: NodeAddress?) {
    let (tone, state) = Self.condition(of: sentinel, master: master)
    let epoch = sentinel.configEpoch.map { ", epoch \($0)" } ?? ""
    let report = sentinel.master.map { "Reports master \($0)\(epoch)" }
    self.init(
      role: "Sentinel", name: "\(sentinel.address)", tone: tone, state: state,
      details: sentinel.failure ?? report ?? "")
  }

  private static func condition(of sentinel: TrackerStatus.Sentinel, master: NodeAddress?)
    -> (Tone, String)
  {
    guard sentinel.isReachable else { return (.bad, "Unreachable") }
    if sentinel.isForeign { return (.warning, "Other deployment") }
    switch sentinel.opinion {
    case nil: return (.warning, "Master unknown")
    case .leads?: return (.warning, "Leading a failover")
    case .tilted?: return (.warning, "In TILT mode")
    // The remaining opinions would be about another node than the one in the diagram.
    case _ where master != nil && sentinel.master != master: return (.warning, "Different master")
    case .up?: return (.good, "Sees master up")
    case .silent?: return (.warning, "No reply from master")
    case .down?: return (.warning, "Sees master down")
    case .quorumDown?: return (.warning, "Quorum: master down")
    }
  }
}

extension Snapshot {
  var replicaNodes: [Node] {
    monitor.replicas.map { Node($0, lagBytes: behindBytes($0)) }.sorted { $0.name < $1.name }
  }

  var sentinelNodes: [Node] {
    monitor.sentinels.map { Node($0, master: monitor.view.address) }.sorted { $0.name < $1.name }
  }
}
