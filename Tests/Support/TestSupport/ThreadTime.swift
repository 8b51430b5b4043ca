// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Returns the CPU time that this thread spends in `body`. Other processes cannot inflate it.
package func threadCPUTime(of body: () throws -> Void) rethrows -> Duration {
  func now() -> Duration {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
  }
  let began = now()
  try body()
  return now() - began
}
