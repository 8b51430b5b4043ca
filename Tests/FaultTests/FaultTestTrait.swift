// SPDX-License-Identifier: Apache-2.0
import Foundation
import RedisLab
import Synchronization
import TestSupport
import Testing

/// Runs each test case of a suite in a slot, prints how long it ran, and keeps the logs of a
/// failure.
///
/// A test case is rerun only if the machine stalled while it was running (``MachineStall``) and all
/// its failures come from ``expectInTime(_:_:sourceLocation:)``. A thrown error is never excused,
/// not even a timeout: it ends the test before the data has been checked.
struct FaultTestTrait: SuiteTrait, TestTrait, TestScoping {
  private static let attemptsMax = 3
  let isRecursive = true
  var workload = Workload.waiting
  var slots = Slots.shared
  var stallCount: @Sendable () -> Int = { MachineStall.count }
  var log: @Sendable (String) -> Void = { FileHandle.standardError.write(Data("\($0)\n".utf8)) }

  func prepare(for test: Test) async throws { try await ConditionTrait.realTime.prepare(for: test) }

  func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? { testCase == nil ? nil : self }

  func provideScope(
    for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
  ) async throws {
    try await slots.run(workload) {
      let start = ContinuousClock.now
      defer { logDuration(.now - start, of: test) }
      for attempt in 1...Self.attemptsMax {
        let mayRerun = attempt < Self.attemptsMax
        guard try await run(test, testCase, function, mayRerun: mayRerun) else { return }
        log("Rerunning '\(test.name)': it missed a deadline while the machine was stalled.")
      }
    }
  }

  /// Runs one attempt and returns whether the test must be rerun.
  private func run(
    _ test: Test, _ testCase: Test.Case?, _ function: @Sendable () async throws -> Void,
    mayRerun: Bool
  ) async throws -> Bool {
    let logs = LabLogs()
    let stallsBefore = stallCount()
    let failures = Mutex<[(text: String, isExcused: Bool)]>([])
    let filter = IssueHandlingTrait.filterIssues { issue in
      let isExcused = mayRerun && issue.error is MissedDeadline && stallCount() != stallsBefore
      failures.withLock { $0.append(("\(issue)", isExcused)) }
      return !isExcused
    }
    // Swift Testing's own lines go to standard error too, so they cannot split this report.
    defer {
      let texts = failures.withLock { $0.map(\.text) }
      if !texts.isEmpty, !logs.all.isEmpty { log(logs.keep(testName: test.name, failures: texts)) }
    }
    do {
      try await filter.provideScope(for: test, testCase: testCase) {
        try await LabLogs.$current.withValue(logs, operation: function)
      }
    } catch {
      failures.withLock { $0.append(("Caught error: \(error)", false)) }
      throw error
    }
    return failures.withLock { !$0.isEmpty && $0.allSatisfy(\.isExcused) }
  }

  /// `Tests/run` reads these lines. Swift Testing's own durations include the wait for a slot.
  private func logDuration(_ duration: Duration, of test: Test) {
    let name = test.id.nameComponents.joined(separator: "/")
    log("TIME \(String(format: "%.1f", duration.inMilliseconds / 1000)) s \(name)")
  }
}

extension Trait where Self == FaultTestTrait {
  /// For suites that start real processes.
  static var faultTest: Self { FaultTestTrait() }

  static func faultTest(_ workload: Workload) -> Self { FaultTestTrait(workload: workload) }
}

private struct MissedDeadline: Error, CustomStringConvertible {
  let description: String
}

/// Like `#expect`, for a condition that a stall of the whole machine can break, such as a deadline.
/// Never use it to check data.
func expectInTime(
  _ condition: Bool, _ message: @autoclosure () -> String,
  sourceLocation: SourceLocation = #_sourceLocation
) {
  if !condition {
    Issue.record(MissedDeadline(description: message()), sourceLocation: sourceLocation)
  }
}

extension ThrowingTaskGroup<Void, any Error> {
  /// Adds a task whose error fails the test immediately. A group reports only one error, and that
  /// is often just a consequence, such as the test's timeout after its load has stopped.
  mutating func addWatchedTask(_ operation: @escaping @Sendable () async throws -> Void) {
    addTask {
      do {
        try await operation()
      } catch  where !Task.isCancelled {
        Issue.record(error)
        throw error
      }
    }
  }
}
