// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

/// Collects the findings of runs that are explained by a ``KnownFault``.
package struct KnownFindings: Sendable {
  private var examples: [KnownFault: [String]] = [:]

  package init() {}

  /// Keeps a run's known findings, and returns the others.
  package mutating func sift(_ run: ScenarioRun) -> [Finding] {
    var seen: Set<KnownFault> = []
    return run.findings.filter { finding in
      guard let fault = run.knownFault(behind: finding) else { return true }
      if seen.insert(fault).inserted {
        examples[fault, default: []].append("\(run.scenario): \(finding.text)")
      }
      return false
    }
  }

  /// Records a known issue for each fault that was found.
  ///
  /// - Parameter certain: The faults that these runs always find until they are fixed.
  package func record(certain: Set<KnownFault>) {
    for fault in KnownFault.allCases where certain.contains(fault) || examples[fault] != nil {
      fault.expect(examples[fault] ?? [], isIntermittent: !certain.contains(fault))
    }
  }
}

extension ScenarioRun {
  /// A signature that is too broad hides other faults.
  package func knownFault(behind finding: Finding) -> KnownFault? {
    guard let exchange = finding.exchange else { return nil }
    let isCluster = scenario.mode == .cluster
    switch finding.rule {
    case .forbiddenError: return knownFault(behindError: exchange)
    case .lostJob, .lostWrite:
      for index in rounds.indices where exchange.sent <= rounds[index].settled {
        let situation = situation(of: exchange.command.group, inRound: index)
        guard situation.has(.openSlot) else { continue }
        if situation.mayLoseMaster { return .crashWithOpenSlotLosesKeys }
        if situation.has(.switchover) { return .switchoverWithOpenSlotLosesKeys }
      }
      return nil
    case .uselessWait where isCluster: return .lostShardMakesRequestsWait
    case .missedMessages where isCluster && situation(of: exchange).has(.killMaster):
      return .subscriberWaitsForDeadShard
    default: return nil
    }
  }

  private func knownFault(behindError exchange: AppExchange) -> KnownFault? {
    let situation = situation(of: exchange)
    switch exchange.error?.code {
    case "MOVED", "ASK", "CLUSTERDOWN":
      if exchange.kind.isScript { return .redirectReachesScript }
    case "UNCERTAIN", AppExchange.closed:
      if scenario.mode == .cluster, situation.has(.switchover) {
        return .clusterSwitchoverInterrupts
      }
    default: break
    }
    return nil
  }
}
