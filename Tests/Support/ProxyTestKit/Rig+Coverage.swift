// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import TestSupport

extension Rig {
  /// The outcomes that the worker has reached so far, according to its own statistics.
  package var coverage: Coverage {
    var coverage = Coverage()
    let statistics = worker.statistics
    coverage.count("command forwarded", times: statistics.commands)
    coverage.count("command answered locally", times: statistics.answeredHere)
    coverage.count("command refused", times: statistics.refusedCommands)
    coverage.count("command retried", times: statistics.resent)
    coverage.count("UNCERTAIN", times: statistics.uncertain)
    coverage.count("NOMASTER", times: statistics.noMaster)
    coverage.count("OVERLOADED", times: statistics.overloaded)
    coverage.count("UNREPLICATED", times: statistics.unreplicated)
    coverage.count("failover followed", times: max(0, readyGenerations.count - 1))
    for reason in LinkLosses.Reason.allCases {
      coverage.count("link \(reason)", times: statistics.linkLosses[reason])
    }
    return coverage
  }
}
