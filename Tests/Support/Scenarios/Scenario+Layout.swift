// SPDX-License-Identifier: Apache-2.0
import TestSupport

extension Scenario {
  /// How the servers are arranged. The initial values are those of the example files.
  ///
  /// With Sentinel, each node has a separate host, and the sentinels are spread over the first
  /// three hosts.
  package struct Layout: Sendable, CustomStringConvertible {
    package private(set) var sentinelCount = 3
    package private(set) var quorum = 2
    /// The `replica-priority` of each node, if they differ. The nodes with 0 come last.
    package private(set) var priorities: [Int] = []
    /// The nodes that take seconds to load their data.
    package private(set) var slowNodes: Set<Int> = []

    package init() {}

    init(_ mode: Mode, nodeCount: Int, _ random: inout SeededGenerator) {
      // The first nodes are the masters.
      let shardCount = mode == .cluster ? 3 : 1
      if nodeCount > shardCount, random.oneIn(2) {
        let first = shardCount * random.number(in: 1..<nodeCount / shardCount)
        slowNodes = Set(first..<first + shardCount)
      }
      guard mode == .sentinel else { return }
      sentinelCount = random.pick([3, 3, 5])
      quorum = random.oneIn(2) ? majority : random.number(in: 1..<sentinelCount + 1)
      guard random.oneIn(2) else { return }
      priorities = (0..<nodeCount).map { _ in random.pick([10, 100, 100]) }
      if random.oneIn(3) { priorities.append(0) }
    }

    /// The first sentinel, which a daemon asks for a fast failover, is on the third host.
    package static func host(ofSentinel index: Int) -> Int { (index + 2) % 3 }

    /// The number of replicas that are never promoted. No fault strikes them.
    package var copyCount: Int { priorities.count { $0 == 0 } }
    /// How many votes a sentinel needs to lead a failover.
    package var votesMin: Int { max(quorum, majority) }
    var majority: Int { sentinelCount / 2 + 1 }
    /// The most sentinels that one host has.
    var sentinelsPerHostMax: Int { (sentinelCount + 2) / 3 }
    /// Whether one host's sentinels can promote its replica when they return from a partition.
    var isQuorumOnOneHost: Bool { quorum <= sentinelsPerHostMax }

    package var description: String {
      "quorum \(quorum) of \(sentinelCount)"
        + (priorities.isEmpty ? "" : ", priorities \(priorities)")
        + (slowNodes.isEmpty ? "" : ", nodes \(slowNodes.sorted()) load slowly")
    }
  }
}
