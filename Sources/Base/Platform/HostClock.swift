// SPDX-License-Identifier: Apache-2.0
import Glibc

/// The kernel's clocks. State machines never read them; they receive the time as an argument.
package enum HostClock {
  /// Time since 1970. It jumps if the system clock is set.
  package static var wallMicroseconds: Int64 { microseconds(CLOCK_REALTIME) }

  /// Time since 1970. It jumps if the system clock is set.
  package static var wallMilliseconds: Int64 { wallMicroseconds / 1000 }

  /// Monotonic time since the host started.
  package static var uptimeMicroseconds: Int64 { microseconds(CLOCK_MONOTONIC) }

  /// Monotonic time since the host started.
  package static var uptimeMilliseconds: Int64 { uptimeMicroseconds / 1000 }

  private static func microseconds(_ clock: clockid_t) -> Int64 {
    var time = timespec()
    clock_gettime(clock, &time)
    return Int64(time.tv_sec) * 1_000_000 + Int64(time.tv_nsec) / 1000
  }
}
