// SPDX-License-Identifier: Apache-2.0

/// Plans the switchovers that spread a cluster's masters evenly over its hosts. Pure.
package enum MasterSpread {
  /// A master, and its replicas that can be promoted.
  package typealias Shard = (master: NodeAddress, replicas: [NodeAddress])

  package struct Move: Equatable, Sendable {
    package let master: NodeAddress
    package let replica: NodeAddress
  }

  /// The switchovers, at most one for each shard; empty if no placement is more even.
  package static func plan(_ shards: [Shard]) -> [Move] {
    var masters = shards.map(\.master)
    var order: [Int] = []
    // Each chain lowers the sum of the hosts' squared counts, so this ends.
    while let chain = nextChain(shards, masters) {
      for (shard, node) in chain.reversed() {
        masters[shard] = node
        if !order.contains(shard) { order.append(shard) }
      }
    }
    return order.filter { masters[$0].host != shards[$0].master.host }
      .map { Move(master: shards[$0].master, replica: masters[$0]) }
  }

  private typealias Chain = [(shard: Int, node: NodeAddress)]

  /// Finds a way from a host to one with at least two masters fewer. It can take several moves,
  /// because a shard need not have a replica on every host.
  private static func nextChain(_ shards: [Shard], _ masters: [NodeAddress]) -> Chain? {
    let byHost = Dictionary(grouping: masters.indices) { masters[$0].host }
    func count(_ host: String) -> Int { byHost[host]?.count ?? 0 }
    for source in byHost.keys.sorted(by: { (count($1), $0) < (count($0), $1) }) {
      var queue: ArraySlice<(host: String, chain: Chain)> = [(source, [])]
      var seen: Set = [source]
      while let (host, chain) = queue.popFirst() {
        if count(host) + 1 < count(source) { return chain }
        for shard in byHost[host] ?? [] {
          for node in [shards[shard].master] + shards[shard].replicas
          where seen.insert(node.host).inserted {
            queue.append((node.host, chain + [(shard, node)]))
          }
        }
      }
    }
    return nil
  }
}
