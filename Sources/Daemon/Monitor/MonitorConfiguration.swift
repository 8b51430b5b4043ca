// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOSSL
import RESP
import Resolver

/// TLS settings for connections to sentinels or Redis nodes.
package struct TLS: Sendable {
  /// Returns the TLS context. It is called for each connection, so that renewed certificates take
  /// effect immediately.
  package var context: @Sendable () -> NIOSSLContext
  /// The name that certificates must have; nil for the host name being connected to.
  package var serverName: String?

  /// Creates TLS settings.
  package init(context: @escaping @Sendable () -> NIOSSLContext, serverName: String?) {
    self.context = context
    self.serverName = serverName
  }
}

/// What a `TopologyMonitor` watches, and how.
package struct MonitorConfiguration: Sendable {
  /// Where the master comes from.
  package enum Mode: Sendable {
    /// Discover the master through these seed sentinels, which are never dropped.
    case sentinels(addresses: [NodeAddress], masterName: String)
    /// One fixed Redis, for development and small sites.
    case fixed(NodeAddress)
    /// The shards of a cluster.
    case cluster(ClusterWatch)
  }

  /// Times, all in milliseconds.
  package struct Timings: Sendable {
    /// The timeout for resolving a name and connecting.
    package var connectTimeoutMilliseconds: Int64 = 500
    /// The timeout for one pipeline of queries to a sentinel, and for `AUTH`.
    package var queryTimeoutMilliseconds: Int64 = 500
    /// The timeout for a probe. A slower node is not used until it answers in time.
    package var probeTimeoutMilliseconds: Int64 = 500
    /// The poll interval while everything is healthy, ±20%. The master is probed three times as
    /// often.
    package var pollMilliseconds: Int64 = 5000
    /// The interval for an awaited node, and for a sentinel without a subscription, ±20%.
    package var urgentPollMilliseconds: Int64 = 100
    /// The minimum interval between pings on a subscription.
    package var subscriptionPingMilliseconds: Int64 = 2500
    /// A subscription is closed if a ping goes unanswered for this long.
    package var subscriptionSilenceMilliseconds: Int64 = 2500
    /// The longest wait before a failed connection is tried again.
    package var backoffMaxMilliseconds: Int64 = 2000
    /// The wait after credentials were refused.
    package var refusedBackoffMilliseconds: Int64 = 5000
    /// How long failover must be impossible before requests fail immediately.
    package var impossibleAfterMilliseconds = TrackerConfiguration.usualImpossibleAfterMilliseconds
    /// How long a promoted replica accepts writes without a majority's confirmation.
    package var provisionalMilliseconds = TrackerConfiguration.usualProvisionalMilliseconds
    /// How long writes stay fenced for a failover whose leader is unreachable.
    package var waitMilliseconds = FailoverPolicy.defaultWaitMilliseconds

    /// The defaults.
    package init() {}
  }

  /// Where the master comes from.
  package var mode: Mode
  /// Nil unless the mode is ``Mode/cluster(_:)``.
  var cluster: ClusterWatch? { if case .cluster(let watch) = mode { watch } else { nil } }
  /// Called for each connection to a sentinel; returns nil to skip `AUTH`.
  package var sentinelCredentials: @Sendable () -> Credentials?
  /// Called for each connection to a Redis node; returns nil to skip `AUTH`.
  package var redisCredentials: @Sendable () -> Credentials?
  /// TLS for sentinels; nil for plain TCP.
  package var sentinelTLS: TLS?
  /// TLS for Redis nodes; nil for plain TCP.
  package var redisTLS: TLS?
  /// The resolver that all components share, along with its cached addresses.
  package var names: NameResolver
  /// The prefix of the monitor's client names. Each connection appends its purpose.
  package var connectionName = "holdfast"
  /// Timeouts and intervals.
  package var timings: Timings
  /// What the monitor does about failovers.
  package var policy: FailoverPolicy
  /// Called on the monitor's loop when a node becomes slow or recovers. Must not block.
  package var onSlowNode: @Sendable (NodeAddress, _ isSlow: Bool) -> Void = { _, _ in }
  /// Called when this host has restricted a sentinel to voting, or restored it. Must not block.
  package var onVoteOnly: @Sendable (NodeAddress, _ isVoteOnly: Bool) -> Void = { _, _ in }
  /// How many commands apps have sent. An idle host pings the masters less often.
  package var commandCount: @Sendable () -> UInt64 = { 0 }
  /// Whether writes wait until the sentinels have confirmed a promotion.
  package var areWritesReplicated: @Sendable () -> Bool = { DurabilityPolicy().mode == .replicated }
  /// Called on the monitor's loop when an automatic switchover starts or cannot. Must not block.
  package var onMasterMove: @Sendable (MasterPlacement.Move, _ failure: String?) -> Void = { _, _ in
  }
  /// The masters that the previous process last saw.
  package var savedMasters: [SeenMaster] = []
  /// Called on the monitor's loop after each attempt to repoint a replica. Must not block.
  package var onRepointed: @Sendable (RepointingResult) -> Void = { _ in }

  /// Creates a configuration, by default without credentials or TLS.
  package init(
    mode: Mode,
    sentinelCredentials: @escaping @Sendable () -> Credentials? = { nil },
    redisCredentials: @escaping @Sendable () -> Credentials? = { nil },
    sentinelTLS: TLS? = nil,
    redisTLS: TLS? = nil,
    names: NameResolver = NameResolver(),
    timings: Timings = Timings(),
    policy: FailoverPolicy
  ) {
    self.mode = mode
    self.sentinelCredentials = sentinelCredentials
    self.redisCredentials = redisCredentials
    self.sentinelTLS = sentinelTLS
    self.redisTLS = redisTLS
    self.names = names
    self.timings = timings
    self.policy = policy
  }
}
