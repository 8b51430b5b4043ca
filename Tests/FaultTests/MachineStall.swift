// SPDX-License-Identifier: Apache-2.0
import Glibc
import RedisLab
import Synchronization

/// Whether this machine itself stood still, or its clock jumped: a virtual machine that is copied
/// or moved does. Then all sentinels are in TILT at once, for half a minute, and no promise holds
/// that is made for a sentinel that works.
enum MachineStall {
  /// Sentinels enter TILT after two seconds (`sentinel.c`, `SENTINEL_TILT_TRIGGER`).
  private static let microsecondsMin: Int64 = 1_500_000
  private static let lookMicroseconds: UInt32 = 50_000
  private static let found = Atomic(0)

  private static let isWatched: Bool = {
    try? LabThread.start {
      var last = now()
      while true {
        usleep(lookMicroseconds)
        let next = now()
        if abs(next - last) > microsecondsMin { found.add(1, ordering: .relaxed) }
        last = next
      }
    }
    return true
  }()

  /// How often so far, since somebody asked first.
  static var count: Int { isWatched ? found.load(ordering: .relaxed) : 0 }

  /// By the clock that sentinels go by.
  private static func now() -> Int64 {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return Int64(time.tv_sec) * 1_000_000 + Int64(time.tv_nsec) / 1000
  }
}
