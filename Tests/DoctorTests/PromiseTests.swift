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

  /// Every combination of the faults that prevent a failover and of harmless variations.
  @Test func predictsFailoverTimeOnlyIfNoFindingPreventsFailover() {
    let faults: [(code: String?, apply: (inout DeploymentFacts) -> Void)] = [
      ("failover-command-missing", { $0.nodes[1].absentCommands.append("CONFIG") }),
      ("command-missing", { $0.nodes[0].absentCommands.append("CLIENT KILL") }),
      ("acl-too-narrow", { $0.nodes[2].missingPermissions?.append("EVALSHA") }),
      ("masterauth-refused", { $0.nodes[2].masterPasswordRefusal = "WRONGPASS" }),
      ("saving-fails", { $0.nodes[1].info["aof_last_write_status"] = "err" }),
      ("sentinel-tilt", { $0.sentinels[0].info["sentinel_tilt"] = "1" }),
      (nil, { $0.nodes[0].masterPasswordRefusal = "WRONGPASS" }),
      (nil, { for index in 0..<3 { $0.nodes[index].missingPermissions?.append("ZADD") } }),
    ]
    for mask in 0..<1 << faults.count {
      var facts = DeploymentFacts.healthy
      let chosen = faults.indices.filter { mask >> $0 & 1 == 1 }.map { faults[$0] }
      for fault in chosen { fault.apply(&facts) }
      let codes = chosen.compactMap(\.code)
      #expect(Set(Doctor.examine(facts).map(\.code)).isSuperset(of: codes))
      #expect(ExpectedPause(facts)?.text.hasPrefix("about") == codes.isEmpty, "\(codes)")
    }
  }

  @Test func predictsFailoverTimeIfSentinelsKnowTheRenamedCommands() {
    var facts = DeploymentFacts.healthy
    facts.nodes[1].absentCommands = ["SLAVEOF", "CONFIG"]
    facts.sentinelsKnowRenamedCommands = true
    #expect(ExpectedPause(facts)?.text.hasPrefix("about") == true)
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
