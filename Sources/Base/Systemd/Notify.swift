// SPDX-License-Identifier: Apache-2.0

import CSystemd
import Platform
import Glibc
import Wording

/// Reports the daemon's state to the service manager. Does nothing if `NOTIFY_SOCKET` is unset.
package enum Notify {
  /// Reports that startup has finished, or that a reload has finished after ``reloading()``.
  package static func ready(status: String) { send("READY=1\nSTATUS=\(clean(status))") }

  /// Sets the status line that `systemctl status` shows.
  package static func status(_ text: String) { send("STATUS=\(clean(text))") }

  /// Reports that a graceful shutdown has begun.
  package static func stopping() { send("STOPPING=1") }

  /// Reports that a reload has begun. ``ready(status:)`` must follow, even if the reload fails.
  package static func reloading() {
    send("RELOADING=1\nMONOTONIC_USEC=\(HostClock.uptimeMicroseconds)")
  }

  /// Resets the watchdog timer.
  package static func watchdog() { send("WATCHDOG=1") }

  /// The maximum time between two calls of ``watchdog()``; nil if the watchdog is disabled.
  package static var watchdogMicroseconds: UInt64? {
    var microseconds: UInt64 = 0
    return sd_watchdog_enabled(0, &microseconds) > 0 ? microseconds : nil
  }

  private static func send(_ state: String) { _ = sd_notify(0, state) }
}
