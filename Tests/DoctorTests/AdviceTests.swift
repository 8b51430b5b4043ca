// SPDX-License-Identifier: Apache-2.0
import Failover
import Foundation
import TestSupport
import Testing

@testable import Doctor

/// What findings say, and what they advise.
struct AdviceTests {
  /// What replicas have yet to take is no data.
  @Test func replicaBuffersDoNotCountAsUsedMemory() {
    var facts = DeploymentFacts.healthy
    facts.nodes[0].info["used_memory"] = "1073741000"
    facts.nodes[0].info["mem_not_counted_for_evict"] = "1000000000"
    #expect(Doctor.examine(facts).isEmpty)
  }

  @Test func mergesIdenticalFindingsAcrossNodes() throws {
    var facts = DeploymentFacts.healthy
    for index in 0..<3 { facts.nodes[index].settings["maxmemory"] = "0" }
    let findings = Doctor.examine(facts)
    #expect(findings.map(\.code) == ["maxmemory-unset"])
    #expect(findings.first?.subject == "10.0.0.1:6379, 10.0.0.2:6379, 10.0.0.3:6379")
  }

  @Test func reportsLocalClockSkewOnce() {
    var facts = DeploymentFacts.healthy
    for index in 0..<3 {
      facts.sentinels[index].skewMilliseconds = 5_000 + Int64(index)
      facts.nodes[index].skewMilliseconds = 5_100 + Int64(index)
    }
    #expect(Doctor.examine(facts).map(\.code) == ["clock-skew"])
  }

  @Test func scopeListsTheCheckedServers() {
    var facts = DeploymentFacts.healthy
    #expect(Doctor.scope(facts) == "checked: this host, 3 of 3 sentinels, 3 of 3 Redis nodes")
    facts.nodes[1].failure = "refused"
    #expect(Doctor.scope(facts).hasSuffix("2 of 3 Redis nodes (no reply from 10.0.0.2:6379)"))
    facts.masterName = nil
    #expect(Doctor.scope(facts).hasPrefix("checked: this host, 2 of 3 Redis"))
  }

  @Test func ignoresSentinelChannelAccessWithoutSentinel() {
    var facts = DeploymentFacts.healthy
    facts.masterName = nil
    facts.sentinels = []
    facts.nodes[0].mayPublishAsSentinel = true
    #expect(!Doctor.examine(facts).contains { $0.code == "sentinel-channel-open" })
  }

  /// The provider behind `redis.address` does its own failover.
  @Test(arguments: [nil, "refused"]) func managedRedisGetsNoAdviceAboutSentinels(failure: String?)
    throws
  {
    var facts = DeploymentFacts.healthy
    (facts.masterName, facts.sentinels, facts.nodes) = (nil, [], [facts.nodes[0]])
    facts.nodes[0].failure = failure
    facts.nodes[0].certificateDaysLeft = 10
    facts.nodes[0].info.merge(
      ["acl-user": "default", "redis_mode": "cluster", "redis_version": "6.0.0"]) { $1 }
    let findings = Doctor.examine(facts)
    let fixed = try #require(findings.first { $0.code == "no-sentinel" })
    #expect(fixed.advice.hasPrefix("No action is needed if your provider fails over"))
    let texts = findings.map { "\($0.title) \($0.advice)".lowercased() }
    #expect(texts.filter { $0.contains("sentinel") || $0.contains("promoted") } == [])
  }

  @Test(arguments: [true, false]) func onlySentinelDeploymentsNeedTheClientCommand(
    hasSentinel: Bool
  ) {
    var facts = DeploymentFacts.healthy
    if !hasSentinel { facts.masterName = nil }
    facts.nodes[0].absentCommands = ["CLIENT KILL", "CLIENT UNBLOCK"]
    let findings = Doctor.examine(facts).filter { $0.code == "command-missing" }
    #expect(findings.map(\.severity) == [hasSentinel ? .critical : .advice])
  }

  /// Nodes and sentinels log in as that user too, where they were given no other.
  @Test func neverAdvisesRestrictingTheDefaultUserWhileInUse() throws {
    var facts = DeploymentFacts.healthy
    for index in facts.nodes.indices { facts.nodes[index].info["acl-user"] = "default" }
    facts.nodes[0].mayPublishAsSentinel = true
    facts.nodes[0].missingPermissions = ["WAIT", "CLIENT KILL"]
    facts.nodes[1].isOpen = true
    let findings = Doctor.examine(facts)
    let forgery = try #require(findings.first { $0.code == "sentinel-channel-open" })
    #expect(!forgery.advice.contains("SETUSER default"))
    let narrow = try #require(findings.first { $0.code == "acl-too-narrow" })
    #expect(narrow.advice.hasSuffix("ACL SETUSER default +wait +client|kill &* on every node."))
    let open = try #require(findings.first { $0.code == "default-user-open" })
    #expect(!open.advice.contains("default off"))
  }

  @Test func namesMissingPermissions() throws {
    var facts = DeploymentFacts.healthy
    facts.nodes[0].missingPermissions = ["WAIT", "CLIENT KILL"]
    let finding = try #require(Doctor.examine(facts).first)
    #expect(finding.title.contains("WAIT, CLIENT KILL") && finding.subject == "10.0.0.1:6379")
    #expect(finding.advice.contains(Doctor.userRules))
  }

  @Test func neverAdvisesAQuorumOfOne() {
    var facts = DeploymentFacts.healthy
    facts.sentinels.removeLast(2)
    #expect(!Doctor.examine(facts).contains { $0.advice.contains("quorum 1") })
  }

  /// Who follows the examples, and who follows the doctor, do the same.
  @Test func exampleFilesUseTheAdvisedValues() throws {
    let redis = try Project.text("config/redis.conf.example")
    for line in [
      "#user holdfast on >CHANGE-ME \(Doctor.nodeRules(for: Feature.allCases, in: .sentinel))",
      "min-replicas-max-lag \(Doctor.minReplicasMaxLagSeconds)",
      "maxclients \(Doctor.advisedClientsMax)",
      "repl-backlog-size \(Doctor.backlogSize)",
      "client-output-buffer-limit \(Doctor.replicaOutputLimit)", "min-replicas-to-write 1",
      "maxmemory-policy noeviction", "appendonly yes", "timeout 0",
    ] { #expect(redis.contains("\n\(line)\n"), "\(line)") }

    let sentinel = try Project.text("config/sentinel.conf.example")
    let timeout = ServerTimeout.recommendedMilliseconds
    for line in [
      "#user holdfast on >CHANGE-ME-AS-WELL \(Doctor.sentinelRules(for: Feature.allCases))",
      "sentinel down-after-milliseconds mymaster \(timeout)",
      "sentinel failover-timeout mymaster \(Doctor.failoverTimeoutMilliseconds)",
    ] { #expect(sentinel.contains("\n\(line)\n"), "\(line)") }

    let cluster = try Project.text("config/redis-cluster.conf.example")
    #expect(cluster.contains("\ncluster-node-timeout \(timeout)\n"))
    for rule in Doctor.nodeRules(for: Feature.allCases, in: .cluster).split(separator: " ") {
      #expect(redis.contains(" \(rule)") || cluster.contains(" \(rule)"), "\(rule)")
    }
    let daemon = try Project.text("config/holdfastd.yaml")
    for (key, value) in Feature.allCases.filter({ !$0.isDefault }).flatMap(\.settings) {
      #expect(daemon.contains("#\(key.drop { $0 != "." }.dropFirst()): \(value)\n"), "\(key)")
    }
  }

  /// What is advised must not be the next finding.
  @Test func advisedValuesProduceNoFindings() {
    var facts = DeploymentFacts.healthy
    for index in 0..<3 {
      facts.sentinels[index].settings["down-after-milliseconds"] =
        "\(ServerTimeout.recommendedMilliseconds)"
      facts.sentinels[index].settings["failover-timeout"] =
        "\(Doctor.failoverTimeoutMilliseconds)"
    }
    #expect(Doctor.examine(facts).isEmpty)
  }

  @Test(arguments: [(4000, true), (8000, false)] as [(Int64, Bool)])
  func aLongerDownAfterIsAdvisedWithTheWaitThatItNeeds(waitMilliseconds: Int64, isRaised: Bool) {
    var facts = DeploymentFacts.healthy
    facts.failover.usesFastFailover = false
    facts.waitMilliseconds = waitMilliseconds
    for index in 0..<3 { facts.sentinels[index].settings["down-after-milliseconds"] = "1000" }
    let advice = Doctor.examine(facts).first { $0.code == "down-after-tight" }?.advice
    #expect(advice?.contains("raise failover.waitMilliseconds to 8000") == isRaised)
  }

  @Test(arguments: [
    ("10.0.0.0/8", "10.9.8.7", true), ("10.0.0.0/16", "10.1.0.0", false),
    ("fd00::/8", "fd12::1", true), ("fd00::/8", "fe80::1", false), ("::1", "::1", true),
    ("0.0.0.0/0", "203.0.113.9", true), ("10.0.0.0/8", "fd12::1", false),
    ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2:3:4:5:6", true),
  ]) func networks(network: String, address: String, isIn: Bool) throws {
    let (left, right) = (try #require(IPNetwork(network)), try #require(IPNetwork(address)))
    #expect(left.contains(right) == isIn)
  }

  @Test(arguments: [
    "", "redis.example.org", "10.0.0", "10.0.0.256", "10.0.0.0/33", ":::", "1::2::3",
  ])
  func rejectsInvalidIPNetworks(text: String) { #expect(IPNetwork(text) == nil) }

  @Test func daemonFaultsBecomeFindings() {
    var facts = DeploymentFacts.healthy
    facts.troubles = [.init(part: "metrics.listen", text: "the port is taken", advice: "Free it.")]
    let findings = Doctor.examine(facts)
    #expect(findings.map(\.code) == ["trouble"] && findings.map(\.subject) == ["metrics.listen"])
    #expect(findings.first?.severity == .warning && findings.first?.title == "the port is taken")
  }

  /// Whatever servers say of themselves, it can be judged.
  @Test(arguments: ["9223372036854775807", "-9223372036854775808", "inf", "", "1e9", "text"])
  func malformedServerValuesDoNotCrash(_ text: String) {
    var facts = DeploymentFacts.healthy
    for index in facts.sentinels.indices {
      for name in facts.sentinels[index].settings.keys {
        facts.sentinels[index].settings[name] = text
      }
      facts.sentinels[index].skewMilliseconds = .min / 1000
    }
    for index in facts.nodes.indices {
      for name in facts.nodes[index].settings.keys { facts.nodes[index].settings[name] = text }
      for name in facts.nodes[index].info.keys where name != "role" {
        facts.nodes[index].info[name] = text
      }
    }
    _ = Doctor.examine(facts)
  }
}
