// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// Passes each event to every open stream.
final class RevocationBroadcast: Sendable {
  private typealias Continuation = AsyncStream<RevocationEvent>.Continuation

  private struct State {
    var streams: [UInt64: Continuation] = [:]
    var lastNumber: UInt64 = 0
    var isFinished = false
  }

  /// A slow reader loses the oldest events beyond this number, and gets `missed` instead.
  private static let bufferedMax = 1024

  private let state = Mutex(State())

  /// Returns a stream that begins with `missed`, because it lacks the earlier events.
  func stream() -> AsyncStream<RevocationEvent> {
    let (stream, continuation) = AsyncStream<RevocationEvent>.makeStream(
      bufferingPolicy: .bufferingNewest(Self.bufferedMax))
    continuation.yield(.missed)
    let number: UInt64? = state.withLock { state in
      guard !state.isFinished else { return nil }
      state.lastNumber += 1
      state.streams[state.lastNumber] = continuation
      return state.lastNumber
    }
    guard let number else {
      continuation.finish()
      return stream
    }
    continuation.onTermination = { [weak self] _ in
      _ = self?.state.withLock { $0.streams.removeValue(forKey: number) }
    }
    return stream
  }

  func send(_ event: RevocationEvent) {
    for continuation in state.withLock({ Array($0.streams.values) }) {
      if case .dropped = continuation.yield(event) { continuation.yield(.missed) }
    }
  }

  func finish() {
    let streams = state.withLock { state in
      state.isFinished = true
      return Array(state.streams.values)
    }
    for continuation in streams { continuation.finish() }
  }
}
