// SPDX-License-Identifier: Apache-2.0

import Failover
import Resolver

/// Resolves the host names that sentinels list in advance, so that a failover during a DNS outage
/// can reach a node that was never used before.
///
/// Sentinel lists host names with `announce-hostnames yes` (`sentinel.c`, `announceSentinelAddr`).
struct ListedNames {
  /// The maximum number of names from one sentinel.
  static let namesMax = 64
  static let refreshMilliseconds: Int64 = 30_000

  private let names: NameResolver
  private var bySentinel: [NodeAddress: Set<String>] = [:]
  private var refreshAt: Int64 = .min

  init(_ names: NameResolver) { self.names = names }

  /// Records a sentinel's lists and resolves the new names.
  mutating func update(from poll: SentinelPoll) {
    guard let replicas = poll.replicas, let peers = poll.peers else { return }
    let addresses: [NodeAddress] =
      [poll.master].compactMap { $0 } + replicas.map(\.address) + peers.map(\.address)
    let hosts = addresses.map(names.reachable).filter { !$0.isLiteral }.map(\.host)
    let listed = Set(hosts.prefix(Self.namesMax))
    guard listed != bySentinel[poll.address] ?? [] else { return }
    names.lookAhead(listed.subtracting(all))
    bySentinel[poll.address] = listed
  }

  mutating func forget(_ sentinel: NodeAddress) { bySentinel[sentinel] = nil }

  /// Resolves all names again if the refresh interval has passed.
  mutating func refresh(_ now: Int64) {
    guard now >= refreshAt else { return }
    refreshAt = now + Self.refreshMilliseconds
    names.lookAhead(all)
  }

  private var all: Set<String> { bySentinel.values.reduce(into: []) { $0.formUnion($1) } }
}
