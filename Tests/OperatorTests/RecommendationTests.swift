// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Settings
import TestSupport
import Testing

@testable import Setup

/// Which features `holdfast init` turns on, and which commands it prints.
struct RecommendationTests {
  private func recommend(
    declining declined: Set<Feature> = [], previous: PreviousSettings = PreviousSettings(),
    hasSafeRestarts: Bool = false, answer: Bool = true,
    _ change: (inout DeploymentFacts) -> Void = { _ in }
  ) -> Recommendation {
    var facts = DeploymentFacts()
    facts.masterName = "m"
    facts.sentinels = (1...3).map { .init(host: "s\($0)", port: 1) }
    facts.nodes = (1...3).map { .init(host: "n\($0)", port: 2) }
    for index in 0..<3 {
      facts.sentinels[index].settings = ["down-after-milliseconds": "5000"]
      facts.nodes[index].info = [
        "role": index == 0 ? "master" : "slave", "master_link_status": "up",
      ]
      facts.nodes[index].directClientCount = 0
    }
    change(&facts)
    var request = SetupRequest(addresses: [])
    request.declined = declined
    (request.previous, request.hasSafeRestarts) = (previous, hasSafeRestarts)
    return request.recommend(
      for: facts, usesTLS: false, ask: { _ in answer })
  }

  private func previousFile(_ text: String) throws -> PreviousSettings {
    let directory = try TestDirectory()
    let path = try directory.write("old.yaml", text)
    return withExtendedLifetime(directory) { PreviousSettings(file: path) }
  }

  private func summary(of feature: Feature, _ result: Recommendation) -> String {
    result.choices.first { $0.feature == feature }?.text ?? ""
  }

  private func deniedPermission(_ name: String, _ cause: DeniedPermission.Cause) throws
    -> DeniedPermission
  {
    DeniedPermission(
      try #require(Feature.allCases.permissions(in: .sentinel).first { $0.name == name }), cause)
  }

  @Test func aPreparedDeploymentGetsEverything() {
    let result = recommend()
    #expect(result.features == Feature.allCases)
    #expect(result.serverCommands.isEmpty && result.warnings.isEmpty)
    #expect(result.choices.allSatisfy { $0.text.contains("Cost: ") && $0.text.contains("--no-") })
  }

  @Test(arguments: [
    ("redis_version", "7.0.15", true), ("redis_version", "8.2.3", true),
    ("redis_version", "8.8.0", false), ("valkey_version", "9.1.0", true),
    ("valkey_version", "9.1.2", false),
  ])
  func exactlyOnceNeedsReplayedTransactions(field: String, version: String, isAffected: Bool) {
    for mayWrite: Bool? in [true, false, nil] {
      let result = recommend { facts in
        facts.nodes[2].info.merge([field: version, "aof_enabled": "1"]) { $1 }
        facts.nodes[2].mayDefaultUserWrite = mayWrite
      }
      let (isSafe, needsFix) = (!isAffected || mayWrite == true, isAffected && mayWrite == false)
      #expect(result.features.contains(.exactlyOnce) == isSafe)
      let hasFix = result.serverCommands.contains { $0.contains("n3 -p 2 ACL SETUSER default off") }
      #expect(hasFix == needsFix && result.refusals.isEmpty != needsFix)
    }
  }

  @Test func unfinishedSyncIsNamedInsteadOfMissingReplicas() {
    let result = recommend { facts in
      for index in 1...2 { facts.nodes[index].info["master_link_status"] = "down" }
    }
    #expect(result.warnings.contains { $0.contains("not finished syncing: n2:2, n3:2") })
    #expect(!result.warnings.contains { $0.contains("Add two replicas") })
  }

  @Test(arguments: 0..<64) func theDaemonAcceptsEveryCombinationOfOptions(bits: Int) throws {
    let declined = Set(Feature.allCases.enumerated().filter { bits >> $0.0 & 1 == 1 }.map(\.1))
    var request = SetupRequest(addresses: ["a", "b"])
    request.master = "m"
    let text = ConfigurationText(
      request: request, target: try Target(request),
      settings: recommend(declining: declined).settings)
    let settings = try Settings.load(
      file: TestDirectory().write("f.yaml", text.yaml), environment: [:], flags: [])
    #expect((!settings.failover.usesFastFailover) == declined.contains(.fastFailover))
    #expect(settings.failover.repointsReplicas != declined.contains(.repointing))
    #expect(
      settings.failover.hostLossMilliseconds
        == (declined.isDisjoint(with: [.fastFailover, .hostLoss]) ? 600 : 0))
    #expect(settings.failover.avoidsSlowNodes != declined.contains(.slowNodes))
    #expect(settings.durability.isInSync != declined.contains(.durability))
    #expect(settings.durability.exactlyOnce != declined.contains(.exactlyOnce))
  }

  @Test func durabilityStaysOnWithAnyReplicas() {
    let changes: [(inout DeploymentFacts) -> Void] = [
      { $0.nodes[2].failure = "refused" }, { $0.nodes.removeLast() }, { $0.nodes.removeLast(2) },
      { $0.nodes[1].settings["replica-priority"] = "10" },
      { $0.nodes[1].info["redis_version"] = "6.2.14" },
    ]
    for change in changes {
      let result = recommend(hasSafeRestarts: true, change)
      #expect(result.features.contains(.durability) && result.refusals.isEmpty)
      #expect(!result.settings.contains { $0.key.hasPrefix("durability.") })
    }
  }

  @Test func serversThatCannotConfirmWritesAreRefused() throws {
    let channel = try deniedPermission("PUBLISH", .keyOrChannel)
    let result = recommend { $0.nodes[1].deniedPermissions = [channel] }
    #expect(result.refusalText.contains("SETUSER default '&holdfast:barrier'"))
    #expect(result.refusals.count == 1 && result.refusals[0].contains("durability.mode: async"))
    let declined = recommend(declining: [.durability]) { $0.nodes[1].deniedPermissions = [channel] }
    #expect(declined.refusals.isEmpty && !declined.features.contains(.hostLoss))
  }

  @Test func serversOnWhichAHoldCannotWorkAreRefused() throws {
    let (kill, pause) = (
      try deniedPermission("CLIENT KILL", .command), try deniedPermission("CLIENT PAUSE", .command)
    )
    let faults: [(fix: String, (inout DeploymentFacts) -> Void)] = [
      ("+client|kill", { $0.nodes[1].deniedPermissions = [kill] }),
      ("+client|pause", { $0.nodes[0].deniedPermissions = [pause] }),
      ("repl-diskless-sync yes", { $0.nodes[0].settings["repl-diskless-sync"] = "no" }),
      ("repl-diskless-sync yes", { $0.nodes[0].info["redis_version"] = "6.2.14" }),
      ("repl-diskless-sync-delay 2", { $0.nodes[2].settings["repl-diskless-sync-delay"] = "0" }),
    ]
    for (fix, fault) in faults {
      let refusals = recommend(fault).refusals
      #expect(refusals.contains { $0.contains(fix) && $0.contains("--safe-restarts") }, "\(fix)")
      let stated = recommend(hasSafeRestarts: true, fault)
      #expect(stated.refusals.isEmpty && stated.settings.last?.key == "failover.safeRestarts")
    }
  }

  /// The master's current clients prove nothing, so every host gets the same file.
  @Test(arguments: [0, 1, nil], [true, false])
  func hostLossDetectionFollowsOnlyTheOperator(count: Int?, answer: Bool) throws {
    let result = recommend(answer: answer) { $0.nodes[0].directClientCount = count }
    #expect(result.settings.contains { $0.key == Feature.hostLoss.key } == answer)
    let previous = try previousFile("failover: {hostLossMilliseconds: 600}")
    let repeated = recommend(previous: previous, answer: answer) {
      $0.nodes[0].directClientCount = count
    }
    #expect(repeated.features.contains(.hostLoss))
  }

  @Test(arguments: [1, 2]) func aQuorumThatOneHostReachesIsRefused(quorum: Int) {
    let result = recommend { facts in
      facts.sentinels = (1...3).map { .init(host: "n\($0)", port: 1) }
      for index in 0..<3 {
        facts.sentinels[index].settings = [
          "down-after-milliseconds": "5000", "quorum": "\(quorum)",
        ]
      }
    }
    #expect(
      result.refusals.map { $0.contains("Set the quorum to 2") } == (quorum == 1 ? [true] : []))
  }

  @Test(arguments: [("EXISTS", true), ("REPLICAOF", false)])
  func aGrantForACommandWithAKeyAsksForASecondCheck(name: String, hasKey: Bool) throws {
    let denied = try deniedPermission(name, .command)
    let commands = recommend { $0.nodes[0].deniedPermissions = [denied] }.serverCommands
    #expect(commands.contains { $0.contains("holdfast doctor") } == hasKey)
  }

  @Test func aRenamedCommandTurnsItsFeaturesOff() throws {
    let (replicaOf, exists) = (
      try deniedPermission("REPLICAOF", .absent), try deniedPermission("EXISTS", .absent)
    )
    let result = recommend { $0.nodes[0].deniedPermissions = [replicaOf, exists] }
    #expect(result.features == [.durability, .exactlyOnce] && result.serverCommands.isEmpty)
  }

  @Test(arguments: [("30000", true), ("2000", true), ("10000", false)])
  func onlyAnUnsuitableTimeoutIsChanged(timeout: String, isChanged: Bool) {
    let result = recommend { $0.sentinels[1].settings["down-after-milliseconds"] = timeout }
    let command = "redis-cli -h s2 -p 1 SENTINEL SET m down-after-milliseconds 5000"
    #expect(result.serverCommands == (isChanged ? [command] : []))
    #expect(result.warnings.count == (isChanged ? 1 : 0))
  }

  @Test(arguments: [
    ("replicas: in-sync", "In-sync durability keeps acknowledged writes", false),
    ("replicas: all", "durability.replicas: all, so writes fail", true),
    ("replicas: 1", "durability.replicas: 1, so a failover can lose", false),
    ("minReplicas: 0", "durability.minReplicas: 0, so a failover can lose", false),
    ("minReplicas: 2", "In-sync durability keeps acknowledged writes", true),
  ]) func promisesFollowTheKeptDurability(setting: String, text: String, isAtRisk: Bool) throws {
    let previous = try previousFile("durability: {mode: replicated, \(setting)}")
    let result = recommend(previous: previous)
    #expect(summary(of: .durability, result).contains(text))
    #expect(result.pause?.contains("indefinite length") == isAtRisk)
  }

  @Test func mentionsSlowReadsUnlessTheFileKeepsRetryingThem() throws {
    #expect(summary(of: .hostLoss, recommend()).contains("failover.slowReads: fail"))
    let previous = try previousFile("failover: {slowReads: retry}")
    #expect(!summary(of: .hostLoss, recommend(previous: previous)).contains("slowReads"))
  }

  @Test func namesTheStampKeyOfEachTopology() {
    #expect(summary(of: .exactlyOnce, recommend()).contains("key holdfast:stamps."))
    let cluster = recommend { facts in
      facts.cluster = ClusterFacts()
      facts.cluster?.shards = [.init(master: "n1:2", replicas: ["n2:2", "n3:2"])]
    }
    #expect(summary(of: .exactlyOnce, cluster).contains("key holdfast:stamps:{TAG}"))
  }
}
