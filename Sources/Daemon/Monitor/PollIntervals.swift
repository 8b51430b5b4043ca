// SPDX-License-Identifier: Apache-2.0

/// How often a healthy master and its sentinels are checked.
struct PollIntervals {
  /// The maximum tick interval, which keeps the service manager's watchdog satisfied.
  private static let tickMillisecondsMax: Int64 = 2_000
  /// The master is probed at every tick.
  private static let ticksPerPoll: Int64 = 3

  let tickMilliseconds: Int64
  let probeMilliseconds: Int64
  let pollMilliseconds: Int64

  init(_ timings: MonitorConfiguration.Timings) {
    // Hosts that saw the same failover must not poll in lockstep.
    let poll = Backoff.jittered(timings.pollMilliseconds)
    let tick = min(Self.tickMillisecondsMax, poll / Self.ticksPerPoll)
    tickMilliseconds = tick
    // Slightly less than a whole number of ticks, so that all polls and probes are due at the same
    // tick and an idle daemon wakes only once.
    probeMilliseconds = tick * 7 / 10
    pollMilliseconds = poll - tick * 3 / 10
  }
}
