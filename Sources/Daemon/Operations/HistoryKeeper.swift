// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Monitor
import Platform
import Proxy
import Settings

/// Saves the masters' history when it changes, and checks what a new master has kept of it.
struct HistoryKeeper {
  /// How long after a cut-over the new master may be loading, or its cluster down.
  private static let checkMilliseconds: Int64 = 30_000
  private static let saveMilliseconds: Int64 = 2000

  private let daemon: RunningDaemon
  private var saved: (histories: [String], commandCount: UInt64, at: Int64) = ([], 0, 0)

  init(_ daemon: RunningDaemon) { self.daemon = daemon }

  /// An idle daemon leaves its workers and its disk alone, although the offsets keep growing.
  mutating func saveIfChanged(_ masters: [SeenMaster]) async {
    let histories: [String] = masters.map {
      "\($0.identity.runID) \($0.identity.replicationID) \($0.slot ?? 0)"
    }
    let (count, now) = (daemon.gateway.recentCommandCount, TopologyMonitor.nowMilliseconds)
    let isDue: Bool = count != saved.commandCount && now - saved.at >= Self.saveMilliseconds
    guard isDue || histories != saved.histories else { return }
    saved = (histories, count, now)
    await daemon.gateway.history.save(masters, isFinal: false)
  }

  /// Whether a report's check may still change it.
  static func isChecking(_ report: FailoverReport) -> Bool {
    report.timeline.needsDataCheck && report.finding == nil && !isOverdue(report.timeline)
  }

  /// Runs until the task is canceled.
  func checkNewMasters() async {
    let history: HostHistory = daemon.gateway.history
    for await check in history.checks {
      history.finish(check, with: await look(for: check.writes(), after: check.timeline))
    }
  }

  private func look(for writes: ConfirmedWrites, after timeline: FailoverTimeline) async
    -> ConfirmedWrites.Finding
  {
    // Without stamps, a broken history is the only sign that an empty node was promoted.
    let isInDoubt: Bool = timeline.history == .broken && daemon.live.current.durability.exactlyOnce
    guard let master = timeline.newAddress, !writes.marks.isEmpty || isInDoubt
    else { return .inconclusive }
    repeat {
      if let replies = await daemon.monitor.replies(to: writes.queries, at: master),
        let finding = writes.finding(in: replies, wallMilliseconds: HostClock.wallMilliseconds)
      {
        return finding
      }
      try? await Task.sleep(for: .milliseconds(250))
    } while !Task.isCancelled && !Self.isOverdue(timeline)
    return .inconclusive
  }

  private static func isOverdue(_ timeline: FailoverTimeline) -> Bool {
    TopologyMonitor.nowMilliseconds - (timeline.cutOverMilliseconds ?? 0) >= checkMilliseconds
  }
}
