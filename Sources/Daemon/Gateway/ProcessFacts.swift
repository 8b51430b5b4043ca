// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import Glibc
import NIOCore
import Proxy

extension ProcessFacts {
  /// Set by ``begin()`` when the daemon starts serving.
  private static let started = NIODeadline.now()

  /// When the daemon started serving, in seconds since the Unix epoch.
  package static let startSeconds = time(nil)

  /// Starts the uptime clock.
  static func begin() { _ = (started, startSeconds) }

  /// A current snapshot of this process.
  package static var now: ProcessFacts {
    var facts = ProcessFacts()
    facts.id = getpid()
    facts.uptimeSeconds = (NIODeadline.now() - started).nanoseconds / 1_000_000_000
    var usage = rusage()
    if getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage) == 0 {
      facts.userSeconds = seconds(usage.ru_utime)
      facts.systemSeconds = seconds(usage.ru_stime)
    }
    facts.residentBytes = residentBytes()
    return facts
  }

  private static func seconds(_ time: timeval) -> Double {
    Double(time.tv_sec) + Double(time.tv_usec) / 1e6
  }

  /// Reads the second field of proc_pid_statm(5), which is measured in pages.
  private static func residentBytes() -> Int64 {
    let text = try? String(contentsOfFile: "/proc/self/statm", encoding: .utf8)
    let words = text?.split(separator: " ") ?? []
    return (words.count > 1 ? Int64(words[1]) ?? 0 : 0) * Int64(sysconf(Int32(_SC_PAGESIZE)))
  }
}
