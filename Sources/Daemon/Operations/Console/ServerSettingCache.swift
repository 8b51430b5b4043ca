// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// A Redis setting that the status depends on. It is read on demand, so that an idle daemon sends
/// nothing, and a node that hangs delays the status only briefly.
final class ServerSettingCache<Value: Sendable>: Sendable {
  private static var lifetime: Duration { .seconds(10) }
  private static var wait: Duration { .milliseconds(250) }

  private let state = Mutex<(value: Value?, readAt: ContinuousClock.Instant?)>((nil, nil))

  /// Returns the last known value. If that is stale, first gives `read` a moment to refresh it.
  func value(read: @escaping @Sendable () async -> Value?) async -> Value? {
    let isStale = state.withLock { state in
      if let readAt = state.readAt, readAt + Self.lifetime > .now { return false }
      state.readAt = .now
      return true
    }
    if isStale {
      let (done, continuation) = AsyncStream<Void>.makeStream()
      Task {
        if let value = await read() { state.withLock { $0.value = value } }
        continuation.finish()
      }
      let timer = Task {
        try? await Task.sleep(for: Self.wait)
        continuation.finish()
      }
      for await _ in done {}
      timer.cancel()
    }
    return state.withLock { $0.value }
  }
}
