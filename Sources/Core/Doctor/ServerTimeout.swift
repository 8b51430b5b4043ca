// SPDX-License-Identifier: Apache-2.0

/// How long the servers let a master stay silent before they replace it.
package struct ServerTimeout: Sendable, Equatable {
  /// Long enough for a fork or a slow command, and for Holdfast to detect a failure first.
  package static let recommendedMilliseconds: Int64 = 5000
  /// With less, a fork or a slow command can trigger a failover.
  static let safeMillisecondsMin: Int64 = 1000
  /// A fast failover is requested only while the sentinels' own timers have at least 2.5 s left.
  static let fastFailoverMillisecondsMin: Int64 = 3000

  package let milliseconds: Int64
  let isCluster: Bool

  package init(milliseconds: Int64, isCluster: Bool) {
    // A server may report any number.
    self.milliseconds = min(max(milliseconds, 0), 1 << 53)
    self.isCluster = isCluster
  }

  package static func name(isCluster: Bool) -> String {
    isCluster ? "cluster-node-timeout" : "down-after-milliseconds"
  }

  /// The command that sets the recommended value on a sentinel or, without a name, a cluster node.
  package static func command(masterName: String?) -> [String] {
    (masterName.map { ["SENTINEL", "SET", $0] } ?? ["CONFIG", "SET"])
      + [name(isCluster: masterName == nil), "\(recommendedMilliseconds)"]
  }

  package var name: String { Self.name(isCluster: isCluster) }

  /// How long requests must be able to wait. A cluster needs up to 1.5 times its timeout to detect
  /// a failure; the rest is for the failover.
  var waitMillisecondsMin: Int64 { isCluster ? milliseconds * 3 / 2 + 2000 : milliseconds + 3000 }

  /// The problem and its fix, if requests would fail before the servers replace a master.
  package func warning(waitMilliseconds: Int64, masterName: String?) -> String? {
    guard waitMillisecondsMin > waitMilliseconds else { return nil }
    let command = Self.command(masterName: masterName).joined(separator: " ")
    let lower = "Run \(command) on every \(isCluster ? "node" : "sentinel"), or raise"
    return "\(name) is \(milliseconds), so requests can fail before the servers replace a master: "
      + "they wait only \(waitMilliseconds) ms. "
      + "\(milliseconds > Self.recommendedMilliseconds ? lower : "Raise") "
      + "failover.waitMilliseconds to \(waitMillisecondsMin)."
  }
}

extension DeploymentFacts {
  /// The value on each sentinel, or on each node of a cluster.
  private var serverTimeouts: [Int64] {
    let name = ServerTimeout.name(isCluster: cluster != nil)
    return (cluster == nil ? reachableSentinels : reachableNodes).compactMap { $0.number(name) }
  }

  /// The longest of the servers' timeouts; nil if none is known.
  package var serverTimeout: ServerTimeout? {
    serverTimeouts.max().map { ServerTimeout(milliseconds: $0, isCluster: cluster != nil) }
  }

  /// The shortest `down-after-milliseconds`, if it leaves no time for a fast failover.
  package var timeoutTooShortForFastFailover: Int64? {
    guard cluster == nil, let value = serverTimeouts.min() else { return nil }
    return value < ServerTimeout.fastFailoverMillisecondsMin ? value : nil
  }

  var doesTimeoutOutlastWait: Bool { serverTimeout?.waitMillisecondsMin ?? 0 > waitMilliseconds }
}
