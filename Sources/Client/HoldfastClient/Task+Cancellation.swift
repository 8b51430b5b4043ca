// SPDX-License-Identifier: Apache-2.0

extension Task where Failure == any Error {
  /// The task's value. A cancelled caller gets a `CancellationError` immediately, while the task
  /// keeps running for other callers.
  var valueOrLeave: Success {
    get async throws {
      let (answers, answer) = AsyncThrowingStream.makeStream(of: Success.self)
      Task<Void, Never> {
        answer.yield(with: await result)
        answer.finish()
      }
      for try await value in answers { return value }
      throw _Concurrency.CancellationError()
    }
  }
}
