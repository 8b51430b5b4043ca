// SPDX-License-Identifier: Apache-2.0
import Platform

/// Runs blocking work on a dedicated thread, to keep it off the cooperative thread pool.
package enum LabThread {
  /// Starts a detached thread. It cannot be cancelled, so `body` must return by itself.
  package static func start(_ body: @escaping @Sendable () -> Void) throws {
    do {
      try DetachedThread.start(takesSignals: true, body)
    } catch {
      throw LabError.system(call: "pthread_create", errno: error.code)
    }
  }

  /// Runs a blocking body on a dedicated thread and waits for its result.
  package static func run<T: Sendable>(_ body: @escaping @Sendable () throws -> T) async throws -> T
  {
    try await withCheckedThrowingContinuation { continuation in
      do {
        try start { continuation.resume(with: Result { try body() }) }
      } catch {
        continuation.resume(throwing: error)
      }
    }
  }
}
