// SPDX-License-Identifier: Apache-2.0
import Clocks
import Dispatch
import Failover
import Glibc
import NIOConcurrencyHelpers
import Proxy
import RESP

/// The reports of the last failovers and outages, written to by all workers and the control plane.
/// They are kept in the state directory, for whoever asks after a restart.
final class HostReports: Sendable {
  private struct State {
    var reports: FailoverReports
    /// Something was recorded since the reports were read.
    var hasNews = false
    /// A report that is over has changed since the file was written.
    var mustSave = false
  }

  private static let header = Array("holdfast-failovers 1\n".utf8)
  private static let fileBytesMax = 1 << 20

  private let state: NIOLockedValueBox<State>
  private let file: StateFile?
  /// Never a worker's thread: a disk may be slow.
  private let queue = DispatchQueue(label: "failovers")

  /// Without a directory reports are kept in memory alone.
  init(_ directory: StateDirectory?) {
    file = directory.map { StateFile(path: "\($0.path)/failovers") }
    let earlier = file.map(Self.load) ?? []
    // The workers do not have them yet.
    state = NIOLockedValueBox(
      State(reports: FailoverReports(earlier: earlier), hasNews: !earlier.isEmpty))
  }

  /// The reports, and whether they have changed since the last call.
  func read() -> (reports: FailoverReports, hasNews: Bool) {
    let (reports, hasNews, mustSave) = state.withLockedValue { state in
      defer { (state.hasNews, state.mustSave) = (false, false) }
      return (state.reports, state.hasNews, state.mustSave)
    }
    if mustSave { queue.async { self.save(reports) } }
    return (reports, hasNews)
  }

  func record(_ timeline: FailoverTimeline, nowMilliseconds: Int64) {
    let wall = HostClock.wallMilliseconds
    state.withLockedValue { state in
      state.reports.record(timeline, clockMilliseconds: wall - nowMilliseconds)
      state.hasNews = true
      if timeline.endedMilliseconds != nil { state.mustSave = true }
    }
  }

  func record(
    _ figures: FailoverFigures, worker: Int, failover number: UInt64, nowMilliseconds: Int64
  ) {
    state.withLockedValue { state in
      guard
        let isOver = state.reports.record(
          figures, shard: worker, failover: number, nowMilliseconds: nowMilliseconds)
      else { return }
      state.hasNews = true
      if isOver { state.mustSave = true }
    }
  }

  /// Returns once the file has all reports, or cannot be written.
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

  /// Whether all numbers are small enough to calculate with: the file may have been changed.
  private static func isSound(_ value: RESPValue) -> Bool {
    switch value {
    case .integer(let number): (0...1 << 53).contains(number)
    case .array(let elements): elements.allSatisfy(isSound)
    case .map(let pairs): pairs.allSatisfy { isSound($0.value) }
    case .simple, .bulk, .verbatim, .null, .boolean: true
    case .error, .double, .bigNumber, .set, .push: false
    }
  }

  /// Writes the file. A failure is not logged: lost reports do no harm.
  private func save(_ reports: FailoverReports) {
    guard let file else { return }
    var bytes = Self.header
    bytes.write(.array(reports.valuesToKeep), .three)
    try? file.replace(with: [bytes])
  }
}
