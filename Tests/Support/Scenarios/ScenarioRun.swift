// SPDX-License-Identifier: Apache-2.0
import TestSupport

/// What happened in one run of a scenario. The oracles are extensions of this type, and see only
/// what apps and operators can see. Times are in milliseconds.
package struct ScenarioRun: Sendable {
  package struct Round: Sendable {
    package let start: Int64
    /// When the master was killed, if it was.
    package var masterKilled: Int64?
    /// Whether the daemon requested a fast failover.
    package var hadFastFailover = false
    /// When the faults had ended and the servers agreed again.
    package var settled = Int64.max
    /// When the apps were served again, or the test stopped waiting for that.
    package var end = Int64.max

    package init(start: Int64) { self.start = start }
  }

  /// One run of `holdfast status`.
  package struct StatusSample: Sendable {
    let time: Int64
    let isHealthy: Bool
    let isServing: Bool

    package init(time: Int64, isHealthy: Bool, isServing: Bool) {
      self.time = time
      self.isHealthy = isHealthy
      self.isServing = isServing
    }
  }

  package let scenario: Scenario
  package var traffic: AppTraffic
  package var rounds: [Round] = []
  /// Empty in the simulators, which have no status command.
  package var statusSamples: [StatusSample] = []
  /// The numbers that each of the traffic's keys holds after the run.
  private(set) var data: [String: [Int]] = [:]
  /// The keys that stayed on the source while their slot was open.
  package var unmovedKeys: Set<String> = []

  /// How long a routine event may pause an app's writes.
  let pauseMillisecondsMax: Int64

  package init(_ scenario: Scenario, pauseMillisecondsMax: Int64, browsingHosts: Int = 0) {
    self.scenario = scenario
    self.pauseMillisecondsMax = pauseMillisecondsMax
    traffic = AppTraffic(scenario, browsingHosts: browsingHosts)
  }

  /// Records a key's final value: a lock's fencing number, or else all of its numbers.
  package mutating func record(_ value: String, of key: String) {
    guard !value.hasPrefix("freed:") else { return }
    let numbers = value.split { !$0.isNumber }.suffix(key.hasPrefix("lock:") ? 1 : .max)
    data[key] = numbers.compactMap { Int($0) }
  }

  var exchanges: [AppExchange] { traffic.exchanges }

  /// The scenario and the times of its rounds, for a failure's message.
  package var summary: String {
    "\(scenario), rounds \(rounds.map { "\($0.start) settled \($0.settled) ended \($0.end)" })"
  }

  package var findings: [Finding] {
    [
      errorFindings, dataFindings, fencingFindings, pageFindings, pauseFindings, recoveryFindings,
      subscriberFindings, statusFindings,
    ].flatMap { $0 }
  }

  package var coverage: Coverage {
    var coverage = Coverage()
    for fault in scenario.faults {
      coverage.count("fault \(fault.kind)")
      if fault.isPermanent { coverage.count("node stayed dead") }
    }
    coverage.count("overlapping faults", times: scenario.rounds.count { $0.count > 1 })
    coverage.count("fast failover", times: rounds.count { $0.hadFastFailover })
    coverage.count("status sampled", times: statusSamples.count)
    coverage.count("message delivered", times: traffic.messages.count)
    for exchange in exchanges {
      coverage.count(exchange.error?.code ?? "\(exchange.kind) succeeded")
    }
    return coverage
  }

  /// The outcomes that the runs of every mode must reach between them.
  package static let basicOutcomes =
    AppCommand.Kind.allCases.map { "\($0) succeeded" } + [
      "node stayed dead", "overlapping faults", "message delivered",
    ]
}
