// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@testable import ServerGuard

/// The rule: a guard takes over only if the silent nodes cannot have elected a master themselves.
@Suite struct TakeoverTests {
  /// Three hosts with one node of each shard. A node's port is its shard.
  private struct Site {
    /// The host of each shard's master.
    var masters: [Int]
    var epochs: [UInt64] = [1, 2, 3]

    static func address(_ host: Int, _ shard: Int) -> NodeAddress {
      NodeAddress(host: "h\(host)", port: shard + 1)
    }

    mutating func promote(_ host: Int, _ shard: Int) {
      (masters[shard], epochs[shard]) = (host, (epochs.max() ?? 0) + 1)
    }

    func table(_ ownHost: Int, _ ownShard: Int) -> ClusterNodeTable {
      ClusterNodeTable(
        nodes: (0..<9).map { index in
          let (host, shard) = (index / 3, index % 3)
          var node = ClusterNode(id: "\(host).\(shard)", address: Self.address(host, shard))
          (node.isMyself, node.epoch) = (host == ownHost && shard == ownShard, epochs[shard])
          node.isMaster = masters[shard] == host
          node.masterID = node.isMaster ? nil : "\(masters[shard]).\(shard)"
          if node.isMaster { node.slots = SlotSet(shard..<shard + 1) }
          return node
        })
    }
  }

  private static let placements: [[Int]] = (0..<27).map { [$0 % 3, $0 / 3 % 3, $0 / 9] }

  private static func nodes(on hosts: [Int]) -> Set<NodeAddress> {
    Set(hosts.flatMap { host in (0..<3).map { Site.address(host, $0) } })
  }

  private func obstacle(
    saved: ClusterNodeTable, running: [ClusterNodeTable], stopped: Set<NodeAddress>
  ) throws -> String? {
    let tables = try running.map { (try #require($0.myself?.address), $0) }
    return SilentNodes(
      saved: saved, running: Dictionary(uniqueKeysWithValues: tables), stopped: stopped
    ).takeoverObstacle(for: Site.address(2, 0))
  }

  /// The first host is silent. It can elect only with two masters, and the third one's replica.
  @Test(arguments: placements, [false, true])
  func takeoverWaitsOnlyIfTheUnreachableHostCouldWinAnElection(masters: [Int], isColdStart: Bool)
    throws
  {
    let site = Site(masters: masters)
    let running =
      isColdStart ? [site.table(2, 0)] : (4..<9).map { site.table($0 / 3, $0 % 3) }
    let stopped = Self.nodes(on: [1, 2])
    let obstacle = try obstacle(saved: site.table(1, 0), running: running, stopped: stopped)
    #expect((obstacle != nil) == (masters.count { $0 == 0 } == 2))
    #expect(obstacle?.contains("CLUSTER FAILOVER TAKEOVER to h2:1") ?? true)
    // Once the host has booted, its guards show that its nodes do not run.
    let all = Self.nodes(on: [0, 1, 2])
    #expect(try self.obstacle(saved: site.table(1, 0), running: running, stopped: all) == nil)
  }

  /// The hosts were shut down one after another, so the last one got all masters.
  @Test func takesOverEveryShardOfAHostThatHadThemAll() throws {
    var site = Site(masters: [1, 2, 0])
    let saved = site.table(1, 0)
    site.promote(2, 0)
    var running = [site.table(2, 2)]
    for shard in 0..<2 {
      site.promote(0, shard)
      running.append(site.table(2, shard))
    }
    let stopped = Self.nodes(on: [1])
    #expect(try obstacle(saved: saved, running: running, stopped: stopped) == nil)
    // The promoted node lists its former master as a master without slots.
    site.promote(2, 1)
    running[2] = site.table(2, 1)
    (running[2].nodes[1].isMaster, running[2].nodes[1].masterID) = (true, nil)
    #expect(try obstacle(saved: saved, running: running, stopped: stopped) == nil)
  }
}
