// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Monitor
import Synchronization

/// Feeds a ``TrafficHistory`` from a timer. It only reads counters that the workers keep anyway.
final class TrafficRecorder: Sendable {
  private let state = Mutex(TrafficHistory())

  var history: TrafficHistory { state.withLock { $0 } }

  /// Runs until the task is canceled.
  func record(_ gateway: Gateway, _ monitor: TopologyMonitor) async {
    // Sleeping first keeps the initial search for a master from being drawn as a pause.
    while (try? await Task.sleep(for: .milliseconds(TrafficHistory.intervalMilliseconds))) != nil {
      guard let traffic = try? await gateway.traffic(),
        let counts = try? await gateway.statistics()
      else { continue }
      let now = TopologyMonitor.nowMilliseconds
      let availability = monitor.status.availability
      let paused = availability.withoutMaster(at: now) + availability.fenced(at: now)
      let reading = TrafficHistory.Reading(traffic, counts, at: now, pausedMilliseconds: paused)
      state.withLock { $0.add(reading) }
    }
  }
}
