// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Proxy
import Monitor
import Sessions
import Settings
import Systemd

/// The state of the daemon at one moment. `status`, `top` and the metrics are built from it.
struct Snapshot: Sendable {
  var version = ""
  var commit = ""
  var hostName = ""
  /// The time of day, in milliseconds since the Unix epoch.
  var wallMilliseconds: Int64 = 0
  var uptimeSeconds: Int64 = 0
  /// The current time on the monitor's clock.
  var nowMilliseconds: Int64 = 0
  var settings = Settings()
  var unappliedSettings = UnappliedSettings()
  /// Nil if unset or unknown.
  var minReplicasToWrite: Int?
  var monitor = TrackerStatus()
  var counts = WorkerStatistics()
  /// The error with which the master is currently rejecting commands, if any.
  var trouble: MasterTrouble? {
    counts.trouble.flatMap { $0.lasts(atMilliseconds: nowMilliseconds) ? $0 : nil }
  }
  /// Nil if unknown.
  var traffic: Traffic?
  /// Empty unless `metrics.listen` is set.
  var history = TrafficHistory()
  var links: [UpstreamView] = []
  var failovers = FailoverReports()
  var locks = LockStatistics()
  var contendedLocks: [LockView] = []
  /// Configured databases that Redis rejects, with its error.
  var refusedDatabases: [(number: Int, reason: String)] = []
  /// Failed handshakes on the TLS listener since startup.
  var unfinishedHandshakes = 0
  var troubles: [Troubles.Trouble] = []
  /// Nil if unknown. Only `RunningDaemon.statusSnapshot()` sets it.
  var serverTimeout: ServerTimeout?
  /// What would happen at each node's restart. Only `statusSnapshot()` sets it.
  var restartFacts: [DeploymentFacts.Server] = []
  /// What the nodes have recently answered on a new connection. `checkedSnapshot()` sets it.
  var checkedNodes: [DeploymentFacts.Server] = []
  /// Events by kind.
  var eventCounts: [Event: UInt64] = [:]
  /// Log events lost because the queue was full.
  var droppedEvents = 0
  /// Log events suppressed by rate limiting.
  var leftOutEvents = 0
  /// Live sessions on all hosts, or nil if unknown.
  var activeSessions: Int64?
  /// The largest session count of any user, or nil if it is unknown or unremarkable.
  var largestUserSessions: Int64?
  /// Session keys without a TTL, or nil before the first scan.
  var keysWithoutTTL: Int64?
  /// When certificates expire, in seconds since 1970, by setting or server address.
  var certificateEnds: [String: Int] = [:]
  /// Whether the last reload succeeded.
  var areSettingsTaken: Bool { !troubles.contains { $0.part == Reloader.part } }

  /// A replica's lag, or nil if unknown. Sentinels refresh offsets only every ten seconds, so the
  /// master's own report comes first. Any other connected replica is compared with the most
  /// advanced one, and only a disconnected one with the master.
  func behindBytes(_ replica: ReplicaRecord) -> Int64? {
    if monitor.layout?.isInSync(replica.address) == true { return 0 }
    guard replica.offset > 0 else { return nil }
    let furthest = monitor.replicas.map(\.offset).max() ?? 0
    let end = replica.isFollowing ? furthest : max(furthest, monitor.masterOffset ?? 0)
    return Int64(clamping: end - min(replica.offset, end))
  }
}
