// SPDX-License-Identifier: Apache-2.0
import Platform
import Doctor
import Failover
import Gateway
import Glibc
import Proxy
import Monitor
import Settings
import Systemd

/// The parts of a running daemon that operators ask about.
package struct RunningDaemon: Sendable {
  let gateway: Gateway
  let monitor: TopologyMonitor
  let events: EventLog
  let live: LiveSettings
  let troubles: Troubles
  let samples = SessionSamples()
  let recorder = TrafficRecorder()
  let certificates = CertificateWatch()
  let clusterTimeout = ServerSettingCache<Int64>()
  let minReplicas = ServerSettingCache<Int64>()
  let nodeChecks = ServerSettingCache<[DeploymentFacts.Server]>()
  let restartChecks = ServerSettingCache<[DeploymentFacts.Server]>()
  let version: String
  let commit: String
  private let started = ContinuousClock.now

  /// A daemon of these parts, which starts now.
  package init(
    gateway: Gateway, monitor: TopologyMonitor, events: EventLog, live: LiveSettings,
    troubles: Troubles, version: String, commit: String
  ) {
    self.gateway = gateway
    self.monitor = monitor
    self.events = events
    self.live = live
    self.troubles = troubles
    self.version = version
    self.commit = commit
  }

  /// Databases that the settings name now, and Redis does not let this daemon select.
  var refusedDatabases: [(number: Int, reason: String)] {
    let named = live.current.databases
    return gateway.refusedDatabases.filter { named.contains($0.number) }
  }

  /// The recorded faults, a shortage of replicas, a missing write lease, half-open slots, seeds of
  /// another cluster, a nearly full pool, and a rotated password that Redis rejects.
  var currentTroubles: [Troubles.Trouble] {
    let part = "redis.passwordFile"
    let status = monitor.status
    let shortage = ReplicaShortage(status, live.current.durability)
    let derived = [
      shortage?.trouble, WriteLeaseLapse(status, live.current)?.trouble,
      status.cluster?.halfOpenTrouble,
      status.cluster?.foreignSeedTrouble,
      status.slowNodeTrouble(isAvoided: live.current.failover.avoidsSlowNodes),
    ]
    let recorded = troubles.all + derived.compactMap { $0 } + poolTroubles
    guard gateway.isPasswordRejected, !recorded.contains(where: { $0.part == part }) else {
      return recorded
    }
    let rejected = Troubles.Trouble(
      part: part, text: "\(part): Redis rejects the new password, so no failover can be followed",
      advice: "Correct the file, or add the password in Redis, before you remove the old one.")
    return recorded + [rejected]
  }

  private var poolTroubles: [Troubles.Trouble] {
    DedicatedBudget.allCases.compactMap { budget in
      let (count, limit) = (
        gateway.dedicatedCount(in: budget), live.current.gateway.proxy.limit(of: budget)
      )
      // One process is refused at three quarters.
      guard limit > 0, count * 3 > limit * 2 else { return nil }
      return Troubles.Trouble(
        part: budget.setting,
        text: "\(count) of the \(limit) connections of \(budget.setting) are in use",
        advice:
          "At the limit, clients wait and then get OVERLOADED. Raise the setting, or find the "
          + "app with `holdfast clients`.")
    }
  }

  /// Asks all parts. Throws when the daemon is stopping.
  func snapshot() async throws -> Snapshot {
    var snapshot = Snapshot()
    snapshot.minReplicasToWrite = await minReplicasToWrite()
    snapshot.version = version
    snapshot.commit = commit
    snapshot.hostName = Self.hostName
    snapshot.wallMilliseconds = HostClock.wallMilliseconds
    snapshot.uptimeSeconds = started.duration(to: .now).components.seconds
    snapshot.nowMilliseconds = TopologyMonitor.nowMilliseconds
    snapshot.settings = live.current
    snapshot.unappliedSettings = live.unapplied
    snapshot.counts = try await gateway.statistics()
    snapshot.monitor = monitor.status.including(snapshot.counts.connectionProblem)
    snapshot.traffic = try await gateway.traffic()
    snapshot.history = recorder.history
    snapshot.links = try await gateway.upstreams()
    snapshot.failovers = gateway.refreshReports()
    snapshot.locks = gateway.lockStatistics
    snapshot.contendedLocks = gateway.contendedLocks(countMax: SessionTables.locksMax)
    snapshot.refusedDatabases = refusedDatabases
    snapshot.unfinishedHandshakes = gateway.unfinishedHandshakes
    snapshot.troubles = currentTroubles
    snapshot.eventCounts = events.counts
    snapshot.droppedEvents = events.journal.droppedCount
    snapshot.leftOutEvents = events.leftOutCount
    snapshot.activeSessions = samples.active
    snapshot.largestUserSessions = samples.largestUser
    snapshot.keysWithoutTTL = samples.withoutTTL
    snapshot.certificateEnds = certificates.ends
    return snapshot
  }

  private static var hostName: String {
    var name = [CChar](repeating: 0, count: 256)
    guard gethostname(&name, name.count - 1) == 0 else { return "" }
    return String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
  }
}
