// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Glibc

/// Turns SIGINT, SIGTERM and SIGHUP into task cancellation, so that the lab shuts down cleanly.
enum Interrupt {
  /// Runs `body`, and cancels it when a signal arrives.
  /// - Throws: `CancellationError` after a signal, or the error that `body` throws.
  static func race<T: Sendable>(_ body: @escaping @Sendable () async throws -> T) async throws -> T
  {
    let (signals, continuation) = AsyncStream.makeStream(of: Void.self)
    let sources = [SIGINT, SIGTERM, SIGHUP].map { number in
      signal(number, SIG_IGN)
      let source = DispatchSource.makeSignalSource(signal: number, queue: .global())
      source.setEventHandler { continuation.yield() }
      source.resume()
      return source
    }
    defer { for source in sources { source.cancel() } }
    let work = Task { try await body() }
    let watch = Task {
      for await _ in signals { work.cancel() }
    }
    defer { watch.cancel() }
    return try await work.value
  }

  /// Waits until a signal cancels the task.
  static func wait() async {
    while !Task.isCancelled { try? await Task.sleep(for: .seconds(3600)) }
  }
}
