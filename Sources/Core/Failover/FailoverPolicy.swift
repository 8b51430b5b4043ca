// SPDX-License-Identifier: Apache-2.0

/// What the daemon does about failovers. The initial values are the defaults of the settings in the
/// section `failover`, for Sentinel and a cluster.
package struct FailoverPolicy: Sendable, Equatable {
  /// The default of `failover.waitMilliseconds`, which a reload can change.
  package static let defaultWaitMilliseconds: Int64 = 15_000

  /// Which promotions are followed before a sentinel announces them.
  package var earlyCutOver = EarlyCutOver.always
  /// Whether to trigger a failover when the master is provably dead.
  package var usesFastFailover = true
  /// How long the master's host may be silent; 0 for no limit.
  package var hostLossMilliseconds: Int64 = 0
  /// Whether writes stop waiting for a slow replica, and a slow master is replaced.
  package var avoidsSlowNodes = false
  /// Whether to point the other replicas at a promoted node before Sentinel does.
  package var repointsReplicas = true
  /// Whether a crashed master stays down until it has been replaced.
  package var hasSafeRestarts = false
  /// Whether a cluster's masters are spread over its hosts without an operator.
  package var spreadsMasters = false
  /// What happens to requests while no failover is possible.
  package var whenImpossible = WhenImpossible.fail

  /// The defaults.
  package init() {}

  /// Nil unless a master whose host is silent is replaced.
  package var hostLoss: HostLossTiming? { HostLossTiming(limitMilliseconds: hostLossMilliseconds) }

  /// The same policy for a monitor that never acts on the servers.
  package var watchingOnly: FailoverPolicy {
    var policy = self
    (policy.usesFastFailover, policy.repointsReplicas) = (false, false)
    (policy.hostLossMilliseconds, policy.avoidsSlowNodes, policy.spreadsMasters) = (0, false, false)
    return policy
  }
}
