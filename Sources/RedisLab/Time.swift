// SPDX-License-Identifier: Apache-2.0

extension Duration {
  /// The duration in milliseconds, with its fraction.
  package var inMilliseconds: Double {
    Double(components.seconds) * 1000 + Double(components.attoseconds) / 1e15
  }
}

/// How often ``eventually(_:within:every:_:)`` asks at least: a machine that gave this process no
/// time has shown nothing.
private let attemptsMin = 20

/// Asks again and again until the answer is there; a thrown error counts as "not yet".
///
/// - Parameter timeoutMilliseconds: how long a machine under load may take; no measure of the thing
///   that is waited for.
/// - Throws: `LabError.timeout` with `what` and the last error seen, or `CancellationError`.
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

/// As ``eventually(_:within:every:_:)``, for a plain condition.
package func eventually(
  _ what: String, within timeoutMilliseconds: Int = 60_000, every stepMilliseconds: Int = 20,
  holds condition: @Sendable () async throws -> Bool
) async throws {
  _ = try await eventually(what, within: timeoutMilliseconds, every: stepMilliseconds) {
    try await condition() ? true : nil
  }
}
