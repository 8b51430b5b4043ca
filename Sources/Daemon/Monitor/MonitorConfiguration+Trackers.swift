// SPDX-License-Identifier: Apache-2.0
import Failover

extension MonitorConfiguration {
  func sentinelTracker(
    seeds: [NodeAddress], masterName: String, _ intervals: PollIntervals
  ) -> MasterTracker {
    var settings = TrackerConfiguration(masterName: masterName, seeds: seeds)
    settings.probeMilliseconds = intervals.probeMilliseconds
    settings.pollMilliseconds = intervals.pollMilliseconds
    settings.urgentProbeMilliseconds = Backoff.jittered(timings.urgentPollMilliseconds)
    settings.impossibleAfterMilliseconds = timings.impossibleAfterMilliseconds
    settings.policy = policy
    settings.fastFailoverDelayMilliseconds = Int64.random(in: 0...30)
    settings.provisionalMilliseconds = timings.provisionalMilliseconds
    settings.waitMilliseconds = timings.waitMilliseconds
    settings.savedMaster = savedMasters.first { $0.slot == nil }
    return MasterTracker(configuration: settings)
  }

  func fixedTracker(address: NodeAddress, _ intervals: PollIntervals) -> FixedTracker {
    var settings = FixedTracker.Configuration()
    settings.probeMilliseconds = intervals.probeMilliseconds
    settings.urgentProbeMilliseconds = timings.urgentPollMilliseconds
    settings.savedMaster = savedMasters.first { $0.slot == nil }
    return FixedTracker(address: address, configuration: settings)
  }
}
