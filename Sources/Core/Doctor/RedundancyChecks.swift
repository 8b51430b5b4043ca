// SPDX-License-Identifier: Apache-2.0
import Failover

// Whether a host can be lost now.
extension Doctor {
  static let redundancyChecks: [Check] = [atRisk]

  /// This is advice, because the exit status depends on the findings that name the cause.
  private static let atRisk: Check = { facts in
    guard facts.outage == nil, case .atRisk(let reason, let advice)? = facts.reportedRedundancy
    else { return [] }
    return [Finding(.advice, "at-risk", deployment, "at risk: \(reason)", advice)]
  }
}
