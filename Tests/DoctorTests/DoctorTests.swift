// SPDX-License-Identifier: Apache-2.0
import Failover
import Foundation
import TestSupport
import Testing

@testable import Doctor

/// A good deployment gives nothing to change; each fault is found.
struct DoctorTests {
  /// Right after a failover no sentinel has a list of the new master's replicas.
  @Test func unknownReplicaListIsNotReportedAsTooFewReplicas() {
    var facts = DeploymentFacts.healthy
    facts.nodes.removeLast(2)
    facts.areReplicasKnown = false
    #expect(!Doctor.examine(facts).contains { $0.code == "replicas-too-few" })
  }

  @Test func aRestartedReplicasOldConnectionIsNotASharedAddress() {
    var facts = DeploymentFacts.healthy
    for (name, lag) in [("slave0", 20), ("slave1", 0)] {
      facts.nodes[0].info[name] = "ip=10.0.0.2,port=6379,state=online,offset=9,lag=\(lag)"
    }
    #expect(Doctor.examine(facts).isEmpty)
  }

  @Test func aHealthyDeploymentHasNoFindings() {
    #expect(Doctor.examine(DeploymentFacts.healthy).isEmpty)
  }

  @Test func unknownFactsProduceNoFindings() {
    var facts = DeploymentFacts()
    facts.masterName = "main"
    facts.sentinels = DeploymentFacts.healthy.sentinels.map {
      DeploymentFacts.Server(host: $0.host, port: $0.port)
    }
    #expect(Doctor.examine(facts).isEmpty)
  }

  typealias Change = @Sendable (inout DeploymentFacts) -> Void

  private static let faults: [(String, Finding.Severity, Change)] = [
    ("no-sentinel", .advice, { $0.masterName = nil }),
    (
      "stop-timeout-short", .warning,
      { ($0.stopMilliseconds, $0.drainMilliseconds) = (5_000, 20_000) }
    ),
    ("user-crowded", .advice, { ($0.largestUserSessions, $0.perUserMax) = (900, 1_000) }),
    ("sentinels-too-few", .critical, { $0.sentinels.removeLast() }),
    (
      "master-another", .critical,
      { facts in
        facts.sentinels[0].settings.merge(["ip": "10.0.0.1", "port": "6379", "runid": "watched"]) {
          $1
        }
        facts.nodes[0].info["run_id"] = "another"
        facts.nodes[0].info["uptime_in_seconds"] = "60"
      }
    ),
    (
      "sentinels-even", .advice,
      { $0.sentinels.append(DeploymentFacts.server("10.0.1.9", 26379, "sentinel")) }
    ),
    ("sentinel-unreachable", .warning, { $0.sentinels[0].failure = "refused" }),
    (
      "sentinel-unreachable", .critical,
      { facts in for index in 0..<2 { facts.sentinels[index].failure = "refused" } }
    ),
    (
      "sentinel-replaced", .advice,
      {
        ($0.seedCount, $0.forgottenSentinels) = (
          3, [DeploymentFacts.server("10.0.1.9", 26379, "sentinel")]
        )
      }
    ),
    (
      "sentinel-replaced", .critical,
      {
        ($0.seedCount, $0.forgottenSentinels) = (
          1, [DeploymentFacts.server("10.0.1.9", 26379, "sentinel")]
        )
      }
    ),
    (
      "sentinel-stranger", .critical,
      { $0.foreignSentinels = [DeploymentFacts.Server(host: "10.0.9.9", port: 26379)] }
    ),
    ("sentinel-unheard", .warning, { $0.sentinels[0].isSubscribed = false }),
    (
      "sentinel-refuses-credentials", .warning,
      { $0.sentinels[0].failure = "authentication failed: WRONGPASS" }
    ),
    (
      "sentinel-blind", .critical,
      { facts in
        for index in 0..<3 {
          facts.sentinels[index].settings["ip"] = "10.0.0.1"
          facts.sentinels[index].settings["port"] = "6379"
          facts.sentinels[index].settings["flags"] = "s_down,o_down,master,disconnected"
        }
      }
    ),
    (
      "sentinel-alone", .warning, { $0.sentinels[2].quorumRefusal = "NOQUORUM 1 usable Sentinels." }
    ),
    (
      "sentinel-alone", .critical,
      { facts in
        for index in 0..<3 {
          facts.sentinels[index].quorumRefusal = "NOQUORUM 1 usable Sentinels. No."
        }
      }
    ),
    ("quorum-not-asked", .advice, { $0.sentinels[2].quorumRefusal = "NOPERM no" }),
    ("sentinel-tilt", .warning, { $0.sentinels[1].info["sentinel_tilt"] = "1" }),
    ("sentinels-share-host", .critical, { $0.sentinels[1].host = "10.0.1.1" }),
    ("quorum-unreachable", .critical, { $0.sentinels[0].settings["quorum"] = "4" }),
    ("quorum-one", .warning, { $0.sentinels[0].settings["quorum"] = "1" }),
    ("sentinels-differ", .warning, { $0.sentinels[0].settings["failover-timeout"] = "1" }),
    (
      "down-after-beyond-wait", .critical,
      { facts in facts.sentinels[0].settings["down-after-milliseconds"] = "30000" }
    ),
    (
      "down-after-short", .warning,
      { facts in
        for index in 0..<3 { facts.sentinels[index].settings["down-after-milliseconds"] = "300" }
      }
    ),
    (
      "crashes-wait", .advice, { $0.failover.usesFastFailover = false }
    ),
    (
      "down-after-tight", .advice,
      { facts in
        for index in 0..<3 { facts.sentinels[index].settings["down-after-milliseconds"] = "1000" }
      }
    ),
    (
      "down-after-long", .advice,
      { facts in
        for index in 0..<3 { facts.sentinels[index].settings["down-after-milliseconds"] = "11000" }
      }
    ),
    (
      "failover-timeout-long", .advice,
      { facts in
        for index in 0..<3 { facts.sentinels[index].settings["failover-timeout"] = "180000" }
      }
    ),
    ("sentinel-script", .advice, { $0.sentinels[0].settings["notification-script"] = "/x" }),
    ("database-refused", .critical, { $0.refusedDatabases = [.init(1, reason: "ERR")] }),
    ("node-unreachable", .warning, { $0.nodes[2].failure = "refused" }),
    ("version-old", .critical, { $0.nodes[0].info["redis_version"] = "6.0.16" }),
    ("versions-differ", .advice, { $0.nodes[0].info["redis_version"] = "7.2.0" }),
    ("replicas-too-few", .warning, { $0.nodes.removeLast() }),
    ("replicas-too-few", .critical, { $0.nodes.removeLast(2) }),
    (
      "priority-zero", .critical,
      { facts in for index in 1..<3 { facts.nodes[index].settings["replica-priority"] = "0" } }
    ),
    ("durability-all", .warning, { $0.writeRule = .all }),
    ("durability-too-few", .critical, { $0.writeRule = .inSync(minReplicas: 3) }),
    ("durability-no-spare", .warning, { $0.writeRule = .inSync(minReplicas: 2) }),
    ("priority-zero", .advice, { $0.nodes[1].settings["replica-priority"] = "0" }),
    (
      "replica-address-shared", .warning,
      {
        let line = "ip=10.0.0.2,port=6379,state=online,offset=9,lag=1"
        ($0.nodes[0].info["slave0"], $0.nodes[0].info["slave1"]) = (line, line)
      }
    ),
    ("replica-link-down", .warning, { $0.nodes[1].info["master_link_status"] = "down" }),
    ("replica-writable", .warning, { $0.nodes[1].settings["replica-read-only"] = "no" }),
    ("repoint-off", .advice, { $0.failover.repointsReplicas = false }),
    (
      "repoint-denied", .warning,
      {
        $0.nodes[1].deniedPermissions = Feature.repointing.permissions(in: .sentinel).map {
          .init($0, .command)
        }
      }
    ),
    (
      "exactly-once-denied", .warning,
      {
        $0.nodes[1].deniedPermissions = Feature.exactlyOnce.permissions(in: .sentinel).map {
          .init($0, .command)
        }
      }
    ),
    (
      "durability-denied", .critical,
      { $0.nodes[1].deniedPermissions = Feature.barrier(in: .sentinel).map { .init($0, .command) } }
    ),
    ("host-loss-off", .advice, { $0.failover.hostLossMilliseconds = 0 }),
    (
      "min-replicas-zero", .advice,
      { ($0.writeRule, $0.nodes[0].settings["min-replicas-to-write"]) = (.count(0), "0") }
    ),
    ("min-replicas-too-many", .critical, { $0.nodes[0].settings["min-replicas-to-write"] = "3" }),
    ("min-replicas-too-many", .critical, { $0.nodes[0].info["min_slaves_good_slaves"] = "0" }),
    (
      "persistence-off", .warning,
      { facts in
        facts.nodes[0].settings["save"] = ""
        facts.nodes[0].settings["appendonly"] = "no"
      }
    ),
    (
      "majority-with-master", .critical,
      { facts in for index in 0..<2 { facts.sentinels[index].host = "10.0.0.1" } }
    ),
    ("backlog-small", .advice, { $0.nodes[0].settings["repl-backlog-size"] = "1048576" }),
    ("clock-skew", .warning, { $0.nodes[1].skewMilliseconds = -5000 }),
    ("cluster-mode", .critical, { $0.nodes[0].info["redis_mode"] = "cluster" }),
    ("eviction", .critical, { $0.nodes[0].settings["maxmemory-policy"] = "allkeys-lru" }),
    ("eviction", .critical, { $0.nodes[0].settings["maxmemory-policy"] = "volatile-ttl" }),
    ("sessions-not-compact", .advice, { $0.nodes[0].settings["hash-max-ziplist-value"] = "64" }),
    ("sessions-not-compact", .advice, { $0.nodes[0].settings["zset-max-ziplist-value"] = "64" }),
    ("maxmemory-unset", .advice, { $0.nodes[0].settings["maxmemory"] = "0" }),
    ("memory-nearly-full", .warning, { $0.nodes[0].info["used_memory"] = "1000000000" }),
    ("memory-full", .critical, { $0.nodes[0].info["used_memory"] = "1073741000" }),
    ("keys-were-evicted", .warning, { $0.nodes[0].info["evicted_keys"] = "7" }),
    (
      "replica-output-limit", .warning,
      { $0.nodes[0].settings["client-output-buffer-limit"] = "slave 1048576 0 0" }
    ),
    ("idle-timeout", .advice, { $0.nodes[0].settings["timeout"] = "5" }),
    ("no-password", .warning, { $0.isAuthenticated = false }),
    (
      "no-tls", .warning,
      { facts in
        facts.nodes[2].host = "203.0.113.9"
        facts.allowedNetworks = nil
      }
    ),
    ("address-filtered", .critical, { $0.allowedNetworks = ["192.168.0.0/16", "10.0.0.0/24"] }),
    ("acl-default-user", .advice, { $0.nodes[0].info["acl-user"] = "default" }),
    ("acl-too-narrow", .critical, { $0.nodes[2].missingPermissions = ["WAIT", "CLIENT KILL"] }),
    ("command-missing", .critical, { $0.nodes[2].absentCommands = ["EVALSHA"] }),
    ("failover-command-missing", .warning, { $0.nodes[2].absentCommands = ["SLAVEOF"] }),
    ("tls-unverified", .warning, { $0.unverifiedTLS = ["redis.tls.verify"] }),
    ("sentinel-channel-open", .warning, { $0.nodes[1].mayPublishAsSentinel = true }),
    (
      "requests-failing", .critical,
      { $0.failingRequests = [.init(part: "this host", text: "writes failed", advice: "Fix it.")] }
    ),
    ("not-serving", .critical, { $0.outage = .init(reason: "connection refused", seconds: 12) }),
    (
      "descriptors-few", .warning,
      { facts in
        facts.descriptorsMax = 1024
        facts.descriptorsNeeded = 10_200
      }
    ),
    (
      "memory-few", .warning,
      { facts in
        facts.memoryBytesMax = 128 << 20
        facts.memoryBytesNeeded = 320 << 20
      }
    ),
    (
      "backlog-short", .advice,
      { facts in
        facts.backlogMax = 128
        facts.backlogNeeded = 4096
      }
    ),
    ("processes-unseen", .advice, { $0.unseenClients = 3 }),
    (
      "secret-readable", .warning,
      { $0.readableSecrets = [.init(key: "redis.passwordFile", path: "/etc/pw")] }
    ),
    (
      "certificate-ends", .warning, { $0.certificates = [.init(key: "a", path: "b", daysLeft: 29)] }
    ),
    (
      "certificate-ends", .critical,
      { $0.certificates = [.init(key: "a", path: "b", daysLeft: -1)] }
    ),
    ("certificate-ends", .warning, { $0.nodes[1].certificateDaysLeft = 29 }),
    ("certificate-ends", .critical, { $0.sentinels[2].certificateDaysLeft = 2 }),
    ("not-a-sentinel", .critical, { $0.sentinels[0].info["redis_mode"] = "standalone" }),
    (
      "master-unknown", .critical,
      { $0.sentinels[0].settingsRefusal = "ERR No such master with that name" }
    ),
    ("sentinel-refuses", .critical, { $0.sentinels[0].settingsRefusal = "NOPERM no" }),
    (
      "masters-differ", .critical,
      { facts in
        for index in 0..<3 {
          facts.sentinels[index].settings["ip"] = "10.0.0.\(index == 2 ? 9 : 1)"
          facts.sentinels[index].settings["port"] = "6379"
        }
      }
    ),
    (
      "node-refuses-credentials", .critical,
      { $0.nodes[2].failure = "authentication failed: WRONGPASS" }
    ),
    ("protected-mode", .critical, { $0.nodes[2].failure = "it is in protected mode: alone" }),
    (
      "clients-full", .critical, { $0.nodes[0].failure = "busy: ERR max number of clients reached" }
    ),
    ("masters-many", .critical, { $0.nodes[2].info["role"] = "master" }),
    ("node-refuses-credentials", .critical, { $0.nodes[0].failure = "answers INFO with NOAUTH x" }),
    ("replica-with-master", .warning, { $0.nodes[1].host = "10.0.0.1" }),
    (
      "masterauth-missing", .critical,
      { facts in
        facts.nodes[0].hasMasterPassword = false
        facts.nodes[1].isOpen = false
      }
    ),
    (
      "masterauth-refused", .critical,
      { $0.nodes[0].masterPasswordRefusal = "10.0.0.2:6379: WRONGPASS x" }
    ),
    ("saving-fails", .critical, { $0.nodes[0].info["rdb_last_bgsave_status"] = "err" }),
    ("saving-fails", .critical, { $0.nodes[1].info["aof_last_write_status"] = "err" }),
    ("nodes-differ", .warning, { $0.nodes[1].settings["maxmemory"] = "5000000000" }),
    ("default-user-open", .warning, { $0.nodes[1].isOpen = true }),
    ("settings-not-asked", .advice, { $0.nodes[1].settingsRefusal = "NOPERM no" }),
    (
      "clients-nearly-full", .warning,
      { facts in
        facts.nodes[0].info["maxclients"] = "10000"
        facts.nodes[0].info["connected_clients"] = "9000"
      }
    ),
    (
      "pool-exceeds-maxclients", .advice,
      { ($0.nodes[0].info["maxclients"], $0.dedicatedMax) = ("1000", 2000) }
    ),
    ("acl-not-asked", .advice, { $0.nodes[0].permissionsNotAsked = "ERR unknown subcommand" }),
  ]

  @Test(arguments: faults.indices) func eachFaultIsFound(index: Int) throws {
    let (code, severity, change) = Self.faults[index]
    var facts = DeploymentFacts.healthy
    change(&facts)
    let findings = Doctor.examine(facts)
    let found = try #require(findings.first { $0.code == code }, "\(code) in \(findings)")
    #expect(found.severity == severity)
    #expect(!found.title.isEmpty && found.advice.hasSuffix(".") || found.advice.contains("="))
    #expect(findings.map(\.severity) == findings.map(\.severity).sorted(by: >))
  }

  /// One cause is one finding: what follows from it would hide it.
  private static let lone: [(String, Change)] = [
    ("sentinels-too-few", { $0.sentinels.removeLast() }),
    (
      "fast-failover-ineffective",
      { facts in
        for index in 0..<3 { facts.sentinels[index].settings["down-after-milliseconds"] = "2000" }
      }
    ),
    (
      "sentinels-too-few",
      { facts in
        facts.sentinels.removeLast()
        facts.sentinels[0].host = "10.0.0.1"
      }
    ),
    (
      "sentinel-unreachable",
      { facts in for index in 0..<2 { facts.sentinels[index].failure = "refused" } }
    ),
    (
      "majority-with-master",
      { facts in for index in 0..<3 { facts.sentinels[index].host = "10.0.0.1" } }
    ),
    ("node-unreachable", { $0.nodes[2].failure = "refused" }),
    (
      "node-unreachable",
      { facts in
        facts.nodes[0].failure = "refused"
        for index in 1..<3 { facts.nodes[index].info["master_link_status"] = "down" }
      }
    ),
    (
      "no-password",
      { facts in
        facts.isAuthenticated = false
        facts.nodes[0].mayPublishAsSentinel = true
      }
    ),
    (
      "down-after-beyond-wait",
      { facts in
        (facts.failover.usesFastFailover, facts.failover.hasSafeRestarts) = (false, true)
        for index in 0..<3 { facts.sentinels[index].settings["down-after-milliseconds"] = "30000" }
      }
    ),
    (
      "failover-command-missing",
      { facts in
        facts.nodes[0].absentCommands = ["CONFIG"]
        facts.nodes[0].settingsRefusal = "ERR unknown command 'CONFIG'"
      }
    ),
  ]

  /// The sentinels still name the dead master, and tell its `run_id`.
  /// Until its failover ends, a leader's `SENTINEL MASTER` has the old address.
  @Test func aFailoverLeaderMayReportADifferentMaster() {
    var facts = DeploymentFacts.healthy
    for index in 0..<3 {
      facts.sentinels[index].settings.merge(["ip": "10.0.0.1", "port": "6379"]) { $1 }
    }
    facts.sentinels[2].settings.merge(["ip": "10.0.0.9", "flags": "master,failover_in_progress"]) {
      $1
    }
    #expect(!Doctor.examine(facts).contains { $0.code == "masters-differ" })
  }

  @Test func aNewlyPromotedReplicaIsNotARunIDMismatch() {
    var facts = DeploymentFacts.healthy
    for index in 0..<3 {
      facts.sentinels[index].settings.merge(["ip": "10.0.0.9", "port": "6379", "runid": "old"]) {
        $1
      }
    }
    facts.nodes[0].info.merge(["run_id": "promoted", "uptime_in_seconds": "60"]) { $1 }
    #expect(!Doctor.examine(facts).contains { $0.code == "master-another" })
  }

  @Test(arguments: lone.indices) func reportsOnlyTheRootCause(index: Int) {
    let (code, change) = Self.lone[index]
    var facts = DeploymentFacts.healthy
    change(&facts)
    #expect(Doctor.examine(facts).map(\.code) == [code])
  }
}
