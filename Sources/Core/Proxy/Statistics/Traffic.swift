// SPDX-License-Identifier: Apache-2.0
import Histogram
import RESP
import Sessions

/// Classes of commands whose latencies are measured separately.
package enum TrafficClass: UInt8, Sendable, CaseIterable {
  /// Changes nothing.
  case read
  /// Changes data, or is unknown.
  case write
  /// `SESSION.*`.
  case session
  /// On a dedicated connection: transactions, subscriptions and blocking commands.
  case pinned

  /// The name in output and metrics.
  package var name: String {
    switch self {
    case .read: "read"
    case .write: "write"
    case .session: "session"
    case .pinned: "pinned"
    }
  }
}

/// A worker's command counts since the start, and its latencies of the last ten to twenty seconds,
/// or slightly longer if it is idle.
///
/// Latency runs from queuing a command for Redis to its reply, and includes the time for which that
/// reply is held. Waits for a master and retries are counted elsewhere.
package struct Traffic: Sendable {
  /// Upper bounds of the buckets kept since the start, in microseconds.
  package static let boundsMicroseconds: [UInt64] = [
    50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 500_000, 1_000_000,
    5_000_000,
  ]
  static let windowMilliseconds: Int64 = 10_000

  /// The statistics of one class.
  package struct Class: Sendable {
    /// Commands answered.
    package fileprivate(set) var count: UInt64 = 0
    /// Commands answered with an error.
    package fileprivate(set) var errors: UInt64 = 0
    /// The sum of all latencies.
    package fileprivate(set) var sumMicroseconds: UInt64 = 0
    /// How many commands took no longer than each bound, in the windows that are over.
    fileprivate var buckets = [UInt64](repeating: 0, count: Traffic.boundsMicroseconds.count)
    fileprivate var window = Class.histogram()
    fileprivate var former = Class.histogram()

    fileprivate static func histogram() -> Histogram<UInt32> {
      Histogram(highestTrackableValue: 60_000_000, numberOfSignificantValueDigits: .two)
    }

    /// Latencies of the last ten to twenty seconds, in microseconds.
    package var recent: Histogram<UInt32> {
      var all = window
      all.add(former)
      return all
    }

    /// How many commands took no longer than each of ``Traffic/boundsMicroseconds``, since the
    /// start.
    package var cumulative: [UInt64] {
      var all = buckets
      Self.add(window, to: &all)
      return all
    }

    fileprivate static func add(_ histogram: Histogram<UInt32>, to buckets: inout [UInt64]) {
      for step in histogram.recordedValues() {
        for index in buckets.indices.reversed()
        where step.value <= Traffic.boundsMicroseconds[index] {
          buckets[index] += UInt64(step.count)
        }
      }
    }

    fileprivate mutating func record(_ microseconds: UInt64, _ isError: Bool, _ times: UInt32) {
      count += UInt64(times)
      if isError { errors += UInt64(times) }
      let (sum, isOverflow) = microseconds.multipliedReportingOverflow(by: UInt64(times))
      sumMicroseconds = sumMicroseconds.addingClamped(isOverflow ? .max : sum)
      window.record(min(microseconds, 60_000_000), count: times)
    }

    fileprivate mutating func rotate() {
      guard window.totalCount > 0 || former.totalCount > 0 else { return }
      Self.add(window, to: &buckets)
      swap(&window, &former)
      window.reset()
    }

    fileprivate static func += (left: inout Class, right: Class) {
      left.count += right.count
      left.errors += right.errors
      left.sumMicroseconds += right.sumMicroseconds
      for index in left.buckets.indices { left.buckets[index] += right.buckets[index] }
      left.window.add(right.window)
      left.former.add(right.former)
    }
  }

  /// The statistics by ``TrafficClass``'s raw value.
  package private(set) var classes = TrafficClass.allCases.map { _ in Class() }
  /// Dispatched commands by ``CommandIndex/rawValue``, with unknown commands last.
  package private(set) var commands: [UInt64]
  /// Sessions created.
  package private(set) var sessionsCreated: UInt64 = 0
  /// Sessions ended by command.
  package private(set) var sessionsDestroyed: UInt64 = 0
  /// `SESSION.LOGIN` with `OK` and with `FAIL`.
  package private(set) var logins: (good: UInt64, failed: UInt64) = (0, 0)
  private var rotatedMilliseconds: Int64 = 0

  init(commandCount: Int) { commands = [UInt64](repeating: 0, count: commandCount + 1) }

  mutating func take(_ index: CommandIndex?) {
    commands[index.map { Int($0.rawValue) } ?? commands.count - 1] += 1
  }

  mutating func untake(_ index: CommandIndex?) {
    let place = index.map { Int($0.rawValue) } ?? commands.count - 1
    // ``CommandRewrites`` may have sent another command instead, which was never counted.
    if commands[place] > 0 { commands[place] -= 1 }
  }

  /// Records `count` commands with the same latency.
  mutating func answered(
    _ kind: TrafficClass, microseconds: Int64, isError: Bool, count: UInt32 = 1
  ) {
    classes[Int(kind.rawValue)].record(UInt64(clamping: microseconds), isError, count)
  }

  mutating func rotate(nowMilliseconds now: Int64) {
    guard now - rotatedMilliseconds >= Self.windowMilliseconds else { return }
    rotatedMilliseconds = now
    for index in classes.indices { classes[index].rotate() }
  }

  mutating func noteLogin(isGood: Bool) {
    if isGood { logins.good += 1 } else { logins.failed += 1 }
  }

  mutating func note(_ command: SessionCommand.Kind, _ answer: SessionReply) {
    switch command {
    case .create, .import:
      if case .fields = answer { sessionsCreated += 1 }
    case .destroy, .kill, .logoutAll:
      guard case .fields(let fields) = answer, case .integer(let count)? = fields.first?.value
      else {
        return
      }
      sessionsDestroyed = sessionsDestroyed.addingClamped(UInt64(max(0, count)))
    case .get, .set, .touch, .regenerate, .bind, .list, .attach, .login, .stats, .sweep, .lock,
      .extend, .unlock, .help:
      break
    }
  }

  /// Adds another worker's statistics.
  package static func += (left: inout Traffic, right: Traffic) {
    for index in left.classes.indices { left.classes[index] += right.classes[index] }
    for index in left.commands.indices { left.commands[index] += right.commands[index] }
    left.sessionsCreated = left.sessionsCreated.addingClamped(right.sessionsCreated)
    // This number comes from Redis' replies, and may be anything.
    left.sessionsDestroyed = left.sessionsDestroyed.addingClamped(right.sessionsDestroyed)
    left.logins.good += right.logins.good
    left.logins.failed += right.logins.failed
  }
}
