// SPDX-License-Identifier: Apache-2.0

/// The certificates of all servers, as files in PEM.
package struct TLSFiles: Sendable {
  /// The certificate authority.
  package var authority: String
  /// The certificate of all servers; it names 127.0.0.1.
  package var certificate: String
  /// Its key.
  package var key: String

  /// A set of files.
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
  /// The number of replicas.
  package var replicas = 2
  /// Sentinels; 0 for none.
  package var sentinels = 3
  /// How many sentinels must agree that the master is down.
  package var quorum = 2
  /// Sentinel's `down-after-milliseconds`. With less, a busy machine
  /// makes sentinels replace masters that live.
  package var downAfterMilliseconds = 1000
  /// Sentinel's failover-timeout.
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
  /// Whether a ``Relay`` stands in front of each Redis node and each sentinel, and all (each other
  /// included) know them by the relays' ports alone.
  package var relayed = false
  /// With these all speak TLS to each other, and to clients, on the ports that they are known by.
  /// The lab itself asks on other ports, without.
  package var tls: TLSFiles?
  /// More lines for the configuration of each Redis node, such as `maxmemory 10mb`.
  package var extraRedis: [String] = []
  /// More lines for each sentinel's configuration.
  package var extraSentinel: [String] = []

  /// One master, two replicas, three sentinels.
  package init() {}

  /// The defaults with changes.
  package init(_ change: (inout TopologyOptions) -> Void) {
    change(&self)
  }

  func redisConfiguration(announcedPort: Int, replicaOf master: Int?) -> [String] {
    var lines = [
      "save \"\"", "appendonly \(appendOnly ? "yes" : "no")",
      // By default a write may be answered before it reaches the file, while the disk is busy.
      "appendfsync always", "repl-diskless-sync-delay 0",
      "tcp-backlog 511", "replica-announce-ip 127.0.0.1", "replica-announce-port \(announcedPort)",
      // Replicas find out soon that a frozen or cut-off master is gone.
      "repl-ping-replica-period 1",
    ]
    if let password { lines += ["requirepass \(password)", "masterauth \(password)"] }
    if let master { lines.append("replicaof 127.0.0.1 \(master)") }
    return lines + extraRedis
  }

  /// Each sentinel gets the ids of the others, which saves the seconds in which they would find
  /// each other.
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
