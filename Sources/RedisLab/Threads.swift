// SPDX-License-Identifier: Apache-2.0
import Platform

/// Runs a body on a dedicated thread: blocking work never sits on the cooperative pool.
package enum LabThread {
  /// Starts a detached thread; the body must end by itself.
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
