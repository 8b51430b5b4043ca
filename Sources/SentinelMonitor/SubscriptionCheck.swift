// SPDX-License-Identifier: Apache-2.0

import Synchronization

/// Checks whether a subscription still works. The monitor calls it at its ticks, so that an idle
/// daemon does not wake for a ping alone.
final class SubscriptionCheck: Sendable {
  private struct Open {
    let connection: RESPConnection
    var pinged: ContinuousClock.Instant?
    /// When the first ping was sent that nothing has followed; nil: there is none.
    var unansweredSince: ContinuousClock.Instant?
  }
  private let state = Mutex<Open?>(nil)

  func begin(_ connection: RESPConnection) { state.withLock { $0 = Open(connection: connection) } }
  func heard() { state.withLock { $0?.unansweredSince = nil } }
  func close() { state.withLock { $0?.connection }?.close() }
  func end() { state.withLock { $0 = nil } }

  /// Sends a ping where the last one was long ago. Closes the connection where a ping was not
  /// answered for too long.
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
