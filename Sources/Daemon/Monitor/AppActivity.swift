// SPDX-License-Identifier: Apache-2.0

/// Whether apps are using this host. An idle host asks the servers less often.
struct AppActivity {
  private static let idleMilliseconds: Int64 = 10_000

  private var last = (commandCount: UInt64(0), at: TopologyMonitor.nowMilliseconds)

  mutating func isActive(commandCount: UInt64, at now: Int64) -> Bool {
    if commandCount != last.commandCount { last = (commandCount, now) }
    return now - last.at < Self.idleMilliseconds
  }
}
