// SPDX-License-Identifier: Apache-2.0
import Gateway
import Monitor
import ServiceLifecycle
import Synchronization
import Systemd

/// Pings the service manager's watchdog, but only if every worker and the control plane answered
/// the latest liveness check.
struct WatchdogService: Service {
  let gateway: Gateway
  let monitor: TopologyMonitor

  func run() async throws {
    guard let period = Notify.watchdogMicroseconds else {
      // Returning early would shut down the whole service group.
      try? await gracefulShutdown()
      return
    }
    await cancelWhenGracefulShutdown {
      // Check four times per watchdog period, so that one late check does not trigger it.
      let interval = Duration.microseconds(period / 4)
      while !Task.isCancelled {
        let answered = Answers()
        gateway.checkLiveness { answered.add() }
        monitor.checkLiveness { answered.add() }
        try? await Task.sleep(for: interval)
        if answered.count == gateway.workerCount + 1 { Notify.watchdog() }
      }
    }
  }
}

/// Counts the answers to one check. A late answer does not count for the next check.
private final class Answers: Sendable {
  private let answers = Atomic(0)

  var count: Int { answers.load(ordering: .relaxed) }

  func add() { answers.add(1, ordering: .relaxed) }
}
