// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// An error by which a cluster node declines a command without executing it.
enum Redirect: Equatable {
  /// Another node owns the slot.
  case moved(HashSlot, Endpoint)
  /// The slot is being migrated, and the command's keys can only be at the importing node.
  case ask(HashSlot, Endpoint)
  /// The slot is being migrated, and the command's keys are split between two nodes.
  case tryAgain
  case clusterDown
  /// The node knows no owner of the slot.
  case unassigned

  struct Endpoint: Equatable {
    /// Nil if the node has the same host as the one that replied, or its host is unknown.
    let host: String?
    let port: Int
  }

  /// No redirect is longer, and other replies can be very long.
  private static let bytesMax = 512

  /// Returns nil for any other reply.
  init?(_ reply: some Collection<UInt8>) {
    guard reply.first == UInt8(ascii: "-"), reply.count <= Self.bytesMax else { return nil }
    let words = String(decoding: reply.dropFirst().dropLast(2), as: UTF8.self).split(separator: " ")
    switch words.first {
    case "TRYAGAIN": self = .tryAgain
    case "CLUSTERDOWN": self = words.last == "served" ? .unassigned : .clusterDown
    case "MOVED", "ASK":
      // An IPv6 address has no brackets here, so the port follows the last colon.
      guard words.count == 3, let slot = Int(words[1]).flatMap(HashSlot.init(index:)),
        let colon = words[2].lastIndex(of: ":"), let port = Int(words[2][colon...].dropFirst())
      else { return nil }
      let host = String(words[2][..<colon])
      let endpoint = Endpoint(host: host.isEmpty || host == "?" ? nil : host, port: port)
      self = words[0] == "ASK" ? .ask(slot, endpoint) : .moved(slot, endpoint)
    default: return nil
    }
  }

  /// Why a command timed out if this was the last reply to it.
  var reason: String {
    switch self {
    case .moved(let slot, _): "no verified master owns hash slot \(slot)"
    case .ask, .tryAgain: "the command's hash slot is being migrated; run holdfast doctor"
    case .clusterDown: "the cluster is down"
    case .unassigned: "no shard owns the command's hash slot; run holdfast doctor"
    }
  }
}

// Redirects without a host. Behind a load balancer, the port identifies the node. Otherwise all
// nodes may use one port, and only the topology shows where the slot went.
extension ClusterView {
  /// The only other shard whose master uses this port. A node never redirects to itself.
  func shard(atPort port: Int, besides source: Int) -> Int? {
    let found = shards.indices.filter { $0 != source && shards[$0].address?.port == port }
    return found.count == 1 && shards[found[0]].isServing ? found[0] : nil
  }

  /// The shard that an `ASK` without a host refers to, if the slot's migration is known.
  func shard(importing slot: HashSlot, at endpoint: Redirect.Endpoint) -> Int? {
    guard endpoint.host == nil, let index = migrationTargets[slot.index] else { return nil }
    return shards[index].isServing ? index : nil
  }
}
