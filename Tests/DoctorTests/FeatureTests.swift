// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@testable import Doctor

/// The recommended features: their permissions, the advice to turn them on, and the pause.
struct FeatureTests {
  private func findings(_ change: (inout DeploymentFacts) -> Void) -> [Finding] {
    var facts = DeploymentFacts.healthy
    change(&facts)
    return Doctor.examine(facts)
  }

  private func permission(_ name: String) throws -> Permission {
    try #require(Feature.allCases.permissions(in: .sentinel).first { $0.name == name })
  }

  @Test(arguments: [DeploymentKind.sentinel, .cluster, .single], Feature.allCases)
  func everyPermissionOfAnEnabledFeatureIsReported(kind: DeploymentKind, feature: Feature) {
    for permission in feature.permissions(in: kind) {
      let found = findings { facts in
        facts.failover.avoidsSlowNodes = true
        if kind != .sentinel { facts.masterName = nil }
        if kind == .cluster { facts.cluster = ClusterFacts() }
        if permission.isForSentinels {
          facts.sentinels[1].deniedPermissions = [DeniedPermission(permission, .command)]
        } else {
          facts.nodes[1].deniedPermissions = [DeniedPermission(permission, .command)]
        }
      }.first { $0.title.hasPrefix(feature.key) }
      let rule = Permission.rules(allowing: [permission.name]).joined()
      let server = permission.isForSentinels ? "sentinel" : "node"
      #expect(found?.advice.hasSuffix("ACL SETUSER USER \(rule) on every \(server).") == true)
      #expect(found?.severity ?? .advice >= .warning)
    }
  }

  @Test func adviceDependsOnWhyACommandIsDenied() throws {
    let (exists, replicaOf) = (try permission("EXISTS"), try permission("REPLICAOF"))
    let key = findings { $0.nodes[0].deniedPermissions = [DeniedPermission(exists, .keyOrChannel)] }
    #expect(key.map(\.code) == ["fast-failover-denied"])
    #expect(key.first?.advice.hasSuffix("USER ~holdfast:maintenance on every node.") == true)
    let renamed = findings {
      $0.nodes[0].deniedPermissions = [DeniedPermission(replicaOf, .absent)]
    }
    #expect(renamed.map(\.code) == ["repoint-denied"])
    #expect(renamed.first?.advice.hasSuffix("Remove rename-command for REPLICAOF.") == true)
  }

  @Test func pausingIsNeededOnlyForFastFailover() {
    #expect([Feature.fastFailover].permissions(in: .sentinel).contains(.clientPause))
    #expect([Feature.fastFailover].permissions(in: .cluster).contains(.clientPause))
    #expect(![Feature.repointing, .durability].permissions(in: .sentinel).contains(.clientPause))
    let found = findings {
      $0.failover.hasSafeRestarts = true
      $0.nodes[1].deniedPermissions = [DeniedPermission(.clientPause, .command)]
    }
    #expect(found.map(\.advice) == ["Run ACL SETUSER USER +client|pause on every node."])
  }

  @Test(arguments: [
    ("{title}", false), ("{title} holdfast-guard@1700000000", true),
    ("{title} holdfast-guard@1600000000", false),
  ])
  func aNodeIsGuardedOnlyIfTheGuardRanAtItsLastStart(title: String, isGuarded: Bool) {
    let found = findings {
      $0.nodes[1].settings["proc-title-template"] = title
      $0.nodes[1].info["server_time_usec"] = "1700003601000000"
      $0.nodes[1].info["uptime_in_seconds"] = "3600"
    }
    #expect(found.map(\.code) == (isGuarded ? [] : ["node-unguarded"]))
  }

  @Test func aCommandThatIsAlwaysNeededIsReportedOnce() throws {
    let kill = try permission("CLIENT KILL")
    let found = findings {
      $0.nodes[0].deniedPermissions = [DeniedPermission(kill, .command)]
      $0.nodes[0].missingPermissions = [kill.name]
    }
    #expect(found.map(\.code) == ["acl-too-narrow", "restart-unsafe"])
    // The advised rules start with -@all, so they must repeat what the features need.
    let end = "+replicaof +client|list +client|pause \(Doctor.subscriptionRule(in: .sentinel))"
    #expect(found.first?.advice.hasSuffix(end + " on every node.") == true)
  }

  @Test(arguments: ["1000", "2000", "5000", "10000"])
  func fastFailoverIsOfferedWithAnyTimeout(timeout: String) throws {
    let found = findings { facts in
      facts.failover.usesFastFailover = false
      for index in 0..<3 { facts.sentinels[index].settings["down-after-milliseconds"] = timeout }
    }
    let advice = try #require(found.first { $0.code == "crashes-wait" }).advice
    #expect(advice.contains("failover.fastFailover: true"))
    #expect(advice.contains("down-after-milliseconds 5000") == ["1000", "2000"].contains(timeout))
  }

  @Test func durabilityIsOfferedWithAnyReplica() {
    func isOffered(_ change: (inout DeploymentFacts) -> Void) -> Bool {
      findings {
        $0.writeRule = .count(0)
        change(&$0)
      }.contains { $0.code == "durability-off" }
    }
    #expect(isOffered { _ in })
    #expect(isOffered { $0.nodes.removeLast() })
    #expect(isOffered { $0.nodes[0].settings["replica-priority"] = "10" })
    #expect(!isOffered { $0.nodes.removeLast(2) })
  }

  @Test(arguments: [0, 1, nil]) func hostLossDetectionIsOfferedWithoutOtherClients(count: Int?) {
    let found = findings {
      ($0.failover.hostLossMilliseconds, $0.nodes[0].directClientCount) = (0, count)
    }
    #expect(found.map(\.code) == (count == 0 ? ["host-loss-off"] : []))
  }

  @Test(arguments: [false, true]) func aNodeThatCannotBeHeldGetsAWarning(hasSafeRestarts: Bool) {
    let found = findings {
      ($0.failover.hasSafeRestarts, $0.nodes[1].settings["repl-diskless-sync"]) = (
        hasSafeRestarts, "no"
      )
    }
    #expect(found.map(\.code) == (hasSafeRestarts ? [] : ["restart-unsafe"]))
    #expect(found.allSatisfy { $0.severity == .warning && $0.advice.contains("diskless-sync yes") })
  }

  @Test func thePauseCountsOnlyFeaturesThatWork() throws {
    func pause(_ change: (inout DeploymentFacts) -> Void) -> [Int64?]? {
      var facts = DeploymentFacts.healthy
      facts.writeRule = .count(0)
      change(&facts)
      return ExpectedPause(facts).map { [$0.crash, $0.lostHost, $0.hungProcess] }
    }
    let (failover, list) = (try permission("SENTINEL FAILOVER"), try permission("CLIENT LIST"))
    #expect(pause { _ in } == [500, 1000, 7500])
    #expect(pause { $0.failover.hostLossMilliseconds = 1500 } == [500, 1900, 7500])
    #expect(pause { $0.failover.repointsReplicas = false } == [1500, 2000, 7500])
    #expect(pause { $0.writeRule = .inSync(minReplicas: 1) } == [700, 1200, 7500])
    let unpaused = pause {
      ($0.writeRule, $0.nodes[1].deniedPermissions) = (
        .inSync(minReplicas: 1), [DeniedPermission(.clientPause, .command)]
      )
    }
    #expect(unpaused == [1500, 2000, 7500])
    #expect(pause { $0.failover.hostLossMilliseconds = 0 } == [500, 7500, 7500])
    #expect(
      pause { $0.nodes[1].deniedPermissions = [DeniedPermission(list, .command)] } == [
        500, 7500, 7500,
      ])
    #expect(pause { $0.failover.usesFastFailover = false } == [6500, 7500, 7500])
    #expect(
      pause { $0.sentinels[0].deniedPermissions = [DeniedPermission(failover, .command)] } == [
        6500, 7500, 7500,
      ])
    #expect(pause { $0.sentinels[0].settings["down-after-milliseconds"] = "2000" }?[0] == 6500)
    #expect(pause { $0.nodes.removeLast(2) } == nil)
    #expect(pause { ($0.masterName, $0.sentinels) = (nil, []) } == nil)
  }

  @Test(arguments: [(3, 3, false), (3, 4, true), (3, 5, true), (4, 5, false), (2, 3, false)])
  func deadSentinelsThatLeaveNoSpareGetAWarning(reachable: Int, known: Int, isWarned: Bool) {
    let margin = SentinelMargin(reachableCount: reachable, knownCount: known)
    #expect((margin.problem != nil) == isWarned)
  }

  @Test func aPauseBeyondTheWaitIsMarked() {
    var facts = DeploymentFacts.healthy
    facts.writeRule = .count(0)
    facts.sentinels[0].settings["down-after-milliseconds"] = "30000"
    let expected =
      "about 0.5 s for a crash, about 1 s for a lost host, and about 32.5 s (requests fail) for a "
      + "hung process"
    #expect(ExpectedPause(facts)?.text == expected)
  }

  @Test(
    arguments: [
      (12_000, false, nil), (12_001, false, "SENTINEL SET m down-after-milliseconds 5000"),
      (8666, true, nil), (15_000, true, "CONFIG SET cluster-node-timeout 5000"),
      (.max, true, "CONFIG SET"),
    ] as [(Int64, Bool, String?)])
  func aTimeoutThatOutlastsTheWaitGetsAWarning(value: Int64, isCluster: Bool, fix: String?) {
    let warning = ServerTimeout(milliseconds: value, isCluster: isCluster)
      .warning(waitMilliseconds: 15_000, masterName: isCluster ? nil : "m")
    #expect(fix.map { warning?.contains($0) == true } ?? (warning == nil))
  }
}
