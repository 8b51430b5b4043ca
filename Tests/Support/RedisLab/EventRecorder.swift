// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Synchronization

/// An event that a sentinel published.
package struct SentinelEvent: Equatable, Sendable {
  /// The time since the recorder's start.
  package let milliseconds: Double
  /// The sentinel's index in ``Topology/sentinels``.
  package let sentinel: Int
  /// The kind of event, such as `+switch-master`.
  package let channel: String
  /// The event's text.
  package let payload: String
}

/// Records the events of all sentinels, and reconnects to a sentinel that comes back.
package final class EventRecorder: Sendable {
  /// The instant that ``SentinelEvent/milliseconds`` is relative to.
  package let start = ContinuousClock.now

  private struct State {
    var events: [SentinelEvent] = []
    var subscribed: Set<Int> = []
    var isStopped = false
  }
  private let state = Mutex(State())
  private let sentinels: [Node]

  private init(_ topology: Topology) { sentinels = topology.sentinels }

  /// Starts recording; returns when all answering sentinels have confirmed the subscription.
  package static func start(_ topology: Topology) async throws -> EventRecorder {
    let recorder = EventRecorder(topology)
    for index in topology.sentinels.indices {
      try LabThread.start { recorder.record(index) }
    }
    do {
      try await eventually("subscriptions to the sentinels", within: 10_000) {
        recorder.state.withLock { state in
          topology.sentinels.indices.allSatisfy {
            !topology.sentinels[$0].isAnswering || state.subscribed.contains($0)
          }
        }
      }
      return recorder
    } catch {
      recorder.stop()
      throw error
    }
  }

  /// All events so far, in order of arrival.
  package var events: [SentinelEvent] { state.withLock { $0.events } }

  /// Milliseconds since the start.
  package var now: Double { (ContinuousClock.now - start).inMilliseconds }

  /// Returns the first event on `channel` at or after the given time.
  package func first(_ channel: String, after milliseconds: Double = 0) -> SentinelEvent? {
    events.first { $0.channel == channel && $0.milliseconds >= milliseconds }
  }

  /// Like ``first(_:after:)``, but waits for the event.
  /// - Throws: `LabError.timeout`.
  @discardableResult
  package func wait(
    for channel: String, after milliseconds: Double = 0, timeoutMilliseconds: Int = 30_000
  ) async throws -> SentinelEvent {
    try await eventually("event \(channel)", within: timeoutMilliseconds, every: 5) {
      self.first(channel, after: milliseconds)
    }
  }

  /// Stops recording. The recorded events remain available.
  package func stop() { state.withLock { $0.isStopped = true } }

  private var isStopped: Bool { state.withLock { $0.isStopped } }

  private func record(_ index: Int) {
    while !isStopped {
      do {
        let client = try sentinels[index].connectBlocking()
        try client.send(["PSUBSCRIBE", "*"])
        while !isStopped {
          do {
            note(try client.receive(timeoutMilliseconds: 50), of: index)
          } catch LabError.timeout {
            continue
          }
        }
      } catch {
        // The sentinel is down or unreachable. Retry until it is back or recording stops.
        state.withLock { _ = $0.subscribed.remove(index) }
        usleep(20_000)
      }
    }
  }

  private func note(_ message: RESPValue, of index: Int) {
    guard let parts = message.elements, let kind = parts.first?.text else { return }
    let time = now
    state.withLock { state in
      if kind == "psubscribe" { state.subscribed.insert(index) }
      if kind == "pmessage", parts.count == 4 {
        state.events.append(
          SentinelEvent(
            milliseconds: time, sentinel: index, channel: parts[2].text ?? "",
            payload: parts[3].text ?? ""))
      }
    }
  }
}
