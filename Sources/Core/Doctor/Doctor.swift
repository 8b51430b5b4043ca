// SPDX-License-Identifier: Apache-2.0

/// Checks a deployment for problems.
package enum Doctor {
  /// All findings, the most severe first.
  package static func examine(_ facts: DeploymentFacts) -> [Finding] {
    let voterChecks = sentinelChecks + sentinelViewChecks + sentinelSettingChecks
    let failoverChecks = facts.cluster == nil ? voterChecks + replicationChecks : clusterChecks
    let groups: [[Check]] = [
      redundancyChecks, hostChecks, failoverChecks, durabilityChecks, memoryChecks, limitChecks,
      accessChecks, appPermissionChecks, featureChecks, restartChecks,
    ]
    let checks: [Check] = groups.flatMap { $0 }
    return together(checks.flatMap { $0(facts) }).enumerated()
      .sorted { left, right in
        left.element.severity == right.element.severity
          ? left.offset < right.offset : left.element.severity > right.element.severity
      }
      .map(\.element)
  }

  typealias Check = @Sendable (DeploymentFacts) -> [Finding]
  static let deployment = "deployment"

  /// Merges findings that differ in their subject only.
  private static func together(_ findings: [Finding]) -> [Finding] {
    var all: [Finding] = []
    for finding in findings {
      guard
        let index = all.firstIndex(where: {
          ($0.code, $0.title, $0.advice) == (finding.code, finding.title, finding.advice)
        })
      else {
        all.append(finding)
        continue
      }
      all[index] = Finding(
        finding.severity, finding.code, "\(all[index].subject), \(finding.subject)", finding.title,
        finding.advice)
    }
    return all
  }

  /// Which servers were checked. Without this, an empty list could also mean that none answered.
  package static func scope(_ facts: DeploymentFacts) -> String {
    func part(_ servers: [DeploymentFacts.Server], _ name: String) -> String {
      let failed = servers.filter { $0.failure != nil }
      func list(_ cause: String, isForeign: Bool) -> String {
        let listed = failed.filter { ($0.failure == ClusterFacts.foreignFailure) == isForeign }
        return listed.isEmpty ? "" : " (\(cause) \(listed.map(\.address).joined(separator: ", ")))"
      }
      return "\(servers.count - failed.count) of \(servers.count) \(name)"
        + list("no reply from", isForeign: false) + list("a different cluster at", isForeign: true)
    }
    let asked =
      (facts.masterName == nil ? [] : [part(facts.sentinels, "sentinels")])
      + [part(facts.nodes, "Redis nodes")]
    return "checked: this host, \(asked.joined(separator: ", "))"
  }
}
