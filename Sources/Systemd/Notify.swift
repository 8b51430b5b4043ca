// SPDX-License-Identifier: Apache-2.0

import CSystemd
import Platform
import Glibc
import Wording

/// Tells the service manager the daemon's state. Does nothing where `NOTIFY_SOCKET` is unset.
package enum Notify {
  /// Serving, or serving again after ``reloading()``.
  package static func ready(status: String) { send("READY=1\nSTATUS=\(clean(status))") }

  /// One line for `systemctl status`.
  package static func status(_ text: String) { send("STATUS=\(clean(text))") }

  /// The graceful stop has begun.
  package static func stopping() { send("STOPPING=1") }

  /// A reload has begun. ``ready(status:)`` always follows, even if the reload is refused.
  package static func reloading() {
    send("RELOADING=1\nMONOTONIC_USEC=\(HostClock.uptimeMicroseconds)")
  }

  /// Still alive.
  package static func watchdog() { send("WATCHDOG=1") }

  /// The longest time between two calls of ``watchdog()``; `nil`: none are expected.
  package static var watchdogMicroseconds: UInt64? {
    var microseconds: UInt64 = 0
    return sd_watchdog_enabled(0, &microseconds) > 0 ? microseconds : nil
  }

  private static func send(_ state: String) { _ = sd_notify(0, state) }
}
