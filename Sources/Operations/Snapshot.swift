// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import SentinelMonitor
import Sessions
import Settings
import Systemd

/// The state of the daemon at one moment. The status screen, `top` and the metrics are made of it.
struct Snapshot: Sendable {
  var version = ""
  var uptimeSeconds: Int64 = 0
  /// The time by the clock that dates fences.
  var nowMilliseconds: Int64 = 0
  var settings = Settings()
  var monitor = TrackerStatus()
  var counts = ShardStatistics()
  /// What the master refuses at present, with its reason; nil where nothing is known to be refused.
  var trouble: MasterTrouble? {
    counts.trouble.flatMap { $0.lasts(atMilliseconds: nowMilliseconds) ? $0 : nil }
  }
  /// Nil: not known.
  var traffic: Traffic?
  var links: [UpstreamView] = []
  var failovers = FailoverReports()
  var locks = LockStatistics()
  /// Databases that the settings name and Redis refuses, with its reason.
  var refusedDatabases: [(number: Int, reason: String)] = []
  /// Clients at the TLS entrance that did not agree on TLS, since the start.
  var unfinishedHandshakes = 0
  var troubles: [Troubles.Trouble] = []
  /// Events by kind.
  var eventCounts: [Event: UInt64] = [:]
  /// Log events lost because too many waited.
  var droppedEvents = 0
  /// Log events left out because there were too many of their kind.
  var leftOutEvents = 0
  /// Living sessions of all hosts; nil: not known.
  var activeSessions: Int64?
  /// Sessions of the user who has most, where they are very many; nil: not known.
  var largestUserSessions: Int64?
  /// Session keys without a time to live; nil: not looked for yet.
  var keysWithoutTTL: Int64?
  /// Whether the settings were taken when they were read last.
  var areSettingsTaken: Bool { !troubles.contains { $0.part == Reloader.part } }

  /// How far a replica is behind; nil: not known. Sentinels tell offsets only every ten seconds. So
  /// one that follows is compared with the furthest replica, and one that does not with the master.
  func behindBytes(_ replica: ReplicaRecord) -> Int64? {
    guard replica.offset > 0 else { return nil }
    let furthest = monitor.replicas.map(\.offset).max() ?? 0
    let end = replica.isFollowing ? furthest : max(furthest, monitor.masterOffset ?? 0)
    return Int64(clamping: end - min(replica.offset, end))
  }
}
