// SPDX-License-Identifier: Apache-2.0
import Platform
import Dispatch
import Failover
import Glibc
import NIOConcurrencyHelpers
import Proxy
import RESP

/// Reports of recent failovers and outages, updated by all workers and the control plane. They are
/// saved in the state directory so that they remain available after a restart.
final class HostReports: Sendable {
  private struct State {
    var reports: FailoverReports
    /// Whether anything has been recorded since the reports were last read.
    var hasNews = false
    /// Whether a completed report has changed since the file was last written.
    var mustSave = false
  }

  private static let header = Array("holdfast-failovers 1\n".utf8)
  private static let fileBytesMax = 1 << 20

  private let state: NIOLockedValueBox<State>
  private let file: StateFile?
  /// Keeps disk I/O, which may be slow, off the worker threads.
  private let queue = DispatchQueue(label: "failovers")

  /// If `directory` is nil, reports are kept only in memory.
  init(_ directory: StateDirectory?) {
    file = directory.map { StateFile(path: "\($0.path)/failovers") }
    let earlier = file.map(Self.load) ?? []
    // Loaded reports count as new, because the workers do not have them yet.
    state = NIOLockedValueBox(
      State(reports: FailoverReports(earlier: earlier), hasNews: !earlier.isEmpty))
  }

  /// Returns the reports, and whether they have changed since the last call.
  func read() -> (reports: FailoverReports, hasNews: Bool) {
    let (reports, hasNews, mustSave) = state.withLockedValue { state in
      defer { (state.hasNews, state.mustSave) = (false, false) }
      return (state.reports, state.hasNews, state.mustSave)
    }
    if mustSave { queue.async { self.save(reports) } }
    return (reports, hasNews)
  }

  /// Returns whether the timeline is the first to show that its failover may have lost writes.
  @discardableResult func record(_ timeline: FailoverTimeline, nowMilliseconds: Int64) -> Bool {
    let wall = HostClock.wallMilliseconds
    return state.withLockedValue { state in
      let lossyCount = state.reports.lossyCount
      state.reports.record(timeline, clockMilliseconds: wall - nowMilliseconds)
      state.hasNews = true
      if timeline.endedMilliseconds != nil { state.mustSave = true }
      return state.reports.lossyCount > lossyCount
    }
  }

  func record(
    _ statistics: FailoverStatistics, worker: Int, failover number: UInt64, nowMilliseconds: Int64
  ) {
    state.withLockedValue { state in
      guard
        let isOver = state.reports.record(
          statistics, worker: worker, failover: number, nowMilliseconds: nowMilliseconds)
      else { return }
      state.hasNews = true
      if isOver { state.mustSave = true }
    }
  }

  func record(_ finding: ConfirmedWrites.Finding, failover number: UInt64) {
    state.withLockedValue { state in
      state.reports.record(finding, failover: number)
      (state.hasNews, state.mustSave) = (true, true)
    }
  }

  /// Returns once all reports have been written to the file, or the write has failed.
  func flush() async {
    state.withLockedValue { $0.mustSave = true }
    _ = read()
    await withCheckedContinuation { done in queue.async { done.resume() } }
  }

  // MARK: The file

  private static func load(_ file: StateFile) -> [RESPValue] {
    guard let bytes = file.read(bytesMax: fileBytesMax), bytes.starts(with: header),
      let value = try? bytes.withUnsafeBytes({
        try RESPValue.parse($0, from: header.count, limits: ScanLimits())
      })?.value
    else { return [] }
    return (value.elements ?? []).filter(isSound)
  }

  /// Whether all numbers are small enough for safe arithmetic. The file may have been modified.
  private static func isSound(_ value: RESPValue) -> Bool {
    switch value {
    case .integer(let number): (0...1 << 53).contains(number)
    case .array(let elements): elements.allSatisfy(isSound)
    case .map(let pairs): pairs.allSatisfy { isSound($0.value) }
    case .simple, .bulk, .verbatim, .null, .boolean: true
    case .error, .double, .bigNumber, .set, .push: false
    }
  }

  /// Writes the file. Failures are not logged, because losing reports is harmless.
  private func save(_ reports: FailoverReports) {
    guard let file else { return }
    var bytes = Self.header
    bytes.write(.array(reports.valuesToKeep), .three)
    try? file.replace(with: [bytes])
  }
}
