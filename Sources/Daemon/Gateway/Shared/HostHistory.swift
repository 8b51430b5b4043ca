// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore
import Proxy

/// Collects the workers' confirmed writes, to save them and to look for them on a new master.
package final class HostHistory: Sendable {
  /// A report that waits for the comparison of its new master with these writes.
  package struct Check: Sendable {
    package let timeline: FailoverTimeline
    fileprivate let saved: ConfirmedWrites?
    fileprivate let ofWorkers: [EventLoopFuture<ConfirmedWrites?>]

    package func writes() async -> ConfirmedWrites {
      var all: [ConfirmedWrites] = []
      for future in ofWorkers { if let one = try? await future.get() { all.append(one) } }
      return saved ?? ConfirmedWrites(ofWorkers: all)
    }
  }

  /// Supports one reader, which calls ``finish(_:with:)`` for each check.
  package let checks: AsyncStream<Check>
  private let continuation: AsyncStream<Check>.Continuation
  private let file: HistoryFile?
  private let workers: [NIOLoopBound<WorkerLoop>]
  private let reports: HostReports

  init(_ directory: StateDirectory?, workers: [NIOLoopBound<WorkerLoop>], reports: HostReports) {
    file = directory.map { HistoryFile($0) }
    (self.workers, self.reports) = (workers, reports)
    (checks, continuation) = AsyncStream.makeStream(
      bufferingPolicy: .bufferingNewest(FailoverReports.reportsMax))
  }

  /// The masters that the previous process last saw.
  package var savedMasters: [SeenMaster] { file?.saved.map(\.master) ?? [] }

  /// Must be called before the workers get the view with the new master.
  func mayHaveLostWrites(in timeline: FailoverTimeline) {
    let taken: [EventLoopFuture<ConfirmedWrites?>] = workers.map { worker in
      worker.eventLoop.submit {
        worker.value.worker.takeConfirmedWrites(shard: timeline.shard ?? 0)
      }
    }
    guard timeline.needsDataCheck else { return }
    let saved = timeline.oldGeneration == 0 ? file?.savedWrites(of: timeline.oldAddress) : nil
    continuation.yield(Check(timeline: timeline, saved: saved, ofWorkers: taken))
  }

  package func finish(_ check: Check, with finding: ConfirmedWrites.Finding) {
    reports.record(finding, failover: check.timeline.number)
  }

  /// - Parameter isFinal: Whether the workers have stopped. If so, this waits for the disk.
  package func save(_ masters: [SeenMaster], isFinal: Bool) async {
    guard let file, !masters.isEmpty else { return }
    var all: [[ConfirmedWrites]] = []
    for worker in workers {
      let future = worker.eventLoop.submit { worker.value.worker.confirmedWrites }
      guard let byShard = try? await future.get() else { return }
      all.append(byShard)
    }
    let entries: [HistoryFile.Entry] = masters.map { master in
      let writes: ConfirmedWrites? = master.shard.map { shard in
        ConfirmedWrites(ofWorkers: all.compactMap { $0.dropFirst(shard).first })
      }
      return .init(master: master, writes: writes ?? file.savedWrites(of: master.address))
    }
    file.save(entries, isFinal: isFinal)
    if isFinal { await file.flush() }
  }
}
