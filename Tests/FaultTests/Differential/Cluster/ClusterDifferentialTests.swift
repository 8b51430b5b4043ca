// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// Sends the sequences of ``DifferentialTests`` to a plain Redis and through the daemon to a
/// cluster. The replies must be equal, except as listed in ``ClusterDifferences``.
@Suite(
  "The same replies from a cluster as from one Redis", .faultTest(.cpuBound),
  .fullTier)
struct ClusterDifferentialTests {
  private static let counts: [(kind: SequenceKind, count: UInt64)] = [
    (.data, 40), (.transactions, 40), (.connection, 20), (.subscribers, 20),
  ]

  private static let outcomes =
    [
      "several keys", "several keys in MULTI", "split command", "CROSSSLOT", "DENIED", "EVAL",
      "EVAL in MULTI", "EVALSHA", "EVALSHA in MULTI", "FCALL", "FCALL in MULTI", "committed WATCH",
      "blocking command", "blocking command in MULTI", "message from PUBLISH",
      "message from SPUBLISH", "slot moved", "redirect", "split transaction", "rename across slots",
    ] + (0..<4).map { "keys on master \($0)" }
    + SequenceKind.allCases.map { "complete \($0) sequence" }

  @Test("Every kind of sequence, while slots move between sequences")
  func sequences() async throws {
    var options = RedisCluster.Options.slowToFailOver
    options.replicasPerMaster = 0
    // A master that loses its last slot must not become a replica.
    options.extraConfiguration = ServerPair.configuration + ["cluster-allow-replica-migration no"]
    try await ClusterRig.with(options, arguments: setting("commands.allow=SCRIPT|FLUSH")) { rig in
      let masters = rig.shards.map(\.master) + [try await rig.cluster.addMaster()]
      try await rig.daemon.waitUntilServing()
      let plain = try await Topology.single {
        $0.extraRedis = ServerPair.configuration + ["databases 1"]
      }
      do {
        try await Self.check(rig, masters: masters, plain: plain.initialMaster)
      } catch {
        Issue.record(error)
      }
      await plain.stop()
      #expect(rig.daemon.isRunning)
    }
  }

  private static func check(_ rig: ClusterRig, masters: [Node], plain: Node) async throws {
    let pair = ClusterPair(plain: plain, masters: masters, daemon: rig.daemon.endpoint)
    try await LabThread.run { try pair.loadFunctions() }
    var findings = ClusterPair.Findings()
    for (kind, count) in counts {
      findings += try await compare(kind, count: count, on: pair, resharding: rig.cluster)
    }
    for master in masters where try await master.info("errorstats")["errorstat_MOVED"] != nil {
      findings.coverage.count("redirect")
    }
    let permissive = setting(
      "commands.profile=permissive", "cluster.splitTransactions=true",
      "cluster.renameAcrossSlots=true")
    try await rig.withAnotherDaemon(arguments: permissive) { [findings] other in
      try await other.daemon.waitUntilServing()
      let pair = ClusterPair(
        plain: plain, masters: masters, daemon: other.daemon.endpoint, crossesSlots: true)
      var findings = findings
      for kind in [SequenceKind.data, .transactions] {
        findings += try await compare(kind, count: 25, on: pair, resharding: rig.cluster)
      }
      findings += try await compare(.administration, count: 10, on: pair, resharding: nil)
      report(findings)
    }
    let stamping = setting(
      "commands.allow=SCRIPT|FLUSH", "durability.mode=replicated", "durability.replicas=in-sync",
      "durability.minReplicas=0", "durability.exactlyOnce=true")
    try await rig.withAnotherDaemon(arguments: stamping) { other in
      try await other.daemon.waitUntilServing()
      let pair = ClusterPair(plain: plain, masters: masters, daemon: other.daemon.endpoint)
      for kind in [SequenceKind.data, .transactions] {
        #expect(try await compare(kind, count: 20, on: pair, resharding: nil).unexpected == [])
      }
    }
  }

  private static func compare(
    _ kind: SequenceKind, count: UInt64, on pair: ClusterPair, resharding cluster: RedisCluster?
  ) async throws -> ClusterPair.Findings {
    var findings = ClusterPair.Findings()
    for seed in TestRun.seeds(1...count, exploring: 13 * count) where findings.unexpected.count < 5
    {
      let moved = try await moveSlot(in: cluster, of: pair, seed: seed)
      if moved != nil { findings.coverage.count("slot moved") }
      let found = try await LabThread.run {
        try TestRun.namingErrors(seed) { try pair.compare(kind, seed: seed, movedSlot: moved) }
      }
      findings += found
    }
    return findings
  }

  /// Sometimes moves a slot, so that the next sequence starts while the daemon's view is outdated.
  private static func moveSlot(in cluster: RedisCluster?, of pair: ClusterPair, seed: UInt64)
    async throws -> HashSlot?
  {
    var random = SeededGenerator(seed: seed ^ 0x30FE << 48)
    guard let cluster, random.oneIn(5) else { return nil }
    let slot = random.pick(KeyPlacement.slots)
    let owner = try await cluster.owner(of: slot)
    // The migration cannot name binary keys, and the next sequence deletes all keys anyway.
    _ = try await owner.query(["FLUSHALL"])
    let target = random.pick(pair.masters.filter { $0 !== owner })
    // This tells every master, so there is no need to wait for gossip.
    try await cluster.openSlots([slot], to: target).finish()
    return slot
  }

  private static func report(_ findings: ClusterPair.Findings) {
    for difference in findings.unexpected { Issue.record("\(difference)") }
    findings.coverage.expectReached(outcomes, by: "The differential test on a cluster")
  }
}
