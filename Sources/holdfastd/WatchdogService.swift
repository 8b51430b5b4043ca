// SPDX-License-Identifier: Apache-2.0
import Gateway
import Monitor
import ServiceLifecycle
import Synchronization
import Systemd

/// Feeds the service manager's watchdog, only when every worker and the control plane have answered
/// since the last time.
struct WatchdogService: Service {
  let gateway: Gateway
  let monitor: TopologyMonitor

  func run() async throws {
    guard let period = Notify.watchdogMicroseconds else {
      // A service that returns would end the others.
      try? await gracefulShutdown()
      return
    }
    await cancelWhenGracefulShutdown {
      // Four checks fit into the time that the service manager allows: one may come too late.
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
