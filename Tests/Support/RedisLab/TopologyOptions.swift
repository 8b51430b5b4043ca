// SPDX-License-Identifier: Apache-2.0

/// The paths of the PEM files that all servers use.
package struct TLSFiles: Sendable {
  /// The CA certificate.
  package var authority: String
  /// The server certificate, which must be valid for 127.0.0.1.
  package var certificate: String
  /// The certificate's private key.
  package var key: String

  package init(authority: String, certificate: String, key: String) {
    self.authority = authority
    self.certificate = certificate
    self.key = key
  }

  func configuration(port: Int) -> [String] {
    [
      "tls-port \(port)", "tls-cert-file \(certificate)", "tls-key-file \(key)",
      "tls-ca-cert-file \(authority)", "tls-auth-clients no", "tls-replication yes",
    ]
  }
}

/// The size and the settings of a topology.
package struct TopologyOptions: Sendable {
  /// A sentinel reconnects to a node only once a second, and a promotion closes its connections.
  /// With a timeout near that second, it can replace the master that it has just promoted.
  package static let downAfterMillisecondsMin = 2000

  /// The number of replicas.
  package var replicas = 2
  /// The number of sentinels, which may be 0.
  package var sentinels = 3
  /// How many sentinels must agree that the master is down.
  package var quorum = 2
  /// Sentinel's `down-after-milliseconds`.
  package var downAfterMilliseconds = Self.downAfterMillisecondsMin {
    didSet { precondition(downAfterMilliseconds >= Self.downAfterMillisecondsMin) }
  }
  /// Sentinel's `failover-timeout`.
  package var failoverTimeoutMilliseconds = 5000
  /// Whether ``Topology/waitUntilAgreed(timeoutMilliseconds:)`` leaves Sentinel's timers unchanged.
  /// Set it if the test depends on when Sentinel demotes a node.
  package var keepsSentinelTimers = false
  /// The name that the sentinels monitor the master under.
  package var masterName = "mymaster"
  /// `requirepass` and `masterauth` of all Redis nodes.
  package var password: String?
  /// `requirepass` of all sentinels.
  package var sentinelPassword: String?
  /// Whether Redis nodes write an append-only file, so that data survives a kill and a restart.
  package var appendOnly = false
  /// Whether each Redis node and sentinel is behind a ``Relay``. Clients and other nodes then know
  /// only the relays' ports.
  package var relayed = false
  /// Enables TLS on the announced ports, for clients and between nodes. The lab itself uses a
  /// second, unencrypted port.
  package var tls: TLSFiles?
  /// Extra configuration lines for each Redis node, such as `maxmemory 10mb`.
  package var extraRedis: [String] = []
  /// Extra configuration lines for each sentinel.
  package var extraSentinel: [String] = []

  /// One master, two replicas, three sentinels.
  package init() {}

  /// Starts from the defaults and applies `change`.
  package init(_ change: (inout TopologyOptions) -> Void) {
    change(&self)
  }

  func redisConfiguration(announcedPort: Int, replicaOf master: Int?) -> [String] {
    var lines = [
      "save \"\"", "appendonly \(appendOnly ? "yes" : "no")",
      // By default, a write may be acknowledged before it reaches the file if the disk is busy.
      "appendfsync always", "repl-diskless-sync-delay 0",
      "tcp-backlog 511", "replica-announce-ip 127.0.0.1", "replica-announce-port \(announcedPort)",
      // Lets replicas notice quickly that their master is frozen or unreachable.
      "repl-ping-replica-period 1",
    ]
    if let password { lines += ["requirepass \(password)", "masterauth \(password)"] }
    if let master { lines.append("replicaof 127.0.0.1 \(master)") }
    return lines + extraRedis
  }

  /// Each sentinel is configured with its peers, which saves several seconds of discovery.
  func sentinelConfiguration(
    announcedPort: Int, id: String, others: [(id: String, port: Int)], ports: [Int]
  ) -> [String] {
    var lines = [
      "sentinel myid \(id)", "sentinel announce-ip 127.0.0.1",
      "sentinel announce-port \(announcedPort)",
      "sentinel monitor \(masterName) 127.0.0.1 \(ports[0]) \(quorum)",
      "sentinel down-after-milliseconds \(masterName) \(downAfterMilliseconds)",
      "sentinel failover-timeout \(masterName) \(failoverTimeoutMilliseconds)",
      "sentinel parallel-syncs \(masterName) 1",
    ]
    if let password { lines.append("sentinel auth-pass \(masterName) \(password)") }
    if let sentinelPassword {
      lines += ["requirepass \(sentinelPassword)", "sentinel sentinel-pass \(sentinelPassword)"]
    }
    for port in ports.dropFirst() {
      lines.append("sentinel known-replica \(masterName) 127.0.0.1 \(port)")
    }
    for other in others {
      lines.append("sentinel known-sentinel \(masterName) 127.0.0.1 \(other.port) \(other.id)")
    }
    return lines + extraSentinel
  }
}
