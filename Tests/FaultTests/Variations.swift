// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport

extension TopologyOptions {
  /// For tests of Sentinel's own failover. The timeout leaves no time for a fast failover.
  static func quickToFailOver(_ change: (inout Self) -> Void = { _ in }) -> Self {
    Self {
      $0.downAfterMilliseconds = downAfterMillisecondsMin
      change(&$0)
    }
  }

  /// No sentinel starts or aborts a failover on its own before the test times out.
  static func slowToFailOver(_ change: (inout Self) -> Void = { _ in }) -> Self {
    Self {
      ($0.downAfterMilliseconds, $0.failoverTimeoutMilliseconds) = (120_000, 120_000)
      change(&$0)
    }
  }
}

extension RedisCluster.Options {
  /// A cluster that starts no failover by itself within a request's deadline. Each master has one
  /// replica.
  static var slowToFailOver: Self { Self { $0.nodeTimeoutMilliseconds = 120_000 } }

  /// The same with two replicas per master.
  static var slowToFailOverWithTwoReplicas: Self {
    recommended {
      $0.nodeTimeoutMilliseconds = slowToFailOver.nodeTimeoutMilliseconds
      // Redis would move another shard's spare replica to a new master while that has none.
      $0.extraConfiguration = ["cluster-migration-barrier 9"]
    }
  }
}

extension TestRun {
  /// The cases of a test, followed by the similar ones that only the long tier runs.
  static func cases<Case>(_ always: [Case], long: [Case]) -> [Case] {
    isLong ? always + long : always
  }
}
