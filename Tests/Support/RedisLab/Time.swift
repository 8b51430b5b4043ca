// SPDX-License-Identifier: Apache-2.0

extension Duration {
  /// The duration in fractional milliseconds.
  package var inMilliseconds: Double {
    Double(components.seconds) * 1000 + Double(components.attoseconds) / 1e15
  }
}

/// The minimum number of attempts in ``eventually(_:within:every:_:)``. A timeout proves nothing if
/// this process was starved of CPU time.
private let attemptsMin = 20

/// Polls `attempt` until it returns a value. A thrown error counts as "not yet".
///
/// - Parameter timeoutMilliseconds: A generous limit for a loaded machine. It is not an assertion
///   about speed.
/// - Throws: `LabError.timeout` with `what` and the last error, or `CancellationError`.
package func eventually<T: Sendable>(
  _ what: String, within timeoutMilliseconds: Int = 60_000, every stepMilliseconds: Int = 20,
  _ attempt: @Sendable () async throws -> T?
) async throws -> T {
  let deadline = ContinuousClock.now + .milliseconds(timeoutMilliseconds)
  var lastError: (any Error)?
  var attempts = 0
  repeat {
    do {
      if let answer = try await attempt() { return answer }
      lastError = nil
    } catch {
      lastError = error
    }
    attempts += 1
    try await Task.sleep(for: .milliseconds(stepMilliseconds))
  } while ContinuousClock.now < deadline || attempts < attemptsMin
  let detail = lastError.map { " (last: \($0))" } ?? ""
  throw LabError.timeout("\(what): not within \(timeoutMilliseconds) ms\(detail)")
}

/// Like ``eventually(_:within:every:_:)``, but polls until a condition holds.
package func eventually(
  _ what: String, within timeoutMilliseconds: Int = 60_000, every stepMilliseconds: Int = 20,
  holds condition: @Sendable () async throws -> Bool
) async throws {
  _ = try await eventually(what, within: timeoutMilliseconds, every: stepMilliseconds) {
    try await condition() ? true : nil
  }
}
