// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// Passes each event to every open stream.
final class RevocationBroadcast: Sendable {
  private typealias Continuation = AsyncStream<RevocationEvent>.Continuation

  private struct State {
    var streams: [UInt64: (continuation: Continuation, session: SessionDetails?)] = [:]
    var lastNumber: UInt64 = 0
    var isFinished = false
  }

  /// A slow reader loses the oldest events beyond this number, and gets `missed` instead.
  private static let bufferedMax = 1024

  private let state = Mutex(State())

  var isFinished: Bool { state.withLock { $0.isFinished } }

  /// Returns a stream that begins with `missed`, because it lacks the earlier events.
  func stream(affecting session: SessionDetails? = nil) -> AsyncStream<RevocationEvent> {
    let (stream, continuation) = AsyncStream<RevocationEvent>.makeStream(
      bufferingPolicy: .bufferingNewest(session == nil ? Self.bufferedMax : 1))
    continuation.yield(.missed)
    let number: UInt64? = state.withLock { state in
      guard !state.isFinished else { return nil }
      state.lastNumber += 1
      state.streams[state.lastNumber] = (continuation, session)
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
    let readers = state.withLock { state in
      state.streams.values.filter { $0.session.map(event.mayAffect) ?? true }
    }
    for (continuation, _) in readers {
      if case .dropped = continuation.yield(event) { continuation.yield(.missed) }
    }
  }

  func finish() {
    let streams = state.withLock { state in
      state.isFinished = true
      return Array(state.streams.values)
    }
    for (continuation, _) in streams { continuation.finish() }
  }
}
