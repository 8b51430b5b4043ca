// SPDX-License-Identifier: Apache-2.0
import Glibc

extension ChildProcess {
  /// The system call numbers of `epoll_wait` and `epoll_pwait`.
  #if arch(x86_64)
    private static let waitingCalls: Set<Substring> = ["232", "281"]
  #else
    private static let waitingCalls: Set<Substring> = ["22"]
  #endif

  /// Stops the process while its main thread waits for events. A process that stays busy is
  /// stopped anyway.
  /// - Returns: False if the process has ended.
  func stopWhileIdle() -> Bool {
    for _ in 0..<200 {
      guard signal(SIGSTOP) else { return false }
      guard let call = readFile("/proc/\(pid)/syscall")?.split(separator: " ").first,
        !Self.waitingCalls.contains(call)
      else { return true }
      signal(SIGCONT)
      usleep(500)
    }
    return signal(SIGSTOP)
  }
}
