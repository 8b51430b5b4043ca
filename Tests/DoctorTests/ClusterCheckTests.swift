// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@testable import Doctor

struct ClusterCheckTests {
  /// Nodes 0 to 2 are masters, and nodes 3 to 5 their replicas.
  private func findings(_ change: (inout DeploymentFacts) -> Void) -> [String] {
    var facts = DeploymentFacts.healthy
    let (master, replica) = (facts.nodes[0], facts.nodes[1])
    (facts.masterName, facts.sentinels, facts.cluster) = (nil, [], ClusterFacts())
    // A shard with one replica has none to spare.
    facts.writeRule = .inSync(minReplicas: 0)
    facts.nodes = (0..<6).map { index in
      var node = index < 3 ? master : replica
      (node.host, node.port) = ("10.0.1.\(index)", 7000 + index)
      node.info["redis_mode"] = "cluster"
      node.info["cluster_slots_assigned"] = "16384"
      node.settings["cluster-node-timeout"] = "5000"
      node.settings["min-replicas-to-write"] = "0"
      return node
    }
    let addresses = facts.nodes.map(\.address)
    facts.cluster?.shards = (0..<3).map {
      .init(master: addresses[$0], replicas: [addresses[$0 + 3]])
    }
    change(&facts)
    return Doctor.examine(facts).map { "\($0.code) \($0.subject)" }
  }

  @Test(arguments: ["a", "b"]) func namesTheFixForAReplicaOfAReplica(source: String) {
    var facts = DeploymentFacts()
    facts.cluster = ClusterFacts()
    facts.nodes = [("a", nil), ("b", "a"), ("c", source)].map { (host: String, master: String?) in
      var node = DeploymentFacts.server(host, 6379, master == nil ? "master" : "slave")
      (node.info["master_host"], node.info["master_port"]) = (master, "6379")
      node.info[ClusterFacts.nodeIDField] = "id-\(host)"
      return node
    }
    let found = Doctor.examine(facts).filter { $0.advice.contains("CLUSTER REPLICATE id-a") }
    #expect(found.map(\.subject) == (source == "b" ? ["c:6379"] : []))
  }

  @Test func aHealthyClusterHasNoFindings() { #expect(findings { _ in } == []) }

  @Test func theRecommendedFeaturesAreOffered() {
    let slow = findings {
      ($0.failover.usesFastFailover, $0.failover.hasSafeRestarts) = (false, true)
    }
    #expect(slow == ["crashes-wait deployment"])
    #expect(findings { $0.failover.hostLossMilliseconds = 0 } == ["host-loss-off deployment"])
    #expect(findings { $0.writeRule = .count(0) } == ["durability-off deployment"])
  }

  @Test func slotsAreChecked() {
    let unassigned = findings { $0.nodes[1].info["cluster_slots_assigned"] = "16000" }
    #expect(unassigned == ["slots-unassigned 10.0.1.1:7001"])
    let open = findings { $0.nodes[2].info[ClusterFacts.openSlotsField] = "7" }
    #expect(open == ["slots-open 10.0.1.2:7002"])
  }

  @Test func seedsAndReplacedNodesAreChecked() {
    let removed = findings { $0.cluster?.seedFailures = ["10.0.2.1:7000": "connection refused"] }
    #expect(removed == ["seed-unusable 10.0.2.1:7000"])
    let replaced = findings { facts in
      for index in 0..<3 { facts.nodes[index].info[ClusterFacts.replacedNodesField] = "abc" }
    }
    #expect(replaced == ["node-not-forgotten deployment"])
  }

  @Test func shardsAreCheckedSeparately() {
    let excluded = findings { $0.nodes[4].settings["cluster-replica-no-failover"] = "yes" }
    #expect(excluded == ["shard-without-replica 10.0.1.1:7001"])
    for (host, expected) in [("10.0.1.2", ["replica-with-master 10.0.1.2:7005"]), ("10.0.1.0", [])]
    {
      let found = findings {
        $0.nodes[5].host = host
        $0.cluster?.shards[2] = .init(master: "10.0.1.2:7002", replicas: ["\(host):7005"])
      }
      #expect(found == expected)
    }
    #expect(findings { $0.cluster?.shards.removeLast() } == ["masters-too-few deployment"])
  }

  @Test func aHostWithMostMastersIsReported() {
    let found = findings {
      $0.nodes[1].host = "10.0.1.0"
      $0.cluster?.shards[1] = .init(master: "10.0.1.0:7001", replicas: ["10.0.1.4:7004"])
    }
    #expect(found == ["masters-share-host 10.0.1.0"])
  }

  @Test func aNodeThatOnlyThisHostReachesIsReported() {
    let found = findings {
      $0.nodes[4].info[ClusterFacts.nodeIDField] = "abc"
      $0.nodes[0].info[ClusterFacts.flaggedNodesField] = "abc def"
    }
    #expect(found == ["node-flagged-down 10.0.1.4:7004"])
  }

  @Test func aReplacedClusterIsOneFinding() {
    let reused = findings { $0.nodes[0].failure = ClusterFacts.foreignFailure }
    #expect(reused == ["node-foreign 10.0.1.0:7000"])
    let replaced = findings { facts in
      for index in 0..<6 { facts.nodes[index].failure = ClusterFacts.foreignFailure }
      facts.outage = .init(reason: "replaced", seconds: 1)
      facts.cluster?.awaitsAcceptance = true
    }
    #expect(replaced == ["not-serving this host"])
  }

  @Test func theAdvisedRulesIncludeThoseForACluster() {
    var facts = DeploymentFacts.healthy
    facts.cluster = ClusterFacts()
    facts.failover.usesFastFailover = true
    facts.nodes[0].info["acl-user"] = "holdfast"
    facts.nodes[0].missingPermissions = ["CLUSTER SLOTS"]
    let advice = Doctor.examine(facts).first { $0.code == "acl-too-narrow" }?.advice ?? ""
    #expect(
      advice.hasSuffix(
        "+cluster|nodes +cluster|slots +cluster|failover +client|list +client|pause allchannels "
          + "on every node."))
  }

  @Test func unconvertedAttachedKeysAreReported() {
    let found = findings { $0.cluster?.hasUntaggedIndexes = true }
    #expect(found == ["attached-keys-unconverted sessions"])
  }

  @Test func settingsAreChecked() {
    let slow = findings { $0.nodes[3].settings["cluster-node-timeout"] = "15000" }
    #expect(slow == ["node-timeout-long deployment", "nodes-differ deployment"])
    let fast = findings { facts in
      for index in 0..<6 { facts.nodes[index].settings["cluster-node-timeout"] = "500" }
    }
    #expect(fast == ["node-timeout-short deployment"])
    let strict = findings { $0.nodes[0].settings["cluster-require-full-coverage"] = "yes" }
    #expect(strict == ["full-coverage-required 10.0.1.0:7000"])
    let volatile = findings {
      $0.nodes[0].settings.merge(["save": "", "appendonly": "no"]) { $1 }
    }
    #expect(volatile.contains("persistence-off 10.0.1.0:7000"))
  }

  @Test func anOutageStatesHowManyShardsItAffects() {
    var facts = DeploymentFacts()
    facts.outage = .init(reason: "refused", seconds: 9)
    facts.cluster = ClusterFacts()
    let unknown = Doctor.examine(facts).first { $0.code == "not-serving" }
    #expect(unknown?.title == "no usable master for 9 s: refused")
    #expect(unknown?.advice.contains("cluster.addresses") == true)
    facts.cluster?.shards = ["a:1", "b:1", "c:1"].map { .init(master: $0, replicas: []) }
    facts.cluster?.servingShardCount = 2
    let partial = Doctor.examine(facts).first { $0.code == "not-serving" }
    #expect(partial?.title == "no usable master for 1 of 3 shards (9 s so far): refused")
  }
}
