// SPDX-License-Identifier: Apache-2.0

import Synchronization

/// Checks that a subscription is still alive. It runs on the monitor's ticks, so that an idle
/// daemon does not wake up just for a ping.
final class SubscriptionCheck: Sendable {
  private struct Open {
    let connection: RESPConnection
    var pinged: ContinuousClock.Instant?
    /// When the oldest unanswered ping was sent.
    var unansweredSince: ContinuousClock.Instant?
  }
  private let state = Mutex<Open?>(nil)

  func begin(_ connection: RESPConnection) { state.withLock { $0 = Open(connection: connection) } }
  func messageReceived() { state.withLock { $0?.unansweredSince = nil } }
  func close() { state.withLock { $0?.connection }?.close() }
  func end() { state.withLock { $0 = nil } }

  /// Sends a ping if one is due, and closes the connection if a ping has timed out.
  func check(_ timings: MonitorConfiguration.Timings) {
    let now = ContinuousClock.now
    state.withLock { state in
      guard let open = state else { return }
      if let since = open.unansweredSince,
        since.duration(to: now) >= .milliseconds(timings.subscriptionSilenceMilliseconds)
      {
        return open.connection.close()
      }
      let pause = Duration.milliseconds(timings.subscriptionPingMilliseconds)
      if let pinged = open.pinged, pinged.duration(to: now) < pause { return }
      open.connection.send(["PING"])
      state?.pinged = now
      if open.unansweredSince == nil { state?.unansweredSince = now }
    }
  }
}
