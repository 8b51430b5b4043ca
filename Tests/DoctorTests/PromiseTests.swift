// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@testable import Doctor

/// Doctor and `init` promise a short pause only while a host can be lost.
struct PromiseTests {
  @Test func aDeadReplicaWithdrawsThePromise() {
    var facts = DeploymentFacts.healthy
    facts.writeRule = .inSync(minReplicas: 1)
    #expect(ExpectedPause(facts)?.text.hasPrefix("about 0.7 s") == true)
    facts.nodes[2].failure = "connection refused"
    let text = ExpectedPause(facts)?.text ?? ""
    #expect(
      text.hasPrefix(
        "indefinite length if a host fails now, because losing 10.0.0.1 would stop writes"))
    #expect(text.contains("Restore 10.0.0.3:6379"))
  }

  @Test(arguments: [(["a", "b", "c"], false), (["a", "b", "b"], true)])
  func mastersOnOneHostWithdrawThePromise(hosts: [String], isWithdrawn: Bool) {
    var facts = DeploymentFacts()
    facts.cluster = ClusterFacts()
    for (port, host) in hosts.enumerated() {
      var replica = DeploymentFacts.server("d", port, "slave")
      replica.info["master_link_status"] = "up"
      facts.nodes += [DeploymentFacts.server(host, port, "master"), replica]
      facts.cluster?.shards.append(.init(master: "\(host):\(port)", replicas: [replica.address]))
    }
    #expect(ExpectedPause(facts)?.text.hasPrefix("indefinite") == isWithdrawn)
  }

  @Test(arguments: 1...3) func sentinelsWithoutQuorumWithdrawThePromise(count: Int) {
    var facts = DeploymentFacts.healthy
    for index in 0..<count { facts.sentinels[index].quorumRefusal = "NOQUORUM 1 usable Sentinels." }
    #expect(ExpectedPause(facts)?.text.contains("no sentinel with enough votes") == true)
  }

  @Test func riskIsAFindingThatKeepsTheExitStatus() {
    var facts = DeploymentFacts.healthy
    facts.reportedRedundancy = .lossy
    #expect(Doctor.examine(facts).isEmpty)
    facts.reportedRedundancy = .atRisk(reason: "a reason", advice: "A fix.")
    let expected = Finding(.advice, "at-risk", "deployment", "at risk: a reason", "A fix.")
    #expect(Doctor.examine(facts) == [expected])
    #expect(ExpectedPause(facts)?.footer.hasPrefix("expected pause once the risk above") == true)
  }
}
