// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Failover

/// Whether a host can be lost. Each letter is a host, and a shard's first letter is its master's.
struct RedundancyTests {
  private static let inSync = Redundancy.WriteRule.inSync(minReplicas: 1)

  private func addresses(_ hosts: String) -> [NodeAddress] {
    hosts.enumerated().map { NodeAddress(host: "\($1)", port: $0 + 1) }
  }

  private func layout(_ names: String..., sentinels: String = "abc") -> ServerLayout {
    let shards = names.map(addresses).map { nodes in
      ServerLayout.Shard(
        master: nodes[0],
        replicas: nodes.dropFirst().map { .init(address: $0, priority: 100, isInSync: true) },
        minReplicasToWrite: 0)
    }
    let voters = shards.count > 1 ? shards.map(\.master) : addresses(sentinels)
    return ServerLayout(
      isCluster: shards.count > 1, voters: .init(ready: voters, knownCount: voters.count),
      shards: shards)
  }

  private func risk(_ layout: ServerLayout, _ rule: Redundancy.WriteRule = inSync) -> String {
    guard case .atRisk(let reason, let advice) = Redundancy(layout, rule) else { return "" }
    return "\(reason). \(advice)"
  }

  @Test func onlyInSyncDurabilityProtectsEveryWrite() {
    for layout in [layout("abc"), layout("abc", "bca", "cab")] {
      #expect(Redundancy(layout, Self.inSync) == .protected)
      for rule in [Redundancy.WriteRule.count(0), .count(1), .inSync(minReplicas: 0)] {
        #expect(Redundancy(layout, rule) == .lossy)
      }
    }
  }

  @Test func aDeadReplicaLeavesNoneToSpare() {
    var layout = layout("abc")
    layout.shards[0].replicas[0].isInSync = false
    #expect(risk(layout).contains("than durability.minReplicas (1). Restore b:2"))
    #expect(risk(layout, .count(0)) == "")
    layout.shards[0].minReplicasToWrite = 1
    #expect(risk(layout, .count(0)).contains("min-replicas-to-write (1)"))
  }

  @Test func anExtraReplicaThatLagsIsARiskOnlyOnACluster() {
    for var layout in [layout("abcd"), layout("abcd", "bca", "cab")] {
      layout.shards[0].replicas[2].isInSync = false
      #expect(risk(layout) == "")
      layout.shards[0].replicas[2].isConnected = true
      #expect(risk(layout).hasPrefix("a failover could promote d:4") == layout.isCluster)
    }
  }

  @Test func anUnannouncedReplicaIsARiskForInSyncWrites() {
    var layout = layout("abcd")
    layout.hasUnannouncedReplica = true
    #expect(risk(layout).contains("`replica-announced no`, so writes stop"))
    #expect(risk(layout, .count(1)) == "")
    layout.shards[0].replicas.removeLast(2)
    #expect(risk(layout).contains("Restore it if it is down"))
  }

  @Test func settingsThatNeedEveryReplicaAreAtRisk() {
    for rule in [Redundancy.WriteRule.all, .count(2), .inSync(minReplicas: 2)] {
      #expect(risk(layout("abc"), rule).hasPrefix("losing a would stop writes"))
    }
  }

  @Test func serversOnOneHostFailTogether() {
    #expect(risk(layout("aaa")).hasPrefix("losing a would leave no replica"))
    #expect(risk(layout("abb")).hasPrefix("losing b would stop writes"))
    #expect(risk(layout("abc", sentinels: "acc")).hasPrefix("losing c would leave 1 of 3 sent"))
    let crowded = risk(layout("bac", "bca", "cab"))
    #expect(crowded.hasPrefix("losing b would leave 1 of 3 masters"))
    #expect(crowded.contains("switchover --spread"))
    #expect(risk(layout("abc", "bca", "cab", "abc")).contains("2 of 4 masters"))
  }

  @Test(arguments: [
    ("ab", 3, 2, "Restore the sentinels"), ("abc", 4, 2, "SENTINEL RESET"),
    ("abc", 3, 3, "Lower the quorum"), ("ab", 2, 1, "at least three"), ("", 3, 2, "Restore"),
  ])
  func tooFewSentinelsAreAtRisk(ready: String, known: Int, quorum: Int, advice: String) {
    var layout = layout("abc")
    layout.voters = .init(ready: addresses(ready), knownCount: known, quorum: quorum)
    #expect(risk(layout).contains(advice))
  }

  @Test(arguments: [
    ("abc", 1, true), ("abc", 2, false), ("def", 1, false), ("abcde", 2, false), ("abbcd", 2, true),
  ])
  func aQuorumThatOneReplicasHostReachesIsARisk(sentinels: String, quorum: Int, isAtRisk: Bool) {
    var layout = layout("abc", sentinels: sentinels)
    layout.voters.quorumMin = quorum
    #expect(risk(layout).hasPrefix("losing b would stop writes, because with a quorum") == isAtRisk)
    #expect(risk(layout, .count(0)) == "")
  }

  @Test(arguments: [0, 10]) func onlyPriorityZeroIsARisk(priority: Int) {
    var layout = layout("abc")
    layout.shards[0].replicas[0] = .init(
      address: NodeAddress(host: "b", port: 2), priority: priority, isInSync: true)
    #expect(priority == 0 ? risk(layout).contains("Add a promotable replica") : risk(layout) == "")
  }

  @Test func aReplicaIsInSyncOnlyIfItsMasterAgrees() {
    var settled = SettledOffset()
    for second: Int64 in 1...4 { settled.observe(UInt64(second * 100), at: second * 1000) }
    let shard = layout("abc").shards[0]
    func inSync(_ names: String, _ offsets: [UInt64?]) -> [Bool] {
      var master = NodeIdentity(role: "master", runID: "r")
      master.replicas = zip(addresses(names).dropFirst(), offsets).map {
        ConnectedReplica(address: $0, offset: $1)
      }
      return ServerLayout.Shard(shard.master, master, shard.replicas, settled).replicas.map(
        \.isInSync)
    }
    #expect(inSync("abc", [400, 300]) == [true, true])
    #expect(inSync("abc", [99, nil]) == [false, false])
    #expect(inSync("ab", [400]) == [true, false])
    #expect(inSync("axy", [400, 400]) == [true, true])
    #expect(inSync("axy", [400, 99]) == [false, false])
  }

  @Test func shardsThatReplyClusterDownAreNotServing() {
    let cluster = SimulatedCluster()
    let host = SimulatedHost(cluster)
    host.outside = { probe, address in
      guard case .answered(_, var reply)? = cluster.answer(probe, at: address) else { return nil }
      reply.topology?.isDown = true
      return .answered(address, reply)
    }
    cluster.run(for: 2000)
    let status = host.tracker.status
    #expect(status.cluster?.servingShardCount == 0 && !status.view.isFailoverImpossible)
    #expect(status.view.unavailableReason?.contains("(CLUSTERDOWN) (3 of 3") == true)
    #expect(status.redundancy(.count(0))?.isAtRisk == true)
    host.outside = { _, _ in nil }
    cluster.run(for: 3000)
    #expect(host.tracker.status.cluster?.servingShardCount == 3)
  }

  @Test func advisesWaitingOnlyIfThatHelps() {
    var layout = layout("abc")
    layout.shards[0].replicas[0].isInSync = false
    #expect(
      risk(layout).contains("(1). Restore b:2 (down or not replicating), or remove a retired"))
    layout.shards[0].replicas[0].isConnected = true
    #expect(risk(layout).hasSuffix("(1). Wait for b:2 to catch up."))
    #expect(risk(layout, .inSync(minReplicas: 2)).contains("(2). Add a promotable replica"))

    let (shard, alone) = (layout.shards[0], NodeIdentity(role: "master", runID: "r"))
    layout.shards[0] = ServerLayout.Shard(shard.master, alone, shard.replicas, SettledOffset())
    #expect(risk(layout).contains("Restore b:2 and c:3"))
  }

  @Test(arguments: [(true, "Wait ten seconds"), (false, "Add a promotable replica")])
  func unlistedReplicasAreNotReportedAsMissing(hasReplica: Bool, advice: String) throws {
    var master = NodeIdentity(role: "master", runID: "run-a")
    master.replicas = hasReplica ? [ConnectedReplica(address: TrackerDriver.b, offset: 1)] : []
    var driver = TrackerDriver()
    driver.nodes[TrackerDriver.a] = .says(master)
    driver.pollAll(names: TrackerDriver.a)
    #expect(risk(try #require(driver.tracker.status.layout)).contains(advice))
  }

  /// Sentinels 2 and 3 list each other with these flags; nil omits the peer.
  private func riskAfterPoll(_ driver: inout TrackerDriver, flags: InstanceFlags?) -> String? {
    for number in 2...3 {
      var peers = [PeerSentinel(address: TrackerDriver.sentinels[0], id: "id-1")]
      if let flags {
        let other = 5 - number
        let address = TrackerDriver.sentinels[other - 1]
        peers.append(PeerSentinel(address: address, id: "id-\(other)", flags: flags))
      }
      driver.poll(number, names: TrackerDriver.a, peers: peers)
    }
    guard let voters = driver.tracker.status.layout?.voters else { return nil }
    return risk(ServerLayout(isCluster: false, voters: voters, shards: []))
  }

  @Test(arguments: [false, true]) func sentinelsThatCannotReachEachOtherAreAtRisk(isListed: Bool) {
    var driver = SentinelIdentityTests.settled()
    let text = riskAfterPoll(&driver, flags: isListed ? InstanceFlags.subjectivelyDown : nil) ?? ""
    #expect(text.hasPrefix("losing sentinel-1 would leave no sentinel with enough votes"))
    #expect(text.contains("sentinel-2:26379 cannot reach sentinel-3:26379"))
  }

  @Test func riskEndsAsSoonAsAPeerReturns() {
    var driver = SentinelIdentityTests.settled()
    _ = riskAfterPoll(&driver, flags: InstanceFlags.subjectivelyDown)
    driver.polls = []
    driver.announce(2, "-sdown", "sentinel id-3 sentinel-3 26379 @ sessions 10.0.0.1 6379")
    let refreshed = driver.polls.filter { $0.withLists }.map { $0.sentinel }
    #expect(refreshed.contains(TrackerDriver.sentinels[1]))
    let text = riskAfterPoll(&driver, flags: InstanceFlags.disconnected)
    #expect(text == "")
  }

  @Test func oneSentinelThatCanCollectTheVotesIsEnough() {
    var layout = layout("abc")
    let sentinels = layout.voters.ready
    layout.voters.unreachablePeers = [sentinels[1]: [sentinels[2]]]
    #expect(risk(layout) == "")
  }
}
