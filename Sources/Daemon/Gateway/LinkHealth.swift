// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy

/// Logs persistent problems with one worker's connections to Redis.
struct LinkHealth {
  /// Delays logging, because connections also fail just before the control plane detects a dead
  /// master.
  private static let delayMilliseconds: Int64 = 1000

  private var failingSince: Int64?

  mutating func check(
    _ worker: Worker, index: Int, _ shared: SharedParts, nowMilliseconds now: Int64,
    note: (GatewayNote) -> Void
  ) {
    guard let master = worker.view.address, worker.view.isServing else {
      failingSince = nil
      return
    }
    if let problem = worker.connectionProblem, problem.sinceMilliseconds != nil {
      let since = failingSince ?? now
      failingSince = since
      if now - since >= Self.delayMilliseconds, shared.linkFailures.begin(problem.reason, in: index)
      {
        note(.links(.masterUnreachableFromHere(master, reason: problem.reason)))
      }
    } else {
      failingSince = nil
      if shared.linkFailures.end(in: index) {
        note(.links(.masterReachable(master, generation: worker.view.generation)))
      }
    }
    if let error = worker.passwordRejection {
      guard shared.passwordRejections.begin(error, in: index) else { return }
      let message = "\(error) (open connections keep using the previous password)"
      note(.links(.authenticationFailed(master, isSentinel: false, message: message)))
    } else {
      _ = shared.passwordRejections.end(in: index)
    }
  }
}
