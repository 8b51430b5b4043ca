// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import Monitor
import ServiceLifecycle
import Settings
import Systemd
import Wording

/// Keeps `STATUS=` up to date, checks the files of passwords and certificates, and logs failovers.
package struct StatusService: Service {
  private let daemon: RunningDaemon
  private let files: [any WatchedFiles]

  /// A service for this daemon, whose passwords and certificates are in `files`.
  package init(daemon: RunningDaemon, files: [any WatchedFiles]) {
    self.daemon = daemon
    self.files = files
  }

  /// Follows the monitor until the daemon stops.
  package func run() async throws {
    await cancelWhenGracefulShutdown {
      await withTaskGroup(of: Void.self) { tasks in
        tasks.addTask { await daemon.certificates.watch(daemon.monitor, daemon.live) }
        tasks.addTask { await HistoryKeeper(daemon).checkNewMasters() }
        await follow()
        tasks.cancelAll()
      }
    }
  }

  private func follow() async {
    var last = ""
    var (waiting, rounds) = (0, 0)
    var failing: [FailureCause] = []
    var announced: UInt64 = 0
    var shortage: ReplicaShortage?
    var lapse: WriteLeaseLapse?
    var history = HistoryKeeper(daemon)
    for await _ in daemon.monitor.turns {
      // Files are checked even while nothing connects: a broken file must be known before a
      // failover.
      for one in files { one.look() }
      let status = daemon.monitor.status
      logReplicaShortage(status, after: &shortage)
      logWriteLeaseLapse(status, after: &lapse)
      await announce(after: &announced, waiting: waiting)
      await history.saveIfChanged(status.seenMasters)
      let line = await statusLine(&waiting, &failing, &rounds)
      if line != last { Notify.status(line) }
      last = line
    }
  }

  private func logWriteLeaseLapse(_ status: TrackerStatus, after last: inout WriteLeaseLapse?) {
    let current = WriteLeaseLapse(status, daemon.live.current)
    if let event = WriteLeaseLapse.event(from: last, to: current) { daemon.events.post(event) }
    last = current
  }

  private func logReplicaShortage(_ status: TrackerStatus, after last: inout ReplicaShortage?) {
    let current = ReplicaShortage(status, daemon.live.current.durability, after: last)
    if let event = ReplicaShortage.event(from: last, to: current) { daemon.events.post(event) }
    last = current
  }

  /// Logs one line for each failover or outage that is over.
  private func announce(after announced: inout UInt64, waiting: Int) async {
    let reports = daemon.gateway.refreshReports()
    for report in reports.all where report.timeline.number > announced {
      let now = TopologyMonitor.nowMilliseconds
      guard report.timeline.outcome != .underway, let ended = report.timeline.endedMilliseconds,
        Self.hasStatistics(after: now - ended, waiting: waiting), !HistoryKeeper.isChecking(report)
      else { return }
      if !report.hasLostData {
        let counts = try? await daemon.gateway.statistics()
        if Self.awaitsReplica(counts?.trouble, ended: ended, now: now) { return }
      }
      announced = report.timeline.number
      if report.hasLostData {
        let fields = [("HOLDFAST_FAILOVER", "\(report.number)")]
        daemon.events.post(
          JournalEvent(.dataLost, "data was lost in \(report.summary)", fields: fields))
      }
      daemon.events.post(
        JournalEvent(
          report.timeline.kind == .outage ? .outageOver : .cutOverComplete, report.summary,
          fields: [
            ("HOLDFAST_FAILOVER", "\(report.number)"),
            ("HOLDFAST_OUTCOME", report.timeline.outcome.rawValue),
            ("HOLDFAST_WAITED", "\(report.figures.waited)"),
            ("HOLDFAST_LONGEST_WAIT_MILLISECONDS", "\(report.figures.longestMilliseconds)"),
          ]))
    }
  }

  /// Whether a failover's statistics are complete. The workers report a moment after it ends, and a
  /// waiting request is counted when it gets its reply. After a few seconds, waits have other
  /// causes.
  static func hasStatistics(after milliseconds: Int64, waiting: Int) -> Bool {
    milliseconds >= (waiting == 0 ? 300 : 3000)
  }

  /// Whether the statistics lack writes that the new master is still rejecting with `NOREPLICAS`.
  /// The limit is slightly above the default of `failover.waitMilliseconds`.
  static func awaitsReplica(_ trouble: MasterTrouble?, ended: Int64, now: Int64) -> Bool {
    guard let trouble, trouble.isReplicaShortage else { return false }
    return trouble.lasts(atMilliseconds: now) && now - ended < 16_000
  }

  private func statusLine(
    _ waiting: inout Int, _ failing: inout [FailureCause], _ rounds: inout Int
  ) async -> String {
    var status = daemon.monitor.status
    // Counting wakes every worker, so it is done on every round only while requests are likely
    // to be waiting.
    let isLikely =
      !status.view.isServing || status.view.fence != nil || waiting > 0 || !failing.isEmpty
      || daemon.gateway.areLinksFailing || !daemon.refusedDatabases.isEmpty
    rounds += 1
    if isLikely || rounds % 8 == 0 {
      let counts = try? await daemon.gateway.statistics()
      waiting = counts?.waiting ?? 0
      failing =
        counts?.recent.failing(atMilliseconds: TopologyMonitor.nowMilliseconds).map(\.cause) ?? []
      status = status.including(counts?.connectionProblem)
    }
    let failures = failing.map { "requests failing with \($0.rawValue), " }.joined()
    return failures
      + Self.line(
        status, waiting: waiting, refusedDatabases: daemon.refusedDatabases.map(\.number),
        isFixed: daemon.live.current.redis.address != nil)
  }

  /// What `systemctl status` shows.
  static func line(
    _ status: TrackerStatus, waiting: Int, refusedDatabases: [Int], isFixed: Bool
  ) -> String {
    if let cluster = status.cluster {
      return "\(cluster.summary(status.view)), \(counted(waiting, "request")) waiting"
    }
    let master = status.view.address.map { "\($0)" } ?? "none"
    let sentinels =
      isFixed
      ? "no Sentinel"
      : "\(status.sentinelsReachable) of \(status.sentinelsKnown) sentinels reachable"
    let head =
      switch status.view.state {
      case .serving(let isProvisional):
        "master \(master)\(isProvisional ? " (not confirmed yet)" : "")"
          + (status.view.fence.map { ", writes paused (\($0.reason))" } ?? "")
      case .waiting(let reason): "waiting for a master (\(reason)), last master \(master)"
      case .failoverImpossible(let reason): "no master (\(reason)), last master \(master)"
      }
    let refused = refusedDatabases.map { ", database \($0) rejected" }.joined()
    return "\(head), \(sentinels), "
      + "\(counted(waiting, "request")) waiting\(refused)"
  }
}
